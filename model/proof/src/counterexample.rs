//! A counterexample to induction: a small state that satisfies every invariant, and an action that makes one
//! false.
//!
//! z3 is asked for three nodes with majority quorums, and for as few entries as possible. The state need not
//! be reachable. `katakv-model mutants` gives paths from the initial state.

use super::smt::{NODES, When, Writer, cartesian_product};
use super::syntax::{Formula, Kind, Sort, Symbol, Variable};
use super::z3::{self, ProofError};
use serde::Serialize;
use std::collections::HashMap;
use std::fmt;

const ENTRIES_MAX: usize = 5;
/// The most entries in the search for a broken promise. Most actions break no promise in one step, and z3
/// takes long to find that out with more entries.
const ENTRIES_FOR_PROMISES: usize = 3;

/// A small state that satisfies every invariant, and an action that breaks an invariant or a promise.
#[derive(Clone, Debug, Serialize)]
pub struct Counterexample {
    /// What is wrong with the protocol.
    pub about: String,
    /// The state before the action: each field's name, and its values at the three nodes. A log is shown with
    /// all its entries.
    pub before: Vec<(&'static str, [String; 3])>,
    /// The same fields after the action, which `n0` takes.
    pub after: Vec<(&'static str, [String; 3])>,
    /// The facts, local relations and ghost relations that are true before the action.
    pub facts: Vec<String>,
    /// The action with its arguments.
    pub action: String,
    /// The name of the promise or the invariant that is false afterwards.
    pub invariant: &'static str,
    /// A sentence that says for which values the promise or invariant is false.
    pub violation: String,
}

/// Reads z3's model. A first pass, without values, collects the terms to ask for.
struct Model<'a> {
    writer: Writer<'a>,
    values: HashMap<String, String>,
}

impl Model<'_> {
    fn value(&mut self, term: &str) -> String {
        self.values
            .entry(term.to_owned())
            .or_insert_with(|| term.to_owned())
            .clone()
    }

    /// The entries that come before `last` in the log that ends with `last`.
    fn ancestors(&mut self, last: &str) -> Vec<String> {
        let mut all = self.writer.values(Sort::Entry);
        all.retain(|each| {
            self.value(&format!(
                "(and (in_Entry {each} {last}) (distinct {each} {last}))"
            )) != "false"
        });
        all
    }

    fn name(&mut self, term: &str, sort: Sort) -> String {
        let value = self.value(term);
        if sort != Sort::Entry {
            return value
                .replace("Round", "r")
                .replace("Epoch", "e")
                .replace("Quorum", "all but n");
        }
        let all = self.writer.values(sort);
        let ids = Vec::from_iter(all.iter().map(|each| self.entry_id_text(each)));
        let place = all.iter().position(|each| *each == value).unwrap_or(0);
        // Add primes to tell apart entries with the same epoch and index. Such entries may exist, as long as
        // only one is proposed.
        let twins = ids[..place].iter().filter(|id| **id == ids[place]).count();
        ids[place].clone() + &"'".repeat(twins)
    }

    fn entry_id_text(&mut self, entry: &str) -> String {
        let epoch = self.name(&format!("(the_epoch {entry})"), Sort::Epoch);
        format!("{epoch}:{}", self.ancestors(entry).len())
    }

    fn log_text(&mut self, last: &str) -> String {
        let mut entries = self.ancestors(last);
        entries.sort_by_cached_key(|entry| self.ancestors(entry).len());
        entries.push(last.to_owned());
        let names = Vec::from_iter(entries.iter().map(|entry| self.name(entry, Sort::Entry)));
        format!("[{}]", names[1..].join(" "))
    }

    fn node_fields(&mut self, when: When) -> Vec<(&'static str, [String; 3])> {
        let writer = self.writer;
        let symbols = writer.protocol.symbols.iter().enumerate();
        let row = |(place, field): (usize, &Symbol)| {
            let cell = |node: &str| match (writer.apply(place, vec![node.to_owned()], when), field.sort) {
                (last, Sort::Entry) => self.log_text(&last),
                (value, sort) => self.name(&value, sort),
            };
            (field.name, NODES.map(cell))
        };
        symbols
            .filter(|(_, symbol)| symbol.kind == Kind::Own)
            .map(row)
            .collect()
    }

    fn facts(&mut self) -> Vec<String> {
        let writer = self.writer;
        let mut facts = Vec::new();
        for (place, symbol) in writer.protocol.symbols.iter().enumerate() {
            if symbol.sort != Sort::Bool || !matches!(symbol.kind, Kind::Local | Kind::Fact | Kind::Ghost) {
                continue;
            }
            let mut tuples = cartesian_product(symbol.arguments.iter().map(|sort| writer.values(*sort)));
            tuples.retain(|tuple| tuple.iter().all(|each| each != "nobody"));
            tuples.retain(|tuple| self.value(&writer.apply(place, tuple.clone(), When::Before)) != "false");
            let mut texts = Vec::from_iter(tuples.iter().map(|tuple| {
                let names = tuple
                    .iter()
                    .zip(&symbol.arguments)
                    .map(|(each, sort)| self.name(each, *sort));
                format!("({})", Vec::from_iter(names).join(", "))
            }));
            texts.sort();
            facts.extend((!texts.is_empty()).then(|| format!("{} {}", symbol.name, texts.join(" "))));
        }
        facts
    }

    /// The values of `variables`, as in `x = e1:2, c = n1`. The names of their constants in z3 begin with
    /// `prefix`.
    fn assignments_text(&mut self, variables: &[Variable], prefix: &str) -> String {
        let one = |Variable { letter, sort }: &Variable| {
            format!("{letter} = {}", self.name(&format!("{prefix}{letter}"), *sort))
        };
        Vec::from_iter(variables.iter().map(one)).join(", ")
    }

    fn read_counterexample(&mut self, invariant: &Formula, about: &str) -> Counterexample {
        let action = match self.writer.action() {
            Some(action) => format!(
                "{}({})",
                action.name,
                self.assignments_text(&action.parameters, "$")
            ),
            None => self.writer.name().to_owned(),
        };
        let name = invariant.name;
        let text = &invariant.text;
        let values = self.assignments_text(&invariant.free, "");
        Counterexample {
            about: about.to_owned(),
            before: self.node_fields(When::Before),
            after: self.node_fields(When::After),
            facts: self.facts(),
            action,
            invariant: name,
            violation: format!("“{name}” is violated: `{text}` is false for {values}."),
        }
    }
}

impl Counterexample {
    /// Finds the smallest counterexample that breaks a promise. If one action cannot do that, finds the
    /// smallest that breaks an invariant.
    pub(super) fn find(writer: Writer<'_>, about: &str) -> Result<Option<Counterexample>, ProofError> {
        let small = || (1..=ENTRIES_MAX).map(|entries| writer.in_small_world(entries));
        let promises = small()
            .take(ENTRIES_FOR_PROMISES)
            .map(|writer| (writer, writer.affected_formulas(&writer.protocol.promises)));
        for (writer, goals) in promises.chain(small().map(|writer| (writer, writer.goals()))) {
            let assumptions = writer.assumptions();
            let violations = Vec::from_iter(goals.iter().map(|goal| writer.assert_violation(goal)));
            let Some(place) = z3::are_satisfiable(&assumptions, &violations)?
                .into_iter()
                .position(|is_violated| is_violated)
            else {
                continue;
            };
            let mut model = Model {
                writer,
                values: HashMap::new(),
            };
            model.read_counterexample(goals[place], about);
            let mut terms = Vec::from_iter(model.values.drain().map(|(term, _)| term));
            terms.sort();
            let asked = String::from_iter(terms.iter().map(|term| format!("(eval {term} :completion true)")));
            let lines = z3::run(&format!("{assumptions}{}(check-sat){asked}", violations[place]))?;
            if lines.len() != 1 + terms.len() || lines[0] != "sat" {
                return Err(ProofError::Failed(
                    "it does not show its counterexample".to_owned(),
                ));
            }
            model
                .values
                .extend(terms.into_iter().zip(lines.into_iter().skip(1)));
            return Ok(Some(model.read_counterexample(goals[place], about)));
        }
        Ok(None)
    }

    /// The fields of `n0` that the action changes, each with its new value.
    pub fn changes(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let changed = self
            .before
            .iter()
            .zip(&self.after)
            .filter(|(before, after)| before != after);
        changed.map(|(_, (name, values))| (*name, values[0].as_str()))
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\nThis state has every invariant:", self.about)?;
        let mut table = tabular::Table::new("      {:<}  {:<}  {:<}  {:<}");
        for (name, [first, second, third]) in
            [&("", NODES.map(str::to_owned))].into_iter().chain(&self.before)
        {
            table.add_row(tabular::row!(name, first, second, third));
        }
        write!(f, "{table}")?;
        self.facts
            .iter()
            .try_for_each(|fact| writeln!(f, "      {fact}"))?;
        writeln!(f, "   1. {}", self.action)?;
        self.changes()
            .try_for_each(|(name, value)| writeln!(f, "      n0.{name} := {value}"))?;
        writeln!(f, "      {}", self.violation)
    }
}
