//! The roles, which say what a client may do.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// What a client may do. Each role includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// Read keys, and ask what became of a write.
    Read,
    /// Write.
    Write,
    /// Transfer leadership, read the quarantine, make backups, finish an upgrade.
    Admin,
}

impl Role {
    /// Every role.
    pub const ALL: [Role; 3] = [Role::Read, Role::Write, Role::Admin];
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Role::Read => "read",
            Role::Write => "write",
            Role::Admin => "admin",
        })
    }
}

/// The text is not a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a role is read, write or admin")]
pub struct InvalidRole;

impl FromStr for Role {
    type Err = InvalidRole;

    fn from_str(text: &str) -> Result<Role, InvalidRole> {
        let mut roles = Role::ALL.into_iter();
        roles.find(|role| role.to_string() == text).ok_or(InvalidRole)
    }
}
