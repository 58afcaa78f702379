//! What a step with a mistake decides and does, what the sound protocol does in its place, and where the
//! difference shows.

use super::contrast::{self, Subjects};
use super::mistakes::{Harm, Taken, Trial, Wrong, attempt, delivery, enabled};
use super::{Mistake, answers};
use katakv_core::{Effect, Input};
use katakv_model_lib::process::text::listed;
use katakv_model_lib::words::records::without_ids;
use katakv_model_lib::words::subject;
use katakv_model_lib::{Action, Envelope, Msg, State, System, Transition};
use katakv_model_search::decisions;
use katakv_model_search::liveness::Point;
use katakv_model_search::outline::outline;
use katakv_model_search::own::Moment;
use katakv_model_trace::difference::{Difference, Phrases};
use katakv_model_trace::short_text;
use std::collections::BTreeSet;

/// A mistake that comes after the path is looked for in so many steps of a fair run.
const LATER_STEPS_MAX: usize = 200;

const SOUND: &str = "The sound protocol";

/// A state after a step, and the effects of that step.
type After<'a> = (&'a State, &'a [Effect]);

/// A delivery without effect has no transition.
fn after<'a>(before: &'a State, transition: Option<&'a Transition>) -> After<'a> {
    transition.map_or((before, &[]), |it| (&it.state, &it.effects))
}

/// Whether a message like that of `delivery` can arrive in `state`, but has no effect.
pub(super) fn ignores(system: &System, state: &State, delivery: &Action) -> bool {
    let is_ignored = |it: &Action| outline(it) == outline(delivery) && attempt(system, state, it).is_none();
    enabled(system, state).iter().any(is_ignored)
}

impl Trial<'_> {
    /// The mistake at `place`, which is one of those that are `needed`.
    pub(super) fn tell(&self, place: usize, needed: &Wrong) -> Mistake {
        let step = place.min(self.steps.len());
        let text = match place {
            0 => self.before_the_start(),
            _ if place == self.afterwards() => self.in_an_answer().or_else(|| self.later()),
            _ => {
                let told = self.in_step(&self.states[place - 1], &self.steps[place - 1]);
                // Several mistakes may show in the same way. The last of them says so.
                let next = needed
                    .range(place + 1..)
                    .next()
                    .filter(|next| **next <= self.steps.len());
                let later = next.and_then(|next| self.shows(*next, needed));
                let shows = self
                    .shows(place, needed)
                    .filter(|shows| later.as_ref() != Some(shows));
                let shows = String::from_iter(shows.map(|shows| format!("\n{shows}")));
                Some(format!("The mistake is in step {place}: {told}{shows}"))
            }
        };
        let text = text.unwrap_or_else(|| {
            format!("The mistake comes after step {step}: the sound protocol goes on well from there.")
        });
        Mistake {
            step,
            is_in_step: (1..=self.steps.len()).contains(&place),
            text,
        }
    }

    /// The wrong decision in a step, if it is one of the core's, and on a second line what comes of it.
    pub(super) fn in_step(&self, before: &State, action: &Action) -> String {
        let (mutant, sound) = (&self.mutant.faulty, &self.sound.faulty);
        let is_allowed = |system: &System| enabled(system, before).contains(action);
        let (decision, (subject, effect)) = if is_allowed(mutant) && !is_allowed(sound) {
            let subject = subject(action);
            let what = if matches!(action, Action::Timeout { .. }) {
                "timeout"
            } else {
                "request"
            };
            let effect = format!("{subject} accepts this {what}. {SOUND} does not.");
            (decisions::decisive(mutant, is_allowed), (subject, Some(effect)))
        } else {
            let outcome = |system: &System| system.perform(before, action).map(|it| (it.state, it.effects));
            (decisions::decisive(mutant, outcome), self.effect(before, action))
        };
        let cause = decision
            .map(|decision| decision.told(&subject))
            .or_else(|| self.misread(before, action));
        match (cause, effect) {
            (Some(decision), Some(effect)) => format!("{decision}\nSo {effect}"),
            (Some(told), None) | (None, Some(told)) => told,
            (None, None) => format!("{subject} ends in another state than under the sound protocol."),
        }
    }

    /// How a mutant changes the message of a step before its replica takes it, if it does.
    fn misread(&self, before: &State, action: &Action) -> Option<String> {
        let Action::Deliver {
            from,
            to,
            msg: Msg::Peer(message),
        } = action
        else {
            return None;
        };
        let (from, sent) = (*from, message.clone());
        let mut input = Input::Receive { from, message: sent };
        self.mutant
            .faulty
            .rules
            .edit_input(before.find(*to)?.node(), &mut input);
        match input {
            Input::Receive { message: taken, .. } if taken != *message => Some(without_ids(&format!(
                "{to} treats the message as if it were “{taken}”."
            ))),
            Input::Synced(0) => Some(format!("{to} ignores the message.")),
            _ => None,
        }
    }

    /// Whom a step leaves otherwise than under the sound protocol, and how, if that can be said.
    fn effect(&self, before: &State, action: &Action) -> (String, Option<String>) {
        let (node, subject) = (action.node(), subject(action));
        let sides = [self.mutant, self.sound].map(|runs| runs.faulty.perform(before, action));
        let [wrong, right] = sides.each_ref().map(|side| after(before, side.as_ref()));
        let in_memory = |(state, effects): After<'_>| Phrases::default().effects(effects).state(state, node);
        let on_disk = |(state, _): After<'_>| Phrases::default().disk(state, node);
        let differences = [
            in_memory(wrong).against(in_memory(right)),
            on_disk(wrong).against(on_disk(right)),
        ];
        let subjects = Subjects {
            wrong: &subject,
            right: SOUND,
        };
        let told = differences
            .iter()
            .find_map(|difference| contrast::sentences(&subjects, difference));
        // A message that a replica refuses because of a restart is dropped at once.
        let is_refused = |late: &&Envelope| right.0.network.envelopes().all(|kept| kept != *late);
        match wrong.0.network.envelopes().find(is_refused) {
            Some(Envelope {
                msg: request @ Msg::Request(_),
                ..
            }) if matches!(action, Action::ClientRequest { .. }) => {
                let is_sound = |sent: &&Envelope| wrong.0.network.envelopes().all(|other| other != *sent);
                let told = right.0.network.envelopes().find(is_sound).map(|sound| {
                    format!(
                        "the client sends “{request}”. {SOUND} instead sends “{}”.",
                        sound.msg
                    )
                });
                ("the client".to_owned(), told)
            }
            Some(late) if wrong.1 == right.1 && told.is_none() => {
                let (to, late) = (late.to, without_ids(&late.to_string()));
                let told =
                    format!("{to} stays open to the late message “{late}”. {SOUND} refuses it from now on.");
                (to.to_string(), Some(told))
            }
            _ => (subject, told),
        }
    }

    /// The first later step that goes otherwise without the mistake at `place`. A crash that takes records
    /// of the mistaken replica comes before all others: only there does a missing sync do harm.
    fn shows(&self, place: usize, needed: &Wrong) -> Option<String> {
        if matches!(self.harm, Harm::Misses(_, run) if run.cycle_from.is_some_and(|first| first <= place)) {
            let mut earlier = self.states.iter().zip(&self.steps[..place - 1]);
            let has_erred = earlier.any(|(before, action)| self.departs(before, action));
            let also = if has_erred {
                " The mutant has also erred in earlier steps."
            } else {
                ""
            };
            return Some(format!("Each round of the cycle repeats this.{also}"));
        }
        let mut without = needed.clone();
        without.remove(&place);
        let [wrong, right] = [needed, &without].map(|wrong| self.take_again(self.steps.len(), wrong));
        let is_later =
            |taken: &&Taken| taken.place > Some(place) && !matches!(taken.action, Action::Sync { .. });
        let mistaken = self.steps[place - 1].node();
        let loses_records = |action: &Action| match action {
            Action::Crash { node, keep, of, .. } => *node == mistaken && keep < of,
            _ => false,
        };
        let mut later = Vec::from_iter(wrong.iter().filter(is_later));
        later.sort_by_key(|taken| !loses_records(&taken.action));
        later.into_iter().find_map(|taken| {
            let number = taken.place?;
            let Some(at) = right.iter().position(|other| other.place == taken.place) else {
                let so_far = right
                    .iter()
                    .rposition(|other| other.place.is_some_and(|other| other < number));
                return self.left_out(taken, &right[..so_far.map_or(0, |last| last + 1)], &without);
            };
            let other = &right[at];
            let so_far = wrong.iter().position(|other| other.place == taken.place)?;
            let condition = condition(&wrong[..so_far], &right[..=at], &taken.action, place);
            shown(taken, &condition, &other.before, Some(&other.transition))
        })
    }

    /// Why the step `taken` is not on the path without the mistake, which has come as far as `so_far`.
    pub(super) fn left_out(&self, taken: &Taken, so_far: &[Taken], without: &Wrong) -> Option<String> {
        let number = taken.place?;
        let first = self.system(0, without).initial();
        let state = so_far.last().map_or(&first, |last| &last.transition.state);
        let Action::Deliver { from, to, .. } = taken.action else {
            return Some(format!("Without the mistake, step {number} is not possible."));
        };
        let is_like = |it: &Action| {
            *it == taken.action
                || (outline(it) == outline(&taken.action) && !self.withholds(number, state, it))
        };
        if ignores(self.system(number, without), state, &taken.action) {
            let condition = "Without the mistake, the message arrives all the same, and";
            return shown(taken, condition, state, None);
        }
        if state.network.envelopes().map(delivery).any(|it| is_like(&it)) {
            return Some(format!(
                "Without the mistake, the message of step {number} is behind others at that point."
            ));
        }
        let sent = so_far.iter().filter(|it| sends(it, &taken.action)).count()
            + first
                .network
                .envelopes()
                .filter(|it| delivery(it) == taken.action)
                .count();
        let delivered = so_far.iter().filter(|it| it.action == taken.action).count();
        let is_between_replicas = state.find(from).and(state.find(to)).is_some();
        Some(match (is_between_replicas, sent > delivered) {
            (true, true) => format!(
                "Without the mistake, the message of step {number} is sent, but {to} no longer accepts it."
            ),
            (true, false) => {
                format!("Without the mistake, {from} has not sent the message of step {number}.")
            }
            (false, _) => format!("Without the mistake, the message of step {number} is not in flight."),
        })
    }

    fn before_the_start(&self) -> Option<String> {
        let (system, mut state) = (&self.mutant.faulty, self.mutant.faulty.empty());
        for action in system.prelude() {
            if self.departs(&state, &action) {
                let told = self.in_step(&state, &action);
                let action = short_text(system, &state, &action);
                return Some(format!(
                    "The mistake is on the way to the first state, at “{action}”: {told}"
                ));
            }
            state = system.perform(&state, &action)?.state;
        }
        None
    }

    /// The first departure in a fair run from the end of the path.
    fn later(&self) -> Option<String> {
        let end = Point::faulty(self.states[self.steps.len()].clone(), None);
        let away = match self.harm {
            Harm::Misses(_, run) => run.away,
            _ => None,
        };
        let mut point = self.sound.end_faults(&end, away);
        for _ in 0..LATER_STEPS_MAX {
            let next = self.sound.steps(&point);
            let mut actions = next.iter().filter_map(Point::step);
            if let Some(action) = actions.find(|it| self.departs(&point.state, it)) {
                let told = self.in_step(&point.state, action);
                let action = short_text(&self.mutant.faulty, &point.state, action);
                return Some(format!(
                    "The mistake comes after these steps. In one run from here it is at “{action}”: {told}"
                ));
            }
            point = next.into_iter().next()?;
        }
        None
    }

    fn in_an_answer(&self) -> Option<String> {
        let (steps, mutant) = (self.steps.len(), &self.mutant.faulty);
        let state = &self.states[steps];
        let violation = match self.harm {
            Harm::Violates(property) => (property.why)(mutant, state),
            Harm::Misses(property, run) => property.eventually.why(&Moment {
                away: run.away,
                ..Moment::new(mutant, state, None)
            }),
            _ => None,
        };
        let told = answers::wrong_one(mutant, &self.sound.faulty, state, &violation.unwrap_or_default())?;
        Some(format!("The mistake is in an answer, in the last state: {told}"))
    }
}

/// Whether a replica sends the message of `delivery` in the step `taken`.
fn sends(taken: &Taken, delivery: &Action) -> bool {
    let Action::Deliver {
        from,
        to,
        msg: Msg::Peer(message),
    } = delivery.clone()
    else {
        return false;
    };
    taken.action.node() == from && taken.transition.effects.contains(&Effect::Send { to, message })
}

/// The beginning of a sentence on the last step of `right`, the path without the mistake at `place`. It says
/// what else that path needs. `action` is the step that the path `wrong` has there.
fn condition(wrong: &[Taken], right: &[Taken], action: &Action, place: usize) -> String {
    let syncs = |path: &[Taken]| {
        let added = path.iter().filter(|it| it.place.is_none());
        BTreeSet::from_iter(added.map(|it| it.action.node()))
    };
    let syncing = listed(syncs(right).difference(&syncs(wrong)));
    let mut words = "Without the mistake,".to_owned();
    if !syncing.is_empty() {
        words += &format!(" {syncing} must sync first, and");
    }
    // A message of the mistaken step itself has just been told.
    if let Some(other @ Action::Deliver { msg, .. }) = right.last().map(|last| &last.action)
        && other != action
        && !right.iter().any(|it| it.place == Some(place) && sends(it, other))
    {
        words += &without_ids(&format!(" the message is “{msg}”, and"));
    }
    words
}

/// How the step `wrong` differs from the same one without the mistake, which leads from `before` by
/// `transition`.
fn shown(wrong: &Taken, condition: &str, before: &State, transition: Option<&Transition>) -> Option<String> {
    let (number, subject) = (wrong.place?, subject(&wrong.action));
    let subjects = Subjects {
        wrong: &subject,
        right: &format!("{condition} {subject}"),
    };
    let told = contrast::sentences(&subjects, &news(wrong, before, after(before, transition)))?;
    Some(format!("That shows in step {number}: {told}"))
}

/// How two takings of one step differ, apart from what was different before them, and from their records.
fn news(wrong: &Taken, before: &State, right: After<'_>) -> Difference {
    let node = wrong.action.node();
    let had = |state| Phrases::default().state(state, node);
    let has = |(state, effects): After<'_>| {
        let said = effects
            .iter()
            .filter(|it| matches!(it, Effect::Send { .. } | Effect::Reply { .. }));
        Phrases::default().effects(said).state(state, node)
    };
    let now = has(after(&wrong.before, Some(&wrong.transition))).against(has(right));
    now.since(&had(&wrong.before).against(had(before)))
}
