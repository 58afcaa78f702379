//! A mutant's mistake, built into a real node.

use katakv_core::{Effect, Input, step};
use katakv_model::DynRules;
use katakv_model::mutants::protocol::MemNode;
use katakv_node::driver::Replica;

/// A step with the mutant's decisions, and with its edits of inputs and effects. These look at `copy`, which is the
/// replica in memory. A mistake of the disk, of the store or of recovery is not built in.
pub fn with_mistake(
    rules: &DynRules,
    mut copy: MemNode,
) -> impl FnOnce(&mut Replica, Input, &mut Vec<Effect>) {
    move |replica, mut input, effects| {
        let given = input.clone();
        rules.edit_input(&copy, &mut input);
        step(rules.rules(), replica, input.clone(), effects);
        // The copy cannot read a snapshot that is in the real store.
        if !matches!(
            &given,
            Input::Receive {
                message: katakv_core::Message::Snapshot { .. },
                ..
            }
        ) && copy.staged().is_none()
        {
            rules.step(&mut copy, given, &mut Vec::new());
        }
        rules.edit_effects(&input, &copy, effects);
    }
}
