//! What clients may be told together, and what not.

use super::*;
use crate::guarantees::action::Write;
use crate::guarantees::answer::Answer;
use crate::guarantees::checker::{BadAnswer, Checker, PutVectorClock};
use crate::guarantees::offers::{Offers, Reads, Setup};
use crate::guarantees::violation::Guarantee::{
    self, Agreement, Durability, Linearizable, OneLeader, Sessions,
};
use crate::lines::Level::{self, All, Leader, Quorum};
use std::sync::Arc;

/// The step of every put here, all of which go to n0.
const STEP: usize = 5;

struct History {
    checker: Checker,
    durable: [PutVectorClock; 5],
    /// The first bad answer. One without a guarantee is a reply that makes no sense.
    bad_answer: Option<(Option<Guarantee>, String)>,
}

fn history() -> History {
    history_with(Offers::default(), &[])
}

fn history_with(offers: Offers, without: &[Guarantee]) -> History {
    let setup = Setup::plain(&offers, without);
    History {
        checker: Checker::new(&Arc::new(setup)),
        durable: [[STEP, 0, 0, 0, 0]; 5],
        bad_answer: None,
    }
}

fn at([epoch, index]: [u64; 2]) -> Value {
    json!({"epoch": epoch, "index": index})
}

impl History {
    fn says(mut self, node: u8, mut answer: Value) -> History {
        assert_eq!(self.bad_answer, None, "too early");
        answer["seq"] = 0.into();
        let answer = Answer::parse(answer.to_string().as_bytes(), 0, false).unwrap();
        self.bad_answer = self
            .checker
            .check(node, &answer, &self.durable)
            .err()
            .map(|bad_answer| match bad_answer {
                BadAnswer::Breaks(guarantee, why) => (Some(guarantee), why),
                BadAnswer::Senseless(why) => (None, why),
            });
        self
    }

    fn leads(self, node: u8, epoch: u64) -> History {
        self.says(node, json!({"leads": epoch}))
    }

    fn put(mut self, id: u16, key: &str, level: Level) -> History {
        let key = key.to_owned();
        self.checker.issue_puts(0, STEP, &[Write { id, key, level }]);
        self
    }

    fn acknowledged(self, id: u16, position: [u64; 2]) -> History {
        self.says(
            0,
            json!({"replies": [{"id": id, "type": "written", "at": at(position)}]}),
        )
    }

    /// A write of the key `k`.
    fn written(self, id: u16, level: Level, position: [u64; 2]) -> History {
        self.put(id, "k", level).acknowledged(id, position)
    }

    fn gets(&mut self, node: u8, key: Option<&str>) -> Vec<Value> {
        serde_json::from_str(&format!("[{}]", self.checker.issue_gets(node, key))).unwrap()
    }

    /// `node` answers a get of `k` by the session that has `seen` this position.
    fn answers(mut self, node: u8, seen: [u64; 2], mut reply: Value) -> History {
        let gets = self.gets(node, Some("k"));
        reply["id"] = gets.iter().find(|get| get["seen"] == at(seen)).unwrap()["id"].clone();
        self.says(node, json!({"replies": [reply]}))
    }

    fn session_reads(self, node: u8, seen: [u64; 2], value: Option<&str>, position: [u64; 2]) -> History {
        self.answers(
            node,
            seen,
            json!({"type": "value", "value": value, "at": at(position)}),
        )
    }

    fn shows(self, node: u8, value: Option<&str>, index: u64) -> History {
        self.session_reads(node, [0, 0], value, [9, index])
    }

    fn lost(self, node: u8, seen: [u64; 2]) -> History {
        self.answers(node, seen, json!({"type": "lost"}))
    }

    #[track_caller]
    fn breaks(self, guarantee: impl Into<Option<Guarantee>>, words: &str) {
        let (found, why) = self.bad_answer.expect("no answer is bad");
        assert!(
            found == guarantee.into() && why.contains(words),
            "{found:?}: {why}"
        );
    }

    #[track_caller]
    fn passes(self) {
        assert_eq!(self.bad_answer, None);
    }
}

#[test]
fn an_epoch_has_one_leader() {
    let led = || history().leads(0, 1).leads(0, 1).leads(1, 2);
    led().leads(2, 3).passes();
    led()
        .leads(2, 1)
        .breaks(OneLeader, "n2 says that it leads epoch 1, and n0");
    history_with(Offers::default(), &[OneLeader])
        .leads(0, 1)
        .leads(1, 1)
        .passes();
    assert_eq!(led().checker.checked, [2, 0, 0, 0, 0, 0]);
}

#[test]
fn a_linearizable_read_shows_what_any_client_was_told_before_it_began() {
    let first = || {
        let offers = Offers {
            reads: Reads::Linearizable,
            ..Offers::default()
        };
        history_with(offers, &[]).written(1, Quorum, [1, 1])
    };
    first()
        .shows(1, None, 0)
        .breaks(Linearizable, "Then a client reads the key, and n1 shows no value");
    first()
        .written(2, Leader, [1, 2])
        .shows(1, Some("v1"), 1)
        .passes();
    let shown = first().put(2, "k", Quorum).shows(0, Some("v2"), 2);
    shown
        .shows(1, Some("v1"), 1)
        .breaks(Linearizable, "n0 shows v2 at index 2. Then");

    let mut history = first();
    let early = history.gets(1, Some("k")).remove(0);
    let reply = json!({"id": early["id"], "type": "value", "value": "v1", "at": at([1, 1])});
    history
        .written(2, Quorum, [1, 2])
        .says(1, json!({"replies": [reply]}))
        .passes();
}

#[test]
fn a_level_needs_so_many_disks_that_can_have_heard_of_the_write() {
    for (replicas, level, disks, words) in [
        (3, Leader, 1, "one disk. But no replica has"),
        (3, Quorum, 2, "two disks. But only n0 has"),
        (3, All, 3, "three disks. But only n0 and n1 have"),
        (4, Quorum, 3, "three disks"),
        (5, Quorum, 3, "three disks"),
        (5, All, 5, "five disks"),
    ] {
        let on = |disks: usize| {
            let offers = Offers {
                replicas: vec![replicas],
                ..Offers::default()
            };
            let mut history = history_with(offers, &[]);
            history.durable[disks..].fill([STEP - 1, 99, 99, 99, 99]);
            history.written(1, level, [1, 1])
        };
        on(disks).passes();
        on(disks - 1).breaks(Durability, words);
    }
}

#[test]
fn a_read_from_the_index_of_a_write_on_shows_it_or_a_later_one() {
    let written = || history().written(1, Quorum, [1, 2]).written(2, Quorum, [1, 4]);
    let so_far = written()
        .shows(1, None, 1)
        .shows(1, Some("v1"), 2)
        .shows(1, Some("v1"), 3);
    so_far
        .shows(2, Some("v2"), 4)
        .put(3, "k", Quorum)
        .shows(2, Some("v3"), 9)
        .passes();
    written().shows(1, None, 2).breaks(
        Durability,
        "k=v1 at level quorum as e1:2. But for that key, n1 shows no value",
    );
    written()
        .shows(1, Some("v1"), 4)
        .breaks(Durability, "n1 shows v1 at index 4");
    let read_first = history()
        .put(1, "k", All)
        .shows(1, None, 1)
        .shows(2, None, 7)
        .shows(1, None, 2);
    read_first
        .acknowledged(1, [1, 7])
        .breaks(Durability, "n2 shows no value at index 7");
}

#[test]
fn writes_may_share_an_index() {
    let batch = history().written(1, Quorum, [1, 2]).written(2, Quorum, [2, 2]);
    batch.shows(1, Some("v1"), 2).passes();
}

#[test]
fn without_reads_an_index_has_one_epoch() {
    let offers = Offers {
        reads: Reads::None,
        ..Offers::default()
    };
    let batch = || {
        history_with(offers.clone(), &[])
            .written(1, Quorum, [1, 2])
            .written(2, All, [1, 2])
    };
    batch()
        .written(3, Leader, [2, 2])
        .written(4, Quorum, [2, 3])
        .passes();
    batch()
        .written(3, Quorum, [2, 2])
        .breaks(Durability, "has replaced the other");
}

#[test]
fn a_key_has_each_value_for_one_stretch() {
    let put = || {
        history()
            .put(1, "k", Quorum)
            .put(2, "k", Quorum)
            .put(3, "other", Quorum)
    };
    put()
        .shows(0, Some("v2"), 3)
        .shows(1, Some("v1"), 4)
        .shows(2, None, 2)
        .passes();
    put()
        .shows(0, Some("v1"), 3)
        .shows(1, Some("v2"), 3)
        .breaks(Agreement, "n1 shows v2 at index 3, but n0 shows v1");
    put()
        .shows(0, Some("v1"), 3)
        .shows(1, None, 4)
        .breaks(Agreement, "but n1 shows no value at index 4");
    let around = || put().shows(0, Some("v1"), 5).shows(0, Some("v2"), 3);
    around()
        .shows(1, Some("v1"), 2)
        .breaks(Agreement, "but n0 shows v1 at index 5");
    around()
        .shows(1, Some("v2"), 6)
        .breaks(Agreement, "but n1 shows v2 at index 6");
    for invented in ["v3", "v4", "v01", ""] {
        put()
            .shows(0, Some(invented), 3)
            .breaks(Agreement, "no client has written");
    }
}

#[test]
fn level_leader_may_be_lost_only_in_a_failover() {
    let written = || history().leads(0, 1).written(1, Leader, [1, 2]);
    written()
        .leads(0, 2)
        .shows(0, None, 2)
        .breaks(Durability, "at level leader");
    written()
        .leads(0, 2)
        .lost(0, [1, 2])
        .breaks(Durability, "either the write is gone");
    written().leads(1, 2).shows(1, None, 2).lost(1, [1, 2]).passes();
    history().written(1, Leader, [1, 2]).lost(1, [1, 2]).passes();
}

#[test]
fn a_session_gets_nothing_from_before_its_write() {
    let written = || {
        history()
            .written(1, Leader, [1, 2])
            .written(2, Leader, [1, 3])
            .put(3, "k", Leader)
    };
    written().session_reads(1, [1, 3], Some("v2"), [1, 2]).passes();
    written().session_reads(1, [1, 3], Some("v3"), [1, 3]).passes();
    written()
        .session_reads(1, [1, 3], Some("v1"), [2, 3])
        .breaks(Sessions, "n1 shows v1 at index 3, without LOST");
    written()
        .session_reads(1, [1, 2], None, [1, 1])
        .breaks(Sessions, "that session reads the key");
}

#[test]
fn a_session_gets_nothing_from_before_its_read() {
    let read = || {
        history()
            .put(1, "k", Quorum)
            .shows(0, Some("v1"), 3)
            .shows(0, Some("v1"), 5)
    };
    read().session_reads(1, [9, 5], Some("v1"), [9, 2]).passes();
    read()
        .put(2, "k", Quorum)
        .session_reads(1, [9, 5], Some("v2"), [9, 6])
        .passes();
    read()
        .session_reads(1, [9, 5], None, [9, 2])
        .breaks(Sessions, "A session that has read at e9:5");
}

#[test]
fn lost_must_be_true_now_and_later() {
    let written = || history().written(1, Leader, [1, 2]);
    written()
        .lost(1, [1, 2])
        .shows(2, Some("v1"), 2)
        .breaks(Sessions, "LOST. But n2 shows v1");
    written()
        .shows(2, Some("v1"), 2)
        .lost(1, [1, 2])
        .breaks(Sessions, "n1 has said that it is LOST");
    written().lost(1, [0, 0]).breaks(Sessions, "has seen nothing");
    written()
        .shows(0, None, 1)
        .lost(1, [9, 1])
        .breaks(Sessions, "that entry is final");
    let named = |epoch: u64, first: u64| {
        let both = history().written(1, Quorum, [1, 2]).written(2, Leader, [1, 3]);
        both.answers(
            1,
            [1, 3],
            json!({"type": "lost", "epoch": epoch, "first": first, "last": 3}),
        )
    };
    named(1, 3).passes();
    named(2, 2).passes();
    named(1, 2).breaks(Durability, "k=v1");
}

#[test]
fn a_reply_must_fit_a_request() {
    history()
        .acknowledged(1, [1, 1])
        .breaks(None, "no request has the id 1");
    history()
        .put(1, "k", All)
        .says(0, json!({"replies": [{"id": 1, "type": "lost"}]}))
        .breaks(None, "is a put");
    history()
        .answers(0, [0, 0], json!({"type": "written", "at": at([1, 1])}))
        .breaks(None, "is a get");
    let again = json!({"replies": [{"id": 100_000, "type": "lost"}]});
    history().shows(0, None, 0).says(0, again).passes();
}

#[test]
fn the_latest_sessions_read_and_the_oldest_that_wait() {
    let mut history = (1..=8).fold(history(), |history, id| {
        history.written(id, Leader, [1, id.into()])
    });
    history = history.put(9, "other", Quorum).lost(0, [1, 1]).shows(0, None, 0);
    let gets = history.gets(0, None);
    let asked = gets
        .iter()
        .map(|get| format!("{}{}", get["key"].as_str().unwrap(), get["seen"]["index"]));
    assert_eq!(
        Vec::from_iter(asked),
        ["k0", "other0", "k8", "k7", "k6", "k2", "k3", "k4"]
    );
}
