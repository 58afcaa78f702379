//! Cuts the router off while the nodes commit a Redis write, and compares the reply with what the write has
//! done.

use super::lasting_fault;
use anyhow::{Context, ensure};
use katakv_client::client::{Session, any_key_in};
use katakv_core::{Partition, REPLICAS};
use katakv_simulation::SharedConnection;
use katakv_simulation::cluster::{Cluster, process};
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::FaultKind;
use std::fmt;
use std::time::Duration;

/// How long a sync takes. The router is cut off in the middle of the first one.
const SYNC_TIME: Duration = Duration::from_millis(100);

/// Commands on the key `K`, whose value is 0 at first. Each row also has the last reply, and the key's value
/// after the commands have run once.
const WRITES: [(&str, &str, Option<&str>); 8] = [
    ("SET K 1", "+OK", Some("1")),
    ("INCR K", ":1", Some("1")),
    ("APPEND K 1", ":2", Some("01")),
    ("GETSET K 1", "0", Some("1")),
    ("DEL K", ":1", None),
    ("MULTI; INCR K; INCR K; EXEC", ":2", Some("2")),
    ("WATCH K; MULTI; SET K 1; EXEC", "+OK", Some("1")),
    ("EVAL return(redis.call('incr',KEYS[1])) 1 K", ":1", Some("1")),
];

/// When the router can reach the nodes again.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Reconnect {
    WithinTimeout,
    AfterTimeout,
}

impl Reconnect {
    pub(super) const ALL: [Reconnect; 2] = [Reconnect::WithinTimeout, Reconnect::AfterTimeout];

    pub(super) fn run(self, cluster: &mut Cluster<'_>, probe: &Probe) -> anyhow::Result<()> {
        let router = process::redis_address(&cluster.hosts[REPLICAS].machine);
        // Each write has a connection and a partition of its own, so none waits for another.
        let keys = Vec::from_iter(Partition::all().take(WRITES.len()).map(any_key_in));
        let mut connections = Vec::new();
        for key in &keys {
            let prepare = format!("SET {key} 0");
            let opened = probe.begin(async move |_, _| {
                let connection = SharedConnection::open(router);
                connection.send(&prepare).await?;
                Ok(connection)
            });
            connections.push(finish(cluster, opened)?);
        }

        set_sync_time(cluster, SYNC_TIME);
        let mut replies = Vec::new();
        for ((connection, key), (commands, ..)) in connections.into_iter().zip(&keys).zip(WRITES) {
            let words = commands.split_inclusive([' ', ';']);
            let commands = String::from_iter(words.map(|word| match word.trim_end_matches([' ', ';']) {
                "K" => word.replace('K', &key.to_string()),
                _ => word.to_owned(),
            }));
            replies.push(probe.begin(async move |_, _| Ok(connection.send(&commands).await?)));
        }
        cluster.run_until(SYNC_TIME / 2, || false)?;
        cluster.add_fault(lasting_fault(FaultKind::Isolation, REPLICAS));
        set_sync_time(cluster, Duration::ZERO);
        let seconds = if self == Reconnect::WithinTimeout { 2 } else { 8 };
        cluster.run_until(Duration::from_secs(seconds), || false)?;
        cluster.end_faults(|_| true);

        for ((reply, key), (commands, success, once)) in replies.into_iter().zip(keys).zip(WRITES) {
            let reply = finish(cluster, reply)?
                .pop()
                .context("the router does not reply")?;
            let read = probe
                .begin(async |client, _| Ok(client.get_linearizable(&mut Session::default(), key).await?));
            let value = finish(cluster, read)?.value.map(|value| value.to_string());
            ensure!(
                value.as_deref() == once,
                "“{commands}” has not run exactly once: it has turned 0 into {}, and answers {reply}",
                value.as_deref().unwrap_or("no value")
            );
            let expected = if self == Reconnect::WithinTimeout {
                success
            } else {
                "-UNKNOWN"
            };
            ensure!(
                reply.split(' ').next() == Some(expected),
                "“{commands}” has run, so its reply must be {expected}, and not {reply}"
            );
        }
        Ok(())
    }
}

fn set_sync_time(cluster: &mut Cluster<'_>, time: Duration) {
    for host in &mut cluster.hosts[..REPLICAS] {
        host.sync_takes = time;
    }
}

impl fmt::Display for Reconnect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reconnect::WithinTimeout => "a router hears of its writes late",
            Reconnect::AfterTimeout => "a router never hears of its writes",
        })
    }
}
