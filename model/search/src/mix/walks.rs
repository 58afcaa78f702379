//! Random walks through one scope, and the *situations*: digests of states, by which the
//! [archive](super::archive) recognises what is new.

use super::archive::{Archive, PathEnd};
use super::features::Features;
use super::rng::Rng;
use super::schedule::{Schedule, decisive_message_bit};
use crate::recoverability;
use katakv_core::{EntryId, Log};
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::properties::{self, witnesses};
use katakv_model_actors::world::digest::digest;
use katakv_model_actors::{Action, Cluster, Replica, State};
use std::collections::BTreeSet;
use std::iter;
use std::mem::discriminant;

/// The most steps of a path.
const DEPTH_MAX: usize = 1_000;
/// The archive's weight for a path that ends while a message from before its receiver's rebuild is in flight.
const ACROSS_REBUILD_WEIGHT: usize = 16;
/// One in this many walks starts from the path with the most features.
const MOST_FEATURES_EVERY: usize = 6;
/// One in this many walks ends with a check that the replicas can recover. That check takes longer than the
/// walk.
const RECOVERY_CHECK_EVERY: usize = 16;

/// What the walks through one scope have seen.
#[derive(Default)]
pub(super) struct WalkResults {
    pub(super) steps: usize,
    /// For each path, the features that have occurred on it.
    pub(super) together: BTreeSet<Features>,
    /// The path to a violation, or else the longest of those with the most features.
    pub(super) path: Vec<Action>,
    /// Whether `path` ends in a violation or in a stuck state.
    pub(super) fails: bool,
}

/// The end of a path.
#[derive(Clone)]
struct WalkEnd {
    state: State,
    /// The index of the path's last step, in the list of all steps that were taken.
    step: Option<usize>,
    depth: usize,
    features: Features,
    /// The delivery of a decisive message that was sent before its receiver's last rebuild.
    outlived: Option<Action>,
}

impl PathEnd for WalkEnd {
    /// How much of the scarce budgets the path has spent, and then its length.
    fn cost(&self) -> (usize, usize) {
        let history = &self.state.history;
        let epoch = self.state.all().map(|replica| replica.node().epoch().0).max();
        let reads = history.client_history.as_ref().map_or(0, |it| it.reads);
        let spent =
            history.crashes + history.losses + history.compactions + history.moves + history.undos + reads;
        (
            usize::from(spent) + history.levels.len() + epoch.unwrap_or(0) as usize,
            self.depth,
        )
    }

    fn weight(&self) -> usize {
        self.outlived.as_ref().map_or(1, |_| ACROSS_REBUILD_WEIGHT)
    }
}

/// Takes random walks until a property is violated, the replicas are stuck, or `goes_on` returns false.
/// `goes_on` gets the number of steps so far.
pub(super) fn walk(cluster: &Cluster, rng: &mut Rng, goes_on: &dyn Fn(usize) -> bool) -> WalkResults {
    let start = WalkEnd {
        state: cluster.outset(),
        step: None,
        depth: 0,
        features: Features::default(),
        outlived: None,
    };
    let mut walked = WalkResults {
        fails: properties::observe(cluster, &start.state) != 0,
        ..WalkResults::default()
    };
    // Every step that was taken, with the index of the step before it.
    let mut taken: Vec<(Option<usize>, Action)> = Vec::new();
    let mut archive = Archive::<WalkEnd>::default();
    let mut best = start.clone();
    let mut walks = 0;
    // A walk without any step counts as one step, so that the loop ends.
    while !walked.fails && goes_on(taken.len().max(walks)) {
        walks += 1;
        let from = match walks % MOST_FEATURES_EVERY {
            0 => archive.cheapest(best.features.0.into()),
            _ => archive.draw(rng),
        };
        let mut end = from.unwrap_or(&start).clone();
        let mut schedule = Schedule::of_any_kind(rng, &end.state, end.outlived.as_ref());
        let depth_max = DEPTH_MAX.min(end.depth + rng.one_of(&[8, 8, 16, 16, 16, 32, 32, 64, 128]));
        while !walked.fails
            && end.depth < depth_max
            && let Some((action, transition)) = schedule.step(cluster, &end.state)
        {
            let step = Step {
                before: &end.state,
                action: &action,
                transition: &transition,
            };
            witnesses::observe_step(cluster, &step);
            let features = end.features.with_features_of_step(&step);
            let node = action.node();
            let outlived = end
                .outlived
                .take()
                .filter(|late| *late != action)
                .or_else(|| delivery_across_rebuild(&step));
            taken.push((end.step, action));
            end = WalkEnd {
                state: transition.state,
                step: Some(taken.len() - 1),
                depth: end.depth + 1,
                features,
                outlived,
            };
            walked.fails = properties::observe(cluster, &end.state) != 0;
            archive.add(digest(&(shape(&end.state), end.outlived.is_some())), &end);
            archive.add(features.0.into(), &end);
            match end.state.find(node) {
                Some(replica) => archive.add(
                    digest(&(
                        situation_digest(&end.state, replica),
                        end.outlived.as_ref().map(|late| late.node() == node),
                    )),
                    &end,
                ),
                None => archive.add(digest(&end.state.client()), &end),
            }
        }
        if !walked.fails
            && walks % RECOVERY_CHECK_EVERY == 1
            && let Some(steps) = recoverability::steps_until_stuck(cluster, &end.state)
        {
            walked.fails = true;
            for action in steps {
                taken.push((end.step.replace(taken.len()), action));
            }
        }
        walked.together.insert(end.features);
        let rank = |end: &WalkEnd| (end.features.0.count_ones(), end.depth);
        if walked.fails || rank(&end) > rank(&best) {
            best = end;
        }
    }
    let backwards = iter::successors(best.step, |step| taken[*step].0);
    walked.path = backwards.map(|step| taken[step].1.clone()).collect();
    walked.path.reverse();
    walked.steps = taken.len();
    walked
}

/// A digest of the replica's role and of how it compares with the others. It ignores names, and the values of
/// epochs and indexes.
fn situation_digest(state: &State, replica: &Replica) -> u64 {
    let node = replica.node();
    let last = replica.node().log().last();
    let others = || state.all().map(|other| other.node());
    let own = (
        (discriminant(node.role()), node.serving(), node.checks_rollback()),
        (discriminant(&node.membership()), node.is_empty_learner()),
        node.members().moving.map(|moving| moving.is_joint),
        node.members() == node.committed_members(),
        (
            node.log().compacted().index.0 > 0,
            node.applied().index < node.commit(),
        ),
        // Whether the replica has acknowledged a write that it does not know to be committed.
        (state.history.acks.iter()).any(|ack| ack.node == node.id() && ack.at.index > node.commit()),
    );
    let among_others = (
        others().any(|other| other.epoch() > node.epoch()),
        others().any(|other| other.log().last().epoch > last.epoch),
        others().any(|other| other.commit() > last.index),
        others().any(|other| {
            other
                .log()
                .epoch_at(last.index)
                .is_some_and(|epoch| epoch != last.epoch)
        }),
        others().filter(|other| other.serving()).count(),
    );
    let coming = state
        .network()
        .envelopes()
        .filter(|envelope| envelope.to == node.id());
    let coming = coming.fold(0, |kinds, envelope| {
        kinds | decisive_message_bit(&envelope.msg, replica)
    });
    digest(&(own, among_others, coming))
}

/// A digest of the roles of all replicas, without their names. It makes a state with faults at several
/// replicas count as new.
fn shape(state: &State) -> u64 {
    let nodes = || state.all().map(|replica| replica.node());
    let latest = nodes().map(|node| node.epoch()).max();
    let each = nodes().map(|node| {
        digest(&(
            (node.serving(), Some(node.epoch()) < latest),
            (discriminant(&node.membership()), node.checks_rollback()),
            (node.is_empty_learner(), node.log().last() == EntryId::ZERO),
        ))
    });
    each.fold(0, u64::wrapping_add)
}

/// If a replica begins a rebuild in `step`: the delivery of a decisive message that is in flight to it.
fn delivery_across_rebuild(step: &Step<'_>) -> Option<Action> {
    let is_voter = |replica: &Replica| replica.node().membership().is_voter();
    let (before, _) = step
        .replica()
        .filter(|(before, after)| is_voter(before) && !is_voter(after))?;
    let mut in_flight = step.transition.state.network().envelopes();
    let late = in_flight
        .find(|late| late.to == before.node().id() && decisive_message_bit(&late.msg, before) != 0)?;
    let from = late.from;
    let to = late.to;
    let msg = late.msg.clone();
    Some(Action::Deliver { from, to, msg })
}
