//! The whole state as text: a table with a column for each replica, and what is on the network and at the
//! clients.

use super::leadership;
use super::records::{log_text, record_text};
use crate::cluster::state::State;
use crate::world::client::Client;
use crate::world::history::Ack;
use crate::world::mutation::MemNode;
use crate::world::replica::Replica;
use crate::world::router::Router;
use katakv_core::{
    ClientRecord, Elected, EntryId, HardState, Log, Membership, PeerClaim, Role, Store, Timer, WriteResult,
};
use katakv_model_process::text::joined;
use serde::Serialize;
use std::fmt;

/// The name of a row, and the function that gives a replica's cell. An empty text means that there is nothing
/// to show.
type Row = (&'static str, fn(&Replica) -> String);

/// The rows of the table.
pub const ROWS: [Row; 20] = [
    ("role", |replica| role(replica.node())),
    ("epoch, vote", |replica| epoch_and_vote(replica.node().hard())),
    ("membership", |replica| membership(replica.node())),
    ("log in memory", |replica| log_text(replica.node().log())),
    ("durable to", |replica| replica.node().durable().to_string()),
    ("committed to", |replica| replica.node().commit().to_string()),
    ("applied to", |replica| replica.node().applied().index.to_string()),
    ("store", |replica| {
        let data = replica.node().store().data().iter();
        let data = data.map(|(key, found)| format!("{key}={} ({})", found.value, found.version));
        joined(data, "\n")
    }),
    ("client table", |replica| {
        let clients = replica.node().store().clients().iter();
        joined(clients.map(|(id, client)| client_record(*id, client)), "\n")
    }),
    ("time", time),
    ("quarantine", |replica| {
        joined(replica.node().store().in_quarantine(), "\n")
    }),
    ("held until synced", |replica| {
        match replica.node().held_effects() {
            0 => String::new(),
            count => format!("effects: {count}"),
        }
    }),
    ("claims of peers", |replica| {
        let node = replica.node();
        let known = (node.peers().map(|peer| (peer, node.claim_of(peer))))
            .filter(|(_, claim)| *claim != PeerClaim::default());
        joined(known.map(|(peer, claim)| format!("{peer}: {claim}")), "\n")
    }),
    ("timer", |replica| match replica.timer() {
        Timer::Election => "election".into(),
        Timer::Heartbeat => "heartbeat".into(),
    }),
    ("disk: epoch, vote", |replica| {
        epoch_and_vote(replica.disk().hard())
    }),
    ("disk: synced log", |replica| log_text(replica.disk().log())),
    ("disk: not synced", |replica| {
        joined(replica.disk().unsynced().iter().map(record_text), "\n")
    }),
    ("disk: quarantine", |replica| {
        joined(replica.disk().quarantined().keys(), "\n")
    }),
    ("disk: store", |replica| match replica.flushed().applied() {
        EntryId::ZERO => String::new(),
        applied => format!("to {applied}"),
    }),
    ("other", |replica| {
        let staged = replica.node().staged();
        let on_disk = replica.disk().staged();
        let staged = staged.map(|snapshot| format!("snapshot to {} waits for the disk", snapshot.last()));
        let on_disk = on_disk.map(|snapshot| format!("snapshot to {} is on the disk", snapshot.last()));
        let faults = texts_of_true_facts([
            (replica.disk().damaged(), "the disk is damaged"),
            (replica.refused(), "has refused an input"),
            (
                replica.node().checks_rollback(),
                "asks its peers what it had promised",
            ),
        ]);
        let members = replica
            .node()
            .group()
            .map(|group| format!("members: {}", group.members));
        joined(
            members.into_iter().chain(staged).chain(on_disk).chain(faults),
            "\n",
        )
    }),
];

type NodeRow = (&'static str, fn(&MemNode) -> String);

/// The rows for a real node, whose log and store are too long for a cell.
pub const NODE_ROWS: [NodeRow; 7] = [
    ("role", role),
    ("epoch, vote", |node| epoch_and_vote(node.hard())),
    ("membership", membership),
    ("log ends with", |node| node.log().last().to_string()),
    ("durable to", |node| node.durable().to_string()),
    ("committed to", |node| node.commit().to_string()),
    ("applied to", |node| node.applied().index.to_string()),
];

/// A state as a table of text.
#[derive(Serialize)]
pub struct StateTable {
    /// The cells of each of [`ROWS`].
    pub rows: Vec<Vec<String>>,
    /// The messages in flight.
    pub network: Vec<String>,
    /// What clients and the router know.
    pub clients: Vec<String>,
}

impl StateTable {
    /// The table of real nodes, with the rows of [`NODE_ROWS`].
    pub fn of_nodes(nodes: &[Option<&MemNode>]) -> StateTable {
        let unknown = vec!["not in a recording".to_owned()];
        StateTable {
            rows: NODE_ROWS
                .map(|(_, cell)| {
                    nodes
                        .iter()
                        .map(|node| node.map(cell).unwrap_or_default())
                        .collect()
                })
                .into(),
            network: unknown.clone(),
            clients: unknown,
        }
    }

    /// A table with the given cells. The lines in `network` are shown in place of the messages in flight.
    pub fn of_rows(rows: Vec<Vec<String>>, network: Vec<String>) -> StateTable {
        let clients = Vec::new();
        StateTable {
            rows,
            network,
            clients,
        }
    }

    /// The table of a state of the model.
    pub fn of(state: &State) -> StateTable {
        let cells = |cell: fn(&Replica) -> String| state.all().map(|replica| cell(replica)).collect();
        let history = &state.history;
        let mut clients: Vec<String> = history.acks.iter().map(Ack::to_string).collect();
        let outcomes = history.outcomes.iter();
        clients.extend(outcomes.map(|(at, outcome)| format!("{at}: {outcome}")));
        if let Some(client_history) = &history.client_history {
            clients.push(format!(
                "linearizable reads: {}, answered: {}",
                client_history.reads, client_history.answered
            ));
        }
        clients.extend(state.client().map(client));
        let other = state.second_client();
        clients.extend(other.map(|other| client(other).replacen("client", "second client", 1)));
        clients.extend(state.router().map(|it| router(it, &history.published)));
        clients.extend(state.own_history.as_ref().map(|it| format!("your history: {it}")));
        StateTable {
            rows: ROWS.map(|(_, cell)| cells(cell)).into(),
            network: state.network().envelopes().map(ToString::to_string).collect(),
            clients,
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = StateTable::of(self);
        for (place, replica) in self.all().enumerate() {
            writeln!(f, "{}", replica.node().id())?;
            let cells = ROWS.iter().zip(table.rows.iter().map(|row| &row[place]));
            for ((name, _), cell) in cells.filter(|(_, cell)| !cell.is_empty()) {
                writeln!(f, "  {name}: {}", cell.replace('\n', "; "))?;
            }
        }
        writeln!(f, "in flight:\n  {}", table.network.join("\n  "))?;
        writeln!(f, "clients:\n  {}", table.clients.join("\n  "))
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Ack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ack {
            write,
            at,
            level,
            node,
            is_disk_lost,
        } = self;
        write!(f, "v{write} is acknowledged as {at} by {node}, level {level}")?;
        f.write_str(if *is_disk_lost {
            ", before that node lost or removed data"
        } else {
            ""
        })
    }
}

/// The texts whose condition is true.
fn texts_of_true_facts<const N: usize>(facts: [(bool, &str); N]) -> impl Iterator<Item = String> {
    let facts = facts.into_iter().filter(|(is_true, _)| *is_true);
    facts.map(|(_, text)| text.to_owned())
}

fn epoch_and_vote(hard: HardState) -> String {
    let vote = hard.vote.map_or("none".into(), |vote| vote.to_string());
    format!("{}, {vote}", hard.epoch.0)
}

/// The cell for a replica's membership, which is empty for an original voter. A replica does not record why
/// it became a learner: it may have joined, lost its disk, or only suspected that it had.
fn membership(node: &MemNode) -> String {
    match node.membership() {
        Membership::Original => String::new(),
        Membership::Learner { rebuild_id } => format!("learner (id {rebuild_id})"),
        Membership::Rebuilt { rebuild_id } => format!("promoted to voter (id {rebuild_id})"),
    }
}

fn role(node: &MemNode) -> String {
    match node.role() {
        Role::Follower { leader: Some(leader) } => format!("follower of {leader}"),
        Role::Follower { leader: None } => "follower, knows no leader".into(),
        Role::PreCandidate { granted } => format!("pre-candidate\npre-votes: {}", joined(granted, ", ")),
        Role::Candidate { votes } => format!("candidate\nvotes: {}", joined(votes, ", ")),
        Role::Leader(leadership) => {
            let serves = if node.serving() {
                "serves"
            } else {
                "does not serve yet"
            };
            let details = leadership::describe(node, leadership);
            format!("leader, {serves}\n{}", details.join("\n"))
        }
    }
}

/// When each key expires, and what the log and the replica's clock say.
fn time(replica: &Replica) -> String {
    let store = replica.node().store();
    let deadlines = store.deadlines().iter();
    let deadlines = deadlines.map(|(key, deadline)| format!("{key} expires at {deadline}"));
    let times = [("log", store.clock_ms()), ("clock", replica.clock_ms())];
    let times = times.into_iter().filter(|(_, ms)| *ms > 0);
    joined(
        deadlines.chain(times.map(|(who, ms)| format!("{who}: {ms}"))),
        "\n",
    )
}

/// The client table's record of one client as text, with a line for each write.
pub fn client_record(id: EntryId, client: &ClientRecord) -> String {
    let ClientRecord {
        active,
        done,
        executed,
    } = client;
    let mut text = format!("{id}: active at {active}, done to {done}");
    for (seq, WriteResult { at, outcome }) in executed {
        text += &format!("\nwrite {seq} is {at}: {outcome}");
    }
    text
}

/// What the client actor knows.
fn client(client: &Client) -> String {
    let in_doubt = client.in_doubt.map(|at| format!(" and {at} in doubt"));
    let token = format!(
        "the client's token is {}{}, reads answered: {}",
        client.seen,
        in_doubt.unwrap_or_default(),
        client.answered
    );
    let facts = texts_of_true_facts([
        (client.wrote, "its first write was acknowledged"),
        (client.has_read, "it has read the written value"),
        (client.saw_lost, "it got LOST"),
        (client.stale, "a reply missed its write"),
        (client.non_monotonic, "a reply was older than an earlier one"),
    ]);
    joined([token].into_iter().chain(facts), "; ")
}

/// What the router knows.
fn router(router: &Router, published: &[Elected]) -> String {
    let text = |result: &Elected| format!("{} in {}", result.leader, result.epoch);
    let leader = router.directory.leader().map(|leader| leader.to_string());
    format!(
        "the router sends writes to {}; last election that it knows: {}; published: {}",
        leader.unwrap_or("any replica".into()),
        router.directory.elected().as_ref().map_or("none".into(), text),
        joined(published.iter().map(text), ", ")
    )
}

#[cfg(test)]
mod tests {
    use crate::cluster::Cluster;
    use crate::scopes;
    use katakv_core::Correct;

    /// Who adds a field to a node gives it a row in the table, and then a place here. `leadership.rs` takes
    /// the leader's fields apart, so it does not compile without a new one.
    #[test]
    fn every_field_of_a_node_is_shown() {
        let cluster = Cluster::new(scopes::find("tiny").expect("it is a scope"), &Correct);
        let state = cluster.initial();
        let node = serde_json::to_value(state.replicas()[0].node()).expect("a node is JSON");
        for (part, shown) in [
            // `config` and `rebuild` are what the replica was given at its start.
            (
                "",
                "claims commit config hard log moves rebuild role rollback_check staged store sync_queue",
            ),
            ("/hard", "epoch membership vote"),
            ("/sync_queue", "durable held in_flight"),
            ("/store", "applied quarantine state"),
            ("/store/state", "clients clock_ms data deadlines"),
        ] {
            let fields = node.pointer(part).and_then(|part| part.as_object());
            let mut fields: Vec<_> = fields.expect("it has fields").keys().cloned().collect();
            fields.sort_unstable();
            assert_eq!(fields.join(" "), shown, "{part}");
        }
    }
}
