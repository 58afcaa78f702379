//! The data that a node keeps on its disk. This crate has no networking code.
//!
//! - [`wal`]: the write-ahead log, which makes records durable
//! - [`store`]: the keys and values of each partition
//! - [`disk`]: files and tables, which a simulation replaces
//! - [`immutable`]: verifies the tables and closed segments of a running node
//! - `blocks` frames the contents of files with checksums, and `merge` reads sorted rows as one

#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod blocks;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod disk;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod immutable;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod merge;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod stopwatch;
pub mod store;
pub mod wal;
