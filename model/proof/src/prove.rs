//! The proof: induction over the actions.

use super::PROTOCOL;
use super::counterexample::Counterexample;
use super::smt::{Case, Writer};
use super::syntax::{Action, Formula, Protocol};
use super::z3::{self, ProofError};
use crate::threads::side_by_side;
use serde::Serialize;
use std::fmt;
use std::time::Instant;

/// The number of entries in the small world of three nodes in which each action must be possible.
const SMALL_WORLD_ENTRIES: usize = 3;

/// The name of the obligation that some state allows an action.
const POSSIBILITY_OBLIGATION: &str = "it is possible";

/// The result for one action, for the first state, or for the promises.
#[derive(Debug, Serialize)]
pub struct Obligations {
    /// Whether the proved protocol has changing quorums. This is always true.
    pub has_moves: bool,
    /// The name of the action.
    pub action: &'static str,
    /// False for the first state and for the promises.
    is_action: bool,
    /// Whether any state allows the action. If none does, all that is proved about the action is vacuous.
    pub is_possible: bool,
    /// How many goals are proved. An action's goals are its lemmas and the invariants that it touches. The
    /// other goals are the invariants in the first state, and the promises.
    pub proved: usize,
    /// The names of the goals that are not proved.
    pub open: Vec<&'static str>,
    /// What z3 could neither prove nor refute within its time limit: goals in `open`, or that the action is
    /// possible.
    pub undecided: Vec<&'static str>,
}

/// What z3 has shown.
#[derive(Debug, Serialize)]
pub struct Proof {
    /// The results for the first state, for each action, and for the promises.
    pub obligations: Vec<Obligations>,
    /// The names of the promises, which the invariants imply.
    pub promises: Vec<&'static str>,
    /// A counterexample for the first action with a refuted goal, if z3 finds a small one.
    pub counterexample: Option<Counterexample>,
    /// The version that z3 reports.
    pub solver: String,
    /// How long the proof took.
    pub seconds: f64,
}

impl Obligations {
    /// The goals that z3 has found to be false in some state.
    fn refuted(&self) -> impl Iterator<Item = &&'static str> {
        self.open.iter().filter(|name| !self.undecided.contains(name))
    }

    fn is_impossible(&self) -> bool {
        !self.is_possible && !self.undecided.contains(&POSSIBILITY_OBLIGATION)
    }
}

impl Proof {
    /// Whether z3 has found nothing wrong, but has not answered every question. That says nothing about the protocol.
    pub fn is_undecided(&self) -> bool {
        let is_wrong = |each: &Obligations| each.is_impossible() || each.refuted().next().is_some();
        !self.holds() && !self.obligations.iter().any(is_wrong)
    }

    /// Whether every action is possible and keeps every invariant.
    pub fn holds(&self) -> bool {
        self.obligations
            .iter()
            .all(|each| each.is_possible && each.open.is_empty())
    }

    /// The result in one line.
    pub fn summary(&self) -> String {
        let proved: usize = self.obligations.iter().map(|each| each.proved).sum();
        let open: usize = self.obligations.iter().map(|each| each.open.len()).sum();
        let actions = || self.obligations.iter().filter(|each| each.is_action);
        let possible = actions().filter(|each| each.is_possible).count();
        let all = proved + open;
        let actions = actions().count();
        let summary = format!(
            "{proved} of {all} obligations proved by z3; {possible} of {actions} actions are possible"
        );
        let mut undecided = (self.obligations.iter()).flat_map(|each| {
            each.undecided
                .iter()
                .map(|name| format!("`{}: {name}`", each.action))
        });
        let Some(first) = undecided.next() else {
            return summary;
        };
        let more = match undecided.count() {
            0 => String::new(),
            count => format!(" and {count} more"),
        };
        format!("{summary}; not decided by {}: {first}{more}", self.solver)
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for each in &self.obligations {
            let Obligations { action, proved, .. } = each;
            let possible = match (each.is_possible, each.is_impossible()) {
                (true, _) => "possible",
                (_, true) => "NEVER POSSIBLE",
                _ => "perhaps possible",
            };
            let open = each.refuted().map(|name| format!("; OPEN: {name}"));
            let undecided = each.undecided.iter().map(|name| format!("; not decided: {name}"));
            let rest = String::from_iter(open.chain(undecided));
            writeln!(f, "{action:<14} {possible}, {proved:>2} proved{rest}")?;
        }
        writeln!(f, "\n{} ({:.1} s)", self.summary(), self.seconds)?;
        if self.holds() {
            writeln!(
                f,
                "\nFor any number of nodes, epochs, writes, crashes, moves and lost disks:"
            )?;
            self.promises
                .iter()
                .try_for_each(|promise| writeln!(f, "  {promise}"))?;
        }
        if self.is_undecided() {
            writeln!(
                f,
                "\nz3 has given up, and has found no fault. Try another version, or a machine with less load."
            )?;
        }
        self.counterexample
            .iter()
            .try_for_each(|counterexample| write!(f, "\n{counterexample}"))
    }
}

/// The protocol without one condition of one action.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct WrongProtocol {
    /// The name that the condition has in brackets in the protocol.
    pub name: &'static str,
    /// The name of the action.
    pub action: &'static str,
    /// The condition that the action lacks.
    pub lacks: &'static str,
}

/// One wrong protocol for each condition that has a name in brackets.
pub fn wrong_protocols() -> Vec<WrongProtocol> {
    let of = |action: &'static Action| {
        let named = action.needs.iter().filter(|need| !need.name.is_empty());
        named.map(|need| WrongProtocol {
            name: need.name,
            action: action.name,
            lacks: &need.text,
        })
    };
    PROTOCOL.actions.iter().flat_map(of).collect()
}

impl WrongProtocol {
    /// Finds a state in which the action, without its condition, breaks an invariant. `None` if there is no
    /// small one.
    pub fn refute(&self) -> Result<Option<Counterexample>, ProofError> {
        let mut protocol = PROTOCOL.clone();
        protocol.actions.retain(|action| action.name == self.action);
        protocol
            .actions
            .iter_mut()
            .for_each(|action| action.needs.retain(|need| need.name != self.name));
        let writer = Writer {
            protocol: &protocol,
            case: Case::Action(&protocol.actions[0]),
            entries: None,
        };
        let about = format!("{}: `{}` does without `{}`.", self.name, self.action, self.lacks);
        Counterexample::find(writer, &about)
    }
}

fn case_writers(protocol: &Protocol) -> Vec<Writer<'_>> {
    let actions = protocol.actions.iter().map(Case::Action);
    let cases = [Case::Start].into_iter().chain(actions).chain([Case::Promises]);
    Vec::from_iter(cases.map(|case| Writer {
        protocol,
        case,
        entries: None,
    }))
}

/// The number of cases that [`prove`] works through, which is the total for its progress.
pub fn cases() -> usize {
    case_writers(&PROTOCOL).len()
}

/// Every obligation of the proof, for any solver that reads SMT-LIB.
pub fn script() -> String {
    case_writers(&PROTOCOL)
        .into_iter()
        .flat_map(case_queries)
        .collect()
}

fn case_queries(writer: Writer<'_>) -> Vec<String> {
    let ask = |goal: &Formula| {
        let action = writer.name();
        let name = goal.name;
        let question = writer.obligation(goal);
        format!("; {action}: unsat, if `{name}` holds\n(set-logic UF)\n{question}\n(check-sat)\n(reset)\n")
    };
    writer.goals().into_iter().map(ask).collect()
}

/// Proves the protocol, with `threads` z3 processes at a time. `progress` gets how many actions have begun.
pub fn prove(threads: usize, progress: impl Fn(usize) + Sync) -> Result<Proof, ProofError> {
    prove_protocol(&PROTOCOL, threads, progress)
}

fn prove_protocol(
    protocol: &Protocol,
    threads: usize,
    progress: impl Fn(usize) + Sync,
) -> Result<Proof, ProofError> {
    let started = Instant::now();
    let writers = case_writers(protocol);
    let results = side_by_side(&writers, threads, |place, writer| {
        progress(place);
        Some(check_obligations(*writer))
    });
    let obligations: Vec<Obligations> = results.into_iter().collect::<Result<_, _>>()?;
    let open = writers.iter().zip(&obligations).find_map(|(writer, each)| {
        each.refuted()
            .next()
            .map(|_| Counterexample::find(*writer, "The proof is open."))
    });
    // Ignore it if z3 gives up on a small counterexample: the goal is open either way.
    let open = open.filter(|found| !matches!(found, Err(ProofError::Undecided(_))));
    Ok(Proof {
        obligations,
        promises: protocol.promises.iter().map(|promise| promise.name).collect(),
        counterexample: open.transpose()?.flatten(),
        solver: z3::version(),
        seconds: started.elapsed().as_secs_f64(),
    })
}

fn check_obligations(writer: Writer<'_>) -> Result<Obligations, ProofError> {
    let invariants = writer.goals();
    let small = format!(
        "{}\n(check-sat)\n",
        writer.in_small_world(SMALL_WORLD_ENTRIES).assumptions()
    );
    let is_possible = z3::decide(&[small])?[0];
    let violated = z3::decide(&case_queries(writer))?;
    let named = |is_wanted: fn(Option<bool>) -> bool| {
        let wanted = invariants
            .iter()
            .zip(&violated)
            .filter(|(_, answer)| is_wanted(**answer));
        Vec::from_iter(wanted.map(|(invariant, _)| invariant.name))
    };
    let open = named(|answer| answer != Some(false));
    let mut undecided = named(|answer| answer.is_none());
    undecided.extend(is_possible.is_none().then_some(POSSIBILITY_OBLIGATION));
    Ok(Obligations {
        has_moves: true,
        action: writer.name(),
        is_action: writer.action().is_some(),
        is_possible: is_possible == Some(true),
        proved: invariants.len() - open.len(),
        open,
        undecided,
    })
}

#[cfg(test)]
mod tests {
    use super::super::{is_there_for_tests, parse::parse};
    use super::*;

    const SMALL: &str = "sort Node a n\ngiven nobody: Node\nown up: Bool\nfact seen(Node)\ninitially not n.up and not seen(n)\n\
                         invariant seen: n.up -> seen(n)\n";

    #[test]
    fn a_proof_does_not_hold_if_something_is_open_or_impossible() {
        for (more, expected) in [
            ("action rise(a)\na.up := true\nadd seen(a)", ""),
            ("action rise(a)\na.up := true", "OPEN: seen"),
            (
                "action rise(a)\nneed a.up and not seen(a)\na.up := true",
                "NEVER POSSIBLE",
            ),
            ("action rise(a)\nhence wish: seen(a)\na.up := true", "OPEN: wish"),
            ("action rise(a)\nlet n = a\na.up := true\nadd seen(n)", ""),
            (
                "layer one\ninvariant down: not n.up\naction wait(a)\nhence down: not a.up\nby one",
                "",
            ),
            (
                "layer one\ninvariant down: not n.up\naction wait(a)\nhence down: not a.up\nby other",
                "OPEN: down",
            ),
            ("promise all: seen(n)", "OPEN: all"),
            ("axiom a != n", "NEVER POSSIBLE"),
        ]
        .into_iter()
        .filter(|_| is_there_for_tests())
        {
            let proof = prove_protocol(&parse(format!("{SMALL}{more}").leak()).unwrap(), 1, |_| {}).unwrap();
            assert_eq!(proof.holds(), expected.is_empty(), "{more}: {proof}");
            assert!(proof.to_string().contains(expected), "{more}: {proof}");
        }
    }
}
