//! The types that replicas, clients and disks share.
//!
//! - `ids.rs`: nodes, partitions, epochs, indexes, entry ids
//! - `entry.rs`, `transaction.rs`: what a log holds, and the changes of an entry
//! - `message.rs`, `snapshot.rs`, `peer_claim.rs`: what replicas send to each other
//! - `record.rs`: what a replica makes durable
//! - `request.rs`, `reply.rs`: what clients ask, and the replies
//! - `effect.rs`: what goes into a step, and what comes out
//! - `members.rs`: who belongs to a group, and what a quorum is
//! - `config.rs`: a replica's id, peers and limits
//! - `slots.rs`: which partition a key is in
//! - `bytes.rs`, `pairs.rs`, `list.rs`: keys and values, maps in text formats, and lists from outside

pub(crate) mod bytes;
pub(crate) mod config;
pub(crate) mod effect;
pub(crate) mod entry;
pub(crate) mod ids;
pub mod limits;
pub(crate) mod list;
pub(crate) mod members;
pub(crate) mod message;
pub(crate) mod pairs;
pub(crate) mod peer_claim;
pub(crate) mod record;
pub(crate) mod reply;
pub(crate) mod request;
pub(crate) mod slots;
pub(crate) mod snapshot;
pub(crate) mod transaction;

pub use self::bytes::Bytes;
pub use self::config::{Config, Limits};
pub use self::effect::{Effect, Input, Timer};
pub use self::entry::{Entries, Entry, Op, Payload};
pub use self::ids::{EntryId, Epoch, Index, InvalidId, NodeId, PARTITIONS, Partition, REPLICAS, RequestId};
pub use self::limits::InvalidRequest;
pub use self::list::bounded_list;
pub use self::members::{Group, Members, Move, QUORUM};
pub use self::message::{Message, MessageClass};
pub use self::peer_claim::PeerClaim;
pub use self::record::{Base, HardState, Membership, Record, Tail};
pub use self::reply::{LostRange, Refusal, Reply};
pub use self::request::{AckLevel, Request, RequestBody};
pub use self::slots::{SLOTS, slot_of_key};
pub use self::snapshot::{Snapshot, SnapshotData, StoreData};
pub use self::transaction::{Condition, Outcome, Transaction, Versioned};
