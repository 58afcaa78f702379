//! Describes a mistake in three parts: the wrong decision, the correct one, and the consequence.
//!
//! Both decisions are made in the same state. The consequence is taken from the mutant's own path. A later
//! step is not a consequence if it has the same outcome under the correct rules.

use super::contrast::{self, sentence_pair};
use super::mistakes::{Harm, MutantPositions, Trial, enabled_actions};
use super::{Mistake, answers, strip_method_name};
use katakv_core::{Effect, Entry, EntryId, Input, Log};
use katakv_model_actors::words::{records::without_ids, subject};
use katakv_model_actors::{Action, Cluster, Envelope, Msg, State, Transition};
use katakv_model_search::decisions;
use katakv_model_search::liveness::Point;
use katakv_model_search::own::Moment;
use katakv_model_trace::difference::Phrases;
use katakv_model_trace::{Description, short_text};

/// How many steps of a fair run are searched for a mistake that comes after the path.
const LATER_STEPS_MAX: usize = 200;

const IN_AN_ANSWER: &str = "is in an answer";

/// Sentences on the wrong decision and on the correct one, and a sentence on the effect in the same step
/// unless they already state it.
type DecisionText = ([String; 2], Option<String>);

/// A state after a step, and the effects of that step.
type StepResult<'a> = (&'a State, &'a [Effect]);

/// The state and the effects after a step. A delivery without effect has no transition, and leaves the state
/// as it was.
fn step_result<'a>(before: &'a State, transition: Option<&'a Transition>) -> StepResult<'a> {
    transition.map_or((before, &[]), |it| (&it.state, &it.effects))
}

impl Trial<'_> {
    /// Describes the mistake at `place`. `is_repeated` says that the violation also needs the mistake at an
    /// earlier place.
    pub(super) fn describe_mistake(&self, place: usize, is_repeated: bool) -> Mistake {
        let found = match place {
            0 => self.departure_before_start(),
            _ if place == self.end_position() => self
                .departure_in_answer()
                .or_else(|| self.departure_after_path(is_repeated)),
            _ => {
                let told = self.describe_step_decision(&self.states[place - 1], &self.steps[place - 1]);
                Some((format!("is in step {place}"), told))
            }
        };
        let (location, ([wrong, correct], effect)) = found.unwrap_or_else(|| {
            let decisions = sentence_pair("the cluster", "fails in the state that they lead to", "does not");
            ("is in none of these steps".to_owned(), (decisions, None))
        });
        let consequence = match (effect, self.later_outcome(place)) {
            (Some(effect), Some(sequel)) => format!("{effect} Then, {sequel}"),
            (Some(effect), None) => effect,
            (None, Some(sequel)) => format!("With the mistake, {sequel}"),
            (None, None) => self.consequence_sentence(),
        };
        let is_in_step = (1..=self.steps.len()).contains(&place);
        let effects = is_in_step.then(|| {
            let before = &self.states[place - 1];
            let action = &self.steps[place - 1];
            self.describe_truncation(before, action)
                .or_else(|| self.compare_effects(before, action).1)
        });
        // A failed check is not an output, and the decision before it says more.
        let effects = effects
            .flatten()
            .filter(|[wrong, _]| !wrong.contains("fails a check"));
        let outputs = effects.unwrap_or_else(|| {
            let is_here = is_in_step || location.starts_with(IN_AN_ANSWER);
            let lead = if is_here {
                String::new()
            } else {
                format!("The mistake {location}: ")
            };
            [lead + &wrong, strip_method_name(&correct)]
        });
        Mistake {
            step: place.min(self.steps.len()),
            is_in_step,
            outputs,
            wrong: format!("The mistake {location}: {wrong}"),
            correct,
            consequence,
        }
    }

    /// The outcome of a later step: the next crash of the mistaken replica, which shows what its disk lacks,
    /// or else the last step of a replica up to the violation.
    fn later_outcome(&self, place: usize) -> Option<String> {
        if let Harm::Stuck | Harm::Misses(..) = self.harm {
            return None;
        }
        let mistaken = self.steps.get(place.checked_sub(1)?)?.node();
        let is_crash = |step: &Action| matches!(step, Action::Crash { node, .. } if *node == mistaken);
        let mut later = (place..self.steps.len())
            .filter(|index| self.states[0].find(self.steps[*index].node()).is_some());
        let crash = later.clone().find(|index| is_crash(&self.steps[*index]));
        crash.into_iter().chain(later.next_back()).find_map(|index| {
            let outcome =
                Description::of(&self.mutant.faulty, &self.states[index], &self.steps[index]).outcome()?;
            let correct = self.correct_outcome(index + 1).unwrap_or_default();
            let mut clauses = outcome.trim_end_matches('.').split(", and ");
            let differs = clauses.any(|clause| !correct.contains(clause));
            differs.then(|| format!("in step {}, {outcome}", index + 1))
        })
    }

    /// The outcome of the step at `place` if the whole path is taken under the correct rules.
    fn correct_outcome(&self, place: usize) -> Option<String> {
        let taken = self
            .replay_prefix(place, &MutantPositions::new())
            .pop()
            .filter(|it| it.place == Some(place))?;
        Description::of(&self.correct.faulty, &taken.before, &taken.action).outcome()
    }

    fn consequence_sentence(&self) -> String {
        match self.harm {
            Harm::Violates(property) => format!("The mistake leads to the violation of “{}”.", property.name),
            Harm::Misses(property, _) => {
                format!("The mistake leads to the violation of “{}”.", property.name)
            }
            Harm::Is(condition, value) => format!("The mistake makes `{}` {value}.", condition.text()),
            Harm::Stuck => "The mistake keeps the replicas from recovering.".to_owned(),
        }
    }

    /// Describes how the two protocols differ in a step. If no rule of the core decides the difference,
    /// compares their effects.
    fn describe_step_decision(&self, before: &State, action: &Action) -> DecisionText {
        let mutant = &self.mutant.faulty;
        let correct = &self.correct.faulty;
        let is_allowed = |cluster: &Cluster| enabled_actions(cluster, before).contains(action);
        let (decision, (subject, effects)) = if is_allowed(mutant) && !is_allowed(correct) {
            let subject = subject(action);
            let accepts = match action {
                Action::Timeout { .. } => "accepts this timeout",
                _ => "accepts this request",
            };
            let effects = sentence_pair(&subject, accepts, "does not");
            (decisions::decisive(mutant, is_allowed), (subject, Some(effects)))
        } else {
            let outcome =
                |cluster: &Cluster| cluster.perform(before, action).map(|it| (it.state, it.effects));
            (
                decisions::decisive(mutant, outcome),
                self.compare_effects(before, action),
            )
        };
        let cause = decision
            .map(|decision| decision.told(&subject))
            .or_else(|| self.describe_misread_message(before, action));
        match (cause, effects) {
            (Some(told), Some([effect, _])) => {
                let quoted = told[0].split(['“', '”']).nth(1).unwrap_or_default();
                let effect = effect.replace(&format!("sends “{quoted}”"), "sends it");
                (told, Some(format!("With the mistake, {effect}")))
            }
            (Some(told), None) | (None, Some(told)) => (told, None),
            (None, None) => (
                sentence_pair(&subject, "takes this step", "ends it in another state"),
                None,
            ),
        }
    }

    /// Describes how a mutant changes the message of a step before the replica handles it, if it does.
    fn describe_misread_message(&self, before: &State, action: &Action) -> Option<[String; 2]> {
        let Action::Deliver {
            from,
            to,
            msg: Msg::Peer(message),
        } = action
        else {
            return None;
        };
        let from = *from;
        let sent = message.clone();
        let mut input = Input::Receive { from, message: sent };
        self.mutant
            .faulty
            .rules
            .edit_input(before.find(*to)?.node(), &mut input);
        let wrong = match input {
            Input::Receive { message: taken, .. } if taken != *message => {
                format!("treats the message as if it were “{taken}”")
            }
            Input::Resume => "ignores the message".to_owned(),
            _ => return None,
        };
        let right = without_ids(&format!("takes it as it is: “{message}”"));
        Some(sentence_pair(&to.to_string(), &wrong, &right))
    }

    /// Describes the first entry that a message removes from a log, although the correct protocol keeps it.
    /// The step's record does not show this, because it names only the entries that stay.
    fn describe_truncation(&self, before: &State, action: &Action) -> Option<[String; 2]> {
        let Action::Deliver { to, .. } = action else {
            return None;
        };
        let sides = [self.mutant, self.correct].map(|runs| runs.faulty.perform(before, action));
        let [wrong, right] = sides.each_ref().map(|side| step_result(before, side.as_ref()).0);
        let [had, has, keeps] =
            [before.find(*to)?, wrong.find(*to)?, right.find(*to)?].map(|it| it.node().log());
        let is_gone =
            |entry: &&Entry| keeps.entry(entry.id.index) == Some(*entry) && has.last().index < entry.id.index;
        let entry = had
            .all()
            .iter()
            .find(is_gone)
            .filter(|_| has.last() != EntryId::ZERO)?;
        Some(sentence_pair(
            &to.to_string(),
            &format!("truncates “{entry}”"),
            "keeps it",
        ))
    }

    /// Compares the outcome of a step under both protocols. Returns who ends up differently, and a sentence
    /// on each side if the difference can be put into words.
    fn compare_effects(&self, before: &State, action: &Action) -> (String, Option<[String; 2]>) {
        let node = action.node();
        let subject = subject(action);
        let sides = [self.mutant, self.correct].map(|runs| runs.faulty.perform(before, action));
        let [wrong, right] = sides.each_ref().map(|side| step_result(before, side.as_ref()));
        let in_memory =
            |(state, effects): StepResult<'_>| Phrases::default().effects(effects).state(state, node);
        let on_disk = |(state, _): StepResult<'_>| Phrases::default().disk(state, node);
        let differences = [
            in_memory(wrong).against(in_memory(right)),
            on_disk(wrong).against(on_disk(right)),
        ];
        let told = differences
            .iter()
            .find_map(|difference| contrast::contrast_sentences(&subject, difference));
        // A message that a replica refuses because of a restart is dropped at once.
        let is_refused = |late: &&Envelope| right.0.network().envelopes().all(|kept| kept != *late);
        match wrong.0.network().envelopes().find(is_refused) {
            Some(Envelope {
                msg: request @ Msg::Request(_),
                ..
            }) if matches!(action, Action::ClientRequest { .. }) => {
                let is_correct = |sent: &&Envelope| wrong.0.network().envelopes().all(|other| other != *sent);
                let told = right.0.network().envelopes().find(is_correct).map(|correct| {
                    let right = format!("instead sends “{}”", correct.msg);
                    sentence_pair("the client", &format!("sends “{request}”"), &right)
                });
                ("the client".to_owned(), told)
            }
            Some(late) if wrong.1 == right.1 && told.is_none() => {
                let wrong = format!("stays open to the late message “{late}”");
                let told = sentence_pair(&late.to.to_string(), &wrong, "refuses it from now on");
                (late.to.to_string(), Some(told))
            }
            _ => (subject, told),
        }
    }

    fn departure_before_start(&self) -> Option<(String, DecisionText)> {
        // Try both preludes, because the mutant's own may end before the step that it gets wrong.
        let mut ways = [self.mutant, self.correct].into_iter();
        ways.find_map(|runs| self.departure_in_prelude(&runs.faulty))
    }

    /// The first departure in the steps that lead `cluster` to its first state.
    fn departure_in_prelude(&self, cluster: &Cluster) -> Option<(String, DecisionText)> {
        let mut state = cluster.empty();
        for action in cluster.prelude() {
            if self.departs(&state, &action) {
                let told = self.describe_step_decision(&state, &action);
                let action = short_text(cluster, &state, &action);
                return Some((format!("comes before step 1, at “{action}”"), told));
            }
            state = cluster.perform(&state, &action)?.state;
        }
        None
    }

    /// The first departure in a fair run from the end of the path.
    fn departure_after_path(&self, is_repeated: bool) -> Option<(String, DecisionText)> {
        let end = Point::faulty(self.states[self.steps.len()].clone(), None);
        let away = match self.harm {
            Harm::Misses(_, run) => run.away,
            _ => None,
        };
        let mut point = self.correct.end_faults(&end, away);
        for _ in 0..LATER_STEPS_MAX {
            let next = self.correct.steps(&point);
            let mut actions = next.iter().filter_map(Point::step);
            if let Some(action) = actions.find(|it| self.departs(&point.state, it)) {
                let told = self.describe_step_decision(&point.state, action);
                let action = short_text(&self.mutant.faulty, &point.state, action);
                let again = if is_repeated { " again" } else { "" };
                return Some((
                    format!("comes{again} after these steps. In one run from here it is at “{action}”"),
                    told,
                ));
            }
            point = next.into_iter().next()?;
        }
        None
    }

    fn departure_in_answer(&self) -> Option<(String, DecisionText)> {
        let steps = self.steps.len();
        let mutant = &self.mutant.faulty;
        let state = &self.states[steps];
        let violation = match self.harm {
            Harm::Violates(property) => (property.why)(mutant, state),
            Harm::Misses(property, run) => property.eventually.why(&Moment {
                away: run.away,
                ..Moment::new(mutant, state, None)
            }),
            _ => None,
        };
        let told = answers::wrong_answer(
            mutant,
            &self.correct.faulty,
            state,
            &violation.unwrap_or_default(),
        )?;
        let location = match steps {
            0 => format!("{IN_AN_ANSWER}, in the first state"),
            _ => format!("{IN_AN_ANSWER}, after step {steps}"),
        };
        Some((location, (told, None)))
    }
}
