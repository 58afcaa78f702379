//! Runs a case on a node, and acts as the node's disk.

use crate::case::{Case, Context, Step};
use crate::expected::Difference;
use crate::lines::{Answer, Envelope, Event, Input, Message, Output, json};
use crate::printed;
use crate::process::{Broken, Process};

/// The most extra syncs in one step. A node may answer each sync with further records, which then wait for a
/// later step.
const SYNCS_MAX: usize = 3;

/// Where and why a case has failed.
pub struct Stop {
    pub context: Context,
    pub cause: Cause,
    pub exchanges: Vec<Exchange>,
    pub stderr: String,
}

pub enum Cause {
    Differs(Difference),
    Broken(Broken),
}

/// One input line to the node, and the node's answer.
pub struct Exchange {
    pub input: String,
    pub answer: Option<String>,
    /// Whether reports omit this exchange: the case added its requests, and the node answered them correctly.
    pub is_aside: bool,
}

pub fn run(process: &mut Process, case: &Case) -> Result<(), Box<Stop>> {
    process.begin_case();
    let mut run = Run {
        process,
        records: Vec::new(),
        synced: 0,
        vote_requests: Vec::new(),
        exchanges: Vec::new(),
    };
    for (position, step) in case.steps.iter().enumerate() {
        let first = run.exchanges.len();
        let cause = match run.step(position, step) {
            Ok(mut came) => {
                came.retain(|output| case.compared.contains(&output.kind()));
                let expected = step.expected.as_ref();
                expected
                    .and_then(|expected| expected.compare(&came))
                    .map(Cause::Differs)
            }
            Err(broken) => Some(Cause::Broken(broken)),
        };
        if let Some(cause) = cause {
            return Err(Box::new(Stop {
                context: step.context.clone(),
                cause,
                stderr: run.process.stderr(),
                exchanges: run.exchanges,
            }));
        }
        for exchange in &mut run.exchanges[first..] {
            exchange.is_aside = !step.context.questions.is_empty();
        }
    }
    Ok(())
}

struct Run<'a> {
    process: &'a mut Process,
    /// The node's records, exactly as it printed them, each with the position of its step.
    records: Vec<(usize, String)>,
    /// How many of the `records` are durable.
    synced: usize,
    /// Each `request_vote` so far, with its sender.
    vote_requests: Vec<(u8, Message)>,
    exchanges: Vec<Exchange>,
}

impl Run<'_> {
    fn step(&mut self, position: usize, step: &Step) -> Result<Vec<Output>, Broken> {
        let durable = self
            .records
            .partition_point(|(written, _)| *written < step.durable);
        if let Event::Start { .. } = step.input {
            self.records.truncate(durable);
            self.synced = durable;
        }
        let mut outputs = match &step.input {
            Event::Synced { .. } => self.sync(position, durable)?,
            event => self.ask(position, event.clone())?,
        };
        if step.settle {
            for _ in 0..SYNCS_MAX {
                outputs.extend(self.sync(position, self.records.len())?);
            }
        }
        Ok(outputs)
    }

    fn sync(&mut self, position: usize, to: usize) -> Result<Vec<Output>, Broken> {
        match to - std::mem::replace(&mut self.synced, to) {
            0 => Ok(Vec::new()),
            count => self.ask(position, Event::Synced { count }),
        }
    }

    fn ask(&mut self, position: usize, event: Event) -> Result<Vec<Output>, Broken> {
        if let Event::Message { from, message } = &event
            && matches!(message, Message::RequestVote { .. })
        {
            self.vote_requests.push((*from, message.clone()));
        }
        let seq = self.exchanges.len();
        let mut input = json(&Input { seq, event });
        if let Some(start) = input.strip_suffix(r#""records":[]}"#) {
            let records = Vec::from_iter(self.records.iter().map(|(_, record)| record.as_str()));
            input = format!(r#"{start}"records":[{}]}}"#, records.join(","));
        }
        let line = self.process.ask(&input);
        let answer = line
            .as_ref()
            .ok()
            .map(|line| String::from_utf8_lossy(line).trim().to_owned());
        self.exchanges.push(Exchange {
            input,
            answer,
            is_aside: false,
        });
        let (answer, records) = parse(&line?, seq).map_err(Broken::Garbles)?;
        self.records
            .extend(records.into_iter().map(|record| (position, record)));
        answer
            .outputs()
            .map(|output| self.with_plain_vote(output))
            .collect()
    }

    /// Converts a `vote_for` into the `vote` that the cases expect. Without rebuilds, both mean the same if
    /// the `vote_for` repeats the `last` of the request.
    fn with_plain_vote(&self, mut output: Output) -> Result<Output, Broken> {
        if let Output::Message(Envelope { to, message }) = &mut output
            && let Message::VoteFor { epoch, last } = *message
        {
            if !self
                .vote_requests
                .contains(&(*to, Message::RequestVote { epoch, last }))
            {
                return Err(Broken::Garbles(format!(
                    "a `vote_for` must repeat the `last` of the request, but n{to} has sent no `request_vote` \
                     for {last} in epoch {epoch}"
                )));
            }
            *message = Message::Vote { epoch };
        }
        Ok(output)
    }
}

/// The answer, and the text of its records.
fn parse(line: &[u8], seq: usize) -> Result<(Answer, Vec<String>), String> {
    let (line, mut object) = printed::parse_object(line)?;
    printed::normalize_integers(&mut object);
    let answer: Answer = serde_json::from_value(object).map_err(|error| error.to_string())?;
    printed::check_seq(answer.seq, seq)?;
    let records = printed::element_texts(line, "records");
    Ok((answer, records.into_iter().map(str::to_owned).collect()))
}
