//! What clients of Redis Cluster ask.

use super::{Command, Run, capitals, unknown_subcommand};
use crate::answer::Answer;
use crate::connection::Connection;
use crate::failure::Failure;
use crate::topology::{Server, Shard};
use katakv_core::{Bytes, SLOTS, slot_of_key};
use std::collections::BTreeMap;

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "CLUSTER",
        syntax: "SLOTS | SHARDS | NODES | INFO | MYID | KEYSLOT key",
        summary: "which server has which slots",
        arity: -2,
        run: Run::Connection(describe),
        ..Command::BASE
    },
    Command {
        name: "READONLY",
        summary: "this server answers reads for all slots",
        run: Run::Connection(|connection, _| connection.reads_anywhere(true)),
        ..Command::BASE
    },
    Command {
        name: "READWRITE",
        summary: "this server answers reads for its own slots only",
        run: Run::Connection(|connection, _| connection.reads_anywhere(false)),
        ..Command::BASE
    },
];

fn describe(connection: &mut Connection, words: &[Bytes]) -> Result<Answer, Failure> {
    let shards = connection.shards();
    match (capitals(&words[1]).as_str(), &words[2..]) {
        ("SLOTS", []) => Ok(Answer::List(shards.into_iter().map(slots).collect())),
        ("SHARDS", []) => Ok(Answer::List(shards.into_iter().map(shard).collect())),
        ("NODES", []) => Ok(Answer::text(nodes(&shards, &connection.id()))),
        ("INFO", []) => {
            let servers = shards.iter().flat_map(|shard| &shard.servers);
            let servers: BTreeMap<_, _> = servers.map(|server| (&server.id, server)).collect();
            let known = servers.len();
            Ok(Answer::text(format!(
                "cluster_enabled:1\r\ncluster_state:ok\r\ncluster_slots_assigned:{SLOTS}\r\n\
                 cluster_slots_ok:{SLOTS}\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\n\
                 cluster_known_nodes:{known}\r\ncluster_size:{known}\r\n"
            )))
        }
        ("MYID", []) => Ok(Answer::text(connection.id())),
        ("KEYSLOT", [key]) => Ok(Answer::Integer(slot_of_key(key).into())),
        _ => Err(unknown_subcommand(words)),
    }
}

/// The first and the last slot.
fn ends(shard: &Shard) -> [u16; 2] {
    [shard.slots.start, shard.slots.end - 1]
}

/// Only the leader: each server leads some slots, and many libraries take it for a master or a replica, and not both.
fn slots(shard: Shard) -> Answer {
    let ends = ends(&shard).map(|slot| Answer::Integer(slot.into()));
    let server = |Server { id, host, port }| {
        let port = Answer::Integer(port.into());
        Answer::List(vec![
            Answer::text(host),
            port,
            Answer::text(id),
            Answer::List(Vec::new()),
        ])
    };
    Answer::List(
        ends.into_iter()
            .chain(shard.servers.into_iter().take(1).map(server))
            .collect(),
    )
}

fn shard(shard: Shard) -> Answer {
    let ends = ends(&shard).map(|slot| Answer::Integer(slot.into()));
    let server = |Server { id, host, port }| {
        Answer::map([
            ("id", Answer::text(id)),
            ("port", Answer::Integer(i64::from(port))),
            ("ip", Answer::text(host.clone())),
            ("endpoint", Answer::text(host)),
            ("role", Answer::text("master")),
            ("replication-offset", Answer::Integer(0)),
            ("health", Answer::text("online")),
        ])
    };
    let servers = shard.servers.into_iter().take(1).map(server).collect();
    Answer::map([
        ("slots", Answer::List(ends.into())),
        ("nodes", Answer::List(servers)),
    ])
}

/// A line for each server, with the slots that it has. In Redis a server is either a master or a replica. Here each
/// leads some partitions, so each is a master.
fn nodes(shards: &[Shard], own: &str) -> String {
    let mut servers = BTreeMap::new();
    for shard in shards {
        for (place, server) in shard.servers.iter().enumerate() {
            let (_, slots) = servers.entry(&server.id).or_insert((server, String::new()));
            if place == 0 {
                let [first, last] = ends(shard);
                *slots += &format!(" {first}-{last}");
            }
        }
    }
    let line = |(id, (Server { host, port, .. }, slots)): (&String, (&Server, String))| {
        let myself = if id == own { "myself," } else { "" };
        format!("{id} {host}:{port}@0 {myself}master - 0 0 0 connected{slots}\n")
    };
    servers.into_iter().map(line).collect()
}
