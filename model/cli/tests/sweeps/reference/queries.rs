//! Generates a random query of each kind, runs the real search, and compares the result with the reference.
//! Each query returns whether a path was found, or `None` if the scope is too large for the reference.

use super::naive::{Graph, LeadsTo};
use super::predicates::{At, Predicate};
use crate::explorer::{address, explorer};
use katakv_model::expression::Cel;
use katakv_model::question::{Answer, Question};
use katakv_model_actors::{Action, Cluster, DynRules, NetworkKind, Scope, properties};
use katakv_model_mutants::Mutant;
use katakv_model_search::check::{SearchOptions, Verdict};
use katakv_model_search::check_own;
use katakv_model_search::liveness::Liveness;
use katakv_model_search::mix::rng::Rng;
use katakv_model_search::own::{Language, Own};
use katakv_model_trace::{Claimed, Trace};
use katakv_model_ui::explain::Explainer;
use serde_json::json;
use std::collections::BTreeSet;

/// Invariants that always hold. Each makes the search switch off different state-space reductions.
const TRUE: [&str; 3] = ["losses >= before.losses", "messages.size() >= 0", "n1.epoch >= 0"];

pub struct Case<'a> {
    pub scope: Scope,
    pub mutant: Option<&'static Mutant>,
    pub rules: &'static DynRules,
    pub from: &'a Trace,
    pub only: &'a Predicate,
    /// The result of [`Graph::search`].
    pub moments: Vec<(usize, At)>,
    pub is_whole: bool,
}

fn nearest(moments: &[(usize, At)], goal: &Predicate) -> Option<usize> {
    Some(moments.iter().find(|(_, at)| goal.holds(at))?.0)
}

impl Case<'_> {
    fn cluster(&self) -> Cluster {
        Cluster::new(self.scope, self.rules)
    }

    fn own(&self, always: &[&str]) -> Own {
        let read = |text: &str| Cel(&[self.scope]).condition(text, &[]).expect(text);
        Own {
            always: always.iter().copied().map(read).collect(),
            only: Vec::from_iter((self.only.text != "true").then(|| read(&self.only.text))),
            from: self.from.steps.clone(),
        }
    }

    fn about(&self, query: impl std::fmt::Debug) -> String {
        format!("{query:?}, only {:?}, from {:?}", self.only, self.from)
    }

    /// Generates a random predicate, with a bias towards those that are false in the start state.
    fn predicate(&self, rng: &mut Rng) -> Predicate {
        loop {
            let sample = &self.moments[rng.below(self.moments.len())].1;
            let drawn = Predicate::draw(rng, sample);
            if !drawn.holds(&self.moments[0].1) || rng.below(8) == 0 {
                return drawn;
            }
        }
    }

    /// A predicate that is true where the built-in property `name` is violated. An empty name matches any
    /// property.
    fn violation(&self, name: &'static str) -> Predicate {
        let cluster = self.cluster();
        Predicate::new(name, move |at| {
            let mut named = properties::ALL
                .iter()
                .filter(|it| name.is_empty() || it.name == name);
            named.any(|property| !property.holds(&cluster, &at.state))
        })
    }

    /// A goal that the reference can decide: an expression, or the property that catches the mutant.
    fn goal(&self, rng: &mut Rng) -> Option<Predicate> {
        let caught_by = self.mutant.map(|mutant| mutant.caught_by.name());
        let goal = match properties::ALL.iter().find(|it| Some(it.name) == caught_by) {
            Some(property) if rng.below(4) == 0 => self.violation(property.name),
            _ => self.predicate(rng),
        };
        (self.is_whole || nearest(&self.moments, &goal).is_some()).then_some(goal)
    }

    /// Asserts that `found` is a shortest path to `goal`, or that there is none.
    fn agrees(&self, goal: &Predicate, found: Option<&Trace>) -> bool {
        let about = self.about((goal, found));
        let mut expected = nearest(&self.moments, goal);
        assert_eq!(found.is_some(), expected.is_some(), "verdict: {about}");
        let Some(found) = found else { return false };
        let searched = self.replays(goal, found);
        if searched.network == NetworkKind::Ordered && searched.drop_dead_messages {
            // The real search drops messages that can have no effect, and so saves the steps that clear them
            // from an ordered channel. Compute the expected length with the same reduction.
            let mut graph = Graph::new(searched, self.rules);
            let prefix = graph.follow(&self.from.steps).expect(&about);
            expected = nearest(&graph.search(&prefix[prefix.len() - 1], self.only).0, goal);
        }
        assert_eq!(
            Some(found.steps.len() - self.from.steps.len()),
            expected,
            "length: {about}"
        );
        true
    }

    /// Asserts that the printed path reads back, obeys the constraints and ends at `goal`. Returns its scope.
    fn replays(&self, goal: &Predicate, found: &Trace) -> Scope {
        let about = self.about((goal, found));
        let printed = found.with_violations().expect(&about);
        assert_eq!(Trace::from_text(&printed).as_ref(), Ok(found), "text: {printed}");
        assert!(found.steps.starts_with(&self.from.steps), "prefix: {about}");
        let scope = crate::scope(&found.scope);
        let path = Graph::new(scope, self.rules).follow(&found.steps).expect(&about);
        assert!(
            path[self.from.steps.len() + 1..]
                .iter()
                .all(|at| self.only.holds(at)),
            "--only: {about}"
        );
        assert!(goal.holds(&path[found.steps.len()]), "goal: {about}");
        scope
    }

    pub fn find(&self, rng: &mut Rng, count: usize) -> Option<bool> {
        let goal = if count > 1 && self.from.steps.is_empty() && rng.below(2) == 0 {
            Predicate::new("last.kind != ''", |at| at.last.is_some())
        } else {
            self.goal(rng).filter(|_| self.is_whole || count == 1)?
        };
        let about = self.about(&goal);
        let mutant = self.from.mutant.as_deref();
        let question = Question::new(&goal.text).expect(&about);
        let (found, scope) = question
            .ask_within(self.cluster(), mutant, &mut self.own(&[]), count, |_| {})
            .expect(&about);
        let traces = Vec::from_iter(
            found
                .paths
                .iter()
                .map(|steps| Trace::new(scope.name, mutant, steps.clone())),
        );
        assert!(
            !traces.is_empty() || matches!(found.end, Answer::Unreachable(_)),
            "open: {about}"
        );
        let mut seen = BTreeSet::new();
        for trace in &traces {
            self.replays(&goal, trace);
            let mut steps = Vec::from_iter(trace.steps.iter().map(Action::to_string));
            steps.sort();
            assert!(seen.insert(steps), "repeated: {about}");
        }
        if traces.len() < count && nearest(&self.moments, &goal) == Some(1) {
            // `--count` merges paths that differ only in node names. Paths that differ in the kind of step,
            // or in whether a leader takes it, must all be reported.
            let class = |step: &Action| {
                let replica = self.moments[0].1.state.find(step.node());
                (
                    std::mem::discriminant(step),
                    replica.map(|it| it.node().serving()),
                )
            };
            let classes = Vec::from_iter(found.paths.iter().map(|path| class(&path[self.from.steps.len()])));
            let direct = self
                .moments
                .iter()
                .filter(|(distance, at)| *distance == 1 && goal.holds(at));
            for step in direct.flat_map(|(_, at)| &at.last) {
                assert!(classes.contains(&class(step)), "--count misses {step}: {about}");
            }
        }
        Some(self.agrees(&goal, traces.first()))
    }

    pub fn always(&self, rng: &mut Rng) -> Option<bool> {
        self.is_whole.then_some(())?;
        let goals = Vec::from_iter((0..=rng.below(2)).map(|_| self.predicate(rng)));
        let invariants = Vec::from_iter(goals.iter().map(|goal| goal.clone().negated().text));
        let mut texts = Vec::from_iter(invariants.iter().map(String::as_str));
        texts.extend(TRUE.get(rng.below(2 * TRUE.len())));
        let options = SearchOptions {
            ..SearchOptions::with_threads(1 + rng.below(3))
        };
        let about = self.about((&texts, options));
        let (report, own) =
            check_own::run(self.scope, self.mutant, self.own(&texts), options, |_| {}, |_| {}).expect(&about);
        if report.exhausted || report.counterexample.is_some() {
            self.agrees(
                &self.violation(""),
                report.counterexample.as_ref().filter(|_| !report.exhausted),
            );
        }
        let mut has_path = false;
        for (goal, text) in goals.iter().zip(texts) {
            let outcome = own
                .always
                .iter()
                .find(|it| it.name.starts_with(&format!("`{text}`")))
                .expect(&about);
            assert_ne!(outcome.verdict, Verdict::NotExhausted, "open: {about}");
            has_path |= self.agrees(goal, outcome.counterexample().map(|path| &path.trace));
        }
        Some(has_path)
    }

    pub fn eventually(&self, rng: &mut Rng, graph: &mut Graph, prefix: &[At]) -> Option<bool> {
        self.is_whole.then_some(())?;
        let goal = self.predicate(rng);
        let property = LeadsTo {
            whenever: (rng.below(3) > 0).then(|| self.predicate(rng)),
            goal: if rng.below(2) == 0 { goal } else { goal.negated() },
            one_away: rng.below(3) == 0,
        };
        let is_violated = graph.violates(prefix, self.only, &property)?;
        let about = self.about(&property);
        let whenever = property.whenever.as_ref().map(|it| it.text.as_str());
        let mut real = Liveness::new(whenever, &property.goal.text, &Cel(&[self.scope])).expect(&about);
        real.one_stays_away = property.one_away;
        let outcome = real
            .check(self.scope, self.mutant, &self.own(&[]), |_| {})
            .expect(&about);
        let about = format!("{about}\n{}", outcome.with_path());
        assert_eq!(
            outcome.verdict == Verdict::Fails,
            is_violated,
            "liveness: {about}"
        );
        assert!(!outcome.text.starts_with("not exhausted"), "open: {about}");
        if is_violated && !outcome.text.contains("No scope allows") {
            let mut printed = Claimed::parse(&outcome.path_text).expect(&about).remove(0);
            printed.claim.shown.push(rng.one_of(&TRUE).to_owned());
            let explained = Explainer::new(printed, &Cel(&[])).expect(&about).explain();
            assert!(explained.expect(&about).failure().is_some(), "no cycle: {about}");
        }
        Some(is_violated)
    }

    /// Tests the Explorer's "Find from here", or its "Run to completion" if the goal's text is empty.
    pub fn explore(&self, rng: &mut Rng) -> Option<bool> {
        let goal = if self.is_whole && rng.below(4) == 0 {
            self.violation("")
        } else {
            self.goal(rng)?
        };
        // Skip cases with both a prefix and a constraint: the Explorer would apply the constraint to the
        // prefix, too.
        (self.from.steps.is_empty() || self.only.text == "true").then_some(())?;
        let opened = explorer(json!({"ask": "read", "name": "", "text": json!(self.from).to_string()}));
        let setting = json!({
            "scope": self.scope.name,
            "mutant": self.from.mutant,
            "only": [self.only.text],
            "shown": Vec::from_iter(TRUE.get(rng.below(2 * TRUE.len()))),
        });
        let (_, path) = address(&opened["answer"]);
        let found = explorer(
            json!({"ask": "find", "text": goal.text, "renews": false, "setting": setting, "path": path}),
        );
        if found["answer"]["end"] == "exhausted" {
            return Some(self.agrees(&goal, None));
        }
        assert_eq!(found["answer"]["end"], "found", "{}", self.about((&goal, &found)));
        let (scope, path) = address(&found["answer"]["address"]);
        let cluster = Cluster::new(crate::scope(&scope), self.rules);
        let mut state = cluster.initial();
        let steps = path[1..].iter().map(|choice| {
            let mut actions = Vec::new();
            cluster.enabled(&state, &mut actions);
            state = cluster
                .perform(&state, &actions[*choice])
                .expect("the step is possible")
                .state;
            actions.swap_remove(*choice)
        });
        Some(self.agrees(
            &goal,
            Some(&Trace::new(&scope, self.from.mutant.as_deref(), steps.collect())),
        ))
    }
}
