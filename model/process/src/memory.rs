//! The memory usage of the process, and its limits.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;
use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

/// Resident memory in MiB, or 0 where the system does not report it.
pub fn resident_mib() -> u64 {
    let bytes = || {
        let mut system = System::new().ok()?;
        let id = sysinfo::get_current_pid().ok()?;
        let memory = ProcessRefreshKind::nothing().without_tasks().with_memory();
        system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, memory);
        Some(system.process(id)?.memory())
    };
    bytes().unwrap_or(0) >> 20
}

/// The machine's free memory in MiB, if the system reports it. In a container, this is at most the
/// container's limit.
pub fn free_mib() -> Option<u64> {
    let mut system = System::new().ok()?;
    system.refresh_memory();
    let free = Some(system.available_memory() >> 20).filter(|free| *free != 0);
    free.into_iter().chain(container_mib()).min()
}

/// The cgroup's memory limit in MiB, at which the process would be killed. `None` if there is no such limit.
pub fn container_mib() -> Option<u64> {
    static LIMIT: LazyLock<Option<u64>> = LazyLock::new(|| {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        least_limit(&groups, |file| fs::read_to_string(file).ok())
    });
    *LIMIT
}

/// The lowest memory limit in MiB of these cgroups and their parents. This reads the files itself, because
/// `sysinfo` reports no limit unless it can also read their statistics.
fn least_limit(groups: &str, read: impl Fn(&str) -> Option<String>) -> Option<u64> {
    let groups = groups
        .lines()
        .filter_map(|line| line.rsplit(':').next())
        .chain(["/"]);
    let files = groups
        .flat_map(|group| Path::new(group).ancestors().map(Path::display))
        .flat_map(|group| {
            [
                format!("/sys/fs/cgroup{group}/memory.max"),
                format!("/sys/fs/cgroup/memory{group}/memory.limit_in_bytes"),
            ]
        });
    files
        .filter_map(|file| Some(read(&file)?.trim().parse::<u64>().ok()? >> 20))
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_limit_of_a_cgroup_and_its_parents_counts() {
        let read = |file: &str| match file {
            "/sys/fs/cgroup/pod/memory.max" => Some("2097152\n".to_owned()),
            "/sys/fs/cgroup/pod/job/memory.max" | "/sys/fs/cgroup/memory/old/memory.limit_in_bytes" => {
                Some("4194304\n".to_owned())
            }
            _ => Some("max\n".to_owned()),
        };
        let limits = ["0::/pod/job", "4:memory:/old", ""].map(|groups| least_limit(groups, read));
        assert_eq!(limits, [Some(2), Some(4), None]);
        assert!((1..1 << 14).contains(&resident_mib()) && (2..1 << 24).contains(&free_mib().unwrap()));
    }
}
