//! Runs a game on until the client is harmed.
//!
//! A counterexample ends where an invariant breaks, often dozens of steps before a client could notice. That
//! is too deep for a search over single steps, but it is only a handful of commands. So this search takes
//! random walks over commands, and shrinks those that do harm. The walks have fixed seeds, so the result
//! depends only on the game. The search is not exhaustive: if it finds nothing, harm may still be possible.

use super::client::Harm;
use super::cluster::Cluster;
use super::command::{Command, Verb};
use super::game::{Game, system_for};
use super::walk;
use crate::explain::Explainer;
use crate::watchdog::Deadline;
use katakv_model_lib::properties;
use katakv_model_trace::Trace;

/// A user's search gives up after this many walks.
pub const WALKS_MAX: u64 = 8_000;

/// Once the search has found a wrong answer, it looks for a better example only up to this total of walks.
const WALKS_TO_IMPROVE: u64 = 3_000;

/// The search shrinks this many findings of each kind, and keeps the shortest.
const CANDIDATES: usize = 6;

/// The kinds of failure that a walk can find. The search prefers earlier variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    WrongAnswer,
    Retraction,
    NoAnswer,
    /// The game's first violation of a property.
    Violation,
}

/// One game played twice: under a mutant's rules, and under the sound ones.
pub struct Futures {
    /// The game under the rules that the initial path was found with, usually a mutant's.
    pub wrong: Game,
    /// The sound protocol takes the steps of the path as nearly as it can, and then gets the same commands.
    pub sound: Game,
}

impl Futures {
    /// Both games at the end of `path`.
    pub fn new(path: &Trace, deadline: &mut Deadline) -> Result<Futures, String> {
        let wrong = Game::new(system_for(path)?, path, deadline)?;
        let explainer = Explainer::of(&wrong.trace).map_err(|error| error.to_string())?;
        let path = Trace::new(&wrong.trace.scope, None, explainer.sound_steps());
        let sound = Game::new(system_for(&path)?, &path, deadline)?;
        Ok(Futures { wrong, sound })
    }

    /// Both games after `commands`.
    pub fn after(&self, commands: &[Command], deadline: &mut Deadline) -> Result<Futures, String> {
        Ok(Futures {
            wrong: self.wrong.clone().after(commands, deadline)?,
            sound: self.sound.clone().after(commands, deadline)?,
        })
    }

    /// Searches for commands that harm the client. Failing that, returns commands that cause the game's first
    /// violation of a property. `goes_on` gets the number of walks so far, and may end the search with an
    /// error.
    pub fn search(
        &self,
        walks: u64,
        goes_on: &mut dyn FnMut(u64) -> Result<(), String>,
    ) -> Result<Option<Vec<Command>>, String> {
        if self.wrong.cluster.client.harm.is_some() {
            // The client is already harmed. Only deliver what is in flight, so that the correct protocol's
            // game also has an answer to compare.
            return Ok(Some(vec![Verb::Settle.into()]));
        }
        let mut found: Vec<(Finding, Vec<Command>)> = Vec::new();
        for seed in 0..walks {
            goes_on(seed)?;
            let has_enough = |kind| found.iter().filter(|(other, _)| *other == kind).count() == CANDIDATES;
            let has_wrong_answer = found.iter().any(|(kind, _)| *kind < Finding::NoAnswer);
            if has_enough(Finding::WrongAnswer) || (has_wrong_answer && seed >= WALKS_TO_IMPROVE) {
                break;
            }
            let (commands, end) = walk::walk(&self.wrong, seed);
            let Some(kind) = self.finding(&end).filter(|kind| !has_enough(*kind)) else {
                continue;
            };
            let shows = |commands: &[Command]| {
                self.finding(&end_of(&self.wrong, commands)) == Some(kind) && self.needs_the_bug(commands)
            };
            if shows(&commands) {
                found.push((kind, walk::shrunk(commands, shows)));
            }
        }
        let best = found
            .into_iter()
            .min_by_key(|(kind, commands)| (*kind, commands.len()));
        Ok(best.map(|(_, commands)| commands))
    }

    fn finding(&self, end: &Cluster) -> Option<Finding> {
        match end.client.harm {
            Some(Harm::WrongAnswer(_)) => Some(Finding::WrongAnswer),
            Some(Harm::Retraction(_)) => Some(Finding::Retraction),
            Some(Harm::NoAnswer(_)) => Some(Finding::NoAnswer),
            None if self.wrong.violated_at.is_some() => None,
            None => (properties::violated(&self.wrong.system, &end.state) != 0).then_some(Finding::Violation),
        }
    }

    /// Whether the harm of `commands` is the mutant's fault: the correct protocol runs them without harm.
    /// Always true if there is no mutant.
    fn needs_the_bug(&self, commands: &[Command]) -> bool {
        self.wrong.trace.mutant.is_none() || end_of(&self.sound, commands).client.harm.is_none()
    }
}

/// The cluster after `commands`, without the cost of recording them.
fn end_of(game: &Game, commands: &[Command]) -> Cluster {
    let mut cluster = game.cluster.clone();
    for command in commands {
        cluster.run(&game.system, *command, &mut |_, _, _| {});
    }
    cluster
}
