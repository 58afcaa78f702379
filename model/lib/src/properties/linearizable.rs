use super::{Property, State, System};

pub(super) const PROPERTY: Property = Property {
    name: "linearizable",
    description: "One order of all writes acknowledged at level quorum or all and of all linearizable reads \
        explains every reply. In it, an operation that had ended comes before one that began later.",
    source: "Herlihy and Wing, Linearizability, 1990; decided by Stateright's LinearizabilityTester",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    let is_violated = !state.ledger.history.as_ref()?.linearizable;
    is_violated.then(|| "no order of the operations explains the last reply: it is too old".into())
}
