mod wrong_steps;

use super::*;
use katakv_core::{
    Config, Correct, Entry, EntryId, Epoch, Index, Input, Limits, LostRange, MemLog, MemStore, Message, Node,
    NodeId, Payload, Record, Recovery, Reply, RequestId, Timer, rebuild, step,
};

fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

struct Replica {
    node: Node<MemLog, MemStore>,
    disk: Recovery<MemLog>,
    unsynced: Vec<Record>,
}

impl Replica {
    fn new(first: Record) -> Replica {
        let mut disk = Recovery::new(MemLog::default(), false);
        disk.push(first).unwrap();
        Replica::start(disk, MemStore::default())
    }

    fn start(disk: Recovery<MemLog>, store: MemStore) -> Replica {
        let limits = Limits {
            recall_attempts: 0,
            pre_vote: false,
            ..Limits::default()
        };
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), limits);
        let node = disk.clone().finish(config, store, &mut Vec::new()).unwrap();
        Replica {
            node,
            disk,
            unsynced: Vec::new(),
        }
    }

    fn view(&self) -> View {
        View::of(&self.node, &self.disk)
    }

    fn step(&mut self, input: &Input, synced: &[Record]) -> Checked {
        let (before, mut effects) = (self.view(), Vec::new());
        synced
            .iter()
            .for_each(|record| self.disk.push(record.clone()).unwrap());
        step(&Correct, &mut self.node, input.clone(), &mut effects);
        for effect in &effects {
            if let Effect::Persist(record) = effect {
                self.unsynced.push(record.clone());
            }
        }
        check_if_covered(
            &before,
            Cause {
                input: Some(input),
                synced,
            },
            &self.view(),
            &effects,
        )
    }

    fn sync(&mut self) -> Checked {
        let records = std::mem::take(&mut self.unsynced);
        self.step(&Input::Synced(records.len() as u32), &records)
    }

    fn receive(&mut self, message: Message) -> Checked {
        self.step(
            &Input::Receive {
                from: NodeId(1),
                message,
            },
            &[],
        )
    }

    /// The leader of e3 sends `e1:1 e2:2 e2:3 e3:4`. Each entry promotes the learner whose rebuild id is its
    /// index.
    fn follow(&mut self, commit: u64) -> Checked {
        let entry = |id: EntryId| Entry {
            id,
            payload: Payload::Promote {
                rebuild_id: id.index.0,
            },
        };
        self.receive(Message::Append {
            epoch: Epoch(3),
            prev: EntryId::ZERO,
            commit: Index(commit),
            entries: [id(1, 1), id(2, 2), id(2, 3), id(3, 4)]
                .map(entry)
                .to_vec()
                .into(),
            durable: Index::ZERO,
        })
    }
}

#[test]
fn no_entry_of_a_lost_range_is_committed_or_may_still_be() {
    let mut replica = Replica::new(Record::default());
    replica.follow(4);
    let (view, cause) = (
        replica.view(),
        Cause {
            input: Some(&Input::StepDown),
            synced: &[],
        },
    );
    for (epoch, first, last, is_lost) in [
        (2, 4, 1 << 40, true),
        (2, 1, 1, true),
        (2, 3, 9, false),
        (2, 1, 9, false),
        (4, 1, 4, true),
        (4, 1, 5, false),
    ] {
        let range = LostRange {
            epoch: Epoch(epoch),
            first: Index(first),
            last: Index(last),
        };
        let reply = Effect::Reply {
            request: RequestId(1),
            reply: Reply::Lost(range),
        };
        assert_eq!(check(&view, cause, &view, &[reply]).is_ok(), is_lost, "{range:?}");
    }
}

#[test]
fn a_vote_that_names_no_log_is_refined_only_before_the_first_rebuild() {
    let (epoch, last) = (Epoch(4), id(3, 4));
    for (first, vote, is_refined) in [
        (Record::default(), Message::Vote { epoch }, true),
        (rebuild(4), Message::VoteFor { epoch, last }, true),
        (rebuild(4), Message::Vote { epoch }, false),
    ] {
        let mut replica = Replica::new(first);
        replica.follow(4);
        replica.step(&Input::Timeout(Timer::Election), &[]);
        replica.sync();
        assert_eq!(
            replica.receive(vote),
            is_refined.then(|| Ok(vec!["elect", "propose"]))
        );
    }
}

#[test]
fn a_promotion_is_refined_only_if_its_record_survives() {
    let mut replica = Replica::new(rebuild(4));
    replica.follow(3);
    replica.sync();
    assert_eq!(replica.follow(4), Some(Ok(vec!["promote"])));
    let mut crashed = Replica::start(replica.disk.clone(), replica.node.store().clone());
    let crash = Cause {
        input: None,
        synced: &[],
    };
    assert_eq!(
        check_if_covered(&replica.view(), crash, &crashed.view(), &[]),
        None
    );
    assert_eq!(crashed.follow(4), None);
    assert_eq!(replica.sync(), Some(Ok(vec!["sync_promote", "acknowledge"])));
}

#[test]
fn a_rebuilt_replica_is_a_learner_with_a_new_id() {
    let before = Replica::new(rebuild(4)).view();
    let refines = |first| {
        check_rebuild(&before, &Replica::new(first).view(), &[])
            .unwrap()
            .is_ok()
    };
    assert_eq!(
        [rebuild(5), rebuild(4), Record::default()].map(refines),
        [true, false, false]
    );
}
