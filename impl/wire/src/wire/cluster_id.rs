//! The ids that tell clusters apart: the id that an operator gives, and the id of the bootstrap with which a
//! cluster began.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// The id of a cluster. Nodes, disks, routers and sessions of different clusters never mix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ClusterId(pub u64);

/// Names the bootstrap of a cluster. A cluster that is made again under the same id has another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BootstrapId(pub u32);

/// The history to which the positions in a token or a cursor belong, printed as `00000000000000a7.5d0c31aa`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryId {
    /// The cluster.
    pub cluster: ClusterId,
    /// `None` if 0.9.0 or an earlier release has bootstrapped the cluster, or has made the token.
    pub bootstrap: Option<BootstrapId>,
}

impl HistoryId {
    /// Combines the two ids, keeping the bootstrap if either has one. Fails if they name different histories.
    pub fn merge(self, other: HistoryId) -> Result<HistoryId, WrongCluster> {
        let bootstraps = self.bootstrap.zip(other.bootstrap);
        if self.cluster != other.cluster || bootstraps.is_some_and(|(own, other)| own != other) {
            let own = self.cluster;
            let other = other.cluster;
            return Err(WrongCluster { own, other });
        }
        let bootstrap = self.bootstrap.or(other.bootstrap);
        Ok(HistoryId { bootstrap, ..self })
    }
}

impl From<ClusterId> for HistoryId {
    fn from(cluster: ClusterId) -> HistoryId {
        let bootstrap = None;
        HistoryId { cluster, bootstrap }
    }
}

impl fmt::Display for HistoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cluster.fmt(f)?;
        self.bootstrap
            .map_or(Ok(()), |BootstrapId(id)| write!(f, ".{id:08x}"))
    }
}

impl FromStr for HistoryId {
    type Err = InvalidClusterId;

    fn from_str(text: &str) -> Result<HistoryId, InvalidClusterId> {
        let Some((cluster, bootstrap)) = text.split_once('.') else {
            return text.parse::<ClusterId>().map(HistoryId::from);
        };
        let bootstrap = u32::from_str_radix(bootstrap, 16).or(Err(InvalidClusterId))?;
        Ok(HistoryId {
            cluster: cluster.parse()?,
            bootstrap: Some(BootstrapId(bootstrap)),
        })
    }
}

/// A session was used with another cluster than its own. Use the right addresses, or a new session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub struct WrongCluster {
    /// The session's cluster.
    pub own: ClusterId,
    /// The cluster that answered. If it has the same id, it has begun with another bootstrap.
    pub other: ClusterId,
}

impl fmt::Display for WrongCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WrongCluster { own, other } if own == other => {
                write!(
                    f,
                    "the session belongs to another cluster that had the id {own}: this one was made anew"
                )
            }
            WrongCluster { own, other } => {
                write!(
                    f,
                    "the configuration or the session belongs to cluster {own}, and this is cluster {other}"
                )
            }
        }
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The text is not the id of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a cluster's id is 1 to 16 hexadecimal digits")]
pub struct InvalidClusterId;

impl FromStr for ClusterId {
    type Err = InvalidClusterId;

    fn from_str(text: &str) -> Result<ClusterId, InvalidClusterId> {
        if text.len() <= 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            u64::from_str_radix(text, 16)
                .map(ClusterId)
                .map_err(|_| InvalidClusterId)
        } else {
            Err(InvalidClusterId)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_what_it_prints() {
        for id in [0, 0xa7, u64::MAX] {
            assert_eq!(ClusterId(id).to_string().parse(), Ok(ClusterId(id)));
        }
        for wrong in ["", "+1", "x", "00000000000000001"] {
            assert_eq!(wrong.parse::<ClusterId>(), Err(InvalidClusterId), "{wrong}");
        }
    }
}
