//! Evaluates the formulas of the protocol on what one replica knows.
//!
//! A formula is true, false or unknown. A fact that is not known to be true is unknown. So are ghosts, the
//! state of other nodes, and the ancestors of an entry that no log here has. A formula that is true here is
//! therefore true in the whole system.

use super::claims::Claims;
use super::groups::{Group, Nodes};
use super::view::log_contains;
use super::words;
use crate::PROTOCOL;
use crate::syntax::{Action, Formula, Kind, Operator, Sort, Term, Variable};
use katakv_core::{EntryId, Epoch, EpochHistory, NodeId};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    Bool(bool),
    Node(Option<NodeId>),
    /// The entry of a group, and members that form a quorum of that group.
    Quorum(EntryId, Nodes),
    Epoch(Epoch),
    Entry(EntryId),
    Round(Epoch, u64),
}

impl From<NodeId> for Value {
    fn from(node: NodeId) -> Value {
        Value::Node(Some(node))
    }
}

impl From<Epoch> for Value {
    fn from(epoch: Epoch) -> Value {
        Value::Epoch(epoch)
    }
}

impl From<EntryId> for Value {
    fn from(entry: EntryId) -> Value {
        Value::Entry(entry)
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Bool(value) => value.fmt(f),
            Value::Node(None) => f.write_str("nobody"),
            Value::Node(Some(node)) => node.fmt(f),
            Value::Quorum(_, nodes) => {
                let names = Vec::from_iter(nodes.iter().flatten().map(NodeId::to_string));
                write!(f, "{{{}}}", names.join(" "))
            }
            Value::Epoch(epoch) => epoch.fmt(f),
            Value::Entry(entry) => entry.fmt(f),
            Value::Round(epoch, number) => write!(f, "round {number} of {epoch}"),
        }
    }
}

/// The values of an action's variables, and of the node's own fields. `own` is indexed like the protocol's
/// symbols.
#[derive(Clone, Default)]
struct Frame {
    variables: Vec<(Variable, Value)>,
    own: Vec<Option<Value>>,
    /// How many actions the node had taken before this one.
    taken: usize,
}

/// One node of the protocol, which takes actions.
pub(super) struct Evaluator<'a> {
    pub(super) claims: Claims<'a>,
    /// The known logs. Each is a path in the tree of entries.
    logs: Vec<&'a EpochHistory>,
    /// Further logs, which exist only in the middle of the step.
    pub(super) passing: Vec<EpochHistory>,
    /// The group that was in force before the step, and all that follow it.
    groups: Vec<Group>,
    own: Vec<Option<Value>>,
    /// The actions so far, each with the values before it.
    taken: Vec<(&'static Action, Frame)>,
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(claims: Claims<'a>, logs: Vec<&'a EpochHistory>, groups: Vec<Group>) -> Evaluator<'a> {
        let symbols = PROTOCOL.symbols.iter();
        let own = symbols
            .map(|symbol| (symbol.kind == Kind::Own).then(|| claims.replica.own(symbol.name)))
            .collect();
        Evaluator {
            claims,
            logs,
            passing: Vec::new(),
            groups,
            own,
            taken: Vec::new(),
        }
    }

    /// The name and the current value of each of the node's own fields.
    pub(super) fn own(&self) -> impl Iterator<Item = (&'static str, Value)> {
        let symbols = PROTOCOL.symbols.iter().zip(&self.own);
        symbols.filter_map(|(symbol, value)| Some((symbol.name, (*value)?)))
    }

    pub(super) fn taken_actions(&self) -> Vec<&'static str> {
        self.taken.iter().map(|(action, _)| action.name).collect()
    }

    /// Makes the node take an action. Fails if a condition of the action is not known to be true.
    pub(super) fn take(&mut self, name: &str, arguments: &[Value]) -> Result<(), String> {
        let action = PROTOCOL
            .actions
            .iter()
            .find(|action| action.name == name)
            .expect("it is an action");
        assert_eq!(
            action.parameters.len(),
            1 + arguments.len(),
            "the arguments of {name}"
        );
        let values = || {
            [self.claims.replica.id.into()]
                .into_iter()
                .chain(arguments.iter().copied())
        };
        let mut frame = Frame {
            variables: action.parameters.iter().copied().zip(values()).collect(),
            own: self.own.clone(),
            taken: self.taken.len(),
        };
        if let Some(need) = action
            .needs
            .iter()
            .find(|need| !self.holds(need, &need.free, &mut frame))
        {
            let value = |term: &Term| self.value(term, &frame);
            let clauses = need.term.clauses();
            let unmet = clauses
                .iter()
                .find(|clause| value(clause) != Some(Value::Bool(true)));
            return Err(format!(
                "{}. The proved protocol allows that (`{name}`) only if {} knows that {}",
                words::describe_action(name, &Vec::from_iter(values())),
                self.claims.replica.id,
                words::describe_term(unmet.unwrap_or(&need.term), &value)
            ));
        }
        for update in action
            .updates
            .iter()
            .filter(|update| PROTOCOL.symbols[update.symbol].kind == Kind::Own)
        {
            self.own[update.symbol] = Some(
                self.value(&update.value, &frame)
                    .expect("a node knows what it sets"),
            );
        }
        self.taken.push((action, frame));
        Ok(())
    }

    /// Whether a fact is claimed, or an action has added it.
    pub(super) fn knows(&self, fact: &str, arguments: &[Value]) -> bool {
        self.knows_after(&self.taken, fact, arguments)
    }

    /// Whether a fact is known after the actions `taken`. If one of them removes tuples from a local
    /// relation, only later additions to that relation count.
    fn knows_after(&self, taken: &[(&Action, Frame)], fact: &str, arguments: &[Value]) -> bool {
        let adds = |(action, frame): &(&Action, Frame)| {
            let mut updates = action.updates.iter();
            let Some(update) = updates.find(|update| PROTOCOL.symbols[update.symbol].name == fact) else {
                return false;
            };
            let mut frame = frame.clone();
            let pairs = update.arguments.iter().zip(arguments);
            frame.variables.extend(
                pairs
                    .clone()
                    .filter_map(|(term, value)| Some((action.wildcard_variable(term)?, *value))),
            );
            pairs
                .chain([(&update.condition, &Value::Bool(true))])
                .all(|(term, value)| self.value(term, &frame) == Some(*value))
        };
        let takes = |(action, _): &(&Action, Frame)| {
            let mut updates = action.updates.iter();
            updates.any(|update| {
                PROTOCOL.symbols[update.symbol].name == fact && update.value != Term::Bool(true)
            })
        };
        match taken.iter().rposition(takes) {
            Some(last) => taken[last + 1..].iter().any(adds),
            None => self.claims.has(fact, arguments) || taken.iter().rev().any(adds),
        }
    }

    /// Whether the formula is true for every assignment of group members to the variables `free`.
    fn holds(&self, formula: &Formula, free: &[Variable], frame: &mut Frame) -> bool {
        let Some((variable, rest)) = free.split_first() else {
            return self.value(&formula.term, frame) == Some(Value::Bool(true));
        };
        variable.sort == Sort::Node
            && self
                .groups
                .iter()
                .flat_map(|group| group.members.all())
                .all(|node| {
                    frame.variables.push((*variable, node.into()));
                    let holds = self.holds(formula, rest, frame);
                    frame.variables.pop();
                    holds
                })
    }

    fn value(&self, term: &Term, frame: &Frame) -> Option<Value> {
        match term {
            Term::Bool(value) => Some(Value::Bool(*value)),
            Term::Variable(variable) => frame
                .variables
                .iter()
                .find(|(each, _)| each == variable)
                .map(|(_, value)| *value),
            Term::Not(term) => Some(Value::Bool(self.value(term, frame)? == Value::Bool(false))),
            Term::Binary(operator @ (Operator::And | Operator::Or), sides) => {
                let decides = Some(Value::Bool(*operator == Operator::Or));
                let left = self.value(&sides[0], frame);
                let right = if left == decides {
                    left
                } else {
                    self.value(&sides[1], frame)
                };
                if right == decides { right } else { left.and(right) }
            }
            Term::Binary(operator, sides) => {
                let left = self.value(&sides[0], frame)?;
                let right = self.value(&sides[1], frame)?;
                Some(Value::Bool(match (operator, left, right) {
                    (Operator::In(_), Value::Entry(entry), Value::Entry(last)) => {
                        self.is_in_log(entry, last)?
                    }
                    (Operator::In(_), Value::Node(node), Value::Quorum(_, members)) => {
                        node.is_some() && members.contains(&node)
                    }
                    (Operator::AtMost(_), ..) => left <= right,
                    _ => left == right,
                }))
            }
            Term::Apply(place, arguments) => {
                let symbol = &PROTOCOL.symbols[*place];
                if symbol.kind == Kind::Own {
                    return frame.own[*place]
                        .filter(|_| self.value(&arguments[0], frame) == Some(self.claims.replica.id.into()));
                }
                let arguments: Vec<Value> = arguments
                    .iter()
                    .map(|term| self.value(term, frame))
                    .collect::<Option<_>>()?;
                match symbol.kind {
                    Kind::Given => self.given_value(symbol.name, &arguments),
                    Kind::Local | Kind::Fact => self
                        .knows_after(&self.taken[..frame.taken], symbol.name, &arguments)
                        .then_some(Value::Bool(true)),
                    Kind::Own | Kind::Ghost => None,
                }
            }
        }
    }

    fn given_value(&self, name: &str, arguments: &[Value]) -> Option<Value> {
        Some(match (name, arguments) {
            ("root", []) => EntryId::ZERO.into(),
            ("never", []) => Value::Round(Epoch::ZERO, 0),
            ("nobody", []) => Value::Node(None),
            ("epoch", [Value::Entry(entry)]) => entry.epoch.into(),
            ("round_epoch", [Value::Round(epoch, _)]) => (*epoch).into(),
            ("child", [Value::Entry(parent), Value::Entry(child)]) => {
                Value::Bool(parent.index.next() == child.index && self.is_in_log(*parent, *child)?)
            }
            ("common", [Value::Quorum(_, one), Value::Quorum(_, other)]) => {
                Value::Node(*one.iter().find(|node| node.is_some() && other.contains(node))?)
            }
            ("group", [Value::Quorum(group, _)]) => (*group).into(),
            ("group", [Value::Entry(entry)]) => Value::Bool(self.in_force(*entry)?.entry == *entry),
            ("in_force", [Value::Entry(group), Value::Entry(log)]) => {
                Value::Bool(self.in_force(*log)?.entry == *group)
            }
            ("before", [Value::Entry(group)]) => self.previous_group(*group)?.entry.into(),
            ("overlaps", [Value::Entry(group)]) => {
                Value::Bool(self.in_force(*group)?.overlaps(self.previous_group(*group)?))
            }
            _ => return None,
        })
    }

    /// The known groups in the log that ends with `last`, the latest first.
    fn groups_in_log(&self, last: EntryId) -> impl Iterator<Item = Group> {
        let latest_first = self.groups.iter().rev().copied();
        latest_first.filter(move |group| self.is_in_log(group.entry, last) == Some(true))
    }

    pub(super) fn in_force(&self, last: EntryId) -> Option<Group> {
        self.groups_in_log(last).next()
    }

    /// The group before `group`. For the root, that is the root itself.
    fn previous_group(&self, group: EntryId) -> Option<Group> {
        self.groups_in_log(group)
            .find(|each| each.entry != group || group == EntryId::ZERO)
    }

    /// Whether the log that ends with `last` has `entry`.
    fn is_in_log(&self, entry: EntryId, last: EntryId) -> Option<bool> {
        if entry == last || entry.index >= last.index || entry.epoch > last.epoch {
            return Some(entry == last);
        }
        let mut logs = self
            .logs
            .iter()
            .copied()
            .chain(&self.claims.offered)
            .chain(&self.passing);
        logs.find(|log| log_contains(log, last))
            .map(|log| log_contains(log, entry))
    }
}

#[cfg(test)]
mod tests;
