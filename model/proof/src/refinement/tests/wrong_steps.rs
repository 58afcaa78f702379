//! For each kind of fact, a step that claims one without grounds fails, and at that step.
//!
//! A search would notice most of these later, by a property or in another step. So it does not show that each check is there.
//! Here a replica takes a correct step, which refines the protocol. One thing about the step is then changed.

mod fields;

use super::*;
use crate::refinement::view::Leadership;
use katakv_core::{AckLevel, Bytes, Fate, Op, Outcome, Request, RequestBody};

const PEER: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);

/// A step as the check gets it.
struct Seen {
    before: View,
    input: Input,
    after: View,
    effects: Vec<Effect>,
}

impl Seen {
    fn of(mut replica: Replica, input: Input) -> Seen {
        let (before, mut effects) = (replica.view(), Vec::new());
        step(&Correct, &mut replica.node, input.clone(), &mut effects);
        let after = replica.view();
        Seen {
            before,
            input,
            after,
            effects,
        }
    }

    fn checked(&self) -> Result<Vec<&'static str>, String> {
        let cause = Cause {
            input: Some(&self.input),
            synced: &[],
        };
        check_if_covered(&self.before, cause, &self.after, &self.effects).expect("the proof covers it")
    }

    fn sends(&mut self, to: NodeId, message: Message) {
        self.effects.push(Effect::Send { to, message });
    }

    fn replies(&mut self, reply: Reply) {
        let request = RequestId(7);
        self.effects.push(Effect::Reply { request, reply });
    }

    fn leadership(&mut self) -> &mut Leadership {
        self.after.leadership.as_mut().expect("it leads")
    }

    fn received(&mut self) -> (&mut NodeId, &mut Message) {
        let Input::Receive { from, message } = &mut self.input else {
            panic!("it has received nothing");
        };
        (from, message)
    }
}

fn from_peer(message: Message) -> Input {
    Input::Receive { from: PEER, message }
}

fn request(body: RequestBody) -> Input {
    let id = RequestId(7);
    Input::Requests(vec![Request { id, body }])
}

/// A step that changes nothing.
fn idle(replica: Replica) -> Seen {
    Seen::of(replica, Input::Connected { peer: PEER })
}

/// It follows in e3, has `e1:1 e2:2 e2:3 e3:4` in memory and none of it on its disk, and has committed index 2.
fn unsynced_follower() -> Replica {
    let mut replica = Replica::new(Record::default());
    replica.follow(2);
    replica
}

fn follower() -> Replica {
    let mut replica = unsynced_follower();
    replica.sync();
    replica
}

/// It campaigns in e4.
fn candidate() -> Replica {
    let mut replica = follower();
    replica.step(&Input::Timeout(Timer::Election), &[]);
    replica.sync();
    replica
}

/// It leads e4, and has committed its barrier `e4:5` with its peer. The write `e4:6` is on its own disk.
fn leader() -> Replica {
    let mut replica = candidate();
    replica.receive(Message::Vote { epoch: Epoch(4) });
    replica.sync();
    replica.receive(appended(4, 5));
    let (op, level) = (
        Op::Delete {
            key: Bytes::from("k"),
        },
        AckLevel::Quorum,
    );
    replica.step(&request(RequestBody::Write { op, level }), &[]);
    replica.sync();
    replica
}

fn linearizable_read() -> Input {
    request(RequestBody::LinearizableRead {
        key: Bytes::from("k"),
    })
}

/// The same, and a linearizable read waits for round 1.
fn reading_leader() -> Replica {
    let mut replica = leader();
    replica.step(&linearizable_read(), &[]);
    replica
}

fn appended(epoch: u64, matched: u64) -> Message {
    let (epoch, matched) = (Epoch(epoch), Index(matched));
    Message::Appended { epoch, matched }
}

fn heartbeat(epoch: u64, prev: EntryId, commit: u64) -> Message {
    Message::Append {
        epoch: Epoch(epoch),
        prev,
        commit: Index(commit),
        entries: Vec::new().into(),
        durable: Index::ZERO,
    }
}

fn asks(epoch: u64, last: EntryId) -> Message {
    let epoch = Epoch(epoch);
    Message::RequestVote { epoch, last }
}

fn vote(epoch: u64) -> Message {
    Message::Vote { epoch: Epoch(epoch) }
}

fn confirmed(epoch: u64, round: u64) -> Message {
    let epoch = Epoch(epoch);
    Message::Confirmed { epoch, round }
}

fn value(at: EntryId) -> Reply {
    Reply::value(&MemStore::default(), &Bytes::from("k"), at)
}

/// The correct step refines the protocol. After `change` it does not, and the reason has these `words`.
#[track_caller]
fn fails(mut step: Seen, change: impl FnOnce(&mut Seen), words: &str) {
    assert_eq!(step.checked().err(), None);
    change(&mut step);
    let why = step.checked().expect_err(words);
    assert!(why.contains(words), "{why}");
}

#[test]
fn requested() {
    fails(
        idle(candidate()),
        |it| it.sends(PEER, asks(4, id(4, 9))),
        "requested",
    );
    fails(
        idle(candidate()),
        |it| it.sends(PEER, asks(5, id(3, 4))),
        "requested",
    );
    fails(
        idle(follower()),
        |it| it.sends(PEER, asks(3, id(3, 4))),
        "request",
    );
    let asked = || Seen::of(follower(), from_peer(asks(4, id(3, 4))));
    fails(asked(), |it| *it.received().0 = OTHER, "requested");
    fails(asked(), |it| *it.received().1 = asks(5, id(3, 4)), "requested");
}

#[test]
fn voted() {
    fails(idle(follower()), |it| it.sends(PEER, vote(3)), "vote");
    let counts = |it: &mut Seen| it.after.votes.iter_mut().for_each(|votes| votes.push(PEER));
    fails(idle(candidate()), counts, "counts a vote");
    let elected = |message| Seen::of(candidate(), from_peer(message));
    fails(elected(vote(4)), |it| *it.received().1 = vote(3), "voted");
    let for_log = |last| Message::VoteFor {
        epoch: Epoch(4),
        last,
    };
    fails(
        elected(for_log(id(3, 4))),
        |it| *it.received().1 = for_log(id(2, 3)),
        "voted",
    );
    let asked = Seen::of(follower(), from_peer(asks(4, id(3, 4))));
    fails(asked, |it| it.after.favours[0].1 = Some(id(3, 9)), "favoured");
}

#[test]
fn offered_and_led() {
    fails(
        idle(follower()),
        |it| it.sends(PEER, heartbeat(3, id(3, 4), 0)),
        "offered",
    );
    fails(
        idle(leader()),
        |it| it.sends(PEER, heartbeat(3, id(3, 4), 0)),
        "offered",
    );
    fails(
        idle(leader()),
        |it| it.sends(PEER, heartbeat(4, id(3, 5), 0)),
        "no part of its log",
    );
    fails(
        idle(follower()),
        |it| it.after.held = Some(Index(4)),
        "holds an acknowledgement",
    );
    let offered = Seen::of(follower(), from_peer(heartbeat(3, id(2, 3), 2)));
    fails(offered, |it| it.sends(PEER, appended(3, 4)), "offered");
    // An acknowledgement that is held stands for an offer. It does not make its holder the leader.
    fails(
        idle(unsynced_follower()),
        |it| it.sends(PEER, heartbeat(3, id(3, 4), 0)),
        "or an earlier one",
    );
}

#[test]
fn acknowledged() {
    fails(
        idle(unsynced_follower()),
        |it| it.sends(PEER, appended(3, 4)),
        "acknowledge",
    );
    let offered = Seen::of(follower(), from_peer(heartbeat(3, id(3, 4), 2)));
    fails(offered, |it| it.sends(PEER, appended(2, 4)), "acknowledged");
    fails(
        idle(leader()),
        |it| it.leadership().followers[0].1 = Index(6),
        "counts a copy",
    );
    fails(
        idle(leader()),
        |it| it.leadership().followers[1].1 = Index(5),
        "counts a copy",
    );
    let commits = || Seen::of(leader(), from_peer(appended(4, 6)));
    fails(commits(), |it| *it.received().1 = appended(4, 5), "acknowledged");
    fails(commits(), |it| *it.received().1 = appended(3, 6), "acknowledged");
    fails(commits(), |it| *it.received().0 = OTHER, "counts a copy");
}

#[test]
fn committed() {
    fails(idle(follower()), |it| it.after.commit = Index(3), "commits");
    fails(idle(follower()), |it| it.after.applied = id(2, 3), "applies");
    fails(idle(leader()), |it| it.after.commit = Index(6), "acknowledged");
    fails(
        idle(leader()),
        |it| it.sends(PEER, heartbeat(4, id(4, 6), 6)),
        "committed",
    );
    let told = || Seen::of(follower(), from_peer(heartbeat(3, id(3, 4), 4)));
    fails(
        told(),
        |it| *it.received().1 = heartbeat(3, id(3, 4), 3),
        "commits",
    );
    let matches_less = |it: &mut Seen| {
        *it.received().1 = heartbeat(3, id(2, 3), 4);
        it.effects.clear();
    };
    fails(told(), matches_less, "commits");
}

#[test]
fn what_clients_are_told() {
    let written = |at| Reply::Written {
        at,
        copies: 2,
        outcome: Outcome::Done,
    };
    fails(idle(leader()), |it| it.replies(written(id(4, 6))), "committed");
    let (op, level) = (
        Op::Delete {
            key: Bytes::from("k"),
        },
        AckLevel::Leader,
    );
    let at_leader = Seen::of(leader(), request(RequestBody::Write { op, level }));
    fails(at_leader, |it| it.replies(written(id(4, 9))), "not in its log");
    let fate = |at, fate| Reply::Fate { at, fate, lost: None };
    fails(
        idle(follower()),
        |it| it.replies(fate(id(2, 3), Fate::Committed)),
        "committed",
    );
    fails(
        idle(follower()),
        |it| it.replies(fate(id(2, 3), Fate::Truncated)),
        "lose",
    );
    let stale = Reply::StaleValue {
        value: None,
        version: None,
        at: id(2, 3),
        lag: 0,
        leader: None,
    };
    fails(idle(follower()), |it| it.replies(stale), "committed");
    let read = |seen| {
        Seen::of(
            follower(),
            request(RequestBody::Read {
                key: Bytes::from("k"),
                seen,
            }),
        )
    };
    fails(read(id(2, 3)), |it| it.replies(value(id(2, 2))), "read");
    fails(read(id(1, 1)), |it| it.replies(value(id(2, 3))), "read");
}

#[test]
fn begun_asked_and_confirmed() {
    let confirm = |round| Message::Confirm {
        epoch: Epoch(4),
        round,
    };
    fails(idle(leader()), |it| it.sends(PEER, confirm(1)), "begun");
    fails(idle(reading_leader()), |it| it.sends(PEER, confirm(2)), "begun");
    fails(idle(follower()), |it| it.sends(PEER, confirmed(3, 1)), "begun");
    let asked = Seen::of(
        follower(),
        from_peer(Message::Confirm {
            epoch: Epoch(3),
            round: 1,
        }),
    );
    fails(asked, |it| it.sends(PEER, confirmed(3, 2)), "begun");
    let arrives = Seen::of(leader(), linearizable_read());
    fails(
        arrives,
        |it| it.leadership().reads[0].2 = Index(4),
        "lets a read wait",
    );
    fails(
        idle(reading_leader()),
        |it| it.leadership().followers[0].2 = 1,
        "counts a confirmation",
    );
    fails(
        idle(reading_leader()),
        |it| it.replies(value(id(4, 5))),
        "confirmed",
    );
    fails(
        idle(leader()),
        |it| it.replies(value(id(4, 5))),
        "waited for no round",
    );
    let answers = || Seen::of(reading_leader(), from_peer(confirmed(4, 1)));
    fails(answers(), |it| *it.received().1 = confirmed(4, 0), "confirmed");
    fails(answers(), |it| *it.received().1 = confirmed(3, 1), "confirmed");
    let counts_another = |it: &mut Seen| {
        it.input = from_peer(confirmed(4, 1));
        it.leadership().followers[1].2 = 1;
    };
    fails(idle(reading_leader()), counts_another, "counts a confirmation");
    fails(answers(), |it| it.replies(value(id(3, 4))), "answer");
}

#[test]
fn what_is_recorded_and_what_is_kept() {
    let forgets = |it: &mut Seen| it.effects.retain(|effect| !matches!(effect, Effect::Persist(_)));
    let asked = || Seen::of(follower(), from_peer(asks(4, id(3, 4))));
    fails(asked(), forgets, "persists another epoch");
    let forgets_its_vote = |it: &mut Seen| {
        for effect in &mut it.effects {
            if let Effect::Persist(Record { hard: Some(hard), .. }) = effect {
                hard.vote = None;
            }
        }
    };
    fails(asked(), forgets_its_vote, "persists another vote");
    let (op, level) = (
        Op::Delete {
            key: Bytes::from("k"),
        },
        AckLevel::Quorum,
    );
    fails(
        Seen::of(leader(), request(RequestBody::Write { op, level })),
        forgets,
        "persists another log",
    );
    fails(
        idle(unsynced_follower()),
        |it| it.after.disk_log = it.after.log.clone(),
        "on its disk",
    );
    fails(
        idle(unsynced_follower()),
        |it| it.after.disk.epoch = Epoch(3),
        "its synced epoch",
    );
    fails(
        idle(leader()),
        |it| it.after.group.entry = id(2, 2),
        "another group",
    );
}
