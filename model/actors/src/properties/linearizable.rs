use super::queries::write_text;
use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "linearizable",
    description: "One order of all writes acknowledged at level quorum or all and of all linearizable reads \
        explains every reply. In it, an operation that had ended comes before one that began later.",
    source: "Herlihy and Wing, Linearizability, 1990; decided by Stateright's LinearizabilityTester",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let clients = state
        .history
        .client_history
        .as_ref()
        .filter(|clients| !clients.linearizable)?;
    let Some(read) = clients.impossible_read() else {
        return Some("no order of the operations explains the replies".to_owned());
    };
    let value = |write: Option<u8>| write.map_or("no value".to_owned(), |write| format!("v{write}"));
    let acks = state
        .history
        .acks
        .iter()
        .filter(|ack| read.writes_before.contains(&ack.write));
    let mut earlier = Vec::from_iter(acks.map(|ack| format!("{} was acknowledged", write_text(ack))));
    earlier.dedup();
    earlier.extend(
        read.reads_before
            .iter()
            .map(|got| format!("another read returned {}", value(*got))),
    );
    if earlier.is_empty() {
        return Some(format!(
            "no order of the operations explains that a read returns {}",
            value(read.got)
        ));
    }
    Some(format!(
        "a read returns {}, although {} before it began",
        value(read.got),
        earlier.join(" and ")
    ))
}
