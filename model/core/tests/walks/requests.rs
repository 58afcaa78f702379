//! Random requests.

use super::rng::Rng;
use katakv_core::*;

pub fn any_requests(rng: &mut Rng) -> Vec<Request> {
    (0..=rng.below(3))
        .map(|_| Request {
            id: RequestId(rng.below(1 << 30)),
            body: any_body(rng),
        })
        .collect()
}

fn any_body(rng: &mut Rng) -> RequestBody {
    let key = ["a", "b"][rng.below(2) as usize].into();
    let level = [AckLevel::Leader, AckLevel::Quorum, AckLevel::All][rng.below(3) as usize];
    match rng.below(15) {
        14 => RequestBody::Write {
            op: Op::Replace {
                key,
                value: "2".into(),
            },
            level,
        },
        13 => RequestBody::Write {
            op: Op::Extend {
                key,
                value: ["1", "x"][rng.below(2) as usize].into(),
            },
            level,
        },
        12 => RequestBody::Write {
            op: Op::Increment {
                key,
                by: [1, -1, i64::MAX][rng.below(3) as usize],
            },
            level,
        },
        11 => RequestBody::Scan {
            scan: Scan {
                prefix: "".into(),
                after: (rng.below(2) == 0).then_some(key),
                keys_max: rng.below(3) as u32,
                bytes_max: rng.below(9) as u32,
            },
            seen: any_id(rng),
        },
        10 => RequestBody::AwaitLevel {
            at: any_id(rng),
            level,
        },
        9 => RequestBody::StaleRead { key },
        6 => RequestBody::Register,
        7 | 8 => {
            let (seq, client) = (1 + rng.below(3), any_id(rng));
            let done = rng.below(seq);
            let write_id = WriteId { client, seq, done };
            let ops = vec![Op::Delete { key }];
            let transaction = Transaction {
                ops,
                ..Transaction::default()
            };
            let write = IdempotentWrite {
                write_id,
                transaction,
            };
            RequestBody::Idempotent { write, level }
        }
        5 => RequestBody::LinearizableRead { key },
        0 => RequestBody::Read {
            key,
            seen: any_id(rng),
        },
        4 => RequestBody::Fate { at: any_id(rng) },
        1 => RequestBody::Transact {
            transaction: Transaction {
                conditions: vec![Condition {
                    key: key.clone(),
                    version: (rng.below(3) > 0).then(|| any_id(rng)),
                }],
                ops: vec![Op::Delete { key: key.clone() }, Op::Delete { key }],
            },
            level,
        },
        2 => RequestBody::Write {
            op: Op::Delete { key },
            level,
        },
        3 => RequestBody::Write {
            op: Op::PutWithTtl {
                key,
                value: "a while".into(),
                ttl_ms: rng.below(4),
                since_ms: rng.below(12),
            },
            level,
        },
        _ => RequestBody::Write {
            op: Op::Put {
                key,
                value: rng.below(1 << 30).to_string().as_str().into(),
            },
            level,
        },
    }
}

/// A plausible number, or one at the limits.
pub fn any_number(rng: &mut Rng) -> u64 {
    match rng.below(20) {
        0 => u64::MAX,
        1 => u64::MAX / 2,
        2 => u64::MAX / 2 + 1,
        3 => 0,
        _ => rng.below(9),
    }
}

pub fn any_id(rng: &mut Rng) -> EntryId {
    EntryId::new(Epoch(any_number(rng)), Index(any_number(rng)))
}
