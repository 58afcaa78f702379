//! Finds which of a mutant's departures from the correct protocol a violation needs.
//!
//! The first departure is often harmless. So the correct rule is put back at one departure after the other,
//! and the path is taken again. Where the violation still happens, the correct rule stays. What is left is
//! *needed*: with the mistake in these places alone the violation happens, and without any one of them it
//! does not.
//!
//! A *place* is 0 for the way to the scope's first state, the number of a step, or the next number for all that comes after the
//! path: the answers that replicas would give in its last state, and their attempts to recover.

use super::{ClaimCheck, Explained, Explainer, sentence_words};
use katakv_core::EntryId;
use katakv_model_actors::properties::{self, Property};
use katakv_model_actors::{Action, Cluster, Envelope, State, Transition};
use katakv_model_search::liveness::{Followed, Liveness, Point, Runs};
use katakv_model_search::outline::outline;
use katakv_model_search::own::Condition;
use katakv_model_search::recoverability;
use katakv_model_trace::FairRun;
use std::collections::{BTreeSet, HashSet};

/// Each departure costs a replay, so a longer trace is not explained.
const STEPS_MAX: usize = 500;

/// A fair run that has neither reached its goal nor closed a cycle after this many steps counts as no
/// violation.
pub(super) const FAIR_STEPS_MAX: usize = 1_000;

/// The places at which the mutant's rules apply. Elsewhere the correct ones do.
pub(super) type MutantPositions = BTreeSet<usize>;

/// The failure that a replay has to reproduce.
#[derive(Clone, Copy)]
pub(super) enum Harm<'a> {
    Violates(&'static Property),
    /// The condition has this value.
    Is(&'a dyn Condition, bool),
    Stuck,
    Misses(&'a Liveness, FairRun),
}

/// A step of a replayed path.
pub(super) struct ReplayedStep {
    /// The number of the original step that this one replays. `None` for a sync that was added.
    pub(super) place: Option<usize>,
    pub(super) before: State,
    pub(super) action: Action,
    pub(super) transition: Transition,
}

/// A path under a mutant's rules, and what it leads to.
pub(super) struct Trial<'a> {
    pub(super) mutant: &'a Runs,
    pub(super) correct: &'a Runs,
    pub(super) steps: &'a [Action],
    pub(super) states: &'a [State],
    pub(super) harm: Harm<'a>,
}

impl Explainer {
    /// Finds the mistakes that the violation needs, and stores them in `explained`.
    pub(super) fn find_mistakes(&self, explained: &mut Explained) {
        let Some(harm) = self.harm(explained) else {
            return;
        };
        let mut trial = Trial {
            mutant: &self.runs,
            correct: &self.correct,
            steps: &explained.claimed.trace.steps,
            states: &explained.states,
            harm,
        };
        trial.end_at_violation();
        if trial.steps.len() > STEPS_MAX {
            explained.remarks.push(format!(
                "In more than {STEPS_MAX} steps the mistake is not looked for."
            ));
            return;
        }
        let mut needed = trial.necessary_departures();
        // The correct protocol may also reach what the user asked for, so that no wrong decision is to blame.
        // If the path violates a built-in property as well, explain that violation instead.
        if needed.is_empty()
            && let Some(property) = self.violated_property(explained)
        {
            trial.harm = Harm::Violates(property);
            trial.end_at_violation();
            needed = trial.necessary_departures();
            explained.remarks.extend((!needed.is_empty()).then(|| {
                format!(
                    "What was asked for needs no mistake of the mutant, but the violation of “{}” does.",
                    property.name
                )
            }));
        }
        let describe = |place: &usize| trial.describe_mistake(*place, needed.first() != Some(place));
        explained.mistakes = needed.iter().map(describe).collect();
        if needed.is_empty() {
            let remark = "This needs no mistake of the mutant: the correct protocol can do the same.";
            explained.remarks.push(remark.to_owned());
        }
    }

    /// Whether the rules are a mutant's or a user's, and so can be compared with the correct ones.
    fn has_other_rules(&self) -> bool {
        self.mutant.is_some() || self.cluster().additions.has_own_rules
    }

    /// What goes wrong at the end of the path, if other rules may be to blame.
    pub(super) fn harm<'a>(&'a self, explained: &Explained) -> Option<Harm<'a>> {
        if !self.has_other_rules() {
            return None;
        }
        let end = self.moment(explained, explained.claimed.trace.steps.len());
        match (&self.test, explained.failure()) {
            (ClaimCheck::Always(property), Some(_)) => return Some(Harm::Is(&**property, false)),
            (ClaimCheck::Recovers, Some(_)) => return Some(Harm::Stuck),
            (ClaimCheck::Eventually(property), Some(_)) => {
                return Some(Harm::Misses(property, explained.claimed.claim.run?));
            }
            (ClaimCheck::Find(wanted), _) if wanted.is_true(&end).unwrap_or(false) => {
                return Some(Harm::Is(&**wanted, true));
            }
            _ => {}
        }
        self.violated_property(explained).map(Harm::Violates)
    }

    /// A built-in property that the mutant violates at the end: the expected one, if there are several.
    pub(crate) fn violated_property(&self, explained: &Explained) -> Option<&'static Property> {
        let expected = match self.test {
            ClaimCheck::Violates(property) => Some(property.name),
            _ => self.mutant.map(|it| it.caught_by.name()),
        };
        let end = explained.states.last().filter(|_| self.has_other_rules())?;
        let violated = properties::ALL
            .iter()
            .filter(|property| !property.holds(self.cluster(), end));
        violated.min_by_key(|property| Some(property.name) != expected)
    }
}

fn delivery(envelope: &Envelope) -> Action {
    let Envelope { from, to, msg, .. } = envelope.clone();
    Action::Deliver { from, to, msg }
}

/// Performs `action`, if it is enabled in `state`.
pub(super) fn step_if_enabled(cluster: &Cluster, state: &State, action: &Action) -> Option<Transition> {
    enabled_actions(cluster, state)
        .contains(action)
        .then(|| cluster.perform(state, action))?
}

pub(super) fn enabled_actions(cluster: &Cluster, state: &State) -> Vec<Action> {
    let mut actions = Vec::new();
    cluster.enabled(state, &mut actions);
    actions
}

/// Whether every replica, client and router has the same state in `one` and `other`.
fn are_alike(one: &State, other: &State) -> bool {
    one.all().eq(other.all()) && one.clients().eq(other.clients()) && one.router() == other.router()
}

/// What the sentence of a violation is about: its first word, which is usually a replica or a write, and its first entry.
fn violation_subject(sentence: &str) -> (String, Option<EntryId>) {
    let first = sentence_words(sentence).next().unwrap_or_default().to_owned();
    (first, sentence_words(sentence).find_map(|word| word.parse().ok()))
}

impl Trial<'_> {
    /// Drops the steps that were taken after the last state's violation had appeared, because they cannot be
    /// its cause. A violation with another subject counts as a different one, even if the property has not
    /// held in between.
    fn end_at_violation(&mut self) {
        if let Harm::Violates(property) = self.harm {
            let violation =
                |state| (property.why)(&self.mutant.faulty, state).map(|why| violation_subject(&why));
            let last = self.states.last().and_then(violation);
            let differs = |state| violation(state) != last;
            let end = self
                .states
                .iter()
                .rposition(differs)
                .map_or(0, |before| before + 1);
            (self.steps, self.states) = (&self.steps[..end], &self.states[..=end]);
        }
    }

    /// The place after the last step.
    pub(super) fn end_position(&self) -> usize {
        self.steps.len() + 1
    }

    /// Whether the two protocols take `action` differently, or only one of them does.
    pub(super) fn departs(&self, state: &State, action: &Action) -> bool {
        let [wrong, right] = [self.mutant, self.correct].map(|runs| runs.faulty.perform(state, action));
        let is_allowed = |runs: &Runs| enabled_actions(&runs.faulty, state).contains(action);
        match (wrong, right) {
            _ if is_allowed(self.mutant) != is_allowed(self.correct) => true,
            (Some(wrong), Some(right)) => {
                let admits_others = wrong.state.network() != right.state.network();
                admits_others || wrong.effects != right.effects || !are_alike(&wrong.state, &right.state)
            }
            (wrong, right) => wrong.is_some() != right.is_some(),
        }
    }

    fn departures(&self) -> MutantPositions {
        let steps = (1..).zip(self.states.iter().zip(self.steps));
        let steps = steps.filter(|(_, (before, action))| self.departs(before, action));
        let mut places = MutantPositions::from_iter(steps.map(|(place, _)| place));
        places.extend((!are_alike(&self.states[0], &self.correct.faulty.initial())).then_some(0));
        places.insert(self.end_position());
        places
    }

    fn necessary_departures(&self) -> MutantPositions {
        let mut wrong = self.departures();
        loop {
            let count = wrong.len();
            for place in wrong.clone() {
                wrong.remove(&place);
                if !self.does_harm(&wrong) {
                    wrong.insert(place);
                }
            }
            if wrong.len() == count {
                return wrong;
            }
        }
    }

    fn cluster(&self, place: usize, wrong: &MutantPositions) -> &Cluster {
        let runs = if wrong.contains(&place) {
            self.mutant
        } else {
            self.correct
        };
        &runs.faulty
    }

    /// Replays the first `steps` of the path as closely as possible, with the mutant's rules at the places in
    /// `wrong`. Takes only steps that are enabled.
    pub(super) fn replay_prefix(&self, steps: usize, wrong: &MutantPositions) -> Vec<ReplayedStep> {
        let first = self.cluster(0, wrong).initial();
        let mut path = Vec::<ReplayedStep>::new();
        for (place, wanted) in (1..).zip(&self.steps[..steps]) {
            let state = path.last().map_or(&first, |taken| &taken.transition.state);
            path.extend(self.replay_step(state, place, wanted, wrong).unwrap_or_default());
        }
        path
    }

    /// Takes the step `wanted`, after any syncs that it now has to wait for. If that exact step is not
    /// enabled, takes one of its kind: a message may have other numbers in it, and a crash may meet other
    /// records.
    fn replay_step(
        &self,
        state: &State,
        place: usize,
        wanted: &Action,
        wrong: &MutantPositions,
    ) -> Option<Vec<ReplayedStep>> {
        let cluster = self.cluster(place, wrong);
        let (_, source, _) = outline(wanted);
        let is_like = |action: &Action| match (action, wanted) {
            (
                Action::Crash { keep, of, store, .. },
                Action::Crash {
                    keep: kept,
                    store: was,
                    ..
                },
            ) => action.node() == source && store == was && keep == kept.min(of),
            _ => outline(action) == outline(wanted),
        };
        let take = |cluster: &Cluster, place, before: &State, action: &Action| {
            Some(ReplayedStep {
                place,
                transition: step_if_enabled(cluster, before, action)?,
                before: before.clone(),
                action: action.clone(),
            })
        };
        let mut path = Vec::<ReplayedStep>::new();
        loop {
            let state = path.last().map_or(state, |taken| &taken.transition.state);
            let like = enabled_actions(cluster, state).into_iter().filter(is_like);
            let mut like = like.filter(|it| !self.withholds(place, state, it));
            let step = take(cluster, Some(place), state, wanted);
            if let Some(step) = step.or_else(|| like.find_map(|it| take(cluster, Some(place), state, &it))) {
                path.push(step);
                return Some(path);
            }
            path.push(take(
                &self.correct.faulty,
                None,
                state,
                &Action::Sync { node: source },
            )?);
        }
    }

    /// Whether `action` in `state` would deliver a message that the mutant's path leaves in flight at
    /// `place`. That delay or loss is one of the path's faults, so the message must not stand in for another.
    fn withholds(&self, place: usize, state: &State, action: &Action) -> bool {
        let copies = |state: &State| {
            state
                .network()
                .envelopes()
                .filter(|it| delivery(it) == *action)
                .count()
        };
        (1..=copies(&self.states[place - 1])).contains(&copies(state))
    }

    pub(super) fn does_harm(&self, wrong: &MutantPositions) -> bool {
        let steps = match self.harm {
            Harm::Misses(_, run) => run.faulty_steps,
            _ => self.steps.len(),
        };
        let first = Point::faulty(self.cluster(0, wrong).initial(), None);
        let path = self.replay_prefix(steps, wrong).into_iter();
        let path =
            path.map(|taken| Point::faulty(taken.transition.state, Some((&taken.before, &taken.action))));
        let points = Vec::from_iter([first].into_iter().chain(path));
        let cluster = self.cluster(self.end_position(), wrong);
        match self.harm {
            Harm::Violates(property) => points.iter().any(|point| !property.holds(cluster, &point.state)),
            Harm::Is(condition, value) => points.iter().any(|point| {
                condition
                    .is_true(&point.moment(cluster))
                    .is_ok_and(|is_true| is_true == value)
            }),
            Harm::Stuck => recoverability::without_repair(cluster, &points[points.len() - 1].state).is_some(),
            Harm::Misses(property, run) => self.misses_goal(property, run, points, wrong).unwrap_or(false),
        }
    }

    /// Whether a fair run from the end of `faulty` closes a cycle without reaching its goal. The run takes
    /// the steps of the trace where it can. Those steps repeat, so a mistake in one of them is made in every
    /// step of its kind.
    fn misses_goal(
        &self,
        property: &Liveness,
        run: FairRun,
        faulty: Vec<Point>,
        wrong: &MutantPositions,
    ) -> Option<bool> {
        let mut followed = Followed::new(property, self.cluster(self.end_position(), wrong));
        faulty
            .into_iter()
            .try_for_each(|point| followed.push(point))
            .ok()?;
        let places = wrong.range(run.faulty_steps + 1..self.end_position());
        let kinds = Vec::from_iter(places.map(|place| outline(&self.steps[place - 1])));
        let cycle = &self.steps[run.cycle_from? - 1..];
        let mut wanted = self.steps[run.faulty_steps..]
            .iter()
            .chain(cycle.iter().cycle())
            .peekable();
        let mut point = self.correct.end_faults(followed.end(), run.away);
        let mut seen = HashSet::new();
        for _ in 0..FAIR_STEPS_MAX {
            let is_new = seen.insert(point.identity());
            followed.push(point).ok()?;
            if !is_new && followed.cycle_from().is_some() {
                return Some(true);
            }
            let next = *wanted.peek()?;
            let choose = |runs: &Runs| {
                let nearness = |it: &Point| {
                    (
                        it.step() != Some(next),
                        it.step().map(outline) != Some(outline(next)),
                    )
                };
                runs.steps(followed.end()).into_iter().min_by_key(nearness)
            };
            let is_wrong = |it: &Point| it.step().is_some_and(|step| kinds.contains(&outline(step)));
            // A mutant may also keep a timer from firing. That mistake is not in any step.
            let timers = if wrong.contains(&self.end_position()) {
                self.mutant
            } else {
                self.correct
            };
            let chosen = choose(timers)?;
            let runs = if is_wrong(&chosen) {
                self.mutant
            } else {
                self.correct
            };
            let mut same = runs.steps(followed.end()).into_iter();
            point = same.find(|it| it.step() == chosen.step()).unwrap_or(chosen);
            wanted.next_if(|next| point.step().map(outline) == Some(outline(next)));
        }
        Some(false)
    }
}
