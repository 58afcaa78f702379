//! Runs a script in the child process, and executes its commands here. A thread keeps its child until a
//! script exceeds a limit. `sandbox.lua` gives each run its own globals and libraries, so no script can leave
//! anything for another.

use super::bounds::{
    AbortReason, Allowance, INTERPRETER_CRASHED, NO_INTERPRETER, TOO_LARGE_TRANSACTION, TOO_LONG,
    TOO_MUCH_MEMORY,
};
use super::cache::sha1;
use super::channel::Channel;
use super::process::{Process, StartFailure};
use crate::answer::Answer;
use crate::commands::keyspace::{Detail, KnownKey, Stop, View};
use crate::commands::{self, Access, Run};
use crate::failure::Failure;
use katakv_core::limits::KEY_BYTES_MAX;
use katakv_core::{Bytes, Partition};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

/// The time that a script is charged for starting the next interpreter, if it ends the current one.
const RESTART_TIME: Duration = Duration::from_millis(5);
/// The longest text that the interpreter can send, which is the size of its memory.
const TEXT_BYTES_MAX: usize = 32 << 20;
/// Once a script has needed `LOOKS_AHEAD_AFTER` keys besides its `KEYS`, each run looks ahead for more, but
/// for at most `LOOK_AHEAD_MAX`.
const LOOKS_AHEAD_AFTER: usize = 8;
const LOOK_AHEAD_MAX: usize = 128;

thread_local! {
    pub(super) static THREAD_INTERPRETER: Cell<Option<Process>> = const { Cell::new(None) };
}

/// A run of a script.
struct ScriptRun<'a, 'b> {
    view: &'a mut View<'b>,
    may_write: bool,
    /// The keys that have to be read before the script runs again.
    missing: Vec<(Bytes, Detail)>,
    /// For up to this many missing keys, the run goes on as if they did not exist, only to find out which
    /// other keys it needs.
    look_ahead: usize,
}

/// Starts the interpreter of this thread.
pub(super) fn start() -> Result<(), StartFailure> {
    THREAD_INTERPRETER.set(Some(Process::start()?));
    Ok(())
}

/// Whether this thread has an interpreter.
pub(super) fn is_started() -> bool {
    let kept = THREAD_INTERPRETER.take();
    let is_kept = kept.is_some();
    THREAD_INTERPRETER.set(kept);
    is_kept
}

/// Compiles a script, and fails if that is not possible.
pub(super) fn check(source: &[u8]) -> Result<(), Failure> {
    let request = |channel: &mut Channel| channel.put_text(b'C', source);
    let mut time = Allowance::FULL.time;
    call_interpreter(&mut time, request, |channel| match channel.take()? {
        (b'r', _) => Ok(Ok(())),
        (b'X', length) => syntax_error(channel, length).map(Err),
        _ => Err(INTERPRETER_CRASHED),
    })?
}

/// Runs a script with its keys and arguments. As in Redis, a script that fails keeps the changes that it has
/// made until then. A script that exceeds a limit changes nothing.
pub(super) fn run(
    view: &mut View<'_>,
    source: &[u8],
    [keys, arguments]: [&[Bytes]; 2],
    may_write: bool,
) -> Result<Answer, Stop> {
    let Allowance {
        mut time,
        instructions,
        ..
    } = view.allowance;
    if time.is_zero() || instructions == 0 {
        return Err(Failure::from(TOO_LONG).into());
    }
    // The script's random number generator has a state of 48 bits.
    let seed = view.seed >> 16;
    let request = |channel: &mut Channel| {
        channel.put_text(b'R', source);
        channel.put(b'n', instructions as f64);
        channel.put(b'n', seed as f64);
        channel.put_words(keys);
        channel.put_words(arguments);
    };
    let unnamed = view.known_key_count().saturating_sub(keys.len());
    view.set_savepoint();
    let mut running = ScriptRun {
        view,
        may_write,
        missing: Vec::new(),
        look_ahead: unnamed.saturating_sub(LOOKS_AHEAD_AFTER).min(LOOK_AHEAD_MAX),
    };
    let outcome = call_interpreter(&mut time, request, |channel| running.serve(channel));
    let missing = running.missing;
    view.allowance.time = time;
    if !missing.is_empty() {
        return Err(Stop::Missing(missing));
    }
    if outcome == Err(TOO_LONG) {
        view.allowance.instructions = 0;
    }
    let outcome = outcome.inspect_err(|_| view.roll_back());
    Ok(outcome.map_err(Failure::from)??)
}

/// Sends a request to this thread's interpreter, and then calls `rest` for the remaining exchanges. Subtracts
/// the time used from `time`. If an exchange fails, the interpreter's process is ended.
fn call_interpreter<T>(
    time: &mut Duration,
    request: impl Fn(&mut Channel),
    rest: impl FnOnce(&mut Channel) -> Result<T, AbortReason>,
) -> Result<T, AbortReason> {
    let send = |mut process: Process| {
        process.channel.timer.set(*time);
        request(&mut process.channel);
        match process.channel.flush() {
            Ok(()) => Ok(process),
            Err(why) => Err(process.end(why)),
        }
    };
    let sent = match THREAD_INTERPRETER.take().map(send) {
        // Start an interpreter if there is none, or if somebody has killed it while it was idle.
        None | Some(Err(INTERPRETER_CRASHED)) => Process::start().or(Err(NO_INTERPRETER)).and_then(send),
        Some(sent) => sent,
    };
    let mut process = sent.inspect_err(|_| *time = Duration::ZERO)?;
    let outcome = rest(&mut process.channel);
    *time = process.channel.timer.left();
    match outcome {
        Ok(result) => {
            THREAD_INTERPRETER.set(Some(process));
            Ok(result)
        }
        Err(why) => {
            *time = time.saturating_sub(RESTART_TIME);
            Err(process.end(why))
        }
    }
}

impl ScriptRun<'_, '_> {
    /// Answers the script's requests until it has ended. The inner error is an error of the script itself.
    fn serve(&mut self, channel: &mut Channel) -> Result<Result<Answer, Failure>, AbortReason> {
        loop {
            let answer = match channel.take()? {
                (b'c', count) => self.execute(&channel.take_words(count as usize)?)?,
                (b'H', length) => Some(Answer::text(sha1(&read_text(channel, length)?))),
                (b'X', length) => return syntax_error(channel, length).map(Err),
                (tag @ (b'r' | b'f'), instructions) => {
                    let left = &mut self.view.allowance;
                    left.instructions = left.instructions.min(instructions as u64);
                    let value = channel.take_answer(0, &mut left.answer_bytes)?;
                    return Ok(if tag == b'r' {
                        Ok(value)
                    } else {
                        Err(failure_from_thrown(value))
                    });
                }
                _ => return Err(INTERPRETER_CRASHED),
            };
            match answer {
                // One `MGET` can name a large value thousands of times.
                Some(answer @ Answer::List(_)) if answer.memory_bytes() > TEXT_BYTES_MAX => {
                    return Err(TOO_MUCH_MEMORY);
                }
                Some(answer) => channel.put_answer(&answer),
                None => channel.put(b'a', 0.0),
            }
            channel.flush()?;
        }
    }

    /// Executes a command of the script, and returns its answer. Returns `None` if the run has to be
    /// abandoned.
    fn execute(&mut self, words: &[Bytes]) -> Result<Option<Answer>, AbortReason> {
        match call(self.view, words, self.may_write) {
            Ok(_) if !self.view.fits_one_transaction() => Err(TOO_LARGE_TRANSACTION),
            Ok(answer) => Ok(Some(answer)),
            Err(Stop::Failed(failure)) => Ok(Some(Answer::Failed(failure))),
            Err(Stop::Missing(keys)) => Ok(self.guess_answer(words, keys)),
        }
    }

    /// Records that a command needs these missing keys. While the run looks ahead, returns the answer that
    /// the command would have if the keys did not exist.
    fn guess_answer(&mut self, words: &[Bytes], keys: Vec<(Bytes, Detail)>) -> Option<Answer> {
        if let Some((first, _)) = self.missing.first() {
            // The key may come from a wrong guess, so an invalid one must not make the request fail.
            let is_valid = |key: &Bytes| {
                key.len() <= KEY_BYTES_MAX && Partition::of_key(key) == Partition::of_key(first)
            };
            if self.missing.len() + keys.len() > self.look_ahead || !keys.iter().all(|(key, _)| is_valid(key))
            {
                return None;
            }
        }
        let absent = BTreeMap::from_iter(keys.iter().map(|(key, _)| (key.clone(), KnownKey::default())));
        self.missing.extend(keys);
        if self.missing.len() >= self.look_ahead {
            return None;
        }
        let mut view = View::new(&absent, false, self.view.now_ms);
        call(&mut view, words, self.may_write).ok()
    }
}

/// Executes a command that a script has called, if scripts may use it.
fn call(view: &mut View<'_>, words: &[Bytes], may_write: bool) -> Result<Answer, Stop> {
    if words.is_empty() {
        return Err(Failure::error("Please specify at least one argument for this redis lib call").into());
    }
    let command = commands::find(words)?;
    match command.run {
        _ if command.access == Access::Writes && !may_write => {
            Err(Failure::error("Write commands are not allowed from read-only scripts.").into())
        }
        Run::Keys(run) | Run::EachKey(run, _) if !command.is_script() => run(view, words),
        _ if command.name == "TIME" => {
            let parts = [view.now_ms / 1000, view.now_ms % 1000 * 1000];
            Ok(Answer::List(
                parts.map(|part| Answer::text(part.to_string())).into(),
            ))
        }
        _ => Err(Failure::error("This Redis command is not allowed from script").into()),
    }
}

fn read_text(channel: &mut Channel, length: f64) -> Result<Bytes, AbortReason> {
    match length as usize {
        length @ ..=TEXT_BYTES_MAX => channel.take_text(length),
        _ => Err(INTERPRETER_CRASHED),
    }
}

fn syntax_error(channel: &mut Channel, length: f64) -> Result<Failure, AbortReason> {
    let why = read_text(channel, length)?;
    Ok(Failure::error(format_args!(
        "Error compiling script (new function): {:.1000}",
        String::from_utf8_lossy(&why)
    )))
}

/// Converts the value with which a script has failed into an error.
fn failure_from_thrown(value: Answer) -> Failure {
    match value {
        Answer::Failed(failure) => failure,
        Answer::Bytes(why) => Failure::error(String::from_utf8_lossy(&why)),
        _ => Failure::error("the script has failed, and does not say why"),
    }
}
