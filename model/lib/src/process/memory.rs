//! The memory usage of the process.

/// Resident memory in MiB, or 0 where the system does not report it.
pub fn resident_mib() -> u64 {
    mib("/proc/self/status", "VmRSS:").unwrap_or(0)
}

/// How many MiB the machine has left, if the system reports it.
pub fn free_mib() -> Option<u64> {
    mib("/proc/meminfo", "MemAvailable:")
}

fn mib(file: &str, key: &str) -> Option<u64> {
    let text = std::fs::read_to_string(file).ok()?;
    let kib = text.lines().find_map(|line| line.strip_prefix(key))?;
    Some(kib.split_whitespace().next()?.parse::<u64>().ok()? / 1024)
}
