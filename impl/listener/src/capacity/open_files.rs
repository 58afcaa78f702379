//! How many connections the process may have, given how many files it may open.
//!
//! The log and the store open files while the node runs, and a node that cannot open one stops. So some file
//! descriptors are reserved: however many clients there are, the next segment can be created.

use crate::bounds;

/// The file descriptors reserved for the log, the store, the outgoing peer connections and the runtime.
const RESERVED_DESCRIPTORS: usize = 192;
/// The limit that is assumed if the system does not say one.
const ASSUMED_LIMIT: usize = 1024;
/// The limit on open files never reduces the client slots below this number.
const CONNECTIONS_MIN: usize = 32;

/// How many clients may be connected to this process, if `wanted` are configured, and it has `outgoing` connections to
/// nodes on their behalf.
pub(crate) fn connections_max(wanted: usize, outgoing: usize) -> usize {
    let limits = std::fs::read_to_string("/proc/self/limits").unwrap_or_default();
    connections_within_limit(soft_limit(&limits).unwrap_or(ASSUMED_LIMIT), wanted, outgoing)
}

/// Like [`connections_max`], for a process that may open `limit` files.
fn connections_within_limit(limit: usize, wanted: usize, outgoing: usize) -> usize {
    let others = RESERVED_DESCRIPTORS
        + bounds::PEERS_MAX
        + bounds::ARRIVING_CONNECTIONS_MAX
        + bounds::LEAVING_CONNECTIONS_MAX
        + outgoing;
    wanted.min(limit.saturating_sub(others).max(CONNECTIONS_MIN))
}

/// The soft limit of open files in the text of `/proc/PID/limits`. `None` also if there is no limit.
fn soft_limit(limits: &str) -> Option<usize> {
    let line = limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_room_for_files_whatever_the_limit() {
        let others = bounds::PEERS_MAX
            + bounds::ARRIVING_CONNECTIONS_MAX
            + bounds::LEAVING_CONNECTIONS_MAX
            + RESERVED_DESCRIPTORS;
        for (limit, outgoing) in [(400, 0), (1024, 0), (1024, 500), (4096, 500)] {
            let clients = connections_within_limit(limit, usize::MAX, outgoing);
            assert!(clients >= CONNECTIONS_MIN, "{limit}");
            assert_eq!(clients + others + outgoing, limit);
        }
        assert_eq!(connections_within_limit(1 << 20, 1024, 0), 1024);
    }

    #[test]
    fn reads_the_soft_limit() {
        let limits = "Limit  Soft Limit  Hard Limit  Units\nMax open files            1024                 524288               files\n";
        assert_eq!(soft_limit(limits), Some(1024));
        assert_eq!(soft_limit("Max open files  unlimited unlimited files"), None);
        assert_eq!(soft_limit(""), None);
    }
}
