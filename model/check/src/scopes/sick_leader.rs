use super::{NetworkKind, Scope, Start};

pub(super) const SCOPE: Scope = Scope {
    name: "sick-leader",
    description: "A leader steps down at any moment of a write, also while its own disk has not synced it. Any \
        replica may be the next leader, the sick one too.",
    network: NetworkKind::Ordered,
    start: Start::Leading,
    epochs: 2,
    writes: 1,
    transfers: 1,
    sick: true,
    recoverability: true,
    shows: &["a sick leader leaves a write that waits for its disk"],
    ..Scope::BASE
};
