//! The cluster at a glance, as text: a row for each replica, and a column for each index of the logs.

use crate::outcome::fails_to_restart;
use katakv_core::{Entry, EntryId, HardState, Index, Log, Op, Payload};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::words::standing;
use katakv_model_actors::{Replica, State};
use katakv_model_process::text::joined;

/// Draws `state`, which is the state after `steps`, as lines below `title`. The model's logs are short enough
/// to fit on one line each.
pub(crate) fn draw_state(title: &str, state: &State, steps: &[Step<'_>]) -> String {
    let rows = Vec::from_iter(state.all().map(|replica| row(replica, steps)));
    let width = |column: usize| {
        let cells = rows.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or_default()
    };
    let mut lines = vec![format!(
        "{title} (e1:2 is the entry of epoch 1 at index 2; ? is not synced; () is compacted):"
    )];
    for (row, replica) in rows.iter().zip(state.all()) {
        let cells = row
            .iter()
            .enumerate()
            .map(|(column, cell)| format!("{cell:0$}", width(column)));
        lines.push(format!("  {}", joined(cells, "  ").trim_end()));
        lines.extend(older_disk_line(replica));
    }
    lines.extend(contents_line(state));
    lines.join("\n")
}

fn row(replica: &Replica, steps: &[Step<'_>]) -> Vec<String> {
    let node = replica.node();
    let last = steps.iter().rfind(|step| step.action.node() == node.id());
    // Show the disk of a replica that cannot restart, because the model still has its memory from before the
    // crash.
    let (mut cells, log) = if last.is_some_and(fails_to_restart) {
        let hard = replica.disk().hard();
        let words = format!("{} is down; its disk has epoch {}", node.id(), hard.epoch.0);
        (
            vec![words, vote_text(hard), String::new(), String::new()],
            replica.disk().log(),
        )
    } else {
        let cells = vec![
            format!("{} {}", node.id(), standing(node)),
            vote_text(node.hard()),
            format!("commit {}", node.commit()),
            format!("applied {}", node.applied().index),
        ];
        (cells, node.log())
    };
    cells.push("log".to_owned());
    for index in (1..=log.last().index.0).map(Index) {
        cells.push(
            match log.epoch_at(index).map(|epoch| EntryId::new(epoch, index)) {
                None => String::new(),
                Some(id) if log.entry(index).is_none() => format!("({id})"),
                Some(id) if !is_synced(replica, id) => format!("{id}?"),
                Some(id) => id.to_string(),
            },
        );
    }
    if log.last() == EntryId::ZERO {
        cells.push("-".to_owned());
    }
    cells
}

/// Whether `entry` is synced. A damaged disk has no log to compare with, so the replica's durable index
/// decides then.
fn is_synced(replica: &Replica, entry: EntryId) -> bool {
    let disk = replica.disk();
    disk.log().epoch_at(entry.index) == Some(entry.epoch)
        || disk.damaged() && entry.index <= replica.node().durable()
}

fn vote_text(hard: HardState) -> String {
    hard.vote
        .map_or("no vote".to_owned(), |vote| format!("vote {vote}"))
}

/// A line with the synced epoch and vote, if they differ from those in memory.
fn older_disk_line(replica: &Replica) -> Option<String> {
    let in_memory = replica.node().hard();
    let on_disk = replica.disk().hard();
    let differs = (in_memory.epoch, in_memory.vote) != (on_disk.epoch, on_disk.vote);
    // Skip this after a failed assertion: the memory is then from before the step, and the disk has part of
    // the step.
    (differs && !replica.refused()).then(|| {
        format!(
            "     its synced disk has epoch {} and {}",
            on_disk.epoch.0,
            vote_text(on_disk)
        )
    })
}

/// A line that describes the contents of all entries in the logs.
fn contents_line(state: &State) -> Option<String> {
    let mut entries: Vec<&Entry> = Vec::new();
    for entry in state.all().flat_map(|replica| replica.node().log().all()) {
        if !entries.contains(&entry) {
            entries.push(entry);
        }
    }
    entries.sort_by_key(|entry| (entry.id.index, entry.id.epoch));
    let text = |entry: &&Entry| match &entry.payload {
        Payload::Barrier if entry.id.index == Index(1) => format!("{entry} (a new leader's empty entry)"),
        Payload::Group(group) if group.members.is_joint() => format!("{entry} (both groups decide)"),
        Payload::Expire { time_ms, keys_max } => {
            format!("{entry} (removes up to {keys_max} keys whose deadline is {time_ms} or earlier)")
        }
        Payload::Op(Op::PutWithTtl { ttl_ms, since_ms, .. }) => {
            format!("{entry} (its deadline is {})", since_ms + ttl_ms)
        }
        _ => without_ids(&entry.to_string()),
    };
    (!entries.is_empty()).then(|| format!("  entries: {}", joined(entries.iter().map(text), "; ")))
}
