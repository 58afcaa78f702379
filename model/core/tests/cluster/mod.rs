//! Three replicas in memory, their disks, and the network between them.
//!
//! Nothing happens by itself: a test delivers the messages and syncs the records. After each step, the
//! cluster asserts what no step may break.

mod store;

use katakv_core::*;
use std::collections::{BTreeMap, VecDeque};
pub use store::FallibleStore;

/// The members of every test.
pub const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

/// One replica with its disk.
pub struct Replica {
    pub node: Node<MemLog, FallibleStore>,
    /// Records that survive every crash.
    pub synced: Vec<Record>,
    /// Later records. A crash keeps any prefix of them.
    pub in_flight: VecDeque<Record>,
    /// The store's own disk. It has at least the entries that the log has dropped.
    pub flushed: MemStore,
}

impl Replica {
    /// With an empty disk.
    pub fn new(config: Config) -> Replica {
        Replica {
            node: restart(config, &[], MemStore::default()),
            synced: Vec::new(),
            in_flight: VecDeque::new(),
            flushed: MemStore::default(),
        }
    }
}

/// A message in the network.
#[derive(Clone, Debug)]
pub struct Envelope {
    pub from: NodeId,
    pub to: NodeId,
    pub message: Message,
}

/// The three replicas and their network.
pub struct Cluster {
    /// By id. After the members there may be joining replicas.
    pub replicas: Vec<Replica>,
    /// In the order in which they were sent.
    pub network: Vec<Envelope>,
    /// The last start id, once replicas take part in moves.
    pub start_id: Option<u64>,
    leaders: BTreeMap<Epoch, NodeId>,
    applied: Vec<Entry>,
    /// The data after each applied entry, from the first replica that had it.
    stores: BTreeMap<EntryId, StoreData>,
}

impl Cluster {
    /// Three replicas with empty disks.
    pub fn new(limits: Limits) -> Cluster {
        let mut cluster = Cluster {
            replicas: MEMBERS
                .map(|id| Replica::new(Config::new(id, MEMBERS, limits)))
                .into(),
            network: Vec::new(),
            start_id: None,
            leaders: BTreeMap::new(),
            applied: Vec::new(),
            stores: BTreeMap::new(),
        };
        // Nobody has promised anything yet.
        for at in MEMBERS.into_iter().filter(|_| limits.recall_attempts > 0) {
            for from in cluster.replica(at).node.config().peers {
                let (epoch, claim, last) = (Epoch::ZERO, PeerClaim::default(), EntryId::ZERO);
                let message = Message::Promised { epoch, claim, last };
                cluster.step(at, Input::Receive { from, message });
            }
        }
        cluster
    }

    pub fn replica(&self, id: NodeId) -> &Replica {
        &self.replicas[usize::from(id.0)]
    }

    /// One step of `at`. Its record goes to its disk, its messages into the network.
    pub fn step(&mut self, at: NodeId, input: Input) -> Vec<Effect> {
        let replica = &mut self.replicas[usize::from(at.0)];
        if let Input::Synced(count) = input {
            replica.synced.extend(replica.in_flight.drain(..count as usize));
        }
        if let Input::Compact { .. } = input {
            replica.flushed = replica.node.store().intact.clone();
        }
        let mut effects = Vec::new();
        step(&Correct, &mut replica.node, input, &mut effects);
        assert_record_first(&effects);
        for effect in &effects {
            match effect {
                Effect::Persist(record) => replica.in_flight.push_back(record.clone()),
                Effect::Send { to, message } => self.network.push(Envelope {
                    from: at,
                    to: *to,
                    message: message.clone(),
                }),
                Effect::Reply { .. } | Effect::Arm(_) => {}
            }
        }
        assert_reports(&replica.node);
        assert_held(&replica.node);
        self.assert_agreement(at);
        effects
    }

    /// `at` crashes and restarts. The `keep` oldest records in flight survive. The store survives, or only
    /// what its own disk has, if `store_lags`.
    pub fn crash(&mut self, at: NodeId, keep: usize, store_lags: bool) {
        let replica = &mut self.replicas[usize::from(at.0)];
        replica.in_flight.truncate(keep);
        replica.synced.extend(replica.in_flight.drain(..));
        let store = if store_lags {
            replica.flushed.clone()
        } else {
            replica.node.store().intact.clone()
        };
        replica.node = restart(*replica.node.config(), &replica.synced, store);
        self.connect(at);
    }

    /// `at` has restarted, and connects to its peers. Nothing more arrives on its old connections: the protocol
    /// needs that for the rollback check.
    pub fn connect(&mut self, at: NodeId) {
        if self.replica(at).node.config().limits.recall_attempts > 0 {
            self.network.retain(|envelope| envelope.from != at);
        }
        if let Some(last) = &mut self.start_id {
            *last += 1000;
            let start_id = *last;
            self.step(at, Input::Start(StartFact::Allow { start_id }));
        }
        for peer in self.replica(at).node.peers() {
            self.step(at, Input::Connected { peer });
        }
    }

    /// `at` loses its disk, and restarts with an empty one as a learner.
    pub fn lose(&mut self, at: NodeId, rebuild_id: u64) {
        let replica = &mut self.replicas[usize::from(at.0)];
        let record = rebuild(rebuild_id);
        *replica = Replica {
            node: restart(
                *replica.node.config(),
                std::slice::from_ref(&record),
                MemStore::default(),
            ),
            synced: vec![record],
            in_flight: VecDeque::new(),
            flushed: MemStore::default(),
        };
        self.connect(at);
    }

    /// An epoch has one leader, and all replicas apply the same entries with the same result.
    fn assert_agreement(&mut self, at: NodeId) {
        let node = &self.replicas[usize::from(at.0)].node;
        for index in (1..=node.applied().index.0).map(Index) {
            let known = self.applied.get(index.previous().0 as usize);
            match (known, node.log().entry(index)) {
                (Some(known), Some(entry)) => assert_eq!(known, entry, "replicas apply the same entries"),
                (None, Some(entry)) => {
                    let is_retry =
                        |old: &Entry| write_id(entry).is_some() && write_id(old) == write_id(entry);
                    assert!(
                        !self.applied.iter().any(is_retry),
                        "an idempotent write is applied once"
                    );
                    self.applied.push(entry.clone());
                }
                (Some(known), None) => {
                    let epoch = node.log().epoch_at(index);
                    assert_eq!(epoch, Some(known.id.epoch), "the epoch history is kept");
                }
                (None, None) => panic!("{index} is compacted before any replica has applied it"),
            }
        }
        let data = node.store().intact.contents();
        let known = self.stores.entry(node.applied()).or_insert_with(|| data.clone());
        assert_eq!(known, data, "the same entries lead to the same data");
        if node.leader() == Some(at) {
            let known = *self.leaders.entry(node.epoch()).or_insert(at);
            assert_eq!(known, at, "{} has one leader", node.epoch());
        }
    }
}

/// Client and number of an idempotent write.
fn write_id(entry: &Entry) -> Option<(EntryId, u64)> {
    match &entry.payload {
        Payload::Idempotent(write) => Some((write.write_id.client, write.write_id.seq)),
        _ => None,
    }
}

/// The replica that restarts with these records on its disk.
pub fn restart(config: Config, records: &[Record], store: MemStore) -> Node<MemLog, FallibleStore> {
    let (records, store) = (records.iter().cloned(), FallibleStore::new(store));
    recover(config, records, MemLog::default(), store, &mut Vec::new())
        .expect("what a step persisted can be recovered")
}

/// What a replica tells its caller fits the rest of its state.
fn assert_reports(node: &Node<MemLog, FallibleStore>) {
    let leads = node.leader() == Some(node.id());
    assert_eq!(node.reached_to(AckLevel::Quorum), leads.then_some(node.commit()));
    let lacks_its_beginning = node.applied().index < node.log().compacted().index;
    assert_eq!(
        node.staged().is_some(),
        lacks_its_beginning,
        "a snapshot is kept until it is installed"
    );
    assert_eq!(&node.store().intact.contents().data, node.store().intact.data());
}

/// A step makes at most one record, and it comes before the messages.
fn assert_record_first(effects: &[Effect]) {
    let persists: Vec<usize> = places(effects, |effect| matches!(effect, Effect::Persist(_)));
    let sends: Vec<usize> = places(effects, |effect| matches!(effect, Effect::Send { .. }));
    assert!(persists.len() <= 1, "a step makes one record: {effects:?}");
    if let (Some(persist), Some(send)) = (persists.first(), sends.first()) {
        assert!(
            persist < send,
            "the record comes before the messages: {effects:?}"
        );
    }
}

fn places(effects: &[Effect], is: impl Fn(&Effect) -> bool) -> Vec<usize> {
    (0..effects.len()).filter(|place| is(&effects[*place])).collect()
}

/// All that is held is a message to a peer, except a candidate's own vote.
fn assert_held(node: &Node<MemLog, FallibleStore>) {
    let own_vote = matches!(node.role(), Role::Candidate { votes } if !votes.contains(&node.id()));
    let to_peers = node.held_messages().filter(|(to, _)| *to != node.id());
    let others = node.held_effects() - to_peers.count();
    assert!(others == 0 || others == 1 && (own_vote || node.leader() == Some(node.id())));
}
