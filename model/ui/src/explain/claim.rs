//! Checks whether the claim of a trace is violated, and by which values.

use super::{ClaimCheck, Explained, Explainer};
use katakv_model_actors::{Action, State};
use katakv_model_process::text::joined;
use katakv_model_search::find::Goal;
use katakv_model_search::liveness::{Followed, Liveness, Point};
use katakv_model_search::own::{Condition, Moment, Trouble};
use katakv_model_search::recoverability::{self, TIMERS_MAX};
use katakv_model_trace::FairRun;
use std::iter;

/// The longest trace for which the end of the faults is guessed, if the trace does not state it.
const GUESSED_STEPS_MAX: usize = 200;

impl Explainer {
    /// Evaluates the claim, and fills in the failures and remarks of `explained`.
    pub(super) fn check_claim(&self, explained: &mut Explained) -> Result<(), Trouble> {
        let end = explained.claimed.trace.steps.len();
        let is_whole = explained.claimed.trace.steps == self.claimed.trace.steps;
        match &self.test {
            ClaimCheck::Nothing => {}
            ClaimCheck::Always(property) => {
                for steps in 0..=end {
                    let moment = self.moment(explained, steps);
                    if !property.is_true(&moment)? {
                        let why = reason_suffix(&**property, &moment);
                        explained.failures[steps] =
                            Some(format!("`{}` does not hold{why}.", property.text()));
                    }
                }
                if explained.failure().is_none() {
                    explained
                        .remarks
                        .push(format!("`{}` holds here.", property.text()));
                }
            }
            ClaimCheck::Find(wanted) => {
                let moment = self.moment(explained, end);
                let is_true = wanted.is_true(&moment)?;
                let why = reason_suffix(&**wanted, &moment);
                explained
                    .remarks
                    .push(format!("`{}` is {is_true} here{why}.", wanted.text()));
            }
            ClaimCheck::Violates(property) => {
                let name = property.name;
                // Avoid reporting the violation twice. Callers already list the violated properties, except
                // for the refinement check under a mutant.
                let is_reported = self.mutant.is_none() || !Goal::ViolationOf(property).needs_refinement();
                match (property.why)(self.cluster(), &explained.states[end]) {
                    None => explained.remarks.push(format!("“{name}” holds here.")),
                    Some(_) if is_reported => {}
                    Some(why) => explained.failures[end] = Some(format!("“{name}” is violated: {why}.")),
                }
            }
            ClaimCheck::Scenario(scenario) => {
                let missed = scenario.missed_by(self.cluster(), &explained.claimed.trace.steps);
                let remark = |sentence| format!("The path has not passed this milestone: {sentence}.");
                explained.remarks.extend(missed.map(remark));
            }
            // Check only the end of the whole trace. For any other state, only a search can tell whether the
            // replicas recover.
            ClaimCheck::Recovers if is_whole => {
                let is_stuck =
                    recoverability::without_repair(self.cluster(), &explained.states[end]).is_some();
                explained.failures[end] = is_stuck.then(|| {
                    format!(
                        "From here the replicas cannot recover, even if every message arrives and \
                         {TIMERS_MAX} timers fire."
                    )
                });
                if is_stuck {
                    let attempt = recoverability::attempt_text(self.cluster(), &explained.states[end]);
                    explained.remarks.extend(attempt);
                }
            }
            ClaimCheck::Recovers => {}
            ClaimCheck::Eventually(property) => {
                if is_whole && explained.claimed.claim.run.is_none() {
                    explained.claimed.claim.run = self.guess_fair_run(property, explained)?;
                }
                self.check_fair_run(property, explained)?;
            }
        }
        Ok(())
    }

    fn follow<'a>(
        &'a self,
        property: &'a Liveness,
        explained: &Explained,
        run: FairRun,
    ) -> Result<Option<Followed<'a>>, Trouble> {
        let (faulty, fair) = explained.claimed.trace.steps.split_at(run.faulty_steps);
        let points = Point::along(&explained.states, faulty);
        property.follow(&self.runs, points.into_iter(), run, fair)
    }

    /// Finds the earliest end of the faults that makes the trace a counterexample. A trace of an older
    /// release, or one without its claim, does not state that end.
    fn guess_fair_run(&self, property: &Liveness, explained: &Explained) -> Result<Option<FairRun>, Trouble> {
        let steps = explained.claimed.trace.steps.len();
        let nodes = explained.states[0].all().map(|replica| Some(replica.node().id()));
        for away in iter::once(None).chain(nodes.filter(|_| property.one_stays_away)) {
            for faulty_steps in (0..steps).filter(|_| steps <= GUESSED_STEPS_MAX) {
                let run = FairRun {
                    faulty_steps,
                    away,
                    cycle_from: None,
                };
                if self
                    .follow(property, explained, run)?
                    .is_some_and(|it| it.cycle_from().is_some())
                {
                    return Ok(Some(run));
                }
            }
        }
        Ok(None)
    }

    fn check_fair_run(&self, property: &Liveness, explained: &mut Explained) -> Result<(), Trouble> {
        let Some(mut run) = explained.claimed.claim.run else {
            explained
                .remarks
                .push("The faults have not ended, so no liveness property is violated.".to_owned());
            return Ok(());
        };
        run.cycle_from = None;
        explained.claimed.claim.run = Some(run);
        let Some(followed) = self.follow(property, explained, run)? else {
            let remark =
                "The steps after the end of the faults are no fair run, so they say nothing about liveness.";
            explained.remarks.push(remark.to_owned());
            return Ok(());
        };
        run.cycle_from = followed.cycle_from();
        explained.claimed.claim.run = Some(run);
        let next = self.runs.steps(followed.end()).into_iter();
        explained.fair_next = Some(next.filter_map(|point| point.last).collect());
        let steps = &explained.claimed.trace.steps;
        match run.cycle_from {
            Some(first) => {
                let moment = followed.end().moment(self.cluster());
                let why = reason_suffix(&*property.eventually, &moment);
                let cycle = describe_cycle(first, &explained.states[first - 1..], &steps[first - 1..]);
                explained.failures[steps.len()] =
                    Some(format!("{cycle} So “{}” is violated{why}.", property.name));
            }
            None => explained
                .remarks
                .push("The run is fair, and ends in no cycle that misses the goal.".to_owned()),
        }
        let beyond = followed.end().without_majority();
        explained.remarks.extend(
            beyond.map(|why| format!("This run is beyond the assumptions, since it has no majority: {why}.")),
        );
        Ok(())
    }
}

fn reason_suffix(condition: &dyn Condition, moment: &Moment<'_>) -> String {
    String::from_iter(condition.why(moment).map(|why| format!(": {why}")))
}

/// Describes the cycle `steps` in a sentence. Its first step has the number `first`, and `states` begin with
/// the state before that step.
fn describe_cycle(first: usize, states: &[State], steps: &[Action]) -> String {
    let numbers = match steps.len() {
        1 => format!("step {first}"),
        count => format!("steps {first} to {}", first + count - 1),
    };
    let nodes = states[0].all().map(|replica| replica.node().id());
    let idle = joined(
        nodes.filter(|node| steps.iter().all(|step| step.node() != *node)),
        " and ",
    );
    let without = if idle.is_empty() {
        idle
    } else {
        format!(", without {idle}")
    };
    if states.iter().all(|state| state.all().eq(states[0].all())) {
        return format!("A standstill: {numbers} can repeat for ever{without}, and no replica changes.");
    }
    format!("A cycle: {numbers} can repeat for ever{without}.")
}
