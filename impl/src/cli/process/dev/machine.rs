//! What `katakv dev` needs to know of its machine, which may be a laptop or a container.

use rustix::process::{Resource, getrlimit, setrlimit};
use std::path::Path;

/// The limit of open files that `dev` asks for. macOS allows no more, whatever its hard limit says, and its
/// default is 256.
const OPEN_FILES_WANTED: u64 = 10_240;

/// Lets the children open more files, as far as the hard limit allows.
pub(super) fn raise_open_files_limit() {
    let mut limit = getrlimit(Resource::Nofile);
    let wanted = OPEN_FILES_WANTED.min(limit.maximum.unwrap_or(u64::MAX));
    limit.current = limit.current.map(|current| current.max(wanted));
    // If that fails, the nodes take fewer connections.
    let _ = setrlimit(Resource::Nofile, limit);
}

/// The first of `reserves` that leaves most of the free space at `dir` for data, or else 0.
pub(super) fn reserve_bytes(dir: &Path, reserves: [u64; 2]) -> u64 {
    let free = rustix::fs::statvfs(dir).map_or(u64::MAX, |stat| stat.f_bavail.saturating_mul(stat.f_frsize));
    reserves
        .into_iter()
        .find(|reserve| (..free / 2).contains(reserve))
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_disk_gets_a_small_reserve_or_none() {
        let stat = rustix::fs::statvfs(".").unwrap();
        let free = stat.f_bavail * stat.f_frsize;
        let reserves =
            [[9, 5], [free, 5], [free, free]].map(|reserves| reserve_bytes(Path::new("."), reserves));
        assert_eq!(reserves, [9, 5, 0]);
    }

    #[test]
    fn a_low_limit_of_open_files_is_raised() {
        let mut limit = getrlimit(Resource::Nofile);
        let wanted = OPEN_FILES_WANTED.min(limit.maximum.unwrap_or(u64::MAX));
        limit.current = Some(wanted - 1);
        setrlimit(Resource::Nofile, limit).unwrap();
        raise_open_files_limit();
        assert_eq!(getrlimit(Resource::Nofile).current, Some(wanted));
    }
}
