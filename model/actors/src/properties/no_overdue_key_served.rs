//! A node calls `awaits_expiry` before it passes a request to `step`. The result depends only on one
//! replica's state and clock, so this property tries each kind of request at every replica, in every state.

use super::{Cluster, Property, State};
use crate::world::mutation::{MemNode, NO_REQUESTER, step};
use katakv_core::{
    AckLevel, Bytes, Condition, Correct, Effect, EntryId, Input, Op, Reply, Request, RequestBody, Role, Scan,
    Store, Transaction,
};

pub(super) const PROPERTY: Property = Property {
    name: "no overdue key is served",
    description: "Once a key's deadline has passed by a replica's clock, that replica lets no client read the \
        key or extend it, however many other keys have to expire first, and whether or not it knows a leader. \
        Only a stale read may find the key, at a replica that does not lead.",
    source: "Redis checks the deadline at each access, besides its background expiry",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    cluster.scope.ttl?;
    state.all().find_map(|replica| {
        let node = replica.node();
        let now_ms = replica.clock_ms();
        let leads = matches!(node.role(), Role::Leader(_));
        let served = requests_on_overdue_keys(node, now_ms)
            .filter(|request| leads || !matches!(request, RequestBody::StaleRead { .. }))
            .find(|request| !cluster.rules.awaits_expiry(node, request, now_ms) && !refuses(node, request))?;
        Some(format!(
            "{} would serve “{served}” at the time {now_ms} of its clock, when the key's deadline has passed",
            node.id()
        ))
    })
}

/// Each kind of request that would show or extend a key whose deadline has passed at `now_ms`.
pub fn requests_on_overdue_keys(node: &MemNode, now_ms: u64) -> impl Iterator<Item = RequestBody> {
    let overdue = node.store().deadlines().due(now_ms, usize::MAX);
    overdue.into_iter().flat_map(|key| requests_on_key(node, &key))
}

fn requests_on_key(node: &MemNode, key: &Bytes) -> [RequestBody; 9] {
    let version = node.store().version(key);
    let key = || key.clone();
    let seen = EntryId::ZERO;
    let level = AckLevel::Quorum;
    let scan = Scan {
        prefix: key(),
        after: None,
        keys_max: 1,
        bytes_max: 1,
    };
    let transaction = Transaction {
        conditions: vec![Condition { key: key(), version }],
        ops: vec![Op::Put {
            key: key(),
            value: "renewed".into(),
        }],
    };
    let write = |op| RequestBody::Write { op, level };
    [
        RequestBody::LinearizableRead { key: key() },
        RequestBody::Read { key: key(), seen },
        RequestBody::ReadKeys {
            keys: vec![key()],
            seen,
        },
        RequestBody::StaleRead { key: key() },
        RequestBody::Scan { scan, seen },
        RequestBody::Transact { transaction, level },
        write(Op::Increment { key: key(), by: 1 }),
        write(Op::Extend {
            key: key(),
            value: "more".into(),
        }),
        write(Op::Replace {
            key: key(),
            value: "other".into(),
        }),
    ]
}

fn refuses(node: &MemNode, body: &RequestBody) -> bool {
    let request = Request {
        id: NO_REQUESTER,
        body: body.clone(),
    };
    let mut effects = Vec::new();
    step(
        &Correct,
        &mut node.clone(),
        Input::Requests(vec![request]),
        &mut effects,
    );
    matches!(
        effects[..],
        [
            Effect::Reply {
                reply: Reply::Refused(_),
                ..
            },
            ..
        ]
    )
}
