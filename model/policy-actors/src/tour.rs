//! Turns a model's paths into a readable form, for the terminal and the Explorer.
//!
//! Most steps of an actor model only deliver a message. So a *stride* is one choice, such as a fault, with all the steps that
//! follow it up to the next choice. A stride takes only steps within the model's boundary.

use stateright::{Expectation, Model};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::{Arc, LazyLock};

/// The most notes that a stride keeps, besides the note of its mistake. Wrong rules may cause hundreds of
/// elections.
const NOTES_MAX: usize = 16;

/// A property that must be true in every state, in plain words.
pub struct Promise {
    /// The property's name.
    pub name: &'static str,
    /// What is promised.
    pub says: &'static str,
    /// What a client would notice of a violation.
    pub notice: &'static str,
}

/// Something that an actor does, or its new state.
#[derive(Clone, PartialEq)]
pub struct Note {
    /// The index of the actor's lane.
    pub lane: usize,
    /// The text of the note, as a clause without a subject.
    pub text: String,
    /// Whether the note is left out unless it is a mistake.
    pub(crate) is_minor: bool,
}

/// A state between two strides.
pub struct Stop {
    /// The state of each actor.
    pub lanes: Vec<String>,
    /// The promise that this state breaks, and how.
    pub violation: Option<(&'static Promise, String)>,
    /// The strides from here. On a counterexample, its next stride comes first.
    pub next: LazyLock<Vec<Stride>, Box<dyn FnOnce() -> Vec<Stride> + Send>>,
}

/// A choice, and what follows from it.
pub struct Stride {
    /// The choice, in words.
    pub event: String,
    /// What the actors do, in order.
    pub notes: Vec<Note>,
    /// Set in the stride in which a mutant first differs from the correct rules.
    pub mistake: Option<Mistake>,
    /// Where the stride ends.
    pub to: Arc<Stop>,
    is_passage_of_time: bool,
}

/// What one step does under a mutant's rules, and under the correct ones.
pub struct Mistake {
    /// The actor that makes the mistake.
    pub lane: usize,
    /// The last note that only the mutant's step has. `None` if the mutant only fails to do something.
    pub wrong: Option<String>,
    /// What the correct rules do instead.
    pub instead: String,
}

/// A model that can put its paths into words.
pub(crate) trait Describe:
    Model<State: Clone + Send, Action: Clone + PartialEq + Send> + Send + Sync + 'static
{
    const PROMISES: &[Promise];

    /// The words for `action`, if it is a choice.
    fn choice(action: &Self::Action) -> Option<String>;

    fn is_passage_of_time(_choice: &Self::Action) -> bool {
        false
    }

    fn lanes(&self, state: &Self::State) -> Vec<String>;

    fn notes(&self, before: &Self::State, after: &Self::State) -> Vec<Note>;

    /// Explains how `state` violates `property`, as a clause.
    fn why(&self, property: &str, state: &Self::State) -> String;
}

/// Returns the initial stop of `model`. Taking the first stride from each stop follows `guide`. If `model` is
/// a mutant, `correct` is the model without its bug. If several properties are violated, a stop names the
/// `preferred` one.
pub(crate) fn start<M: Describe>(
    model: M,
    correct: Option<M>,
    guide: &[M::Action],
    preferred: &'static str,
) -> Arc<Stop> {
    let state = settle(&model, model.init_states().remove(0), &mut Vec::new());
    let strides = guide.chunk_by(|_, next| M::choice(next).is_none());
    let tour = Tour {
        model: Arc::new(model),
        correct: correct.map(Arc::new),
        guide: Vec::from_iter(
            strides
                .filter(|it| M::choice(&it[0]).is_some())
                .map(<[_]>::to_vec),
        ),
        preferred,
    };
    tour.stop(state)
}

/// Repeatedly takes the first step that is not a choice, until there is none or a property is violated.
/// Appends the steps to `taken`, and returns the last state.
pub(crate) fn settle<M: Describe>(model: &M, mut state: M::State, taken: &mut Vec<M::Action>) -> M::State {
    while violated_properties(model, &state).is_empty() {
        let mut steps = model.next_steps(&state).into_iter();
        let Some((action, next)) =
            steps.find(|(it, next)| M::choice(it).is_none() && model.within_boundary(next))
        else {
            break;
        };
        taken.push(action);
        state = next;
    }
    state
}

fn violated_properties<M: Model>(model: &M, state: &M::State) -> Vec<&'static str> {
    let always = model
        .properties()
        .into_iter()
        .filter(|it| it.expectation == Expectation::Always);
    always
        .filter(|it| !(it.condition)(model, state))
        .map(|it| it.name)
        .collect()
}

struct Tour<M: Model> {
    model: Arc<M>,
    /// The model under the correct rules. `None` after the first mistake: from there on, the correct rules
    /// might never have reached the state.
    correct: Option<Arc<M>>,
    /// The remaining strides of the counterexample, while the tour follows it.
    guide: Vec<Vec<M::Action>>,
    preferred: &'static str,
}

impl<M: Describe> Tour<M> {
    fn stop(self, state: M::State) -> Arc<Stop> {
        let violated = violated_properties(&*self.model, &state);
        let broken = M::PROMISES.iter().filter(|it| violated.contains(&it.name));
        let promise = broken.min_by_key(|it| it.name != self.preferred);
        Arc::new(Stop {
            lanes: self.model.lanes(&state),
            violation: promise.map(|it| (it, self.model.why(it.name, &state))),
            next: LazyLock::new(Box::new(move || self.strides(&state, promise.is_some()))),
        })
    }

    fn strides(&self, state: &M::State, is_violated: bool) -> Vec<Stride> {
        let guided = self.guide.split_first();
        let mut strides = Vec::from_iter(guided.map(|(first, rest)| self.stride(state, first, rest)));
        for (choice, next) in self.model.next_steps(state).into_iter().filter(|_| !is_violated) {
            let is_other = guided.is_none_or(|(first, _)| first[0] != choice);
            if is_other && M::choice(&choice).is_some() && self.model.within_boundary(&next) {
                let mut actions = vec![choice];
                settle(&*self.model, next, &mut actions);
                strides.push(self.stride(state, &actions, &[]));
            }
        }
        strides
    }

    fn stride(&self, from: &M::State, actions: &[M::Action], guide: &[Vec<M::Action>]) -> Stride {
        let mut state = from.clone();
        let mut notes = Vec::new();
        let mut mistake = None;
        for action in actions {
            let take = |model: &M| {
                let next = model
                    .next_state(&state, action.clone())
                    .unwrap_or_else(|| state.clone());
                (model.notes(&state, &next), next)
            };
            let (own, next) = take(&self.model);
            let mut wrong = None;
            if let (Some(correct), None) = (&self.correct, &mistake) {
                mistake = Mistake::between(&own, &take(correct).0);
                wrong = mistake.as_ref().and_then(|it| it.wrong.as_ref());
            }
            let has_room = notes.len() < NOTES_MAX;
            notes.extend(
                own.into_iter()
                    .filter(|it| has_room && !it.is_minor || wrong == Some(&it.text)),
            );
            state = next;
        }
        let rest = Tour {
            model: Arc::clone(&self.model),
            correct: self.correct.clone().filter(|_| mistake.is_none()),
            guide: guide.to_vec(),
            preferred: self.preferred,
        };
        Stride {
            event: M::choice(&actions[0]).unwrap_or_default(),
            notes,
            mistake,
            to: rest.stop(state),
            is_passage_of_time: M::is_passage_of_time(&actions[0]),
        }
    }
}

impl Mistake {
    fn between(own: &[Note], correct: &[Note]) -> Option<Mistake> {
        let last = |one: &[Note], other: &[Note]| one.iter().rfind(|it| !other.contains(it)).cloned();
        let wrong = last(own, correct);
        let correct = last(correct, own);
        Some(Mistake {
            lane: wrong.as_ref().or(correct.as_ref())?.lane,
            wrong: wrong.map(|it| it.text),
            instead: correct.map_or("does not do that".to_owned(), |it| it.text),
        })
    }
}

impl Stop {
    /// The strides that these `choices` select, each by its index in [`Stop::next`].
    pub fn follow(&self, choices: impl IntoIterator<Item = usize>) -> Vec<&Stride> {
        let strides = choices.into_iter().scan(self, |stop, choice| {
            let stride = stop.next.get(choice)?;
            *stop = &stride.to;
            Some(stride)
        });
        strides.collect()
    }
}

/// A part of a path.
pub enum Part<'a> {
    /// The stride with this number, counted from 1.
    Stride(usize, &'a Stride),
    /// Strides that show nothing new, and a clause that sums them up.
    Summary(RangeInclusive<usize>, String),
}

/// Divides `path` into parts. Consecutive strides in which only time passes become one summary, if each has
/// no effect or the same effect as an earlier stride.
pub fn parts<'a>(path: &[&'a Stride]) -> Vec<Part<'a>> {
    // The number of the first stride with the same notes.
    let original = |stride: &Stride| {
        path.iter()
            .position(|it| it.notes == stride.notes)
            .unwrap_or_default()
            + 1
    };
    let is_old = |(number, stride): &(usize, &Stride)| {
        stride.mistake.is_none()
            && stride.is_passage_of_time
            && (stride.notes.is_empty() || original(stride) < *number)
    };
    let numbered = Vec::from_iter((1..).zip(path.iter().copied()));
    let groups = numbered.chunk_by(|one, next| is_old(one) && is_old(next));
    let part = |group: &[(usize, &'a Stride)]| {
        let &[(first, _), .., (last, _)] = group else {
            return Part::Stride(group[0].0, group[0].1);
        };
        let repeats = group.iter().filter(|(_, stride)| !stride.notes.is_empty());
        let repeated = BTreeSet::from_iter(repeats.map(|(_, stride)| original(stride)));
        let steps = Vec::from_iter(repeated.iter().map(|number| format!("step {number}")));
        let what = match repeated.len() {
            0 => "nothing changes".to_owned(),
            _ => format!("the same happens again as in {}", steps.join(" and ")),
        };
        Part::Summary(first..=last, format!("time passes, and {what}"))
    };
    groups.map(part).collect()
}

/// Renders `path` as text. `names` has the name of each lane.
pub fn text(names: &[&str], path: &[&Stride]) -> String {
    let mut text = String::new();
    for part in parts(path) {
        let (number, stride) = match part {
            Part::Stride(number, stride) => (number, stride),
            Part::Summary(steps, clause) => {
                text += &format!("{:>4}. to {}. {clause}\n", steps.start(), steps.end());
                continue;
            }
        };
        text += &format!("{number:>4}. {}\n", stride.event);
        text.extend(
            stride
                .notes
                .iter()
                .map(|note| format!("        {} {}\n", names[note.lane], note.text)),
        );
        if let Some(mistake) = &stride.mistake {
            let name = names[mistake.lane];
            let instead = &mistake.instead;
            let wrong = mistake.wrong.as_deref().unwrap_or("does nothing");
            text += &format!("      The mistake: {name} {wrong}. Under the correct rules, it {instead}.\n");
        }
    }
    text
}
