//! What a step with a mistake does, what the sound protocol does in its place, and where the difference shows.

use super::Mistake;
use super::mistakes::{Harm, Taken, Trial, Wrong, attempt, enabled};
use crate::liveness::Point;
use katakv_core::{AckLevel, Effect, EntryId, Epoch, Index, Log, NodeId, SessionRead, Store};
use katakv_model_lib::words::records::node_name;
use katakv_model_lib::{Action, Envelope, MemNode, State, System};
use katakv_model_trace::difference::{Difference, Phrases};

/// In so many topics a difference is told. The later ones mostly follow from the first.
const TOPICS: usize = 2;

/// A mistake that comes after the path is looked for in so many steps of a fair run.
const LATER_STEPS_MAX: usize = 200;

/// `a, b and c`.
fn listed(phrases: &[String]) -> String {
    match phrases {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => phrases.concat(),
    }
}

fn subject(node: NodeId, state: &State) -> String {
    state
        .find(node)
        .map_or_else(|| format!("the {}", node_name(node)), |_| node.to_string())
}

/// The two sides as sentences, to follow a colon. Each has its subject.
fn contrast([wrong_one, right_one]: [&str; 2], difference: &Difference) -> Option<String> {
    match difference.sides(TOPICS).each_ref().map(|side| listed(side)) {
        _ if difference.is_empty() => None,
        [wrong, right] if right.is_empty() => Some(format!("{wrong_one} {wrong}. {right_one} does not.")),
        [wrong, right] if wrong.is_empty() => {
            Some(format!("{wrong_one} omits something. {right_one} also {right}."))
        }
        [wrong, right] => Some(format!("{wrong_one} {wrong}. {right_one} {right}.")),
    }
}

const SOUND: &str = "The sound protocol";

/// A message that can still arrive in the state `wrong`, and not in `right`.
fn late_message(wrong: &State, right: &State) -> Option<String> {
    let is_refused = |late: &&Envelope| right.network.envelopes().all(|kept| kept != *late);
    let Envelope { from, to, msg, .. } = wrong.network.envelopes().find(is_refused)?.clone();
    let delivery = Action::Deliver { from, to, msg };
    Some(format!(
        "{to} stays open to “{delivery}”, which belongs to an earlier start. {SOUND} refuses that message from now on."
    ))
}

impl Trial<'_> {
    /// The mistake at `place`, which is one of those that are `needed`.
    pub(super) fn tell(&self, place: usize, needed: &Wrong) -> Mistake {
        let step = place.min(self.steps.len());
        let text = match place {
            0 => self.before_the_start(),
            _ if place == self.afterwards() => self.answers().or_else(|| self.later()),
            _ => {
                let told = self.in_step(&self.states[place - 1], &self.steps[place - 1]);
                let shows = String::from_iter(self.shows(place, needed));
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

    fn in_step(&self, before: &State, action: &Action) -> String {
        let (node, subject) = (action.node(), subject(action.node(), before));
        let wrong = self.mutant.faulty.perform(before, action);
        let is_barred = attempt(&self.mutant.faulty, before, action).is_some()
            && !enabled(&self.sound.faulty, before).contains(action);
        if is_barred {
            return format!("{subject} allows this step. {SOUND} does not.");
        }
        let sides = [wrong, self.sound.faulty.perform(before, action)];
        // A delivery without effect is left out.
        let [wrong, right] = sides.each_ref().map(|side| {
            side.as_ref()
                .map_or((before, &[][..]), |it| (&it.state, &it.effects))
        });
        let in_memory =
            |(state, effects): (_, &[Effect])| Phrases::default().effects(effects).state(state, node);
        let on_disk = |state| Phrases::default().disk(state, node);
        let differences = [
            in_memory(wrong).against(in_memory(right)),
            on_disk(wrong.0).against(on_disk(right.0)),
            Difference::of_fields([&wrong.1, &right.1]),
            Difference::of_fields([
                &wrong.0.find(node).map(|it| it.node()),
                &right.0.find(node).map(|it| it.node()),
            ]),
        ];
        let told = differences
            .iter()
            .find_map(|difference| contrast([&subject, SOUND], difference));
        let told = told.or_else(|| late_message(wrong.0, right.0));
        told.unwrap_or_else(|| format!("{subject} ends in another state than under the sound protocol."))
    }

    /// The first later step that goes otherwise without the mistake at `place`.
    fn shows(&self, place: usize, needed: &Wrong) -> Option<String> {
        if matches!(self.harm, Harm::Misses(_, run) if run.cycle_from <= Some(place)) {
            return Some(" Each round of the cycle repeats this.".to_owned());
        }
        let mut without = needed.clone();
        without.remove(&place);
        let [wrong, right] = [needed, &without].map(|wrong| self.take_again(self.steps.len(), wrong));
        let mut later = wrong
            .iter()
            .filter(|taken| taken.place > Some(place) && !matches!(taken.action, Action::Sync { .. }));
        later.find_map(|taken| {
            let (number, sentence) = (taken.place?, taken.action.describe(&taken.before));
            let Some(other) = right.iter().find(|other| other.place == taken.place) else {
                return Some(format!(
                    " Without the mistake, step {number} (“{sentence}”) does not happen."
                ));
            };
            let subject = subject(taken.action.node(), &taken.before);
            let told = contrast(
                [&subject, &format!("Without the mistake {subject}")],
                &news(taken, other),
            )?;
            Some(format!(" That shows in step {number} (“{sentence}”): {told}"))
        })
    }

    fn before_the_start(&self) -> Option<String> {
        let (system, mut state) = (&self.mutant.faulty, self.mutant.faulty.empty());
        for action in system.prelude() {
            if self.departs(&state, &action) {
                let told = self.in_step(&state, &action);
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
            if let Some(action) = next
                .iter()
                .filter_map(Point::step)
                .find(|it| self.departs(&point.state, it))
            {
                let told = self.in_step(&point.state, action);
                return Some(format!(
                    "The mistake comes after these steps, at “{action}”: {told}"
                ));
            }
            point = next.into_iter().next()?;
        }
        None
    }

    /// An answer in the last state that differs from the sound one. One that the violation names comes first.
    fn answers(&self) -> Option<String> {
        let (state, system) = (&self.states[self.steps.len()], &self.mutant.faulty);
        let violation = match self.harm {
            Harm::Violates(property) => (property.why)(system, state).unwrap_or_default(),
            _ => String::new(),
        };
        let different = state.all().flat_map(|replica| {
            let [wrong, right] =
                [system, &self.sound.faulty].map(|system| answers(system, state, replica.node()));
            let pairs = wrong
                .into_iter()
                .zip(right)
                .filter(|(wrong, right)| wrong != right);
            pairs.map(|(wrong, right)| (replica.node().id().to_string(), wrong, right.answer))
        });
        let unnamed = |(node, wrong, _): &(String, Answer, _)| {
            let is_named = wrong
                .about
                .is_none_or(|entry| violation.contains(&entry.to_string()));
            (!is_named, violation.find(node).unwrap_or(usize::MAX))
        };
        let (node, wrong, right) = different.min_by_key(unnamed)?;
        let (steps, Answer { does, answer, .. }) = (self.steps.len(), wrong);
        Some(format!(
            "The mistake is in the state after step {steps}: {node} {does} “{answer}”. \
             {SOUND} says “{right}”."
        ))
    }
}

/// How two takings of one step differ, apart from what was different before them, and from their records.
fn news(wrong: &Taken, right: &Taken) -> Difference {
    let node = wrong.action.node();
    let [before, after] = [false, true].map(|is_after| {
        let [wrong, right] = [wrong, right].map(
            |Taken {
                 before, transition, ..
             }| {
                if !is_after {
                    return Phrases::default().state(before, node);
                }
                let said = transition
                    .effects
                    .iter()
                    .filter(|it| matches!(it, Effect::Send { .. } | Effect::Reply { .. }));
                Phrases::default().effects(said).state(&transition.state, node)
            },
        );
        wrong.against(right)
    });
    after.since(&before)
}

/// What a replica would say if it were asked, or would decide. Properties read these in every state, so they are no steps.
#[derive(PartialEq)]
struct Answer {
    /// The words before the answer.
    does: String,
    about: Option<EntryId>,
    answer: String,
}

fn answers(system: &System, state: &State, node: &MemNode) -> Vec<Answer> {
    let (rules, mut answers) = (system.rules, Vec::new());
    let mut add = |does, about, answer| answers.push(Answer { does, about, answer });
    for ack in &state.ledger.acks {
        let answer = match (
            rules.session_read(node.log(), node.applied(), ack.at),
            node.store().get(system.key()),
        ) {
            (SessionRead::Answer, Some(found)) => found.value.to_string(),
            (SessionRead::Answer, None) => "no value".to_owned(),
            (SessionRead::NotCaughtUp, _) => "not caught up".to_owned(),
            (SessionRead::Lost(range), _) => format!("LOST {range}"),
        };
        add(
            format!("answers a read by the session that wrote {} with", ack.at),
            Some(ack.at),
            answer,
        );
    }
    // Every entry that there is, or that could come next.
    let nodes = || state.all().map(|replica| replica.node());
    let epochs = 1 + nodes().map(|node| node.epoch().0).max().unwrap_or_default();
    let indexes = 1 + nodes()
        .map(|node| node.log().last().index.0)
        .max()
        .unwrap_or_default();
    for at in (1..=epochs)
        .flat_map(|epoch| (1..=indexes).map(move |index| EntryId::new(Epoch(epoch), Index(index))))
    {
        let fate = rules.fate(node.log(), node.applied(), at);
        add(
            format!("reports the fate of {at} as"),
            Some(at),
            format!("{fate:?}").to_lowercase(),
        );
        for level in [AckLevel::Leader, AckLevel::Quorum, AckLevel::All] {
            let status = rules.level_status(node, at, level).to_string();
            add(
                format!("is asked whether {at} has reached level {level}, and answers"),
                Some(at),
                status,
            );
        }
    }
    add(
        "answers a stale read with".to_owned(),
        None,
        rules.stale_read(node, system.key()).to_string(),
    );
    let electors = rules.rules().electors(node.members(), node.committed_members());
    add(
        "can be elected by a quorum of".to_owned(),
        None,
        electors.to_string(),
    );
    answers
}
