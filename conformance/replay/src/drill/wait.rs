//! Compares the reply to `WAIT` with what the disks hold after the power has failed.

use super::lasting_fault;
use anyhow::{Context, ensure};
use katakv_core::REPLICAS;
use katakv_machines::{DATA, STEP};
use katakv_simulation::SharedConnection;
use katakv_simulation::cluster::{Cluster, process};
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::FaultKind;
use katakv_storage::disk::disk;
use std::fmt;
use std::path::Path;
use std::time::Duration;

/// The factor by which the default election timeouts are multiplied, so that no failover ends a `WAIT` early.
pub(super) const ELECTION_TIMEOUT_FACTOR: u32 = 20;

/// Longer than the second of silence after which a leader stops counting a follower.
const FOLLOWER_SILENCE: Duration = Duration::from_millis(1300);

/// The value that is written. No log has these bytes for another reason.
const VALUE: &str = "the-value-that-WAIT-covers";

#[derive(Clone, Copy)]
pub(super) struct Wait {
    /// How many followers get the write.
    followers: usize,
    /// What happens after the write is acknowledged.
    then: Then,
    /// Whether the connection forgets its write, so that `WAIT` must find the end of each log.
    resets: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum Then {
    Nothing,
    LeaderIsIsolated,
    FollowerLosesItsDisk,
}

impl Wait {
    pub(super) fn all() -> Vec<Wait> {
        let mut all = Vec::new();
        for (followers, then) in [
            (0, Then::Nothing),
            (0, Then::LeaderIsIsolated),
            (1, Then::Nothing),
            (1, Then::LeaderIsIsolated),
            (2, Then::Nothing),
            (2, Then::FollowerLosesItsDisk),
        ] {
            all.extend([false, true].map(|resets| Wait {
                followers,
                then,
                resets,
            }));
        }
        all
    }

    /// Runs the drill. The first of `replicas` is the leader.
    pub(super) fn run(
        self,
        cluster: &mut Cluster<'_>,
        probe: &Probe,
        replicas: [usize; REPLICAS],
    ) -> anyhow::Result<()> {
        let router = process::redis_address(&cluster.hosts[REPLICAS].machine);
        let connection = probe.begin(async move |_, _| Ok(SharedConnection::open(router)));
        let connection = finish(cluster, connection)?;
        let ask = |cluster: &mut Cluster<'_>, commands: String| {
            let connection = connection.clone();
            let replies = probe.begin(async move |_, _| Ok(connection.send(&commands).await?));
            finish(cluster, replies)?
                .pop()
                .context("the router does not reply")
        };
        let key = String::from_utf8_lossy(&probe.key("wait", 0)).into_owned();
        ask(cluster, format!("KATAKV LEVEL leader; SET {key} 0; WAIT 2 1000"))?;
        for follower in &replicas[1 + self.followers..] {
            cluster.add_fault(lasting_fault(FaultKind::CutFromPeers, *follower));
        }
        cluster.run_until(STEP, || false)?;
        let reply = ask(cluster, format!("SET {key} {VALUE}"))?;
        ensure!(
            reply == "+OK",
            "the leader does not acknowledge a write at level leader: {reply}"
        );
        if self.resets {
            ask(cluster, "RESET".to_owned())?;
        }
        match self.then {
            Then::Nothing => {}
            Then::LeaderIsIsolated => cluster.add_fault(lasting_fault(FaultKind::Isolation, replicas[0])),
            Then::FollowerLosesItsDisk => {
                cluster.run_until(10 * STEP, || false)?;
                cluster.add_fault(lasting_fault(FaultKind::LostDisk, replicas[2]));
                cluster.run_until(FOLLOWER_SILENCE, || false)?;
            }
        }
        let reply = ask(cluster, "WAIT 2 200".to_owned())?;
        let counted = reply.strip_prefix(':').and_then(|it| it.parse::<usize>().ok());
        let counted = counted.with_context(|| format!("WAIT fails, although no write is lost: {reply}"))?;
        if self.then == Then::Nothing && !self.resets {
            for command in ["WAIT 0 0", "WAITAOF 1 2 200"] {
                let other = ask(cluster, command.to_owned())?;
                ensure!(
                    other == reply,
                    "WAIT counts {counted} followers, but {command} answers {other}"
                );
            }
            // An empty list of lost writes has no line, so the last line is then that of `PING`.
            let confirmed = ask(cluster, "PING; KATAKV CONFIRM".to_owned())?;
            ensure!(
                confirmed.starts_with(if self.followers == 0 { "-" } else { "+PONG" }),
                "KATAKV CONFIRM answers {confirmed} for {self}"
            );
        }
        let mut copies = 0;
        for follower in &replicas[1..] {
            copies += usize::from(value_survives_power_cut(cluster, *follower)?);
        }
        ensure!(
            counted <= copies,
            "WAIT counts {counted} followers, but only {copies} have the write on their disks"
        );
        // Without writes, `WAIT` also asks the leaders of other partitions, which may be cut off.
        let may_be_low = self.then == Then::LeaderIsIsolated || self.resets && copies < REPLICAS - 1;
        ensure!(
            may_be_low || counted == copies,
            "WAIT counts {counted} followers, although {copies} have the write and are with their leader"
        );
        Ok(())
    }
}

/// Cuts the power of `node`, and returns whether its log contains [`VALUE`].
fn value_survives_power_cut(cluster: &mut Cluster<'_>, node: usize) -> anyhow::Result<bool> {
    let host = &mut cluster.hosts[node];
    host.lose_power();
    host.machine.run(|| {
        let log = Path::new(DATA).join("wal");
        if !disk().exists(&log)? {
            return Ok(false);
        }
        for file in disk().list(&log)? {
            if disk()
                .read(&file)?
                .windows(VALUE.len())
                .any(|it| it == VALUE.as_bytes())
            {
                return Ok(true);
            }
        }
        Ok(false)
    })
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a write on {} of 2 followers", self.followers)?;
        f.write_str(if self.resets { " before RESET" } else { "" })?;
        f.write_str(match self.then {
            Then::Nothing => "",
            Then::LeaderIsIsolated => " with an unreachable leader",
            Then::FollowerLosesItsDisk => " with a lost disk",
        })
    }
}
