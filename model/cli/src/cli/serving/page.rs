//! Adapts a model of the server's own rules to Stateright's Explorer, with one step for each stride.

use katakv_model_policy::tour::{self, Part, Stop};
use katakv_model_policy::{Mutant, Subject};
use katakv_model_ui::explore::View;
use katakv_model_ui::explore::lanes::{Broken, Lanes, Mistaken, Row};
use stateright::{Model, Path, Property};
use std::fmt;
use std::sync::Arc;

pub(super) struct Serving {
    pub(super) subject: Subject,
    pub(super) mutant: Option<Mutant<()>>,
    pub(super) start: Arc<Stop>,
}

/// The index of a stride among those of its stop, and the stride's event.
#[derive(Clone, PartialEq)]
pub(super) struct Choice(usize, String);

impl Serving {
    /// The stop that `state` stands for. A state is the list of the indexes of the strides that lead there.
    fn stop(&self, state: &[usize]) -> &Stop {
        let path = self.start.follow(state.iter().copied());
        path.last().map_or(&self.start, |stride| &stride.to)
    }

    fn keeps_promise<const PROMISE: usize>(&self, state: &[usize]) -> bool {
        let broken = self.stop(state).violation.as_ref();
        broken.is_none_or(|(promise, _)| promise.name != self.subject.promises()[PROMISE].name)
    }

    fn row<'a>(&self, part: Part<'a>) -> Row<'a> {
        let (number, stride) = match part {
            Part::Stride(number, stride) => (number, stride),
            Part::Summary(steps, event) => {
                let cells = Vec::new();
                let mistake = None;
                return Row {
                    steps,
                    event,
                    cells,
                    mistake,
                };
            }
        };
        let mut cells = vec![Vec::new(); self.subject.lanes().len()];
        for note in &stride.notes {
            cells[note.lane].push(note.text.clone());
        }
        Row {
            steps: number..=number,
            event: stride.event.clone(),
            cells,
            mistake: stride.mistake.as_ref().map(|mistake| Mistaken {
                lane: mistake.lane,
                wrong: mistake.wrong.as_deref(),
                instead: &mistake.instead,
            }),
        }
    }
}

impl Model for Serving {
    type State = Vec<usize>;
    type Action = Choice;

    fn init_states(&self) -> Vec<Vec<usize>> {
        vec![Vec::new()]
    }

    fn actions(&self, state: &Vec<usize>, actions: &mut Vec<Choice>) {
        let strides = self.stop(state).next.iter().enumerate();
        actions.extend(strides.map(|(place, stride)| Choice(place, stride.event.clone())));
    }

    fn next_state(&self, state: &Vec<usize>, Choice(place, _): Choice) -> Option<Vec<usize>> {
        Some([&state[..], &[place]].concat())
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // Stateright takes functions, not closures that capture.
        let conditions: [fn(&Self, &Self::State) -> bool; 8] = [
            |model, state| model.keeps_promise::<0>(state),
            |model, state| model.keeps_promise::<1>(state),
            |model, state| model.keeps_promise::<2>(state),
            |model, state| model.keeps_promise::<3>(state),
            |model, state| model.keeps_promise::<4>(state),
            |model, state| model.keeps_promise::<5>(state),
            |model, state| model.keeps_promise::<6>(state),
            |model, state| model.keeps_promise::<7>(state),
        ];
        let promises = self.subject.promises().iter().enumerate();
        Vec::from_iter(promises.map(|(place, it)| Property::always(it.name, conditions[place])))
    }

    /// Renders the page as HTML. The Explorer accepts any markup in place of an SVG picture.
    fn as_svg(&self, path: Path<Vec<usize>, Choice>) -> Option<String> {
        let state = path.last_state();
        let subject = self.subject;
        let strides = self.start.follow(state.iter().copied());
        let end = self.stop(state);
        let lanes = Lanes {
            names: subject.lanes(),
            terms: subject.terms(),
            start: &self.start.lanes,
            rows: Vec::from_iter(tour::parts(&strides).into_iter().map(|part| self.row(part))),
            end: &end.lanes,
            bug: self.mutant.as_ref().map(|it| it.description),
            broken: end.violation.as_ref().map(|(promise, why)| Broken {
                property: promise.name,
                promised: promise.says,
                why,
                notice: promise.notice,
            }),
        };
        let mutant = String::from_iter(self.mutant.iter().map(|it| format!(" --mutant {}", it.name)));
        let view = View {
            title: self.mutant.as_ref().map_or("The correct rules", |it| it.name),
            about: &format!("in the model of {}", subject.description()),
            background: "",
            kept: &match &end.violation {
                Some((promise, _)) => format!("This state violates “{}”.", promise.name),
                None => "This state violates no property.".to_owned(),
            },
            file: "path.txt",
            saved: &tour::text(subject.lanes(), &strides),
            replay: &format!("katakv-model serving {}{mutant} --explore", subject.name()),
            next: &Vec::from_iter(end.next.iter().map(|stride| stride.event.clone())),
        };
        Some(view.of_lanes(&lanes))
    }
}

impl fmt::Debug for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.1)
    }
}
