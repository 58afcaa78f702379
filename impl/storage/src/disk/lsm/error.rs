//! Tells damage from other errors. Damage has the kind `InvalidData`, and names its file.

use crate::disk::tree::UnreadableTable;
use lsm_tree::Table;
use rustix::io::Errno;
use std::fmt::Display;
use std::io;
use std::io::ErrorKind::{InvalidData, InvalidInput, IsADirectory, NotADirectory, NotFound, UnexpectedEof};
use std::path::Path;

/// Whether a read error means that the file is lost or damaged. Other errors may be transient.
pub(super) fn is_damage(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        InvalidData | InvalidInput | UnexpectedEof | NotFound | IsADirectory | NotADirectory
    )
}

/// For `map_err`: puts the name of `file` into an error that shows damage.
pub(super) fn in_file(file: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        if is_damage(&error) {
            damaged(file.display())
        } else {
            error
        }
    }
}

pub(super) fn damaged(what: impl Display) -> io::Error {
    io::Error::new(InvalidData, format!("{what} is missing or damaged"))
}

/// Whether a read has met damage, or a sector that the disk cannot read.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    is_damage(error) || Errno::from_io_error(error) == Some(Errno::IO) || unreadable_table(error).is_some()
}

/// For `map_err` on a read of `table`: names the table in an error that shows damage or a bad sector.
pub(super) fn in_table(table: &Table) -> impl Fn(lsm_tree::Error) -> io::Error {
    |error| {
        let error = io_error(error);
        if !is_unreadable(&error) {
            return error;
        }
        // A sector may be readable again later, so its error does not ask for a rebuild.
        let kind = if is_damage(&error) {
            InvalidData
        } else {
            io::ErrorKind::Other
        };
        let (id, path) = (table.id(), table.path.to_path_buf());
        io::Error::new(kind, UnreadableTable { id, path })
    }
}

/// The id of the table that [`in_table`] has named in `error`.
pub(crate) fn unreadable_table(error: &io::Error) -> Option<u64> {
    Some(error.get_ref()?.downcast_ref::<UnreadableTable>()?.id)
}

pub(super) fn ensure(is_intact: bool) -> io::Result<()> {
    is_intact.then_some(()).ok_or(InvalidData.into())
}

pub(super) fn io_error(error: lsm_tree::Error) -> io::Error {
    match error {
        // A damaged offset points behind the end of its file, or to where no file can reach.
        lsm_tree::Error::Io(error) if !matches!(error.kind(), UnexpectedEof | InvalidInput) => error,
        damage => io::Error::new(InvalidData, damage),
    }
}
