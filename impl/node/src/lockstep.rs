//! A node that does nothing until it is told: the driver, its log and its stores, without sockets and clocks.
//!
//! The conformance suite steps three or four of them beside the model. It calls [`Lockstep`] in its own process, or sends
//! [`Command`]s to `katakv lockstep`.
//!
//! That process reads one command a line from stdin, as JSON, and writes one line to stdout: `{"ok":ANSWER}`, or
//! `{"error":"why"}`, after which it exits. Its first line comes unasked: `{"ok":{"protocol":1,"version":"0.6.0"}}`. A line has at
//! most 16 MiB, and an answer takes at most 30 s. Bytes are strings with `\x..` escapes.
//!
//! | command | what the node does | answer |
//! |---|---|---|
//! | `{"open":SETUP}` | starts in the directory of the [`Setup`], which may be empty. Ids are 0 to 2, and 4 to 6 for joining nodes | a list of [`Done`] |
//! | `{"rebuild":[SETUP,ID]}` | before `open`: makes the directory of a node that has lost its disk | `null` |
//! | `{"recover":SETUP}` | before `open`: recovers its log alone | the records |
//! | `{"handle":[PARTITION,INPUT]}` | takes one step, such as for `{"Timeout":"Election"}` | a list of [`Done`] |
//! | `"sync"` | syncs its log | the number of the last record |
//! | `{"flush":PARTITION}` | syncs its stores | [`Flushed`] |
//! | `{"stage":[PARTITION,PAGES]}` | stores a snapshot that has arrived | its name and its data |
//! | `{"refusal":[PARTITION,FROM,MESSAGE]}` | nothing | why it would refuse the message, or `null` |
//! | `{"state":PARTITION}` | nothing | the whole replica |

use crate::driver::{Driver, DriverConfig, HandleError, OpenError, OutgoingSnapshot, Output, Replica};
use katakv_codec::{self as codec, DecodeError};
use katakv_core::{
    Bytes, Correct, Effect, Entry, EntryId, Input, Limits, MemLog, MemStore, Message, Node, NodeId,
    Partition, Reply, RequestId, Snapshot, SnapshotData, Store, StoreData, Timer, step,
};
use katakv_policy::data_dir::Survey;
use katakv_storage::store::StoreError;
use katakv_storage::wal::{Appended, Lsn, Wal, WalConfig, WalError};
use katakv_wire::placement::Placement;
use katakv_wire::wire::{ClusterId, Items, NodeFrame, SnapshotFrame, SnapshotPart, frame};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The version of the commands and their answers.
pub const PROTOCOL: u32 = 1;

/// Segments are small, so that three nodes do not fill a disk, but large enough to hold a whole trace.
const SEGMENT_BYTES: u64 = 1 << 17;

/// A page of a snapshot has one item, so that even a small snapshot takes several frames.
const PAGE_BYTES: usize = 0;

const OWNS_LOG: &str = "the caller syncs the log of a detached node";

/// A command to a lockstep node. Each variant calls the function of the same name with its arguments.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    Open(Setup),
    Rebuild(Setup, u64),
    Recover(Setup),
    Handle(Partition, Input),
    Refusal(Partition, NodeId, Message),
    Stage(Partition, Vec<Bytes>),
    Flush(Partition),
    State(Partition),
    Sync,
}

/// The setup of one of three nodes, or of a joining node if `id` is higher. A joining node replaces the last
/// of the three in its own placement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setup {
    pub dir: PathBuf,
    pub id: NodeId,
    pub limits: Limits,
}

/// An effect, as the node has executed it.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Done {
    /// The record is in the file, and not synced.
    Appended {
        record: Bytes,
        at: Appended,
        file: PathBuf,
    },
    /// The caller must append the record. Only a node from [`Lockstep::open_detached`] reports this.
    #[serde(skip)]
    Submitted {
        record: Bytes,
    },
    /// The node sent a message. `frames` are its bytes on the wire. A snapshot in `message` has its data.
    Sent {
        to: NodeId,
        message: Message,
        frames: Bytes,
    },
    Replied {
        request: RequestId,
        reply: Reply,
    },
    Armed {
        partition: Partition,
        timer: Timer,
    },
}

/// What a store has on its own disk.
#[derive(Debug, Serialize, Deserialize)]
pub struct Flushed {
    pub applied: EntryId,
    /// Encoded [`Items`].
    pub items: Bytes,
    pub quarantine: Vec<Entry>,
}

#[derive(Debug, thiserror::Error)]
pub enum LockstepError {
    #[error("the node does not open: {0}")]
    Open(#[from] OpenError),
    #[error("the node refuses the input: {0}")]
    Handle(#[from] HandleError),
    #[error("the node's log fails: {0}")]
    Wal(#[from] WalError),
    #[error("the node's store fails: {0}")]
    Store(#[from] Arc<StoreError>),
    #[error("a page of a snapshot cannot be decoded: {0}")]
    Page(#[from] DecodeError),
}

impl From<StoreError> for LockstepError {
    fn from(error: StoreError) -> LockstepError {
        Arc::new(error).into()
    }
}

impl Setup {
    /// The driver's configuration. Its cluster id is one that `katakv init` never makes, so a lockstep node
    /// cannot open a directory with users' data.
    pub fn config(&self) -> DriverConfig {
        DriverConfig {
            cluster: ClusterId(1),
            id: self.id,
            placement: match self.id {
                NodeId(0..=2) => Placement::THREE_NODES,
                joining => Placement::all_on([NodeId(0), NodeId(1), joining]),
            },
            limits: self.limits,
            wal: WalConfig {
                segment_bytes: SEGMENT_BYTES,
            },
        }
    }

    /// Makes the directory of a node that has lost its disk.
    pub fn rebuild(&self, rebuild_id: u64) -> Result<(), LockstepError> {
        Driver::rebuild(&self.dir, self.config(), rebuild_id)?;
        Ok(())
    }

    /// Recovers the log alone. Returns its records, each with its number and partition.
    pub fn recover(&self) -> Result<Vec<(Lsn, u8, Bytes)>, LockstepError> {
        let (config, mut records) = (self.config(), Vec::new());
        let replay = |lsn, tag, payload: &[u8]| {
            records.push((lsn, tag, payload.into()));
            Ok(())
        };
        Wal::open(&self.dir.join("wal"), config.identity(), config.wal, replay)?;
        Ok(records)
    }
}

pub struct Lockstep {
    driver: Driver,
    /// `None` if the caller owns the log.
    wal: Option<Wal>,
    /// What each store holds, as of its last applied entry. Read again only when that has changed.
    dumped: BTreeMap<Partition, (EntryId, StoreData)>,
}

impl Lockstep {
    pub fn open(setup: &Setup) -> Result<(Lockstep, Vec<Done>), LockstepError> {
        // The harness simulates a crash before the store's first flush by removing the store. The empty
        // survey makes the driver create a new store instead of reporting a lost one.
        let (mut node, wal, done) = Lockstep::open_detached(&setup.dir, &Survey::default(), setup.config())?;
        node.wal = Some(wal);
        Ok((node, done))
    }

    /// Opens a node and hands its log to the caller, who can then run group commit and checkpoints on it.
    pub fn open_detached(
        dir: &Path,
        survey: &Survey,
        config: DriverConfig,
    ) -> Result<(Lockstep, Wal, Vec<Done>), LockstepError> {
        let mut outputs = Vec::new();
        let (driver, wal) = Driver::open_surveyed(dir, survey, config, &mut outputs)?;
        let dumped = BTreeMap::new();
        let mut node = Lockstep {
            driver,
            wal: None,
            dumped,
        };
        let done = node.execute(outputs)?;
        Ok((node, wal, done))
    }

    pub fn driver(&self) -> &Driver {
        &self.driver
    }

    pub fn handle(&mut self, partition: Partition, input: Input) -> Result<Vec<Done>, LockstepError> {
        self.handle_by(partition, input, |node, input, effects| {
            step(&Correct, node, input, effects)
        })
    }

    /// Like [`Lockstep::handle`], with the caller's `step` function. See [`Driver::handle_by`].
    pub fn handle_by(
        &mut self,
        partition: Partition,
        input: Input,
        step: impl FnOnce(&mut Replica, Input, &mut Vec<Effect>),
    ) -> Result<Vec<Done>, LockstepError> {
        let mut outputs = Vec::new();
        self.driver.handle_by(partition, input, &mut outputs, step)?;
        self.execute(outputs)
    }

    fn execute(&mut self, outputs: Vec<Output>) -> Result<Vec<Done>, LockstepError> {
        let mut done = Vec::with_capacity(outputs.len());
        for output in outputs {
            done.push(match output {
                Output::Append { partition, record } => match &mut self.wal {
                    Some(wal) => {
                        let at = wal.append(partition.0, &record)?;
                        let (record, file) = (record.into(), wal.segment_path(at.segment));
                        Done::Appended { record, at, file }
                    }
                    None => Done::Submitted {
                        record: record.into(),
                    },
                },
                Output::Send { to, frame } => sent(to, frame.message.clone(), [NodeFrame::Message(frame)]),
                Output::SendSnapshot(snapshot) => snapshot_sent(snapshot)?,
                Output::Page { request, at, view } => {
                    let page = view.read()?;
                    let reply = Reply::Page { page, at };
                    Done::Replied { request, reply }
                }
                Output::Reply { request, reply } => Done::Replied { request, reply },
                Output::Arm { partition, timer } => Done::Armed { partition, timer },
            });
        }
        // Write the records to the file without a sync, so that a crash may keep them.
        if let Some(wal) = &mut self.wal {
            wal.flush()?;
        }
        Ok(done)
    }

    /// Why the replica would refuse a peer's message now, if it would.
    pub fn refusal(&self, partition: Partition, from: NodeId, message: &Message) -> Option<String> {
        let refused = self.driver.would_accept(partition, from, message).err();
        refused.map(|error| error.to_string())
    }

    /// Stores a snapshot from its pages, which are encoded [`Items`]. Returns the store's name for it, and its data.
    pub fn stage(&self, partition: Partition, pages: &[Bytes]) -> Result<(u64, StoreData), LockstepError> {
        let staging = self.driver.stores().staging();
        let name = staging.begin();
        for page in pages {
            staging.put(partition, name, &codec::decode::<Items>(page)?)?;
        }
        staging.finish(partition, name)?;
        Ok((name, self.driver.stores().dump_staged(partition, name)?))
    }

    /// Syncs all stores. Returns what the store of `partition` then has on disk.
    pub fn flush(&self, partition: Partition) -> Result<Flushed, LockstepError> {
        self.driver.stores().flush()?;
        let snapshot = self.driver.stores().snapshot(partition);
        Ok(Flushed {
            applied: snapshot.applied(),
            items: codec::encode(&snapshot.page(None, usize::MAX)?.items).into(),
            quarantine: quarantined_entries(self.driver.node(partition)),
        })
    }

    /// Makes the next [`Lockstep::state`] read the store again, since background work may have changed it.
    pub fn forget_dumps(&mut self) {
        self.dumped.clear();
    }

    /// The whole replica. A snapshot that waits for the disk has only its name.
    pub fn state(&mut self, partition: Partition) -> Result<Node<MemLog, MemStore>, LockstepError> {
        let node = self.driver.node(partition);
        let applied = node.applied();
        // Read the store the first time even if nothing is applied, because a lost store has to be empty.
        if self.dumped.get(&partition).is_none_or(|(at, _)| *at != applied) {
            let data = self.driver.stores().dump(partition)?;
            self.dumped.insert(partition, (applied, data));
        }
        let store = MemStore::new(
            applied,
            self.dumped[&partition].1.clone(),
            quarantined_entries(node),
        );
        Ok(node.to_mem(store, SnapshotData::clone))
    }

    /// Syncs the log. The replicas learn of it by `Input::Synced`.
    pub fn sync(&mut self) -> Result<Lsn, LockstepError> {
        Ok(self.wal.as_mut().expect(OWNS_LOG).sync()?)
    }

    pub fn is_synced(&self) -> bool {
        let wal = self.wal.as_ref().expect(OWNS_LOG);
        wal.synced_through() == wal.appended_through()
    }
}

fn quarantined_entries(node: &Replica) -> Vec<Entry> {
    node.store().quarantined(EntryId::ZERO, usize::MAX, usize::MAX)
}

fn sent(to: NodeId, message: Message, frames: impl IntoIterator<Item = NodeFrame>) -> Done {
    let mut bytes = Vec::new();
    for frame in frames {
        frame::encode(&mut bytes, &frame);
    }
    let frames = bytes.into();
    Done::Sent { to, message, frames }
}

/// Encodes a snapshot as it travels: page by page, in frames of its own.
fn snapshot_sent(outgoing: OutgoingSnapshot) -> Result<Done, LockstepError> {
    let OutgoingSnapshot {
        to,
        partition,
        epoch,
        epoch_history,
        snapshot,
    } = outgoing;
    let mut parts = vec![SnapshotPart::Begin {
        epoch,
        epoch_history: epoch_history.clone(),
    }];
    let (mut after, mut is_last) = (None, false);
    while !is_last {
        let page = snapshot.page(after.as_ref(), PAGE_BYTES)?;
        after = page.items.last_key().map(Into::into).or(after);
        is_last = page.is_last;
        parts.push(SnapshotPart::Page {
            number: parts.len() as _,
            items: page.items,
            is_last,
        });
    }
    let frame = |part| {
        NodeFrame::Snapshot(SnapshotFrame {
            partition,
            transfer: 1,
            part,
        })
    };
    let state = SnapshotData::Inline(snapshot.dump()?.into());
    let snapshot = Snapshot { epoch_history, state };
    Ok(sent(
        to,
        Message::Snapshot { epoch, snapshot },
        parts.into_iter().map(frame),
    ))
}
