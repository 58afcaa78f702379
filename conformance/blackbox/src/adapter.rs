//! KataKV's own replica as a node under test. It offers the server's `step` and `recover` through the suite's
//! protocol of JSON lines.

use crate::lines::{self, Answer, Event, Output, json};
use anyhow::{Context, ensure};
use katakv_core::{
    Config, Correct, Effect, Input, Limits, MemLog, MemStore, Node, NodeId, Op, Payload, Record, Role, Timer,
    recover, step,
};
use std::io::{BufRead, Read, Write};

/// The longest line of input, with its line break.
const LINE_BYTES_MAX: usize = 16 << 20;

/// Answers each line of `input` until it ends. A line that the suite would never send is an error.
pub fn serve(mut input: impl BufRead, mut output: impl Write) -> anyhow::Result<()> {
    let mut adapter = Adapter::default();
    for number in 1u64.. {
        let mut line = Vec::new();
        let mut bounded = input.by_ref().take(LINE_BYTES_MAX as u64 + 1);
        if bounded.read_until(b'\n', &mut line)? == 0 {
            break;
        }
        ensure!(
            line.len() <= LINE_BYTES_MAX,
            "line {number} is longer than {} MiB",
            LINE_BYTES_MAX >> 20
        );
        let answer = adapter.answer(line.trim_ascii_end());
        let answer =
            answer.with_context(|| format!("line {number} is no input of specs/your-code/your-node.md"))?;
        output.write_all((answer + "\n").as_bytes())?;
        output.flush()?;
    }
    Ok(())
}

#[derive(Default)]
struct Adapter(Option<Node<MemLog, MemStore>>);

/// An answer, plus the epoch in which the replica leads. `test --promises` needs to know who leads.
#[derive(serde::Serialize)]
struct WithLeader {
    #[serde(flatten)]
    answer: Answer,
    #[serde(skip_serializing_if = "Option::is_none")]
    leads: Option<u64>,
}

impl Adapter {
    fn answer(&mut self, line: &[u8]) -> anyhow::Result<String> {
        let lines::Input { seq, event } = serde_json::from_slice(line)?;
        let mut answer = Answer {
            seq,
            ..Answer::default()
        };
        for effect in self.handle_event(event)? {
            if let Effect::Persist(record) = &effect {
                answer.records = Some(vec![serde_json::to_value(record)?]);
            }
            match Output::of(&effect) {
                Some(Output::Message(message)) => answer.messages.get_or_insert_default().push(message),
                Some(Output::Reply(reply)) => answer.replies.get_or_insert_default().push(reply),
                Some(Output::Timer { timer }) => answer.timer = Some(timer),
                None => {}
            }
        }
        let node = self.node()?;
        let leads = matches!(node.role(), Role::Leader(_)).then_some(node.epoch().0);
        Ok(json(&WithLeader { answer, leads }))
    }

    fn handle_event(&mut self, event: Event) -> anyhow::Result<Vec<Effect>> {
        let mut effects = Vec::new();
        let input = match event {
            Event::Start {
                id,
                peers,
                limits,
                records,
            } => {
                let records: Vec<Record> = serde_json::from_value(records.into())?;
                ensure!(
                    records.iter().all(is_suite_record),
                    "this node has not written these records"
                );
                let (log, store) = Default::default();
                self.0 = Some(recover(
                    config(id, peers, &limits)?,
                    records,
                    log,
                    store,
                    &mut effects,
                )?);
                return Ok(effects);
            }
            Event::Message { from, message } => {
                let from = NodeId(from);
                let message = message.into();
                self.node()?.validate(from, &message)?;
                Input::Receive { from, message }
            }
            Event::Timeout { timer } => Input::Timeout(match timer {
                lines::Timer::Election => Timer::Election,
                lines::Timer::Heartbeat => Timer::Heartbeat,
            }),
            Event::Synced { count } => {
                let unsynced = self.node()?.records_in_flight();
                ensure!(count <= unsynced as usize, "only {unsynced} records are unsynced");
                Input::Synced(count as u32)
            }
            Event::Requests { requests } => Input::Requests(requests.into_iter().map(Into::into).collect()),
        };
        step(&Correct, self.node()?, input, &mut effects);
        Ok(effects)
    }

    fn node(&mut self) -> anyhow::Result<&mut Node<MemLog, MemStore>> {
        self.0.as_mut().context("the first input must be `start`")
    }
}

/// Whether a replica can have written `record` in a run of the suite. Other records would lead to messages
/// that the JSON protocol cannot express.
fn is_suite_record(record: &Record) -> bool {
    let mut entries = record.tail.iter().flat_map(|tail| tail.entries.iter());
    record.base.is_none()
        && record.hard.is_none_or(|hard| hard.membership.is_voter())
        && entries.all(|entry| matches!(entry.payload, Payload::Barrier | Payload::Op(Op::Put { .. })))
}

fn config(id: u8, [one, other]: [u8; 2], limits: &lines::Limits) -> anyhow::Result<Config> {
    ensure!(
        id != one && id != other && one != other,
        "the three ids must differ"
    );
    ensure!(
        ![limits.window, limits.append_entries_max, limits.uncommitted_max].contains(&0),
        "`window`, `append_entries_max` and `uncommitted_max` must be at least 1"
    );
    let limits = Limits {
        window: limits.window,
        append_entries_max: limits.append_entries_max,
        uncommitted_max: limits.uncommitted_max,
        leader_acks_max: limits.leader_acks_max,
        pre_vote: limits.pre_vote,
        quorum_heartbeats: limits.quorum_heartbeats,
        ..Limits::default()
    };
    Ok(Config::new(NodeId(id), [id, one, other].map(NodeId), limits))
}
