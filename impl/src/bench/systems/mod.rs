//! A client for each store, in the store's own protocol.

#[cfg(feature = "against")]
mod etcd;
mod katakv;
#[cfg(feature = "against")]
mod redis;

#[cfg(feature = "against")]
pub use etcd::Etcd;
pub use katakv::{KataKv, ReadKind};
#[cfg(feature = "against")]
pub use redis::Redis;
