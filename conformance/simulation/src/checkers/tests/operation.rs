//! Reads operations from the cases.

use crate::history::{Answer, Moment, Operation, Read, Request};
use katakv_client::client::{
    AckLevel, Bytes, ClusterId, Condition, Cursor, EntryId, Epoch, Error, Fate, GetResponse, Index,
    LostRange, NodeId, Op, Partition, ScanResponse, Transaction, Versioned, WriteResponse, put_with_ttl,
};
use std::time::Duration;

const TTL: Duration = Duration::from_secs(2);
const SLOW: Duration = Duration::from_secs(1);
const NODE: NodeId = NodeId(1);

/// Reads an operation, which takes no time unless it says so.
pub fn operation(number: usize, text: &str) -> Operation {
    let words: Vec<&str> = text.split(' ').collect();
    let session = words[0].parse().unwrap_or(9);
    let (request, answer) = request(&words[1..]);
    let moment = |order| Moment {
        order,
        time: Duration::from_secs(number as u64),
    };
    let began = moment(2 * number as u64);
    let mut ended = answer.is_some().then(|| moment(began.order + 1));
    if let Some(ended) = ended.as_mut().filter(|_| text.ends_with("slowly")) {
        ended.time += SLOW;
    }
    Operation {
        number,
        client: session,
        session,
        began,
        ended,
        request,
        answer,
    }
}

fn request(words: &[&str]) -> (Request, Option<Result<Answer, Error>>) {
    let (key, partition) = (Bytes::from("k"), Partition::of_key(b"k"));
    let write = |ops: Op, level, answer| {
        (
            Request::Write {
                transaction: ops.into(),
                level,
            },
            written(answer),
        )
    };
    let get = |read, answer| {
        (
            Request::Get {
                key: "k".into(),
                read,
            },
            Some(answer),
        )
    };
    let value = |value: Option<&str>, version, at| {
        Ok(Answer::Value(GetResponse {
            value: value.map(Bytes::from),
            version,
            expires_ms: None,
            at: id(at),
            node: NODE,
        }))
    };
    let read = |name| match name {
        "get" => Read::Session,
        "linearizable" => Read::Linearizable,
        _ => Read::Stale,
    };
    match *words {
        [] => (Request::Confirm, Some(Ok(Answer::Confirmed(Vec::new())))),
        ["put", value, name, ref answer @ ..] => {
            let value = value.into();
            write(Op::Put { key, value }, level(name), answer)
        }
        ["ttl", value, ref answer @ ..] => {
            write(put_with_ttl(key, value.into(), TTL), AckLevel::Quorum, answer)
        }
        ["beside", value, ref answer @ ..] => write(
            Op::Put {
                key: beside(),
                value: value.into(),
            },
            AckLevel::Quorum,
            answer,
        ),
        ["delete", ref answer @ ..] => write(Op::Delete { key }, AckLevel::Quorum, answer),
        ["add", by, ref answer @ ..] => write(
            Op::Increment {
                key,
                by: by.parse().unwrap(),
            },
            AckLevel::Quorum,
            answer,
        ),
        ["extend", value, ref answer @ ..] => write(
            Op::Extend {
                key,
                value: value.into(),
            },
            AckLevel::Quorum,
            answer,
        ),
        ["cas", version, value, ref answer @ ..] => {
            let conditions = vec![Condition {
                key: key.clone(),
                version: Some(id(version)),
            }];
            let transaction = Transaction {
                conditions,
                ops: vec![Op::Put {
                    key,
                    value: value.into(),
                }],
            };
            (
                Request::Write {
                    transaction,
                    level: AckLevel::Quorum,
                },
                written(answer),
            )
        }
        [name, "LOST", at] => get(
            read(name),
            Err(Error::Lost {
                partition,
                range: range(at),
            }),
        ),
        [name, "-", "at", at] => get(read(name), value(None, None, at)),
        [name, found, version, "at", at] if name != "page" => {
            get(read(name), value(Some(found), Some(id(version)), at))
        }
        ["page", ref parts @ .., "at", at] => page(parts, id(at)),
        ["ask", ..] => {
            let within = SLOW / 2;
            (
                Request::AskLeader { partition, within },
                Some(value(None, None, "e1:1")),
            )
        }
        ["fate", at, fate] => {
            let fate = if fate == "committed" {
                Fate::Committed
            } else {
                Fate::Truncated
            };
            (
                Request::Fate {
                    partition,
                    at: id(at),
                },
                Some(Ok(Answer::Fate(fate))),
            )
        }
        ["await", at, ref name @ ..] => (
            Request::AwaitLevel {
                partition,
                at: id(at),
                level: level(name.first().unwrap_or(&"quorum")),
            },
            written(&[at]),
        ),
        ["elsewhere", at] => {
            let (key, read) = ("a".into(), Read::Session);
            (Request::Get { key, read }, Some(value(None, None, at)))
        }
        ["merge", other] => {
            let request = Request::Merge {
                other: other.parse().unwrap(),
                token: String::new(),
            };
            (request, Some(Ok(Answer::Merged)))
        }
        ["quarantine", ref kept @ ..] => {
            let kept = kept.iter().map(|at| id(at)).collect();
            let request = Request::Quarantine {
                node: NODE,
                partition,
            };
            (request, Some(Ok(Answer::Quarantine(kept))))
        }
        ["confirm", ref lost @ ..] => {
            let lost = lost.iter().map(|at| (partition, range(at))).collect();
            (Request::Confirm, Some(Ok(Answer::Confirmed(lost))))
        }
        _ => panic!("{words:?}"),
    }
}

/// A page of a scan: rows like `k=a@e1:3`, and where it begins and ends.
fn page(parts: &[&str], at: EntryId) -> (Request, Option<Result<Answer, Error>>) {
    let partition = Partition::of_key(b"k");
    let cursor = |partition, after: Option<&str>, at| Cursor {
        history: ClusterId(1).into(),
        partition,
        after: after.map(Bytes::from),
        at,
    };
    let (mut items, mut next, mut begin) = (Vec::new(), None, cursor(partition, None, EntryId::ZERO));
    let (mut prefix, mut keys_max) = ("", 9);
    for part in parts {
        match part.split_once(':') {
            Some(("after", key)) => begin.after = Some(key.into()),
            Some(("seen", seen)) => begin.at = id(seen),
            Some(("prefix", text)) => prefix = text,
            Some(("max", max)) => keys_max = max.parse().unwrap(),
            Some(("until", key)) => next = Some(cursor(partition, Some(key), at)),
            Some(("next", further)) => {
                let further: u8 = further.parse().unwrap();
                next = Some(cursor(Partition(partition.0 + further), None, at));
            }
            _ => {
                let (key, found) = part.split_once('=').unwrap();
                let (value, version) = found.split_once('@').unwrap();
                let (value, version) = (value.into(), id(version));
                let key = if key == "k" { key.into() } else { beside() };
                items.push((key, Versioned { value, version }));
            }
        }
    }
    let page = ScanResponse {
        items,
        partition,
        at,
        node: NODE,
        next,
    };
    let request = Request::Scan {
        prefix: prefix.into(),
        cursor: Some(begin),
        keys_max,
    };
    (request, Some(Ok(Answer::Page(page))))
}

fn written(answer: &[&str]) -> Option<Result<Answer, Error>> {
    let attempts = String::new();
    Some(match *answer {
        ["unavailable"] => Err(Error::unanswered(attempts, false)),
        ["unknown"] => return None,
        ["conflict", at, version] => Err(Error::Conflict {
            at: id(at),
            condition: 0,
            version: Some(id(version)),
        }),
        ["stepped-down", at] => Err(Error::OutcomeUnknown {
            attempts,
            at: Some(id(at)),
        }),
        [at, ref value @ ..] => {
            let value = value.first().map(|value| value.parse().unwrap());
            Ok(Answer::Written(WriteResponse {
                at: id(at),
                copies: 2,
                node: NODE,
                value,
            }))
        }
        [] => panic!("a write has an answer"),
    })
}

fn level(name: &str) -> AckLevel {
    match name {
        "leader" => AckLevel::Leader,
        "quorum" => AckLevel::Quorum,
        _ => AckLevel::All,
    }
}

fn beside() -> Bytes {
    "l{k}".into()
}

/// Reads `e1:3`.
fn id(text: &str) -> EntryId {
    let (epoch, index) = text
        .strip_prefix('e')
        .and_then(|text| text.split_once(':'))
        .unwrap();
    EntryId::new(Epoch(epoch.parse().unwrap()), Index(index.parse().unwrap()))
}

fn range(at: &str) -> LostRange {
    let EntryId { epoch, index } = id(at);
    LostRange {
        epoch,
        first: index,
        last: index,
    }
}
