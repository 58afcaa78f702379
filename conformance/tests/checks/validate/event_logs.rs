//! Event logs of nodes that follow a trace of the model: as `katakv serve --record` would leave them, but
//! without a network or a clock. So a test knows each event.

use katakv_codec as codec;
use katakv_core::{
    AckLevel, Base, Effect, EntryId, Input, Log, MemLog, MemStore, Membership, Message, Node, NodeId,
    Partition, REPLICAS, Request, RequestBody, RequestId, SnapshotData, Timer, rebuild, recover, stored,
};
use katakv_model_actors::{Action, Cluster, Disks, Replica, State, StoreAfterCrash, Transition};
use katakv_model_process::panic_guard::guard_panic;
use katakv_model_trace::Trace;
use katakv_node::event_log::{Checksum, End, Event, EventLogWriter};
use katakv_wire::wire::ClusterId;
use std::path::Path;

/// The events of three nodes, by node and start.
#[derive(Clone)]
pub struct EventLogs(pub [Vec<Vec<Event>>; REPLICAS]);

/// The partition of the trace. The others stay empty.
pub const PARTITION: Partition = Partition(4);

/// The first request that is no step of the trace.
pub const QUESTIONS: RequestId = RequestId(1 << 40);

/// How many steps a cluster gets to decide what was begun.
const SETTLING_STEPS: usize = 60;

const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

impl EventLogs {
    pub fn of(trace: &Trace) -> EventLogs {
        EventLogs::under(&trace.cluster().unwrap(), trace)
    }

    /// The same, with other rules than the trace names.
    pub fn under(cluster: &Cluster, trace: &Trace) -> EventLogs {
        let (mut event_logs, state) = EventLogs::until(cluster, trace);
        event_logs.query_all_replicas(cluster, &state);
        event_logs.stop();
        event_logs
    }

    /// The same, but at the end each node crashes twice and restarts: first it loses nothing, then its whole
    /// store, which its log restores.
    pub fn of_restarted(trace: &Trace) -> EventLogs {
        let cluster = trace.cluster().unwrap();
        let (mut event_logs, mut state) = EventLogs::until(&cluster, trace);
        event_logs.query_all_replicas(&cluster, &state);
        for node in MEMBERS {
            for store in [StoreAfterCrash::Kept, StoreAfterCrash::Lost] {
                let of = state.replica(node).disk().unsynced().len() as u8;
                let crash = Action::Crash {
                    node,
                    keep: of,
                    of,
                    store,
                };
                state = cluster.perform(&state, &crash).unwrap().state;
                event_logs.restart(node, &state);
            }
        }
        event_logs.stop();
        event_logs
    }

    /// The same, but before the end every message arrives, every record is synced and the leaders go on. So what the
    /// last steps have begun is decided.
    pub fn of_settled(trace: &Trace) -> EventLogs {
        let cluster = trace.cluster().unwrap();
        let (mut event_logs, mut state) = EventLogs::until(&cluster, trace);
        for _ in 0..SETTLING_STEPS {
            let mut actions = Vec::new();
            cluster.enabled(&state, &mut actions);
            let settles = |action: &Action| match action {
                Action::Sync { .. } | Action::Deliver { .. } => true,
                Action::Timeout { timer, .. } => *timer == Timer::Heartbeat,
                _ => false,
            };
            let possible = |action| Some((cluster.perform(&state, &action)?, action));
            let next = actions.into_iter().filter(settles).find_map(possible);
            let Some((transition, action)) = next else { break };
            event_logs.add(&cluster, &state, &action, &transition, 0);
            state = transition.state;
        }
        event_logs.stop();
        event_logs
    }

    fn until(cluster: &Cluster, trace: &Trace) -> (EventLogs, State) {
        let mut state = cluster.empty();
        let mut event_logs = EventLogs(MEMBERS.map(|node| vec![started(node, state.replica(node))]));
        // A name for each snapshot that may be received.
        for (name, action) in (1..).zip(cluster.prelude().iter().chain(&trace.steps)) {
            let transition = cluster.perform(&state, action).unwrap();
            event_logs.add(cluster, &state, action, &transition, name);
            state = transition.state;
        }
        (event_logs, state)
    }

    /// A step of the model, from `before` on.
    fn add(
        &mut self,
        cluster: &Cluster,
        before: &State,
        action: &Action,
        transition: &Transition,
        name: u64,
    ) {
        let node = action.node();
        match transition.input.as_deref() {
            Some(input) => self.input(node, cluster, before, input.clone(), name),
            None if matches!(action, Action::Crash { .. } | Action::Lose { .. }) => {
                self.restart(node, &transition.state);
            }
            None => {}
        }
    }

    /// Some requests are no steps in the model. So at the end, each replica is asked about each acknowledged write.
    fn query_all_replicas(&mut self, cluster: &Cluster, state: &State) {
        let acks = state.history.acks.iter();
        let bodies = acks.flat_map(|ack| {
            let (key, at, level) = (cluster.key().clone(), ack.at, AckLevel::All);
            [
                RequestBody::StaleRead { key: key.clone() },
                RequestBody::Read { key, seen: at },
                RequestBody::Fate { at },
                RequestBody::AwaitLevel { at, level },
            ]
        });
        let requests = bodies.zip((QUESTIONS.0..).map(RequestId));
        let requests: Vec<Request> = requests.map(|(body, id)| Request { id, body }).collect();
        for node in MEMBERS.into_iter().filter(|_| !requests.is_empty()) {
            self.input(node, cluster, state, Input::Requests(requests.clone()), 0);
        }
    }

    /// An input, and what the replica does then. If its disk syncs at once, it hears of that next.
    fn input(&mut self, node: NodeId, cluster: &Cluster, state: &State, mut input: Input, name: u64) {
        let mut replica = state.replica(node).node().clone();
        if let Input::Receive { from, message } = &input
            && replica.validate(*from, message).is_err()
        {
            let partition = PARTITION;
            let events = [
                Event::Input { partition, input },
                Event::Refused,
                Event::EffectsExecuted,
            ];
            return self.last(node).extend(events);
        }
        loop {
            let mut effects = Vec::new();
            let step = || cluster.rules.step(&mut replica, input.clone(), &mut effects);
            if guard_panic(step).is_none() {
                // It ends the process.
                let partition = PARTITION;
                return self.last(node).push(Event::Input { partition, input });
            }
            self.step(node, input, &effects, name);
            let records = replica.records_in_flight();
            if records == 0 || cluster.scope.disks != Disks::Immediate {
                return;
            }
            input = Input::Synced(records);
        }
    }

    fn last(&mut self, node: NodeId) -> &mut Vec<Event> {
        self.0[usize::from(node.0)].last_mut().unwrap()
    }

    fn restart(&mut self, node: NodeId, state: &State) {
        self.last(node).push(Event::Ended(End::Stopped));
        self.0[usize::from(node.0)].push(started(node, state.replica(node)));
    }

    fn stop(&mut self) {
        for node in MEMBERS {
            self.last(node).push(Event::Ended(End::Stopped));
        }
    }

    /// An input and its effects, in the order in which a real node executes them. A received snapshot has the
    /// given name in the node's store.
    fn step(&mut self, node: NodeId, mut input: Input, effects: &[Effect], name: u64) {
        let (partition, scratch) = (PARTITION, &mut Vec::new());
        if let Input::Receive { message, .. } = &mut input
            && let Message::Snapshot { snapshot, .. } = message
        {
            snapshot.state = SnapshotData::Stored(name);
        }
        let (mut snapshots, mut now, mut records, mut sent) = (vec![], vec![], vec![], vec![]);
        for effect in effects.iter().cloned() {
            match effect {
                Effect::Send {
                    to,
                    message: Message::Snapshot { epoch, snapshot },
                } => {
                    let state = Checksum::of_state(epoch, &snapshot.epoch_history, scratch);
                    snapshots.push(Event::SnapshotSent { partition, to, state });
                }
                Effect::Send { to, message } => {
                    let message = Checksum::of(&message, scratch);
                    sent.push(Event::Sent {
                        partition,
                        to,
                        message,
                    });
                }
                Effect::Arm(timer) => now.push(Event::Armed { partition, timer }),
                Effect::Reply { request, reply } => {
                    let reply = Checksum::of(&reply, scratch);
                    now.push(Event::Replied { request, reply });
                }
                Effect::Persist(mut record) => {
                    if let Some(Base::Installed(snapshot)) = &mut record.base {
                        snapshot.state = SnapshotData::Stored(name);
                    }
                    let record = Checksum::of_bytes(&codec::encode(&record));
                    records.push(Event::Appended { partition, record });
                }
            }
        }
        let events = self.last(node);
        events.push(Event::Input { partition, input });
        events.extend([snapshots, now, records, sent].concat());
        events.push(Event::EffectsExecuted);
    }

    pub fn save(&self, dir: &Path) {
        for node in MEMBERS {
            for start in &self.0[usize::from(node.0)] {
                EventLogWriter::create(dir, node).unwrap().events(start).unwrap();
            }
        }
    }
}

/// What a process records when it starts: this replica in the trace's partition, and empty ones in the
/// others. Then the replica gets its first inputs.
fn started(node: NodeId, of_model: &Replica) -> Vec<Event> {
    let (cluster, replica) = (ClusterId(1), of_model.node());
    let mut events = vec![Event::Started { cluster, node }];
    for partition in Partition::all() {
        let replica = if partition == PARTITION {
            // The log has all of the store's content, unless it is compacted.
            let data = match replica.log().compacted() {
                EntryId::ZERO => Default::default(),
                _ => replica.store().contents().clone(),
            };
            let quarantine = replica.store().in_quarantine().to_vec();
            let store = MemStore::new(replica.applied(), data, quarantine);
            replica.to_mem(store, Clone::clone)
        } else {
            let rebuilt = match replica.membership() {
                Membership::Original => None,
                Membership::Learner { rebuild_id } | Membership::Rebuilt { rebuild_id } => Some(rebuild_id),
            };
            *empty(replica, rebuilt)
        };
        let replica = Box::new(replica);
        events.push(Event::Recovered { partition, replica });
    }
    let timer = Timer::Election;
    events.extend(Partition::all().map(|partition| Event::Armed { partition, timer }));
    events.push(Event::EffectsExecuted);
    // An event log lacks what those inputs have told the replica.
    let written = stored::node::serialize(replica, serde_json::value::Serializer).unwrap();
    let recovered = stored::node::deserialize(written).unwrap();
    for fact in of_model.first_inputs(&recovered) {
        let (partition, input) = (PARTITION, Input::Start(fact));
        events.extend([Event::Input { partition, input }, Event::EffectsExecuted]);
    }
    events
}

/// The same replica with an empty disk, perhaps after a rebuild.
pub fn empty(of: &Node<MemLog, MemStore>, rebuild_id: Option<u64>) -> Box<Node<MemLog, MemStore>> {
    let begun = rebuild_id.map(rebuild);
    let (log, store) = (MemLog::default(), MemStore::default());
    Box::new(recover(*of.config(), begun, log, store, &mut Vec::new()).unwrap())
}
