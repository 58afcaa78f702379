//! Options that several commands share.
//!
//! - `config_file`: `--config`
//! - `target`: the cluster that a client command talks to
//! - `session`: the session that a command runs under
//! - `level`: when a write is acknowledged
//! - `entry`: which write, and of which partition
//! - `ttl`: a time to live, such as `30s`
//! - `typed`: times, sizes and paths as people type them; `input`: a file or stdin
//! - `security`: the credentials of a process
//! - `node`: which node a process is, and where its data is

pub(crate) mod bootstrap;
pub(crate) mod config_file;
pub(crate) mod entry;
pub(crate) mod input;
pub(crate) mod join;
pub(crate) mod level;
pub(crate) mod node;
pub(crate) mod security;
pub(crate) mod session;
pub(crate) mod target;
pub(crate) mod timeout;
pub(crate) mod ttl;
pub(crate) mod typed;
