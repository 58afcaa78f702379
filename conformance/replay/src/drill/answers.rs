//! Checks what each node answers once the cluster has settled, given the node's fault in the model of faulty
//! disks.
//!
//! That model has one kind of read, and one leader. A server has many more kinds of request, and each has its
//! own code that calls the rules.

use super::ANSWER_TIMEOUT;
use anyhow::{bail, ensure};
use katakv_core::{
    AckLevel, Bytes, Condition, EntryId, Epoch, Index, NodeId, Op, Refusal, Reply, RequestBody, Scan,
    Transaction,
};
use katakv_model_policy::replica::paths::Settled;
use katakv_model_policy::replica::{Event, Fault};
use katakv_simulation::cluster::{Cluster, process};
use katakv_simulation::operations::convergence::get;
use katakv_simulation::outage::probe::{Probe, finish};
use katakv_wire::wire::{ClientReply, ClientRequest, Wait};
use tokio::time::timeout;

/// The nodes that have not died, each with its fault.
pub(super) fn living_nodes(settled: &Settled) -> impl DoubleEndedIterator<Item = (NodeId, Option<Fault>)> {
    let nodes = [0, 1, 2].map(NodeId).into_iter().zip(settled.faults);
    nodes.filter(|(node, _)| Some(*node) != settled.dead)
}

/// Checks the answers of all living nodes after `event`, and fails at the first wrong one.
pub(super) fn check(
    event: Event,
    settled: &Settled,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<()> {
    for (node, fault) in living_nodes(settled) {
        check_probes(node, fault, cluster, probe)?;
        check_outdated_values_report(node, fault, cluster, probe)?;
        if fault == Some(Fault::Suspect)
            && let Some(request) = first_answered_request(node, cluster, probe)?
        {
            bail!("{node} answers {request} from its suspect store");
        }
    }
    match event {
        Event::Inject(node, Fault::Unreadable) => check_lost_write(node, cluster, probe),
        Event::Die(dead) => {
            living_nodes(settled).try_for_each(|(node, _)| check_transfer(node, dead, cluster, probe))
        }
        _ => Ok(()),
    }
}

/// Checks the node's liveness and readiness probes. Only a hung disk may fail the liveness probe, because a
/// restart cures no other fault. A suspect node must not be ready.
fn check_probes(
    node: NodeId,
    fault: Option<Fault>,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<()> {
    let address = process::http_address(&cluster.hosts[usize::from(node.0)].machine);
    let mut ask = |path| {
        finish(
            cluster,
            probe.begin(async move |_, _| Ok(get(address, path).await)),
        )
    };
    if fault != Some(Fault::Hung)
        && let Err(error) = ask("/livez")?
    {
        bail!("{node} asks for a restart that cures nothing: {error}");
    }
    if fault == Some(Fault::Suspect) {
        ensure!(
            ask("/readyz")?.is_err(),
            "{node} is ready, although its store is suspect"
        );
    }
    Ok(())
}

/// Checks that the node reports possibly outdated values if and only if it may hold some. Its backups are
/// marked by that report. A read error is no evidence of outdated values.
fn check_outdated_values_report(
    node: NodeId,
    fault: Option<Fault>,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<()> {
    let asked = probe.begin(async move |_, nodes| Ok(nodes.may_hold_old_values(node).await));
    match (
        finish(cluster, asked)?,
        matches!(fault, Some(Fault::Suspect | Fault::Accepted)),
    ) {
        (None, _) => bail!("{node} does not tell a backup whether its values are sound"),
        (Some(false), true) => {
            bail!("{node} tells a backup that its values are sound, although they may be outdated")
        }
        (Some(true), false) => bail!("{node} tells a backup that its sound values may be outdated"),
        _ => Ok(()),
    }
}

/// Checks that a node with an unreadable store refuses to tell the fate of a lost write, because it cannot
/// know what its quarantine lacks. The request names an entry that no leader has written.
fn check_lost_write(node: NodeId, cluster: &mut Cluster<'_>, probe: &Probe) -> anyhow::Result<()> {
    let at = EntryId::new(Epoch::ZERO, Index(1));
    let reply = finish(cluster, probe.ask(node.0.into(), RequestBody::Fate { at }))?;
    ensure!(
        matches!(reply, Reply::Refused(_)),
        "{node} cannot read its store, but says of a lost write: {reply}"
    );
    Ok(())
}

/// Checks that `node` begins no leadership transfer to the `dead` node. A leader takes no writes during a
/// transfer.
fn check_transfer(
    node: NodeId,
    dead: NodeId,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<()> {
    let request = ClientRequest::TransferLeadership {
        partition: probe.partition,
        to: dead,
    };
    let asked = probe.begin(async move |_, nodes| Ok(nodes.call(node, request).await?));
    let pauses = Some(Refusal::TransferringLeadership { to: dead });
    ensure!(
        !matches!(finish(cluster, asked)?, ClientReply::Partition(it) if it.refused() == pauses),
        "{node} stops its writes to hand over to the dead {dead}"
    );
    Ok(())
}

/// Sends `node` each kind of request whose result depends on stored values. Returns the name of the first one
/// that the node answers, or `None` if it answers none.
fn first_answered_request(
    node: NodeId,
    cluster: &mut Cluster<'_>,
    probe: &Probe,
) -> anyhow::Result<Option<&'static str>> {
    let partition = probe.partition;
    let key = || probe.key("hot", 0);
    let seen = EntryId::ZERO;
    let scan = Scan {
        prefix: Bytes::default(),
        after: None,
        keys_max: 1,
        bytes_max: 1,
    };
    let write = |conditions, op| RequestBody::Transact {
        transaction: Transaction {
            conditions,
            ops: vec![op],
        },
        level: AckLevel::Quorum,
    };
    let is_absent = Condition {
        key: key(),
        version: None,
    };
    let bodies = [
        ("a session's read", RequestBody::Read { key: key(), seen }),
        (
            "a linearizable read",
            RequestBody::LinearizableRead { key: key() },
        ),
        (
            "a read of several keys",
            RequestBody::ReadKeys {
                keys: vec![key()],
                seen,
            },
        ),
        ("a scan", RequestBody::Scan { scan, seen }),
        (
            "a conditional write",
            write(vec![is_absent], Op::Delete { key: key() }),
        ),
        (
            "an increment",
            write(Vec::new(), Op::Increment { key: key(), by: 1 }),
        ),
    ];
    let wait = Wait::NONE;
    let requests = bodies.map(|(name, body)| {
        (
            name,
            ClientRequest::Partition {
                partition,
                body,
                wait,
            },
        )
    });
    let snapshot = None;
    let after = None;
    let backup = (
        "a backup",
        ClientRequest::SnapshotPage {
            partition,
            snapshot,
            after,
        },
    );
    let leaked = probe.begin(async move |_, nodes| {
        for (name, request) in requests.into_iter().chain([backup]) {
            let is_answered = match timeout(ANSWER_TIMEOUT, nodes.call(node, request)).await {
                Ok(Ok(ClientReply::Partition(it))) => {
                    it.node == node && !matches!(it.reply, Reply::Refused(_))
                }
                Ok(Ok(ClientReply::SnapshotPage { .. })) => true,
                _ => false,
            };
            if is_answered {
                return Ok(Some(name));
            }
        }
        Ok(None)
    });
    finish(cluster, leaked)
}
