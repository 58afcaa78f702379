//! How two processes agree on a version.
//!
//! A connection to a peer, or for an operator's request, begins with a [`Greeting`] from each end. A client's other
//! connections need none.
//!
//! Each frame is tagged with the version that has introduced it: [`FIRST`], [`UPGRADES`] or [`BOOTSTRAPS`]. A tag says
//! how to decode its frame, and nothing about the sender.
//!
//! A server that does not know the tag of a connection's first frame answers with a greeting, so that the
//! caller learns the server's versions.
//!
//! A node whose directory uses version 12 to 14 writes 15 to its disk when it first exchanges greetings with
//! a node of 0.9.0 or later, before it sends anything else. A peer of 0.9.0 then adopts that version.

use super::frame::{self, FrameError};
use katakv_policy::upgrade::{WireVersion, WireVersions};
use serde::{Deserialize, Serialize};
use std::fmt;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

/// The tag of hellos, of clients' requests and their replies, and of the protocol's messages.
pub const FIRST: WireVersion = WireVersion(frame::VERSION);

/// The tag of greetings, and of the frames about upgrades, health and the layout.
pub const UPGRADES: WireVersion = WireVersion(13);

/// The tag of the frames with a node's [`Introduction`](super::Introduction) and [`Starts`](super::Starts).
pub const BOOTSTRAPS: WireVersion = WireVersion(15);

/// The wire versions that this program speaks. A new message, entry or file format gets a new version: see
/// `CONTRIBUTING.md#compatibility`.
pub const SPOKEN: WireVersions = WireVersions::only(BOOTSTRAPS);

/// The maximum size of a greeting or a hello.
pub const OPENING_BYTES_MAX: usize = 64;

/// The maximum size of the frame after a greeting. An operator's request has up to two addresses.
pub const REQUEST_BYTES_MAX: usize = 1024;

/// A release of KataKV: major, minor and patch number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Release(pub [u16; 3]);

impl Release {
    /// The oldest release that this program talks to. Some earlier releases speak version 15 too, but lack
    /// requests that were added without a new version.
    pub const OLDEST: Release = Release([0, 9, 0]);

    /// The release of this program.
    pub const OWN: Release = Release([
        parse_number(env!("CARGO_PKG_VERSION_MAJOR")),
        parse_number(env!("CARGO_PKG_VERSION_MINOR")),
        parse_number(env!("CARGO_PKG_VERSION_PATCH")),
    ]);
}

const fn parse_number(digits: &str) -> u16 {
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

/// A process's announcement of its release and wire versions. The encoding never changes, so that any two
/// programs can tell that they cannot talk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Greeting {
    /// The versions that the sender speaks on this connection.
    pub speaks: WireVersions,
    /// The program's release.
    pub release: Release,
}

impl Greeting {
    /// The greeting of this program.
    pub const OWN: Greeting = Greeting {
        speaks: SPOKEN,
        release: Release::OWN,
    };

    /// The highest version that both ends speak.
    pub fn agree(self, other: Greeting) -> Result<WireVersion, VersionMismatch> {
        let version = self.speaks.agree(other.speaks);
        version
            .filter(|_| other.release >= Release::OLDEST)
            .ok_or(VersionMismatch { own: self, other })
    }

    /// Writes the greeting as a frame.
    pub async fn send(self, to: &mut (impl AsyncWrite + Unpin)) -> std::io::Result<()> {
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, &self);
        to.write_all(&bytes).await
    }

    /// Greets the other end of a new connection, and returns its greeting.
    pub async fn exchange(
        self,
        from: &mut (impl AsyncRead + Unpin),
        to: &mut (impl AsyncWrite + Unpin),
    ) -> Result<Greeting, FrameError> {
        self.send(to).await?;
        match frame::read_any(from, OPENING_BYTES_MAX).await {
            Ok(Some(frame)) => frame.decode_as(UPGRADES),
            Ok(None) => Err(FrameError::NoGreeting),
            // The other end has closed before it had read everything.
            Err(FrameError::Io(error)) if error.kind() == std::io::ErrorKind::ConnectionReset => {
                Err(FrameError::NoGreeting)
            }
            Err(error) => Err(error),
        }
    }
}

/// Two processes cannot talk to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionMismatch {
    own: Greeting,
    other: Greeting,
}

impl std::error::Error for VersionMismatch {}

/// The text may be sent to the other end, so it names both ends by their releases.
impl fmt::Display for VersionMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let VersionMismatch { own, other } = self;
        write!(
            f,
            "katakv {} (wire version {}) cannot talk to katakv {} (wire version {}). ",
            other.release, other.speaks, own.release, own.speaks
        )?;
        if other.release < Release::OLDEST {
            write!(f, "Upgrade every process to {} first", Release::OLDEST)?;
        } else {
            f.write_str("Upgrade the older one")?;
        }
        f.write_str(": see specs/running/upgrades.md")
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
        assert_eq!((heard.unwrap(), &sent[..]), (greeting, &bytes[..]));
    }

    #[test]
    fn a_program_talks_to_0_9_0_and_names_the_way_for_earlier_releases() {
        let agree = |release, newest| {
            let speaks = WireVersions {
                oldest: FIRST,
                newest: WireVersion(newest),
            };
            let release = Release(release);
            Greeting::OWN.agree(Greeting { speaks, release })
        };
        assert_eq!(agree([0, 9, 0], 15), Ok(BOOTSTRAPS));
        for (release, newest) in [([0, 8, 0], 15), ([0, 3, 0], 14)] {
            let error = agree(release, newest).unwrap_err().to_string();
            assert!(error.contains("Upgrade every process to 0.9.0 first"), "{error}");
        }
    }
}
