//! Messages in scripts, written as messages are shown.

use super::arguments::{Id, Name, epoch, number};
use katakv_core::*;
use std::str::FromStr;
use std::sync::Arc;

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
            ["Vote", of, "for", last] => Message::VoteFor {
                epoch: epoch(of)?,
                last: last.parse::<Id>()?.0,
            },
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
                claimed,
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
                claim: PeerClaim {
                    epoch: epoch(claimed)?,
                    voted: true,
                    durable: durable.trim_end_matches(',').parse::<Id>()?.0,
                },
                last: last.parse::<Id>()?.0,
            },
            ["Dismissed", of, "as", "of", at, "members", ref ids @ ..] => Message::Dismissed {
                epoch: epoch(of)?,
                at: at.trim_end_matches(',').parse::<Id>()?.0,
                members: members(ids)?,
            },
            ["Promised", of, "last", last, "members", ref ids @ ..] => Message::PromisedAmong {
                epoch: epoch(of)?,
                claim: PeerClaim::default(),
                last: last.trim_end_matches(',').parse::<Id>()?.0,
                members: members(ids)?,
            },
            ["Append", of, "prev", prev, "group", at, "members", ref ids @ ..] => {
                let (epoch, Id(prev)) = (epoch(of)?, prev.parse()?);
                let entry = Entry {
                    id: EntryId::new(epoch, prev.index.next()),
                    payload: Payload::Group(group(at, ids)?),
                };
                Message::Append {
                    epoch,
                    prev,
                    commit: Index::ZERO,
                    entries: vec![entry].into(),
                    durable: Index::ZERO,
                }
            }
            ["Snapshot", of, "of", run, "group", at, "members", ref ids @ ..] => Message::Snapshot {
                epoch: epoch(of)?,
                snapshot: Snapshot {
                    epoch_history: epoch_history(&[run])?.with_group(Some(group(at, ids)?)),
                    state: SnapshotData::Inline(Box::default()),
                },
            },
            ["Restarted", of] => Message::Restarted { epoch: epoch(of)? },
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

fn members(ids: &[&str]) -> Result<Members, String> {
    let ids = ids.iter().map(|id| id.parse().map(|Name(id)| id));
    let replicas = ids.collect::<Result<Vec<NodeId>, String>>()?.try_into();
    Ok(Members::new(replicas.map_err(|_| "a group has three replicas")?))
}

fn group(at: &str, ids: &[&str]) -> Result<Arc<Group>, String> {
    let (at, members, note) = (Index(number(at)?), members(ids)?, Bytes::default());
    Ok(Arc::new(Group { at, members, note }))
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
