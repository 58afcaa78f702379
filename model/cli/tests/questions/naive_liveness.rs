//! The liveness search against a naive one, on small scopes and drawn properties.
//!
//! Both take their steps from `fair.rs`, and share nothing else. The naive one keeps the whole graph: it renames no replica, has
//! each state once for every step that leads there, and knows no debt. It then evaluates "leads to" as a fixed point.

use katakv_core::{Correct, Log, NodeId, Role};
use katakv_model_actors::world::digest::digest;
use katakv_model_actors::{Action, Cluster, MemNode, Scope, scopes};
use katakv_model_search::check::Verdict;
use katakv_model_search::liveness::{Liveness, Point, Runs};
use katakv_model_search::mix::rng::Rng;
use katakv_model_search::own::{self, Condition, Language, Moment, Shown, Trouble};
use katakv_model_ui::explain::Explainer;
use std::collections::HashMap;
use std::mem::discriminant;
use std::sync::Arc;

type Atom = (&'static str, fn(&Moment<'_>) -> bool);

fn some(at: &Moment<'_>, is_it: impl Fn(&MemNode) -> bool) -> bool {
    at.state.all().any(|replica| is_it(replica.node()))
}

/// A name that begins with `last` sees the last step, and one with a digit tells replicas apart.
const ATOMS: [Atom; 14] = [
    ("true", |_| true),
    ("serves", |at| {
        some(at, |node| node.serving() && Some(node.id()) != at.away)
    }),
    ("campaigns", |at| {
        some(at, |node| matches!(node.role(), Role::Candidate { .. }))
    }),
    ("lags", |at| {
        some(at, |node| some(at, |other| node.commit() < other.commit()))
    }),
    ("acknowledged", |at| !at.state.history.acks.is_empty()),
    ("away", |at| at.away.is_some()),
    ("n0-serves", |at| at.state.replica(NodeId(0)).node().serving()),
    ("n1-away", |at| at.away == Some(NodeId(1))),
    ("last-timer", |at| matches!(at.last, Some(Action::Timeout { .. }))),
    ("last-delivery", |at| {
        matches!(at.last, Some(Action::Deliver { .. }))
    }),
    ("last-outside", |at| {
        matches!(at.last, Some(Action::Write { .. } | Action::Crash { .. }))
    }),
    ("last-n2", |at| {
        at.last.is_some_and(|last| last.node() == NodeId(2))
    }),
    ("last-nothing", |at| at.last.is_none()),
    // True only at the end of the faults, and in a state to which another last step leads, too.
    ("last-n1-catches-up", |at| {
        let is_at_n1 = matches!(at.last, Some(Action::Deliver { to: NodeId(1), .. }));
        let is_behind = |node: &MemNode| node.epoch().0 > 1 || node.log().last().index.0 != 2;
        is_at_n1 && at.away == Some(NodeId(0)) && !some(at, is_behind)
    }),
];

/// One atom or two, as in `serves | !lags`.
struct Drawn(String);

impl Drawn {
    fn new(rng: &mut Rng) -> Drawn {
        let mut literal = || format!("{}{}", ["", "!"][rng.below(2)], ATOMS[rng.below(ATOMS.len())].0);
        let (one, other) = (literal(), literal());
        match rng.below(4) {
            0 => Drawn(format!("{one} & {other}")),
            1 => Drawn(format!("{one} | {other}")),
            _ => Drawn(one),
        }
    }

    fn holds(&self, at: &Moment<'_>) -> bool {
        let literal = |text: &str| {
            let (_, atom) = ATOMS
                .iter()
                .find(|(name, _)| *name == text.trim_start_matches('!'))
                .expect("it is an atom");
            atom(at) != text.starts_with('!')
        };
        match self.0.split_once(" & ") {
            Some((one, other)) => literal(one) && literal(other),
            None => self.0.split(" | ").any(literal),
        }
    }
}

impl Condition for Drawn {
    fn text(&self) -> &str {
        &self.0
    }

    fn is_true(&self, moment: &Moment<'_>) -> Result<bool, Trouble> {
        Ok(self.holds(moment))
    }

    fn sees_of(&self, last: Option<&Action>) -> u64 {
        if !self.0.contains("last") {
            return 0;
        }
        let names_a_node = self.0.contains(|letter: char| letter.is_ascii_digit());
        let node = last.map(Action::node).filter(|_| names_a_node);
        digest(&(last.map(discriminant), node))
    }

    fn fit(&self, scope: &mut Scope) {
        scope.symmetry &= !self.0.contains(|letter: char| letter.is_ascii_digit());
    }
}

struct Drawings;

impl Language for Drawings {
    fn condition(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
        Ok(Arc::new(Drawn(text.to_owned())))
    }

    fn negation(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
        Err(format!("{text} is not drawn"))
    }

    fn value(&self, text: &str) -> Result<Shown, String> {
        Err(format!("{text} is not drawn"))
    }
}

/// Every moment of every run.
struct Naive {
    runs: Runs,
    /// Each point, and the last step of the run that has led there.
    moments: Vec<(Point, Option<Action>)>,
    next: Vec<Vec<usize>>,
}

impl Naive {
    fn new(scope: Scope, one_stays_away: bool) -> Naive {
        let runs = Runs::new(
            Cluster::new(scope.without_symmetry(), &Correct),
            false,
            Vec::new(),
        );
        let (mut moments, mut next) = (vec![(runs.start().remove(0), None)], Vec::new());
        let mut places = HashMap::new();
        while let Some((point, last)) = moments.get(next.len()).cloned() {
            let steps = runs.steps(&point).into_iter();
            let mut after =
                Vec::from_iter(steps.filter_map(|it| Some((it.clone(), Some(it.step()?.clone())))));
            if !point.is_fair() {
                let away = (0..3).filter(|_| one_stays_away).map(|id| Some(NodeId(id)));
                after.extend(
                    away.chain([None])
                        .map(|away| (runs.end_faults(&point, away), last.clone())),
                );
            }
            assert!(!after.is_empty(), "every run of these scopes can go on");
            let place = |(point, last): (Point, Option<Action>)| {
                let key = (
                    point.identity(),
                    last.as_ref().map(|last| (discriminant(last), last.node())),
                );
                *places.entry(key).or_insert_with(|| {
                    moments.push((point, last));
                    moments.len() - 1
                })
            };
            next.push(Vec::from_iter(after.into_iter().map(place)));
        }
        Naive { runs, moments, next }
    }

    fn is_true(&self, condition: &Drawn) -> Vec<bool> {
        let holds = |(point, last): &(Point, Option<Action>)| {
            condition.holds(&Moment {
                last: last.as_ref(),
                ..point.moment(&self.runs.faulty)
            })
        };
        self.moments.iter().map(holds).collect()
    }

    fn is_violated(&self, whenever: Option<&Drawn>, goal: &Drawn) -> bool {
        // The moments from which a run can go on for ever without the goal. Budgets end every first part, and in these scopes
        // messages come to rest. So each such run is a fair one.
        let mut avoids = Vec::from_iter(self.is_true(goal).into_iter().map(|is_reached| !is_reached));
        let mut has_changed = true;
        while std::mem::take(&mut has_changed) {
            for place in (0..avoids.len()).rev() {
                if avoids[place] && !self.next[place].iter().any(|next| avoids[*next]) {
                    (avoids[place], has_changed) = (false, true);
                }
            }
        }
        match whenever {
            None => avoids[0],
            Some(whenever) => self
                .is_true(whenever)
                .into_iter()
                .zip(avoids)
                .any(|both| both == (true, true)),
        }
    }
}

#[test]
fn the_search_agrees_with_a_naive_one_and_its_counterexamples_are_fair_cycles() {
    let mut verdicts = [0, 0];
    for (number, (bounds, one_stays_away)) in (0..).zip([
        ("start=leading,writes=1", true),
        ("start=leading,crashes=1", false),
        ("start=leading,writes=1,network=ordered", false),
        ("start=leading,heartbeats=1", true),
    ]) {
        let scope = scopes::chosen("base with disks=immediate", bounds).unwrap();
        let (naive, mut rng) = (Naive::new(scope, one_stays_away), Rng::new([number]));
        for draw in 0..250 {
            let whenever = (draw % 4 > 0).then(|| Drawn::new(&mut rng));
            let goal = Drawn::new(&mut rng);
            let mut property =
                Liveness::new(whenever.as_ref().map(Drawn::text), goal.text(), &Drawings).unwrap();
            property.one_stays_away = one_stays_away;
            let outcome = property.check(scope, None, &own::NONE, |_| {}).unwrap();
            let (is_violated, said) = (naive.is_violated(whenever.as_ref(), &goal), outcome.with_path());
            assert_eq!(
                outcome.verdict == Verdict::Fails,
                is_violated,
                "{}: {said}",
                outcome.name
            );
            assert!(
                outcome.verdict != Verdict::NotExhausted || !outcome.is_exercised,
                "{said}"
            );
            if let Some(path) = outcome.path {
                let (cluster, run) = (path.trace.cluster().unwrap(), path.claim.run.unwrap());
                let named = cluster.alike(cluster.scope.without_symmetry(), &Correct);
                let (faulty, fair) = path.trace.steps.split_at(run.faulty_steps);
                let points = Point::along(&path.trace.replay(&named).unwrap(), faulty);
                let runs = Runs::new(named, false, property.conditions());
                let followed = property
                    .follow(&runs, points.into_iter(), run, fair)
                    .ok()
                    .flatten();
                let cycle_from = followed.and_then(|it| it.cycle_from());
                assert!(cycle_from.is_some() && cycle_from == run.cycle_from, "{said}");
                let explained = Explainer::new(path.clone(), &Drawings)
                    .unwrap()
                    .explain()
                    .unwrap();
                assert!(explained.failure().is_some(), "{said}");
                assert_eq!(explained.claimed, path, "{said}");
            }
            verdicts[usize::from(is_violated)] += 1;
        }
    }
    assert!(verdicts.iter().all(|count| *count >= 200), "{verdicts:?}");
}
