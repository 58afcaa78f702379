//! Parses what a Redis server reports about itself, to decide whether a scan of it finds all keys.

use redis::{ConnectionAddr, ConnectionInfo};

const SLOTS: usize = 16_384;

/// An answer to `INFO`.
pub(super) struct Info(pub(super) String);

impl Info {
    fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.lines().filter_map(|line| line.split_once(':'))
    }

    fn has(&self, name: &str, value: &str) -> bool {
        self.fields().any(|field| field == (name, value))
    }

    pub(super) fn is_cluster(&self) -> bool {
        self.has("cluster_enabled", "1")
    }

    /// Fails if the server is a replica that is out of sync, whose keys may be missing or stale.
    pub(super) fn check_in_sync(&self) -> Result<(), String> {
        match self.has("role", "slave") && !self.has("master_link_status", "up") {
            true => Err("it is a replica that is not in sync with its primary. Import from the primary. If that is gone for \
                         good, promote this one with REPLICAOF NO ONE".into()),
            false => Ok(()),
        }
    }

    /// The index and the number of keys of each database that has keys.
    pub(super) fn databases(&self) -> impl Iterator<Item = (i64, u32)> {
        self.fields().filter_map(|(name, value)| {
            let keys = value.split(',').next()?.strip_prefix("keys=")?;
            Some((
                name.strip_prefix("db")?.parse().ok()?,
                keys.parse().unwrap_or(u32::MAX),
            ))
        })
    }
}

/// A node of a Redis Cluster that has slots.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Primary {
    /// The node's host and port. `None` for the node that was asked.
    pub(super) address: Option<(String, u16)>,
    pub(super) slots: Vec<(u16, u16)>,
}

/// The primaries in an answer to `CLUSTER NODES`. Fails unless every slot has a primary and none is being
/// migrated.
pub(super) fn primaries(nodes: &str) -> Result<Vec<Primary>, String> {
    if nodes.contains(" [") {
        return Err("slots of its cluster are being migrated. Wait until that has ended".into());
    }
    let primaries = Vec::from_iter(nodes.lines().filter_map(parse_primary));
    let ranges = primaries.iter().flat_map(|primary| &primary.slots);
    match ranges.map(|(first, last)| (*first..=*last).len()).sum() {
        SLOTS => Ok(primaries),
        slots => Err(format!(
            "its cluster names a primary for {slots} of {SLOTS} slots. See `redis-cli --cluster check`"
        )),
    }
}

fn parse_primary(line: &str) -> Option<Primary> {
    let [_, address, flags, _, _, _, _, _, slots @ ..] = &Vec::from_iter(line.split_whitespace())[..] else {
        return None;
    };
    let (ip, port) = address.split('@').next()?.rsplit_once(':')?;
    let host = address
        .split(',')
        .nth(1)
        .filter(|name| !name.is_empty())
        .unwrap_or(ip);
    let range = |range: &&str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        first.parse().ok().zip(last.parse().ok())
    };
    let primary = Primary {
        address: (!flags.contains("myself")).then_some((host.to_owned(), port.parse().ok()?)),
        slots: slots.iter().filter_map(range).collect(),
    };
    (!slots.is_empty()).then_some(primary)
}

impl Primary {
    /// The connection settings for this primary, with the password and the encryption of the node that was
    /// `asked`.
    pub(super) fn connection_info(&self, asked: &ConnectionInfo) -> ConnectionInfo {
        let mut address = asked.addr().clone();
        match (self.address.clone(), &mut address) {
            (None, _) => {}
            (Some(own), ConnectionAddr::TcpTls { host, port, .. }) => (*host, *port) = own,
            (Some((host, port)), _) => address = ConnectionAddr::Tcp(host, port),
        }
        asked.clone().set_addr(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use redis::IntoConnectionInfo;
    use std::assert_matches;

    #[test]
    fn only_a_replica_without_its_primary_is_not_current() {
        for (info, is_current) in [
            ("role:master", true),
            ("role:slave\r\nmaster_link_status:up", true),
            ("role:slave\r\nmaster_link_status:down", false),
        ] {
            assert_eq!(Info(info.into()).check_in_sync().is_ok(), is_current, "{info}");
        }
    }

    #[test]
    fn each_slot_has_to_be_at_rest_on_a_primary() {
        let nodes = "a :1@9 myself,master - 0 0 1 connected 0-9 11\n\
                     b 127.0.0.2:2@9, master - 0 0 2 connected 10\n\
                     c 127.0.0.3:3@9 slave b 0 0 2 connected\n\
                     d ::1:4@9,localhost master - 0 0 3 connected 12-16383";
        let asked = "rediss://:secret@127.0.0.1:7".into_connection_info().unwrap();
        let all = Vec::from_iter(
            primaries(nodes)
                .unwrap()
                .iter()
                .map(|primary| primary.connection_info(&asked)),
        );
        let addresses = Vec::from_iter(all.iter().map(|info| info.addr().to_string()));
        assert_eq!(addresses, ["127.0.0.1:7", "127.0.0.2:2", "localhost:4"]);
        assert_matches!(all[1].addr(), ConnectionAddr::TcpTls { .. });
        assert_eq!(all[1].redis_settings().password(), Some("secret"));
        for (slots, why) in [("", "16383 of 16384"), (" 11 [11->-b]", "migrated")] {
            assert!(primaries(&nodes.replace(" 11", slots)).unwrap_err().contains(why));
        }
    }
}
