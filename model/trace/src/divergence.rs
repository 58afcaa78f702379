//! Describes a divergence between the model and a real node: one line for each side, with only what differs.

use crate::difference::{Difference, Phrases};
use katakv_core::{Effect, Timer};
use katakv_model_actors::MemNode;
use std::fmt::Debug;

/// The separator between the phrases of a line.
pub const BETWEEN: &str = "; ";

/// The most phrases in a line.
const PHRASES_MAX: usize = 4;

/// For each side, the effects that the other side lacks. If the effects differ only in their order, lists all
/// of them.
pub fn of_effects(sides: [&[Effect]; 2]) -> [String; 2] {
    let phrases = |effects: &[Effect]| Phrases::default().effects(effects);
    let difference = phrases(sides[0]).against(phrases(sides[1]));
    let in_order = sides.map(|effects| phrases(effects).into_list().join(", then "));
    if difference.is_empty() && in_order[0] != in_order[1] {
        return in_order;
    }
    lines(difference, [&sides[0], &sides[1]])
}

/// What differs between two replicas, each with its armed timer.
pub fn of_nodes(sides: [(&MemNode, Option<Timer>); 2]) -> [String; 2] {
    let [one, other] = sides.map(|(node, timer)| Phrases::default().node(node).timer(timer));
    lines(one.against(other), [&sides[0], &sides[1]])
}

/// The first field in which any two values differ.
pub fn of_values(sides: [&dyn Debug; 2]) -> [String; 2] {
    lines(Difference::of_fields(sides), sides)
}

/// One line for each side of `difference`. If that is empty, the lines show the first field in which `values`
/// differ.
fn lines(mut difference: Difference, values: [&dyn Debug; 2]) -> [String; 2] {
    if difference.is_empty() {
        difference = Difference::of_fields(values);
    }
    difference.sides().map(|mut phrases| {
        match phrases.len().checked_sub(PHRASES_MAX) {
            _ if phrases.is_empty() => phrases.push("does not".to_owned()),
            Some(more @ 1..) => drop(phrases.splice(PHRASES_MAX.., [format!("and {more} more")])),
            _ => {}
        }
        phrases.join(BETWEEN)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Correct, Epoch, Message, NodeId};
    use katakv_model_actors::{Action, Cluster, Scope};

    #[test]
    fn only_the_effects_that_differ_are_told() {
        let (to, message) = (NodeId(0), Message::Vote { epoch: Epoch(1) });
        let both = [Effect::Arm(Timer::Election), Effect::Send { to, message }];
        assert_eq!(
            of_effects([&both, &both[..1]]),
            ["sends “Vote e1” to n0", "does not"]
        );
        let [_, reversed] = of_effects([&both, &[both[1].clone(), both[0].clone()]]);
        assert_eq!(
            reversed,
            "sends “Vote e1” to n0, then restarts its election timer"
        );
    }

    #[test]
    fn only_the_fields_that_differ_are_told() {
        let (cluster, node, timer) = (Cluster::new(Scope::BASE, &Correct), NodeId(0), Timer::Election);
        let before = cluster.initial();
        let after = cluster
            .perform(&before, &Action::Timeout { node, timer })
            .unwrap()
            .state;
        let [before, after] = [&before, &after].map(|state| (state.replica(node).node(), Some(timer)));
        let [quiet, _] = of_nodes([before, after]);
        assert_eq!(quiet, "waits for a leader; goes on in epoch 0; remembers no vote");
        assert_eq!(
            of_nodes([before, (before.0, None)])[1],
            "waits for the timer “none”"
        );
    }
}
