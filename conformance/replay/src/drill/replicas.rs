//! Replays a path of the model of replicas with faulty disks. After each event, the servers must settle as the model does.

use super::{ANSWER_TIMEOUT, SECOND_VARIANT_SEVERITY, answers, lasting_fault};
use anyhow::{Context, anyhow, bail};
use katakv_client::client::Session;
use katakv_core::{AckLevel, NodeId, Op, REPLICAS, Reply, RequestBody, Transaction};
use katakv_machines::STEP;
use katakv_model_policy::replica::paths::{self, Settled};
use katakv_model_policy::replica::{self as model, Event};
use katakv_simulation::cluster::Cluster;
use katakv_simulation::outage::BULK_BYTES;
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_simulation::plan::{Fault, FaultKind};
use katakv_wire::wire::{ClientReply, ClientRequest, Wait};
use std::time::Duration;
use tokio::time::timeout;

/// The model's replicas settle within this time, and so must the servers.
const SETTLED_WITHIN: Duration = Duration::from_secs(7);
/// For how long the servers must stay settled. A leader reviews its leadership once a second.
const STAYS_SETTLED_FOR: Duration = Duration::from_millis(1500);
const PAUSE: Duration = Duration::from_millis(200);

/// What clients see at one moment.
struct ClientView {
    answers: [bool; REPLICAS],
    /// The node that has acknowledged a write and answered a linearizable read.
    leader: Option<NodeId>,
}

pub(super) fn name(path: &[Event]) -> String {
    let word = |event: &Event| match event {
        Event::Inject(node, fault) => format!("{node} {fault:?}"),
        Event::InjectAll(fault) => format!("all {fault:?}"),
        Event::Recover(node) => format!("{node} recovers"),
        Event::Accept(node) => format!("{node} accepted"),
        Event::Rebuild(node) => format!("{node} rebuilt"),
        Event::RecoverAll => "all recover".to_owned(),
        other => other.to_string(),
    };
    Vec::from_iter(path.iter().map(word)).join(", ").to_lowercase()
}

pub(super) fn replay(path: &[Event], cluster: &mut Cluster<'_>, probe: &mut Probe) -> anyhow::Result<()> {
    // As in the model, the logs are compacted, so a rebuilt replica needs a snapshot.
    for _ in 0..6 {
        finish(cluster, probe.write(BULK_BYTES, AckLevel::All))?;
    }
    let partition = probe.partition;
    let mut leader = Some(NodeId(0));
    for (number, (event, expected)) in (1..).zip(path.iter().zip(paths::follow(path))) {
        // Any replica that can serve may be the leader by now. Transfer the leadership, because the next
        // event needs the same leader as in the model.
        if let Some(leader) = leader {
            let transfer =
                probe.begin(async move |client, _| Ok(client.transfer_leadership(partition, leader).await?));
            finish(cluster, transfer)
                .with_context(|| format!("{leader} can serve, but cannot become the leader"))?;
        }
        trigger_event(*event, cluster, probe)?;
        let place = format!("after event {number} of the replica model: {event}");
        if let Some(difference) = wait_until_settled(&expected, cluster, probe)? {
            bail!("{difference}, {place}");
        }
        answers::check(*event, &expected, cluster, probe).map_err(|wrong| anyhow!("{wrong}, {place}"))?;
        // The model has no restarts, because a suspect node records that state on its disk. So check after
        // the last event that a restart changes nothing.
        let mut faults = answers::living_nodes(&expected);
        let suspect = faults.rfind(|(_, fault)| *fault == Some(model::Fault::Suspect));
        if let Some((node, _)) = suspect.filter(|_| number == path.len()) {
            cluster.hosts[usize::from(node.0)].lose_power();
            if let Some(difference) = wait_until_settled(&expected, cluster, probe)? {
                bail!("{difference}, once the suspect {node} has restarted {place}");
            }
        }
        leader = expected.leader;
    }
    Ok(())
}

fn trigger_event(event: Event, cluster: &mut Cluster<'_>, probe: &Probe) -> anyhow::Result<()> {
    let number = |node: NodeId| usize::from(node.0);
    match event {
        Event::Tick(_) => {}
        Event::Inject(node, fault) => inject(number(node), fault, cluster),
        Event::InjectAll(fault) => (0..REPLICAS).for_each(|node| inject(node, fault, cluster)),
        Event::Die(node) => cluster.add_fault(lasting_fault(FaultKind::Kill, number(node))),
        Event::Recover(node) => end_faults(number(node), cluster),
        Event::RecoverAll => cluster.end_faults(|_| true),
        Event::Accept(node) => {
            cluster.hosts[number(node)].kill();
            cluster.plan.settings.scrub.accept_outdated = true;
            cluster.run_until(STEP, || false)?;
            cluster.plan.settings.scrub.accept_outdated = false;
        }
        Event::Rebuild(node) => {
            end_faults(number(node), cluster);
            cluster.add_fault(Fault {
                ends: PAUSE,
                ..lasting_fault(FaultKind::LostDisk, number(node))
            });
        }
    }
    cluster.run_until(STEP, || false)?;
    if let Event::Inject(_, model::Fault::Halted) | Event::InjectAll(model::Fault::Halted) = event {
        let key = probe.key("halt", cluster.now.as_millis() as u32);
        let increment = Transaction {
            conditions: Vec::new(),
            ops: vec![Op::Increment { key, by: 1 }],
        };
        drop(probe.begin(async move |client, _| {
            Ok(client
                .transact(&mut Session::default(), increment, AckLevel::Quorum)
                .await?)
        }));
        cluster.run_until(PAUSE, || false)?;
    }
    Ok(())
}

fn inject(node: usize, fault: model::Fault, cluster: &mut Cluster<'_>) {
    // The second variant of `CrawlingSyncs` takes 300 ms for a sync, and that of `UnreadableTable` returns
    // `EIO`. The first variant of `HungDisk` hangs the log.
    let (kind, severity) = match fault {
        model::Fault::Slow => (FaultKind::CrawlingSyncs, SECOND_VARIANT_SEVERITY),
        model::Fault::Hung => (FaultKind::HungDisk, 0.0),
        model::Fault::Unreadable | model::Fault::Halted => {
            (FaultKind::UnreadableTable, SECOND_VARIANT_SEVERITY)
        }
        model::Fault::Suspect | model::Fault::Accepted => {
            return cluster.hosts[node].machine.find_stale_table();
        }
    };
    cluster.add_fault(Fault {
        severity,
        ..lasting_fault(kind, node)
    });
}

fn end_faults(node: usize, cluster: &mut Cluster<'_>) {
    for fault in cluster
        .plan
        .faults
        .iter_mut()
        .filter(|fault| fault.machine == node)
    {
        fault.ends = fault.ends.min(cluster.now);
    }
}

/// Watches the servers until they have matched the model for a while. Returns how they differ if their time is up.
fn wait_until_settled(
    expected: &Settled,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<Option<String>> {
    let deadline = cluster.now + SETTLED_WITHIN;
    let mut steady: Option<(Duration, Option<NodeId>)> = None;
    while steady.is_none_or(|(since, _)| cluster.now < since + STAYS_SETTLED_FOR) {
        let began = cluster.now;
        let seen = observe(cluster, probe)?;
        let leader = seen.leader.filter(|_| !expected.able.is_empty());
        let has_moved = steady.is_some_and(|(_, before)| before != leader);
        let moves =
            has_moved.then(|| "the leadership keeps moving, although the model's leader stays".to_owned());
        match difference(expected, &seen).or(moves) {
            None => steady = steady.or(Some((began, leader))),
            Some(difference) if began >= deadline => return Ok(Some(difference)),
            Some(_) => steady = None,
        }
        cluster.run_until(PAUSE, || false)?;
    }
    Ok(None)
}

fn difference(expected: &Settled, seen: &ClientView) -> Option<String> {
    if let Some(node) = (0..REPLICAS).find(|node| expected.answers[*node] != seen.answers[*node]) {
        return Some(match seen.answers[node] {
            true => format!("n{node} answers reads, which the model refuses"),
            false => format!("n{node} refuses reads, which the model answers"),
        });
    }
    let able = expected.leader?;
    match seen.leader {
        None => Some(format!("no leader serves, although {able} does in the model")),
        Some(leader) if expected.able.contains(&leader) => None,
        Some(leader) => Some(format!(
            "{leader} leads in spite of its fault, and not {able} as in the model"
        )),
    }
}

/// Asks each node for a key that no cache has, and sends a write and a linearizable read to whoever leads.
fn observe(cluster: &mut Cluster<'_>, probe: &Probe) -> anyhow::Result<ClientView> {
    let partition = probe.partition;
    let hot = probe.key("hot", 0);
    let key = probe.key("unknown", cluster.now.as_millis() as u32);
    let seen = probe.begin(async move |client, nodes| {
        let answers = async |node: NodeId| {
            let request = ClientRequest::Partition {
                partition,
                body: RequestBody::StaleRead { key: key.clone() },
                wait: Wait::NONE,
            };
            let Ok(Ok(ClientReply::Partition(response))) = timeout(PAUSE, nodes.call(node, request)).await
            else {
                return false;
            };
            response.node == node && matches!(response.reply, Reply::StaleValue { .. })
        };
        let serves = async {
            let session = &mut Session::default();
            let written = client.put(session, hot, "", AckLevel::Quorum).await.ok()?;
            let read = client.get_linearizable(session, key.clone()).await.ok()?;
            (read.node == written.node).then_some(read.node)
        };
        let (n0, n1, n2, leader) = tokio::join!(
            biased;
            answers(NodeId(0)),
            answers(NodeId(1)),
            answers(NodeId(2)),
            timeout(ANSWER_TIMEOUT, serves)
        );
        Ok(ClientView {
            answers: [n0, n1, n2],
            leader: leader.ok().flatten(),
        })
    });
    finish(cluster, seen)
}
