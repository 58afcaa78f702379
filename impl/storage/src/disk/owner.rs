//! Explains "permission denied". The usual cause is a command that another user, such as root, has run in a node's directory.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// The advice that is added to a "permission denied" error.
pub(crate) const PERMISSION_ADVICE: &str =
    "Give the whole data directory to the user that runs the node, with `chown -R`";

/// Adds the likely cause to a "permission denied" `error` at or below `path`: a file that this user does not
/// own or cannot access. Other errors are returned unchanged.
pub(crate) fn explain_permission_error(error: io::Error, path: &Path) -> io::Error {
    explain_for_user(rustix::process::geteuid().as_raw(), error, path)
}

fn explain_for_user(user: u32, error: io::Error, path: &Path) -> io::Error {
    let is_denied = error.kind() == ErrorKind::PermissionDenied;
    // A file that cannot be created or examined is explained by its directory.
    let visible = || path.ancestors().find(|path| path.exists());
    match is_denied
        .then(|| describe_first_inaccessible(user, visible()?))
        .flatten()
    {
        Some(cause) => io::Error::new(
            error.kind(),
            format!("{error}: {cause}, and this process runs as user {user}"),
        ),
        None => error,
    }
}

/// Describes the first file or directory, at or below `path`, that `user` does not own or cannot read and write.
fn describe_first_inaccessible(user: u32, path: &Path) -> Option<String> {
    let metadata = fs::symlink_metadata(path).ok()?;
    let owner = metadata.uid();
    let mode = metadata.mode() & 0o777;
    if owner != user || mode & 0o600 != 0o600 {
        return Some(format!(
            "{} belongs to user {owner} with mode {mode:03o}",
            path.display()
        ));
    }
    let entries = metadata.is_dir().then(|| fs::read_dir(path))?.ok()?;
    entries
        .flatten()
        .find_map(|entry| describe_first_inaccessible(user, &entry.path()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wal::WalError;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn the_file_in_the_way_and_its_owner_are_named() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, me) = (dir.path(), rustix::process::geteuid().as_raw());
        let table = dir.join("tables/7");
        fs::create_dir(dir.join("tables")).unwrap();
        fs::write(&table, "").unwrap();
        let said = |user, kind: ErrorKind, path: &Path| explain_for_user(user, kind.into(), path).to_string();
        assert_eq!(said(me, ErrorKind::PermissionDenied, dir), "permission denied");

        let by_another = said(me + 1, ErrorKind::PermissionDenied, &dir.join("new"));
        let expected = format!("permission denied: {} belongs to user {me} with", dir.display());
        assert!(by_another.starts_with(&expected), "{by_another}");

        fs::set_permissions(&table, fs::Permissions::from_mode(0o400)).unwrap();
        assert!(!said(me, ErrorKind::StorageFull, dir).contains("belongs"));
        let denied = WalError::io("open", dir)(ErrorKind::PermissionDenied.into()).to_string();
        let expected = format!("{} belongs to user {me} with mode 400", table.display());
        assert!(
            denied.contains(&expected) && denied.ends_with(PERMISSION_ADVICE),
            "{denied}"
        );
    }
}
