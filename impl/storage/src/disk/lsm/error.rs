//! Distinguishes damage from other errors. An error for damage has the kind `InvalidData`, and names the
//! file.

use crate::disk::tree::UnreadableTable;
use lsm_tree::Table;
use rustix::io::Errno;
use std::fmt::Display;
use std::io::ErrorKind::{InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound, UnexpectedEof};
use std::path::Path;
use std::{fs, io};

/// Whether a read error means that the file is lost or damaged. Other errors may be transient.
pub(super) fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), NotFound | IsADirectory | NotADirectory) || is_caused_by_content(error)
}

/// Whether `error` was caused by the bytes that were read, and not by the operating system.
pub(crate) fn is_caused_by_content(error: &io::Error) -> bool {
    let is_of_system =
        error.raw_os_error().is_some() || unreadable_table(error).is_some_and(|it| it.errno.is_some());
    matches!(error.kind(), InvalidData | InvalidInput | UnexpectedEof) && !is_of_system
}

/// Whether `error` says nothing about a file: the process lacks memory or descriptors, or is still checking a new table.
pub fn is_transient(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::OutOfMemory | io::ErrorKind::ResourceBusy
    ) || matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// For `map_err`: puts the name of `file` into an error that shows damage.
pub(super) fn add_file_name(file: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        if is_damage(&error) {
            damage_error(file.display())
        } else {
            error
        }
    }
}

pub(super) fn damage_error(what: impl Display) -> io::Error {
    io::Error::new(InvalidData, format!("{what} is missing or damaged"))
}

/// Whether a read has met damage, or a sector that the disk cannot read.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    let errno = unreadable_table(error).map_or(error.raw_os_error(), |table| table.errno);
    is_damage(error) || errno == Some(Errno::IO.raw_os_error())
}

/// For `map_err` on a read of `table`: see [`read_error`].
pub(super) fn map_read_error(table: &Table) -> impl Fn(lsm_tree::Error) -> io::Error {
    |error| {
        let error = match error {
            // Linux cuts a read short before a page that it cannot read, and `lsm-tree` takes that for the end of the file.
            lsm_tree::Error::Io(error) if error.kind() == UnexpectedEof && has_all_rows(table) => {
                Errno::IO.into()
            }
            lsm_tree::Error::Io(error) => error,
            damage => io_error(damage),
        };
        read_error(table.id(), &table.path, error)
    }
}

/// Whether the file of `table` is long enough for its rows.
fn has_all_rows(table: &Table) -> bool {
    fs::metadata(&*table.path).is_ok_and(|file| file.len() >= table.metadata.file_size)
}

/// Wraps the `error` of a read so that it names the table `id`. Only damage gets the kind `InvalidData`,
/// which calls for a rebuild, because any other error may be transient.
pub fn read_error(id: u64, path: &Path, error: io::Error) -> io::Error {
    let kind = match error.kind() {
        _ if is_caused_by_content(&error) => InvalidData,
        // The store would take this kind to mean that a later release wrote the file.
        io::ErrorKind::Unsupported => io::ErrorKind::Other,
        kind => kind,
    };
    let path = path.to_owned();
    let errno = error.raw_os_error();
    let is_stale = false;
    io::Error::new(
        kind,
        UnreadableTable {
            id,
            path,
            errno,
            is_stale,
        },
    )
}

/// Returns the error for a stale table: the table `id` has valid blocks, but a wrong checksum.
pub fn stale_error(id: u64, path: &Path) -> io::Error {
    let stale = UnreadableTable {
        id,
        path: path.to_owned(),
        errno: None,
        is_stale: true,
    };
    io::Error::new(InvalidData, stale)
}

/// The table that [`read_error`] has named in `error`.
pub(crate) fn unreadable_table(error: &io::Error) -> Option<&UnreadableTable> {
    error.get_ref()?.downcast_ref()
}

pub(super) fn ensure_intact(is_intact: bool) -> io::Result<()> {
    is_intact.then_some(()).ok_or(InvalidData.into())
}

pub(super) fn io_error(error: lsm_tree::Error) -> io::Error {
    match error {
        // Pass on errors of the operating system. An unexpected end of file is damage: a damaged offset
        // points past the end.
        lsm_tree::Error::Io(error) if error.kind() == InvalidData || !is_caused_by_content(&error) => error,
        damage => io::Error::new(InvalidData, damage),
    }
}
