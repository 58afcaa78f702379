//! How two processes agree on a version.
//!
//! Each frame carries the version that has introduced it. So whatever 0.1.0 can say is said in version 12, to every
//! process and without asking. A connection that may carry more begins with a [`Greeting`] from each end.

use super::frame::{self, FrameError};
use katakv_core::{WireVersion, WireVersions};
use serde::{Deserialize, Serialize};
use std::fmt;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

/// The version of 0.1.0. Every later program speaks it.
pub const FIRST: WireVersion = WireVersion(frame::VERSION);

/// The version that has introduced greetings, `katakv upgrade finish`, and changes of the layout.
pub const UPGRADES: WireVersion = WireVersion(13);

/// The version that has introduced foundings, votes that name their log, and the remarks of the list of nodes.
#[doc(hidden)]
pub const FOUNDINGS: WireVersion = WireVersion(14);

/// The version that has introduced the committed bootstrap, and the names of a node's starts.
#[doc(hidden)]
pub const BOOTSTRAPS: WireVersion = WireVersion(15);

/// What this program speaks. A new message, entry or file format gets a new version: see `specs/running/upgrades.md`.
pub const SPOKEN: WireVersions = WireVersions {
    oldest: FIRST,
    newest: BOOTSTRAPS,
};

/// How long a greeting may be, or a hello.
#[doc(hidden)]
pub const OPENING_BYTES_MAX: usize = 64;

/// How long the frame after a greeting may be. An operator's request has up to two addresses.
#[doc(hidden)]
pub const REQUEST_BYTES_MAX: usize = 1024;

/// A release of KataKV: major, minor and patch number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Release(pub [u16; 3]);

impl Release {
    /// That of this program.
    pub const OWN: Release = Release([
        number(env!("CARGO_PKG_VERSION_MAJOR")),
        number(env!("CARGO_PKG_VERSION_MINOR")),
        number(env!("CARGO_PKG_VERSION_PATCH")),
    ]);
}

const fn number(digits: &str) -> u16 {
    match u16::from_str_radix(digits, 10) {
        Ok(number) => number,
        Err(_) => panic!("Cargo has checked the version"),
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

/// What a process says about its program. These bytes never change, so that any two programs can tell that they
/// cannot talk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// The versions that it speaks on this connection.
    pub speaks: WireVersions,
    /// The program's release. Only `speaks` decides what is sent.
    pub release: Release,
}

impl Greeting {
    /// That of this program.
    pub const OWN: Greeting = Greeting {
        speaks: SPOKEN,
        release: Release::OWN,
    };

    /// What 0.1.0 would say. It closes the connection instead.
    pub const SILENT: Greeting = Greeting {
        speaks: WireVersions::only(FIRST),
        release: Release([0, 1, 0]),
    };

    /// The highest version that both ends speak.
    #[doc(hidden)]
    pub fn agree(self, other: Greeting) -> Result<WireVersion, VersionMismatch> {
        self.speaks.agree(other.speaks).ok_or(self.mismatch(other))
    }

    /// The error if there is none.
    #[doc(hidden)]
    pub fn mismatch(self, other: Greeting) -> VersionMismatch {
        VersionMismatch {
            own: self.speaks,
            other: other.speaks,
            release: Some(other.release),
        }
    }

    #[doc(hidden)]
    pub async fn send(self, to: &mut (impl AsyncWrite + Unpin)) -> std::io::Result<()> {
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, &self);
        to.write_all(&bytes).await
    }

    /// Greets the other end of a new connection, and returns its greeting. `None` if it closes the connection, as
    /// 0.1.0 does, or any process that ends.
    #[doc(hidden)]
    pub async fn exchange(
        self,
        from: &mut (impl AsyncRead + Unpin),
        to: &mut (impl AsyncWrite + Unpin),
    ) -> Result<Option<Greeting>, FrameError> {
        self.send(to).await?;
        match frame::read_any(from, OPENING_BYTES_MAX).await {
            Ok(Some(frame)) => frame.decode_as(UPGRADES).map(Some),
            Ok(None) => Ok(None),
            // It has closed before it had read everything.
            Err(FrameError::Io(error)) if error.kind() == std::io::ErrorKind::ConnectionReset => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Two processes have no version in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionMismatch {
    pub(crate) own: WireVersions,
    pub(crate) other: WireVersions,
    /// That of the other end, if it has one.
    pub(crate) release: Option<Release>,
}

impl std::error::Error for VersionMismatch {}

impl fmt::Display for VersionMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let VersionMismatch { own, other, release } = self;
        let program = release.map_or("older than 0.1.0".to_owned(), |release| release.to_string());
        let next = match release {
            None => "Use that program, or convert its data: see specs/running/upgrades.md",
            Some(_) if other.newest < own.oldest => "Upgrade the other end",
            Some(_) => "Upgrade this end",
        };
        write!(
            f,
            "the other end is katakv {program} and speaks wire version {other}; this is katakv {} and needs \
             version {own}. {next}",
            Release::OWN
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_bytes_of_a_greeting_never_change() {
        let greeting = Greeting {
            speaks: WireVersions {
                oldest: WireVersion(12),
                newest: WireVersion(14),
            },
            release: Release([1, 2, 3]),
        };
        let (bytes, mut sent) = ([6, 0, 0, 0, 13, 12, 14, 1, 2, 3], Vec::new());
        let heard = greeting.exchange(&mut &bytes[..], &mut sent).await;
        assert_eq!((heard.unwrap(), &sent[..]), (Some(greeting), &bytes[..]));
    }
}
