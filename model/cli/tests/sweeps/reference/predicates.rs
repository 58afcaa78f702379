//! Random expressions. Each is written twice: in CEL for the real searches, and in Rust for the reference.

use katakv_core::{Log, NodeId, Role, Timer};
use katakv_model_actors::properties::is_member;
use katakv_model_actors::{Action, Msg, Replica, State};
use katakv_model_search::mix::rng::Rng;
use std::fmt;
use std::rc::Rc;

/// A point in a run: a state, with the step and the state before it.
#[derive(Clone)]
pub struct At {
    pub before: Rc<State>,
    pub last: Option<Action>,
    pub state: Rc<State>,
    pub away: Option<NodeId>,
}

impl At {
    pub fn first(state: State) -> At {
        let state = Rc::new(state);
        At {
            before: Rc::clone(&state),
            last: None,
            state,
            away: None,
        }
    }

    pub fn after(before: &Rc<State>, last: Action, state: State) -> At {
        At {
            before: Rc::clone(before),
            last: Some(last),
            ..At::first(state)
        }
    }
}

type Table<F> = &'static [(&'static str, F)];

/// The numeric fields of a node, each in CEL and in Rust. `$` is a placeholder for the node.
const OF_NODE: Table<fn(&Replica) -> u64> = &[
    ("$.epoch", |it| it.node().epoch().0),
    ("$.last", |it| it.node().log().last().index.0),
    ("$.synced", |it| it.disk().log().last().index.0),
    ("$.commit", |it| it.node().commit().0),
    ("$.applied", |it| it.node().applied().index.0),
    ("$.log.size()", |it| it.node().log().all().len() as u64),
    ("$.disk.epoch", |it| it.disk().hard().epoch.0),
    ("$.disk.unsynced", |it| it.disk().unsynced().len() as u64),
    ("$.followers.size()", |it| it.node().followers().count() as u64),
    ("($.is_voter ? 9 : $.epoch)", |it| {
        if it.node().membership().is_voter() {
            9
        } else {
            it.node().epoch().0
        }
    }),
    ("($.role == 'leader' ? 1 : 0)", |it| {
        matches!(it.node().role(), Role::Leader(_)).into()
    }),
    ("($.vote == 'n1' ? 1 : 0)", |it| {
        (it.node().hard().vote == Some(NodeId(1))).into()
    }),
];

/// The numeric fields of a state, each in CEL and in Rust. `@` is a placeholder for an optional `before.`.
const OF_STATE: Table<fn(&State) -> usize> = &[
    ("@writes", |it| it.history.levels.len()),
    ("@crashes", |it| it.history.crashes.into()),
    ("@losses", |it| it.history.losses.into()),
    ("@acks.size()", |it| it.history.acks.len()),
    ("@members.size()", |it| {
        it.all().filter(|one| is_member(it, one.node().id())).count()
    }),
    ("@messages.size()", |it| it.network().envelopes().len()),
    ("@messages.filter(m, m.to == 'n0').size()", |it| {
        it.network().envelopes().filter(|one| one.to == NodeId(0)).count()
    }),
];

const OF_MOMENT: Table<fn(&At) -> bool> = &[
    ("last.kind == ''", |at| at.last.is_none()),
    ("last.kind == 'sync'", |at| {
        matches!(at.last, Some(Action::Sync { .. }))
    }),
    ("last.kind == 'crash'", |at| {
        matches!(at.last, Some(Action::Crash { .. }))
    }),
    ("last.kind == 'timeout'", |at| {
        matches!(
            at.last,
            Some(Action::Timeout {
                timer: Timer::Election,
                ..
            })
        )
    }),
    ("last.kind.startsWith('del')", |at| {
        matches!(at.last, Some(Action::Deliver { .. }))
    }),
    ("last.node == 'n0'", |at| {
        at.last.as_ref().map(Action::node) == Some(NodeId(0))
    }),
    (
        "last.message.epoch == 1",
        |at| matches!(&at.last, Some(Action::Deliver { msg: Msg::Peer(it), .. }) if it.epoch().0 == 1),
    ),
    ("n1.is_away", |at| at.away == Some(NodeId(1))),
    ("nodes.exists(n, n.serves)", |at| {
        at.state
            .all()
            .any(|it| it.node().serving() && at.away != Some(it.node().id()))
    }),
];

const COMPARISONS: Table<fn(&u64, &u64) -> bool> =
    &[("==", u64::eq), ("!=", u64::ne), ("<", u64::lt), (">", u64::gt)];

type Number = Box<dyn Fn(&State) -> u64>;

/// Picks a random numeric term. Returns its CEL text, with `@` as in [`OF_STATE`], and its Rust function.
fn number(rng: &mut Rng) -> (String, Number) {
    let (field, of_node) = rng.one_of(OF_NODE);
    let small = rng.below(3);
    match rng.below(3) {
        0 => {
            let (text, of_state) = rng.one_of(OF_STATE);
            (text.to_owned(), Box::new(move |state| of_state(state) as u64))
        }
        1 => {
            let node = rng
                .one_of(&[format!("@n{small}").as_str(), &format!("@nodes[{small}]")])
                .to_owned();
            (
                field.replace('$', &node),
                Box::new(move |state| of_node(state.replicas()[small])),
            )
        }
        _ => (
            format!("@nodes.filter(n, {} > {small}).size()", field.replace('$', "n")),
            Box::new(move |state| state.all().filter(|it| of_node(it) > small as u64).count() as u64),
        ),
    }
}

#[derive(Clone)]
pub struct Predicate {
    pub text: String,
    holds: Rc<dyn Fn(&At) -> bool>,
}

impl Predicate {
    pub fn new(text: impl Into<String>, holds: impl Fn(&At) -> bool + 'static) -> Predicate {
        Predicate {
            text: text.into(),
            holds: Rc::new(holds),
        }
    }

    pub fn holds(&self, at: &At) -> bool {
        (self.holds)(at)
    }

    pub fn negated(self) -> Predicate {
        Predicate::new(format!("!({})", self.text), move |at| !self.holds(at))
    }

    /// A conjunction of up to three literals. Most literals are true at `sample`, so that many goals are
    /// reachable and the others are near misses.
    pub fn draw(rng: &mut Rng, sample: &At) -> Predicate {
        let literals = (0..=rng.below(3)).map(|_| {
            let atom = Predicate::atom(rng, sample);
            if atom.holds(sample) == (rng.below(5) > 0) {
                atom
            } else {
                atom.negated()
            }
        });
        let both = |one: Predicate, other: Predicate| {
            Predicate::new(format!("{one:?} && {other:?}"), move |at| {
                one.holds(at) && other.holds(at)
            })
        };
        literals.reduce(both).expect("there is a literal")
    }

    fn atom(rng: &mut Rng, sample: &At) -> Predicate {
        let (text, value) = number(rng);
        let [now, before] = ["", "before."].map(|state| text.replace('@', state));
        let (sign, compare) = rng.one_of(COMPARISONS);
        let constant = value(&sample.state);
        match rng.below(8) {
            0 | 1 => {
                let (text, holds) = rng.one_of(OF_MOMENT);
                Predicate::new(text, holds)
            }
            2 => Predicate::new(format!("{now} {sign} {before}"), move |at| {
                compare(&value(&at.state), &value(&at.before))
            }),
            _ => Predicate::new(format!("{now} {sign} {constant}"), move |at| {
                compare(&value(&at.state), &constant)
            }),
        }
    }
}

impl fmt::Debug for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
