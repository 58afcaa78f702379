//! Continues a game until the client is harmed.
//!
//! A counterexample ends where an invariant breaks, often dozens of steps before a client could notice. That
//! is too deep for a search over single steps, but it is only a handful of commands. So this search takes
//! random walks over commands, and shrinks those that do harm. The walks have fixed seeds, so the result
//! depends only on the game. The search is not exhaustive: if it finds nothing, harm may still be possible.

use crate::explain::Explainer;
use katakv_model_actors::{Action, Msg, properties};
use katakv_model_search::play::{Command, Game, GameState, Harm, Verb, cluster_for, walk};
use katakv_model_search::watchdog::Deadline;
use katakv_model_trace::{Trace, short_text};

/// A user's search gives up after this many walks.
pub const WALKS_MAX: u64 = 8_000;

/// Once the search has found a wrong answer, it looks for a better example only up to this total of walks.
const WALKS_TO_IMPROVE: u64 = 3_000;

/// The search shrinks this many findings of each kind, and keeps the shortest.
const CANDIDATES: usize = 6;

/// The most events in the summary of a path.
const EVENTS_MAX: usize = 8;

/// The kinds of failure that a walk can find. The search prefers earlier variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    WrongAnswer,
    Retraction,
    NoAnswer,
    /// The game's first violation of a property.
    Violation,
}

/// One game played twice: under a mutant's rules, and under the correct ones.
pub struct Futures {
    /// The game under the rules that the initial path was found with, usually a mutant's.
    pub wrong: Game,
    /// The correct protocol takes the steps of the path as nearly as it can, and then gets the same commands.
    pub correct: Game,
    /// Says how the correct protocol's steps differ from those of the path.
    path_difference: Option<String>,
}

impl Futures {
    /// Both games at the end of `path`.
    pub fn new(path: &Trace, deadline: &mut Deadline) -> Result<Futures, String> {
        let wrong = Game::new(cluster_for(path)?, path, deadline)?;
        let explainer = Explainer::of(&wrong.trace).map_err(|error| error.to_string())?;
        let (steps, path_difference) = explainer.correct_steps(&wrong.states);
        let path = Trace::new(&wrong.trace.scope, None, steps);
        let correct = Game::new(cluster_for(&path)?, &path, deadline)?;
        Ok(Futures {
            wrong,
            correct,
            path_difference,
        })
    }

    /// Both games after `commands`.
    pub fn after(&self, commands: &[Command], deadline: &mut Deadline) -> Result<Futures, String> {
        Ok(Futures {
            wrong: self.wrong.clone().after(commands, deadline)?,
            correct: self.correct.clone().after(commands, deadline)?,
            path_difference: self.path_difference.clone(),
        })
    }

    /// Sums up the initial path by its requests, timeouts and faults, or by its other steps if it has none of
    /// those. `None` if the path is empty.
    pub fn path_summary(&self) -> Option<String> {
        let game = &self.wrong;
        let path = &game.trace.steps[..game.path_steps().end - 1];
        let is_notable = |step: &Action| match step {
            Action::Deliver { msg, .. } => matches!(msg, Msg::Request(_)),
            _ => !matches!(step, Action::Sync { .. } | Action::ClientRequest { .. }),
        };
        let is_routine = !path.iter().any(is_notable);
        let steps = game.states.iter().zip(path);
        let notable = steps.filter(|(_, step)| is_routine || is_notable(step));
        let mut events =
            Vec::from_iter(notable.map(|(before, step)| short_text(&game.cluster, before, step)));
        if events.len() > EVENTS_MAX {
            events.truncate(EVENTS_MAX);
            events.push("…".to_owned());
        }
        (!path.is_empty()).then(|| {
            format!(
                "The initial path, up to step {}: {}.",
                path.len(),
                events.join("; ")
            )
        })
    }

    /// A sentence for each way in which the two games do not get the same steps of the path, or the same
    /// commands.
    pub fn differences(&self) -> Vec<String> {
        let turns = (1..).zip(self.wrong.turns.iter().zip(&self.correct.turns));
        let of_turns =
            turns.filter_map(
                |(number, (wrong, correct))| match (wrong.refusal, correct.refusal) {
                    (None, Some(why)) => Some(format!(
                        "Only with the bug does action {number} happen. Without it: {why}"
                    )),
                    // The ending of a game already has the refusal of its last command.
                    (Some(why), None) if number < self.wrong.turns.len() => Some(format!(
                        "Only without the bug does action {number} happen. With it: {why}"
                    )),
                    (None, None) if wrong.target != correct.target && wrong.command.verb.has_node() => {
                        Some(format!(
                            "Action {number} happens at {} with the bug, and at {} without it.",
                            wrong.target?, correct.target?
                        ))
                    }
                    _ => None,
                },
            );
        self.path_difference.iter().cloned().chain(of_turns).collect()
    }

    /// Searches for commands that harm the client. Failing that, returns commands that cause the game's first
    /// violation of a property. `goes_on` gets the number of walks so far, and may end the search with an
    /// error.
    pub fn search(
        &self,
        walks: u64,
        goes_on: &mut dyn FnMut(u64) -> Result<(), String>,
    ) -> Result<Option<Vec<Command>>, String> {
        if self.wrong.current.client.harm.is_some() {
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
            let shows = |commands: &[Command]| self.reproduces_finding(kind, commands);
            if shows(&commands) {
                found.push((kind, walk::shrunk(commands, shows)));
            }
        }
        // Prefer commands that the correct protocol also carries out, because the comparison then says most.
        let best = found
            .into_iter()
            .min_by_key(|(kind, commands)| (*kind, walk::end_of(&self.correct, commands).1, commands.len()));
        Ok(best.map(|(_, commands)| commands))
    }

    fn finding(&self, end: &GameState) -> Option<Finding> {
        match end.client.harm {
            Some(Harm::WrongAnswer(_)) => Some(Finding::WrongAnswer),
            Some(Harm::Retraction(_)) => Some(Finding::Retraction),
            Some(Harm::NoAnswer(_)) => Some(Finding::NoAnswer),
            None if self.wrong.violated_at.is_some() => None,
            None => {
                (properties::violated(&self.wrong.cluster, &end.state) != 0).then_some(Finding::Violation)
            }
        }
    }

    /// Whether `commands` lead to a finding of this `kind` that is the mutant's fault: under the correct
    /// protocol, the client gets other answers, and no harm.
    fn reproduces_finding(&self, kind: Finding, commands: &[Command]) -> bool {
        let (wrong, _) = walk::end_of(&self.wrong, commands);
        if self.finding(&wrong) != Some(kind) {
            return false;
        }
        let (correct, _) = walk::end_of(&self.correct, commands);
        let is_noticed = kind == Finding::Violation || wrong.client.answers() != correct.client.answers();
        self.wrong.trace.mutant.is_none() || (is_noticed && correct.client.harm.is_none())
    }
}
