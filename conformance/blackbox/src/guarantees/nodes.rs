//! The processes, as a function from a replica's inputs since its `start` to its next answer.
//!
//! A process cannot be copied. To continue from an earlier state, it gets the same inputs again. It must give
//! the same answers, so each such replay also tests that the node is deterministic. A step whose answer is
//! cached needs no process.
//!
//! A process gets a new input only after it has itself given every earlier answer of that incarnation. So
//! the checker sees one real execution even if the node is not deterministic: a process that answers
//! differently has diverged, and its answer reaches neither the checker nor another replica.
//!
//! Between two answers to the same inputs, only the order may vary: that of JSON keys, of replies, of
//! messages to different replicas, and of all messages on unordered links.

use super::answer::Answer;
use super::budget::Budget;
use super::offers::REPLICAS_MAX;
use super::violation::{Kind, Violation};
use crate::printed::printable;
use crate::process::{Broken, Process, Program};
use katakv_model_actors::world::digest::digest;
use katakv_model_process::terminal::note;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Once the cached exchanges exceed this many bytes, they should be dropped.
const CACHE_BYTES_MAX: usize = 32 << 20;

/// The most bytes that the processes may print on one path: 1 GiB.
const PRINTED_BYTES_MAX: usize = 1 << 30;

/// Replaces the index of a process's last exchange when its state matches no recorded exchange: either the
/// process has answered differently than before, or `Nodes::forget` has dropped the exchanges.
const UNKNOWN_EXCHANGE: usize = usize::MAX;

/// Identifies an exchange by the index of the previous exchange and the digest of its own input.
type ExchangeKey = (Option<usize>, u64);

fn exchange_key(previous: Option<usize>, input: &str) -> ExchangeKey {
    (previous, digest(&input))
}

/// One input line to a replica, and the replica's answer.
#[derive(Debug)]
pub struct Exchange {
    /// The index of this exchange in `Nodes::exchanges`. `previous` is the index of the exchange before it in
    /// the same incarnation.
    place: usize,
    previous: Option<usize>,
    seq: usize,
    input: String,
    line: String,
    pub answer: Answer,
    /// What the process has written to stderr before this answer, if logs are kept.
    pub log: OnceLock<String>,
}

pub struct Nodes {
    pub program: Program,
    pub budget: Budget,
    /// The most steps that a successful recovery has taken.
    pub slowest_recovery: usize,
    /// The process of each replica, with the index of its last exchange.
    processes: [Option<(Process, usize)>; REPLICAS_MAX],
    exchanges: Vec<Arc<Exchange>>,
    known: HashMap<ExchangeKey, Arc<Exchange>>,
    /// The answers of processes that have ended. New processes get these inputs again, and must agree.
    former: HashMap<ExchangeKey, Arc<Exchange>>,
    bytes: usize,
    keeps_logs: bool,
    /// Whether the node is assumed to answer the same inputs in the same way. Only then are its answers
    /// cached, because a process must repeat a cached answer before a path can continue with a new input.
    is_deterministic: bool,
    /// Whether a process has answered the same inputs differently than before.
    pub has_diverged: bool,
    /// Set in a [playback](Nodes::playback): the violation with which the recorded execution ends.
    recorded_violation: Option<Violation>,
    /// Whether the order of the messages to one replica counts.
    pub keep_order: bool,
    /// A shorter timeout for answers than the program's own. The first answer of a process still gets the
    /// full timeout. While this is set, a hang is not retried.
    pub hurry: Option<Duration>,
}

impl Nodes {
    pub fn new(program: &Program) -> Nodes {
        Nodes {
            program: program.clone(),
            budget: Budget::new(None, usize::MAX, Duration::MAX),
            slowest_recovery: 0,
            processes: Default::default(),
            exchanges: Vec::new(),
            known: HashMap::new(),
            former: HashMap::new(),
            bytes: 0,
            keeps_logs: false,
            is_deterministic: true,
            has_diverged: false,
            recorded_violation: None,
            keep_order: false,
            hurry: None,
        }
    }

    /// Replicas that answer from the history of `violation`, without any process.
    pub fn playback(&self, violation: &Violation) -> Nodes {
        let keyed = |exchange: &Arc<Exchange>| {
            (
                exchange_key(exchange.previous, &exchange.input),
                Arc::clone(exchange),
            )
        };
        Nodes {
            known: violation.history.iter().map(keyed).collect(),
            recorded_violation: Some(violation.clone()),
            ..Nodes::new(&self.program)
        }
    }

    /// Stops caching answers, so that a real process executes every step from now on. Also keeps the
    /// processes' stderr, since a replay may not reproduce a failure.
    pub fn expect_nondeterminism(&mut self) {
        self.is_deterministic = false;
        self.keeps_logs = true;
        self.forget();
    }

    /// Returns the answer of `node` to an input that follows the exchange `previous`, or to a `start` if that
    /// is `None`. `fields` are the input's JSON fields, without `seq`.
    pub fn ask(
        &mut self,
        node: u8,
        previous: Option<&Exchange>,
        fields: &str,
    ) -> Result<Arc<Exchange>, Violation> {
        let seq = previous.map_or(0, |previous| previous.seq + 1);
        let previous = previous.map(|previous| previous.place);
        let input = format!("{{\"seq\":{seq},{fields}}}");
        let key = exchange_key(previous, &input);
        if let Some(exchange) = self.known.get(&key) {
            return Ok(Arc::clone(exchange));
        }
        if let Some(violation) = &self.recorded_violation {
            return Err(violation.clone());
        }
        match self.ask_process(node, key, &input) {
            // Retry once, since the machine may have been busy. A real hang recurs in a new process.
            Err(violation) if violation.kind == Kind::Hangs && self.hurry.is_none() => {
                let timeout = self.program.timeout;
                note(format_args!(
                    "n{node} has not answered within {timeout:?}. A new process gets the same inputs."
                ));
                // A nondeterministic node may answer differently before the retry reaches the slow input. In
                // that case, report the original timeout.
                self.ask_process(node, key, &input).map_err(|again| {
                    if self.is_expected_divergence(&again) {
                        violation
                    } else {
                        again
                    }
                })
            }
            answered => answered,
        }
    }

    fn ask_process(&mut self, node: u8, key: ExchangeKey, input: &str) -> Result<Arc<Exchange>, Violation> {
        let (previous, _) = key;
        let (mut process, at) = self.process(node)?;
        if previous.is_none() || at != previous {
            process.begin_case();
            if let Err(violation) = self.restore(&mut process, node, previous) {
                if self.is_expected_divergence(&violation) {
                    self.processes[usize::from(node)] = Some((process, UNKNOWN_EXCHANGE));
                }
                return Err(violation);
            }
        }
        process.send(input);
        let former = self.former.get(&key).cloned();
        let exchange = self.receive(&mut process, node, previous, input, former.as_ref())?;
        if self.keeps_logs {
            self.bytes += exchange.log.get_or_init(|| process.recent_stderr()).len();
        }
        if former.is_none() {
            self.bytes += exchange.input.len() + exchange.line.len();
            self.exchanges.push(Arc::clone(&exchange));
        }
        if self.is_deterministic {
            self.known.insert(key, Arc::clone(&exchange));
        }
        self.processes[usize::from(node)] = Some((process, exchange.place));
        Ok(exchange)
    }

    /// Restores `process` to the state after the exchange `last`, by sending the earlier inputs again. A
    /// deterministic node gets them all at once, which is faster. A nondeterministic node gets one at a time,
    /// so that no input follows an answer that differs.
    fn restore(&mut self, process: &mut Process, node: u8, last: Option<usize>) -> Result<(), Violation> {
        let batch_size = if self.is_deterministic { usize::MAX } else { 1 };
        for batch in self.incarnation_exchanges(last).chunks(batch_size) {
            for exchange in batch {
                process.send(&exchange.input);
            }
            for exchange in batch {
                self.receive(process, node, exchange.previous, &exchange.input, Some(exchange))?;
            }
        }
        Ok(())
    }

    /// The violation for an answer that parses, but makes no sense at this point of the path.
    pub fn bad_answer_violation(&self, node: u8, exchange: &Exchange, why: String) -> Violation {
        if let Some(violation) = &self.recorded_violation {
            return violation.clone();
        }
        let mut violation = self.violation(node, exchange.previous, &exchange.input, &Broken::Garbles(why));
        violation.answers.push(exchange.line.clone());
        violation
    }

    /// Ends the processes. New processes answer from now on, and must answer as the former ones did.
    pub fn replace_processes(&mut self) {
        self.finish();
        self.former.extend(self.known.drain());
    }

    /// Keeps the stderr of each exchange from now on. Replaces the processes, so that no exchange lacks it.
    pub fn keep_logs(&mut self) {
        self.replace_processes();
        self.keeps_logs = true;
    }

    /// Drops the cached exchanges if they use much memory. No earlier exchange may be continued afterwards.
    pub fn clear_cache_if_full(&mut self) {
        if self.is_cache_full() {
            self.forget();
        }
    }

    /// Drops all cached exchanges, however little memory they use.
    pub fn forget(&mut self) {
        self.exchanges.clear();
        self.known.clear();
        self.former.clear();
        self.bytes = 0;
        for (_, at) in self.processes.iter_mut().flatten() {
            *at = UNKNOWN_EXCHANGE;
        }
    }

    /// Whether `violation` is only the divergence of a node that is known to be nondeterministic.
    pub fn is_expected_divergence(&self, violation: &Violation) -> bool {
        violation.kind == Kind::NotDeterministic && !self.is_deterministic
    }

    pub fn is_cache_full(&self) -> bool {
        self.bytes > CACHE_BYTES_MAX
    }

    /// Lets the processes exit cleanly.
    pub fn finish(&mut self) {
        for (process, _) in self.processes.iter_mut().filter_map(Option::take) {
            process.finish();
        }
    }

    /// Takes or starts the process of `node`, and returns it with the index of its last exchange. The caller
    /// puts the process back, unless the process fails.
    fn process(&mut self, node: u8) -> Result<(Process, Option<usize>), Violation> {
        if let Some((mut process, at)) = self.processes[usize::from(node)].take() {
            process.timeout = self.timeout();
            return Ok((process, Some(at)));
        }
        let started = self.program.start();
        let process = started.map_err(|error| Violation::new(Kind::CannotStart, format!("{error:#}")))?;
        Ok((process, None))
    }

    fn timeout(&self) -> Duration {
        self.program.timeout.min(self.hurry.unwrap_or(Duration::MAX))
    }

    /// The exchanges of one incarnation, from its `start` up to `last`.
    fn incarnation_exchanges(&self, last: Option<usize>) -> Vec<Arc<Exchange>> {
        let backwards = std::iter::successors(last, |place| self.exchanges[*place].previous);
        let mut life = Vec::from_iter(backwards.map(|place| Arc::clone(&self.exchanges[place])));
        life.reverse();
        life
    }

    /// Reads the answer to `input`. If there is an `earlier` answer, the two must be equivalent.
    fn receive(
        &mut self,
        process: &mut Process,
        node: u8,
        previous: Option<usize>,
        input: &str,
        earlier: Option<&Arc<Exchange>>,
    ) -> Result<Arc<Exchange>, Violation> {
        process.begin_answer();
        let received = process.receive();
        self.budget.inputs += 1;
        if let Err(Broken::Hangs(waited)) = received {
            self.budget.hung += waited;
        }
        let failed = |process: &mut Process, broken: Broken, line: Option<String>| Violation {
            answers: Vec::from_iter(line),
            stderr: process.stderr(),
            ..self.violation(node, previous, input, &broken)
        };
        let bytes = received.map_err(|broken| failed(process, broken, None))?;
        process.timeout = self.timeout();
        if let Some(earlier) = earlier.filter(|earlier| earlier.line.as_bytes() == bytes.trim_ascii()) {
            return Ok(Arc::clone(earlier));
        }
        let line = String::from_utf8_lossy(bytes.trim_ascii()).into_owned();
        let seq = previous.map_or(0, |previous| self.exchanges[previous].seq + 1);
        let parsed = if self.bytes > PRINTED_BYTES_MAX {
            Err("the answers of one path have more than 1 GiB".to_owned())
        } else {
            Answer::parse(&bytes, seq, self.keep_order)
        };
        let answer = parsed.map_err(|why| failed(process, Broken::Garbles(why), Some(line.clone())))?;
        match earlier {
            Some(earlier) if earlier.answer == answer => Ok(Arc::clone(earlier)),
            Some(earlier) => {
                self.has_diverged = true;
                Err(Violation {
                    inputs: self.inputs(previous, input),
                    answers: vec![earlier.line.clone(), line],
                    ..Violation::new(
                        Kind::NotDeterministic,
                        format!("n{node} has got the same inputs twice, and has answered in two ways"),
                    )
                })
            }
            None => Ok(Arc::new(Exchange {
                place: self.exchanges.len(),
                previous,
                seq,
                input: input.to_owned(),
                line,
                answer,
                log: OnceLock::new(),
            })),
        }
    }

    fn violation(&self, node: u8, previous: Option<usize>, input: &str, broken: &Broken) -> Violation {
        let kind = match broken {
            Broken::Hangs(_) => Kind::Hangs,
            Broken::Exits(_) | Broken::Closes => Kind::Exits,
            Broken::Floods | Broken::Garbles(_) => Kind::Garbles,
        };
        Violation {
            inputs: self.inputs(previous, input),
            ..Violation::new(kind, format!("n{node} {}", printable(&broken.to_string())))
        }
    }

    fn inputs(&self, previous: Option<usize>, input: &str) -> Vec<String> {
        let earlier = self
            .incarnation_exchanges(previous)
            .into_iter()
            .map(|exchange| exchange.input.clone());
        earlier.chain([input.to_owned()]).collect()
    }
}
