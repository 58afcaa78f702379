//! The node under test. It starts by the server's own code, on a real driver. Its two peers are scripted: they have restarted, so
//! they remember no promise, and nothing but the directory can keep the node from voting.

use katakv_core::{
    Bytes, Entry, EntryId, Epoch, Index, Input, Log, Membership, Message, NodeId, Op, Partition, Payload,
    PeerClaim, Startup,
};
use katakv_machines::DATA;
use katakv_node::driver::{Driver, DriverConfig, Output, bootstrap_file, version_file};
use katakv_policy::bootstrap::{Bootstrap, Origin, Participant, Pending};
use katakv_policy::upgrade::UpgradeState;
use katakv_server::server::{ServeError, ServerConfig};
use katakv_simulation::CLUSTER;
use katakv_storage::wal::Wal;
use katakv_wire::placement::{Layout, Placement};
use katakv_wire::wire::greeting::SPOKEN;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

/// One of the three nodes that the configuration file names.
pub const BOOTSTRAP_MEMBER: NodeId = NodeId(2);
/// A node that was added later. Only its file `layout` names it.
pub const ADDED: NodeId = NodeId(3);
const PEERS: [NodeId; 2] = [NodeId(0), NodeId(1)];
const PARTITION: Partition = Partition(0);
/// Two values do not fit into one segment of the log.
const SEGMENT_BYTES: u64 = 2000;
const VALUE_BYTES: usize = 1100;

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

fn config_file(id: NodeId) -> ServerConfig {
    let mut config = ServerConfig::new(CLUSTER, id, [1, 2, 3].map(address), DATA.into());
    config.limits.recall_attempts = 1;
    config.wal.segment_bytes = SEGMENT_BYTES;
    config
}

/// The configuration with which `init` or `restore` creates the data directory of `id`. For an added node,
/// also returns the layout that the command would fetch from the cluster.
pub fn config(id: NodeId) -> (DriverConfig, Option<Layout>) {
    let mut config = config_file(id);
    if id != ADDED {
        return (config.driver(), None);
    }
    config.nodes.addresses.push(address(4).into());
    let layout = Layout::of(&config.nodes);
    config.nodes = layout.to_nodes();
    (config.driver(), Some(layout))
}

/// What the replica of one partition has on its disk.
#[derive(Clone, Debug, Default, Hash)]
pub struct Replica {
    epoch: Epoch,
    vote: Option<NodeId>,
    last: EntryId,
    /// The checksum of each value, whether it is in the store or only in the log.
    keys: BTreeMap<Bytes, u32>,
}

pub type Replicas = BTreeMap<Partition, Replica>;

impl Replica {
    /// A replica that was restored with one key.
    pub fn with_key(key: &str, value: &str) -> Replica {
        let keys = [(key.into(), crc32c::crc32c(value.as_bytes()))].into();
        Replica {
            keys,
            ..Replica::default()
        }
    }

    /// Whether nothing of `earlier` is lost. No key is ever overwritten here.
    pub fn includes(&self, earlier: &Replica) -> bool {
        let keeps_vote = earlier.vote.is_none() || self.vote == earlier.vote;
        (self.epoch > earlier.epoch || (self.epoch == earlier.epoch && keeps_vote))
            && self.last >= earlier.last
            && earlier
                .keys
                .iter()
                .all(|(key, value)| self.keys.get(key) == Some(value))
    }
}

/// What the rest of the cluster relies on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Cluster {
    /// The origin of the peers, once they have committed a bootstrap.
    pub origin: Option<Origin>,
    /// The node has acknowledged an entry of this epoch.
    pub promised: Epoch,
    /// Whether the node's latest directory is a bootstrap member, or was promoted.
    pub counts_on_directory: bool,
}

pub struct Node {
    config: DriverConfig,
    driver: Driver,
    wal: Wal,
    bootstrap: Bootstrap,
    /// Another one at each start.
    time: u64,
}

fn bootstrap_of(node: NodeId, origin: Origin, placement: Placement, time: u64) -> Bootstrap {
    let groups = [placement.replicas(PARTITION)];
    Bootstrap::new(
        origin,
        Participant::new(node, groups, placement.checksum(), true, time),
    )
}

impl Node {
    /// `katakv serve`, until the node knows its bootstrap and its replica has the answers of its peers.
    /// `tell` gets each change of `cluster` at the moment at which it happens.
    pub fn start(
        id: NodeId,
        time: u64,
        cluster: &Cluster,
        mut tell: impl FnMut(Cluster),
    ) -> Result<Node, ServeError> {
        let dir = Path::new(DATA);
        Driver::check_directory(dir)?;
        let mut file = config_file(id);
        file.read_layout()?;
        let config = file.driver();
        let (driver, wal, origin) = Driver::start(dir, config, &mut Vec::new())?;
        let mut node = Node {
            config,
            driver,
            wal,
            bootstrap: bootstrap_of(id, origin, config.placement, time),
            time,
        };
        let origin = cluster.origin.clone().or_else(|| node.found(&mut tell));
        for peer in PEERS {
            node.hear(peer, origin.clone().unwrap_or_else(Origin::unnamed));
        }
        if node.is_admitted() {
            node.start_replica(cluster.promised);
        }
        Ok(node)
    }

    /// The peers are new, and have what this directory has. Returns their origin, if they commit a bootstrap
    /// with it.
    fn found(&mut self, tell: &mut impl FnMut(Cluster)) -> Option<Origin> {
        let (basis, is_voter) = match self.bootstrap.origin().in_version_14()? {
            Origin::New { basis, .. } => (basis, true),
            _ => (Placement::THREE_NODES.checksum(), false),
        };
        let new = |peer: NodeId| Origin::Pending(Pending::new(peer.0.into(), basis, false));
        let mut peers = PEERS.map(|peer| bootstrap_of(peer, new(peer), Placement::THREE_NODES, self.time));
        // The nodes hear of each other, then accept the proposal, and then the coordinator hears of that.
        for _ in 0..3 {
            let [first, second] = peers.each_ref().map(|peer| peer.origin().clone());
            for (peer, (other, origin)) in peers.iter_mut().zip([(PEERS[1], &second), (PEERS[0], &first)]) {
                peer.hear(other, 0, origin.clone());
                peer.hear(BOOTSTRAP_MEMBER, 0, self.bootstrap.origin().clone());
            }
            if peers[0].origin().is_decided() {
                break;
            }
            for (id, peer) in PEERS.into_iter().zip(&peers) {
                self.hear(id, peer.origin().clone());
            }
        }
        let origin = Some(peers[0].origin().clone()).filter(Origin::is_decided)?;
        tell(Cluster {
            origin: Some(origin.clone()),
            promised: Epoch::ZERO,
            counts_on_directory: is_voter,
        });
        Some(origin)
    }

    /// As the server does it: the version is raised first, and a new origin is on the disk before the node tells or acts on it.
    fn hear(&mut self, peer: NodeId, origin: Origin) {
        let (dir, before) = (Path::new(DATA), self.bootstrap.origin().clone());
        let spoken = UpgradeState::at(SPOKEN.oldest);
        if version_file::read(dir).unwrap() != spoken {
            version_file::write(dir, self.config.identity(), spoken).unwrap();
        }
        self.bootstrap.hear(peer, 0, origin);
        let origin = self.bootstrap.origin();
        if *origin != before {
            bootstrap_file::write(dir, origin).unwrap();
        }
    }

    /// Starts the replica of `PARTITION` as if the cluster's layout had changed while the node was down, and
    /// lets both peers report an epoch of at least `promised`. An added node first creates the replica.
    fn start_replica(&mut self, promised: Epoch) {
        let startup = Startup {
            start_id: self.time * 100,
            is_added: self.driver.add(PARTITION, &mut Vec::new()),
            names_votes: true,
            joined: self.bootstrap.joined(),
            has_changed: true,
            first_epoch: self.bootstrap.origin().first_epoch(),
        };
        for input in startup.inputs(self.driver.node(PARTITION)) {
            self.handle(Input::Start(input));
        }
        let answer = Message::Promised {
            epoch: promised.max(self.driver.node(PARTITION).epoch()),
            claim: PeerClaim::default(),
            last: EntryId::new(promised, Index(promised.0.min(1))),
        };
        for from in PEERS {
            let message = answer.clone();
            self.handle(Input::Receive { from, message });
        }
    }

    /// Takes a step, and syncs its record.
    fn handle(&mut self, input: Input) {
        let mut outputs = Vec::new();
        self.driver.handle(PARTITION, input, &mut outputs).unwrap();
        for output in outputs {
            if let Output::Append { partition, record } = output {
                self.wal.append(partition.0, &record).unwrap();
                self.wal.sync().unwrap();
                self.handle(Input::Synced(1));
            }
        }
    }

    pub fn origin(&self) -> &Origin {
        self.bootstrap.origin()
    }

    pub fn is_admitted(&self) -> bool {
        PEERS.iter().all(|peer| self.bootstrap.admits(*peer))
    }

    /// Reads every key of every partition.
    pub fn replicas(&self) -> Replicas {
        let read = |partition| {
            let node = self.driver.node(partition);
            let stored = self.driver.stores().dump(partition).unwrap().data;
            let mut keys = BTreeMap::from_iter(
                stored
                    .into_iter()
                    .map(|(key, found)| (key, crc32c::crc32c(&found.value))),
            );
            for entry in node
                .log()
                .entries_after(node.applied().index, usize::MAX, usize::MAX)
            {
                if let Payload::Op(Op::Put { key, value }) = entry.payload {
                    keys.insert(key, crc32c::crc32c(&value));
                }
            }
            Replica {
                epoch: node.epoch(),
                vote: node.hard().vote,
                last: node.log().last(),
                keys,
            }
        };
        self.driver
            .partitions()
            .map(|partition| (partition, read(partition)))
            .collect()
    }

    /// The epoch of the replica's last entry, if it votes.
    pub fn votes_with(&self) -> Option<Epoch> {
        let replica = self.is_admitted().then(|| self.driver.node(PARTITION))?;
        let votes = replica.membership().is_voter() && !replica.checks_rollback();
        votes.then(|| replica.log().last().epoch)
    }

    /// A leader of a new epoch promotes the replica if it is a learner, and sends it two values. Returns that epoch, once the
    /// replica has acknowledged them.
    pub fn claim(&mut self) -> Epoch {
        // After the epoch to which a restore jumps.
        let epoch = Epoch((1 << 21) + self.time);
        let put = |number: u8| {
            Payload::Op(Op::Put {
                key: format!("{epoch}/{number}").as_str().into(),
                value: vec![1; VALUE_BYTES].into(),
            })
        };
        let promotion = match self.driver.node(PARTITION).membership() {
            Membership::Learner { rebuild_id } => Some(Payload::Promote { rebuild_id }),
            _ => None,
        };
        for payload in promotion.into_iter().chain([put(1), put(2)]) {
            let prev = self.driver.node(PARTITION).log().last();
            let id = EntryId::new(epoch, prev.index.next());
            let message = Message::Append {
                epoch,
                prev,
                commit: id.index,
                entries: vec![Entry { id, payload }].into(),
                durable: Index::ZERO,
            };
            self.handle(Input::Receive {
                from: PEERS[0],
                message,
            });
        }
        assert_eq!(self.votes_with(), Some(epoch));
        epoch
    }
}
