//! The commands that Redis Cluster clients use to find the servers.

use super::{Command, Run, unknown_subcommand, uppercase};
use crate::answer::Answer;
use crate::commands::state::Connection;
use crate::commands::topology::{Server, Shard};
use crate::failure::Failure;
use katakv_core::{Bytes, Partition, SLOTS, slot_of_key};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A partition counts as failed if its leader cannot be confirmed within this time, which is longer than an
/// election.
pub(super) const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "CLUSTER",
        syntax: "SLOTS | SHARDS | NODES | INFO | MYID | KEYSLOT key",
        summary: "which server has which slots",
        arity: -2,
        run: Run::Cluster(|connection, _, words| Box::pin(cluster_subcommand(connection, words))),
        ..Command::BASE
    },
    Command {
        name: "READONLY",
        summary: "any replica answers reads, under the session of this connection; and this server does so for all slots",
        run: Run::Connection(|connection, _| connection.set_reads_anywhere(true)),
        ..Command::BASE
    },
    Command {
        name: "READWRITE",
        summary: "ends that",
        run: Run::Connection(|connection, _| connection.set_reads_anywhere(false)),
        ..Command::BASE
    },
];

async fn cluster_subcommand(connection: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    match (uppercase(&words[1]).as_str(), &words[2..]) {
        ("SLOTS", []) => Ok(Answer::List(
            shards(connection)
                .await
                .into_iter()
                .map(cluster_slots_item)
                .collect(),
        )),
        ("SHARDS", []) => Ok(cluster_shards_answer(shards(connection).await)),
        ("NODES", []) => Ok(Answer::text(cluster_nodes_text(
            &shards(connection).await,
            &connection.id(),
        ))),
        ("INFO", []) => Ok(Answer::text(cluster_info_text(connection).await)),
        ("MYID", []) => Ok(Answer::text(connection.id())),
        ("KEYSLOT", [key]) => Ok(Answer::Integer(slot_of_key(key).into())),
        _ => Err(unknown_subcommand(words)),
    }
}

/// Returns the shards, each with its leader and with those of its followers that lead no partition.
///
/// Client libraries treat a server as either a master or a replica, never as both. They also forget a server
/// that is not listed at all, and then have nobody to ask when the masters stop.
async fn shards(connection: &Connection) -> Vec<Shard> {
    let status = match connection.gateway.nodes {
        Some(_) => connection.gateway.client.status().await.unwrap_or_default().nodes,
        None => Vec::new(),
    };
    let mut shards = connection.shards(&status);
    let masters = master_ids(&shards);
    for shard in &mut shards {
        let followers = shard.servers.split_off(shard.servers.len().min(1));
        shard.servers.extend(
            followers
                .into_iter()
                .filter(|server| !masters.contains(&server.id)),
        );
    }
    shards
}

fn master_ids(shards: &[Shard]) -> BTreeSet<String> {
    shards
        .iter()
        .filter_map(|shard| Some(shard.servers.first()?.id.clone()))
        .collect()
}

/// Builds the text of `CLUSTER INFO`. The cluster is `ok` if every partition's leader answers, confirmed by a
/// majority.
async fn cluster_info_text(connection: &Connection) -> String {
    let mut probe = connection.fork();
    probe.client = probe.client.with_timeout(PROBE_TIMEOUT);
    let (leaders, shards) = tokio::join!(
        probe.read_leader_positions(Partition::all().collect()),
        shards(connection)
    );
    let serving = leaders.iter().filter(|(_, leader)| leader.is_ok());
    let ok: usize = serving.map(|(partition, _)| partition.slots().len()).sum();
    let failed = usize::from(SLOTS) - ok;
    let known: BTreeSet<_> = shards
        .iter()
        .flat_map(|shard| &shard.servers)
        .map(|server| &server.id)
        .collect();
    format!(
        "cluster_enabled:1\r\ncluster_state:{}\r\ncluster_slots_assigned:{SLOTS}\r\ncluster_slots_ok:{ok}\r\n\
         cluster_slots_pfail:0\r\ncluster_slots_fail:{failed}\r\ncluster_known_nodes:{}\r\ncluster_size:{}\r\n",
        if failed == 0 { "ok" } else { "fail" },
        known.len(),
        master_ids(&shards).len(),
    )
}

/// The first and the last slot of `shard`.
fn slot_range(shard: &Shard) -> [u16; 2] {
    [shard.slots.start, shard.slots.end - 1]
}

/// Builds a shard's item in the answer to `CLUSTER SLOTS`. As in Redis, a replica that is down is left out.
fn cluster_slots_item(shard: Shard) -> Answer {
    let ends = slot_range(&shard).map(|slot| Answer::Integer(slot.into()));
    let server = |(
        place,
        Server {
            id,
            host,
            port,
            is_up,
            ..
        },
    )| {
        let fields = [
            Answer::text(host),
            Answer::Integer(i64::from(port)),
            Answer::text(id),
            Answer::List(Vec::new()),
        ];
        (place == 0 || is_up).then(|| Answer::List(fields.into()))
    };
    Answer::List(
        ends.into_iter()
            .chain(shard.servers.into_iter().enumerate().filter_map(server))
            .collect(),
    )
}

/// A server, its master if it is a replica, and the slot ranges that it leads.
type ListedServer<'a> = (&'a Server, Option<&'a str>, Vec<[u16; 2]>);

/// Lists each server of `shards` once, by its id.
fn servers(shards: &[Shard]) -> BTreeMap<&str, ListedServer<'_>> {
    let mut servers = BTreeMap::new();
    for shard in shards {
        for (place, server) in shard.servers.iter().enumerate() {
            let master = (place > 0).then(|| shard.servers[0].id.as_str());
            let (.., slots) = servers
                .entry(server.id.as_str())
                .or_insert((server, master, Vec::new()));
            slots.extend(master.is_none().then(|| slot_range(shard)));
        }
    }
    servers
}

/// Builds the answer to `CLUSTER SHARDS`. In Redis, a shard is a master with all its slots, and its replicas.
fn cluster_shards_answer(shards: Vec<Shard>) -> Answer {
    let servers = servers(&shards);
    let described = |(server, master, _): &ListedServer<'_>| {
        // A replica's offset is compared with its master's, so both count the partitions that the master
        // leads.
        let leader = master.unwrap_or(&server.id);
        let led = shards
            .iter()
            .filter(|shard| shard.servers.first().is_some_and(|first| first.id == leader));
        let own = led
            .flat_map(|shard| &shard.servers)
            .filter(|other| other.id == server.id);
        let offset = own.fold(0_i64, |sum, own| sum.saturating_add_unsigned(own.applied));
        Answer::map([
            ("id", Answer::text(server.id.clone())),
            ("port", Answer::Integer(server.port.into())),
            ("ip", Answer::text(server.host.clone())),
            ("endpoint", Answer::text(server.host.clone())),
            (
                "role",
                Answer::text(if master.is_none() { "master" } else { "replica" }),
            ),
            ("replication-offset", Answer::Integer(offset)),
            (
                "health",
                Answer::text(if server.is_up { "online" } else { "fail" }),
            ),
        ])
    };
    let masters = servers.iter().filter(|(_, (_, master, _))| master.is_none());
    let shards = masters.map(|(id, own)| {
        let slots = own.2.iter().flatten().map(|slot| Answer::Integer((*slot).into()));
        let replicas = servers.values().filter(|(_, master, _)| *master == Some(id));
        let nodes = [own].into_iter().chain(replicas).map(described);
        Answer::map([
            ("slots", Answer::List(slots.collect())),
            ("nodes", Answer::List(nodes.collect())),
        ])
    });
    Answer::List(shards.collect())
}

/// Builds the text of `CLUSTER NODES`, with a line for each server. There is no cluster bus, so the bus port,
/// the ping times and the epoch are 0.
fn cluster_nodes_text(shards: &[Shard], own: &str) -> String {
    let line = |(server, master, slots): ListedServer<'_>| {
        let Server {
            id,
            host,
            port,
            is_up,
            ..
        } = server;
        let myself = if id == own { "myself," } else { "" };
        let (role, master) = master.map_or(("master", "-"), |master| ("slave", master));
        let (fail, link) = if *is_up {
            ("", "connected")
        } else {
            (",fail", "disconnected")
        };
        let slots: String = slots
            .iter()
            .map(|[first, last]| format!(" {first}-{last}"))
            .collect();
        format!("{id} {host}:{port}@0 {myself}{role}{fail} {master} 0 0 0 {link}{slots}\n")
    };
    servers(shards).into_values().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The master b and the replica d are down.
    fn example() -> Vec<Shard> {
        let server = |id: char| Server {
            id: id.into(),
            host: "h".into(),
            port: 7,
            is_up: "ac".contains(id),
            applied: if "ac".contains(id) { 10 } else { 0 },
        };
        let shard = |(slots, ids): (_, &str)| Shard {
            slots,
            servers: ids.chars().map(server).collect(),
        };
        [(0..5, "acd"), (5..7, "b"), (7..9, "a")].map(shard).into()
    }

    #[test]
    fn each_server_is_listed_once_with_its_role_its_health_and_its_slots() {
        let lines = [
            "a h:7@0 master - 0 0 0 connected 0-4 7-8\n",
            "b h:7@0 master,fail - 0 0 0 disconnected 5-6\n",
            "c h:7@0 myself,slave a 0 0 0 connected\n",
            "d h:7@0 slave,fail a 0 0 0 disconnected\n",
        ];
        assert_eq!(cluster_nodes_text(&example(), "c"), lines.concat());
        let values = |answer: Answer| {
            Vec::from_iter(
                answer
                    .as_sent()
                    .split(' ')
                    .filter(|word| !word.starts_with(['*', '$'])),
            )
            .join(" ")
        };
        let listed = example().into_iter().map(cluster_slots_item).map(values);
        assert_eq!(
            Vec::from_iter(listed),
            [":0 :4 h :7 a h :7 c", ":5 :6 h :7 b", ":7 :8 h :7 a"]
        );
        assert_eq!(
            values(cluster_shards_answer(example())).replace(" port :7 ip h endpoint h role", ""),
            "slots :0 :4 :7 :8 nodes id a master replication-offset :20 health online \
             id c replica replication-offset :10 health online \
             id d replica replication-offset :0 health fail \
             slots :5 :6 nodes id b master replication-offset :0 health fail"
        );
    }
}
