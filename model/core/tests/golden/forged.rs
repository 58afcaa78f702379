//! Messages in scripts, written as messages are shown.

use super::arguments::{Id, epoch, number};
use katakv_core::*;
use std::str::FromStr;

/// A message that is parsed from its text.
pub struct Forged(pub Message);

impl FromStr for Forged {
    type Err = String;

    fn from_str(text: &str) -> Result<Forged, String> {
        let words: Vec<&str> = text
            .split([' ', '[', ']'])
            .filter(|word| !word.is_empty())
            .collect();
        let message = match words[..] {
            ["RequestVote", of, "last", last] => Message::RequestVote {
                epoch: epoch(of)?,
                last: last.parse::<Id>()?.0,
            },
            ["Vote", of] => Message::Vote { epoch: epoch(of)? },
            [
                "Append",
                of,
                "prev",
                prev,
                "commit",
                commit,
                "entries",
                ref entries @ ..,
            ] => Message::Append {
                epoch: epoch(of)?,
                prev: prev.parse::<Id>()?.0,
                commit: Index(number(commit)?),
                entries: barriers(entries)?,
                durable: Index::ZERO,
            },
            ["Appended", of, "matched", matched] => Message::Appended {
                epoch: epoch(of)?,
                matched: Index(number(matched)?),
            },
            ["Rejected", of, "prev", prev, "hint", hint] => Message::Rejected {
                epoch: epoch(of)?,
                prev: Index(number(prev)?),
                hint: hint.parse::<Id>()?.0,
            },
            ["PreVote", of, "last", last] => Message::PreVote {
                epoch: epoch(of)?,
                last: last.parse::<Id>()?.0,
            },
            [
                "Promised",
                of,
                "in",
                promised,
                "a",
                "vote,",
                "durable",
                "up",
                "to",
                durable,
                "last",
                last,
            ] => Message::Promised {
                epoch: epoch(of.trim_end_matches(':'))?,
                promise: Promise {
                    epoch: epoch(promised)?,
                    voted: true,
                    durable: durable.trim_end_matches(',').parse::<Id>()?.0,
                },
                last: last.parse::<Id>()?.0,
            },
            ["TimeoutNow", of] => Message::TimeoutNow { epoch: epoch(of)? },
            ["PreVoted", of] => Message::PreVoted { epoch: epoch(of)? },
            ["Snapshot", of, "of", ref runs @ ..] => Message::Snapshot {
                epoch: epoch(of)?,
                snapshot: Snapshot {
                    epoch_history: epoch_history(runs)?,
                    state: SnapshotData::Inline(Box::default()),
                },
            },
            ["Confirm", of, "round", round] => Message::Confirm {
                epoch: epoch(of)?,
                round: number(round)?,
            },
            ["Confirmed", of, "round", round] => Message::Confirmed {
                epoch: epoch(of)?,
                round: number(round)?,
            },
            ["LearnerAppended", of, "rebuild", rebuild_id, "reached", reached] => Message::LearnerAppended {
                epoch: epoch(of)?,
                rebuild_id: number(rebuild_id)?,
                reached: Index(number(reached)?),
            },
            [
                "LearnerRejected",
                of,
                "rebuild",
                rebuild_id,
                "prev",
                prev,
                "hint",
                hint,
            ] => Message::LearnerRejected {
                epoch: epoch(of)?,
                rebuild_id: number(rebuild_id)?,
                prev: Index(number(prev)?),
                hint: hint.parse::<Id>()?.0,
            },
            _ => return Err(format!("not a message: {text}")),
        };
        Ok(Forged(message))
    }
}

fn barriers(ids: &[&str]) -> Result<Entries, String> {
    let barrier = |id: &&str| {
        let Id(id) = id.parse()?;
        Ok(Entry {
            id,
            payload: Payload::Barrier,
        })
    };
    ids.iter()
        .map(barrier)
        .collect::<Result<Vec<Entry>, String>>()
        .map(Entries::from)
}

/// `e1..2 e3..4`.
fn epoch_history(runs: &[&str]) -> Result<EpochHistory, String> {
    let mut epoch_history = EpochHistory::default();
    for run in runs {
        let (own, last) = run.split_once("..").ok_or(format!("not a run: {run}"))?;
        while epoch_history.last().index < Index(number(last)?) {
            epoch_history.append(EntryId::new(epoch(own)?, epoch_history.last().index.next()));
        }
    }
    Ok(epoch_history)
}
