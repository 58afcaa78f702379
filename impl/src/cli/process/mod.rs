//! Commands that run or prepare a process.
//!
//! - `dev`: a whole cluster on this machine
//! - `init`, `serve`, `rebuild`: one node
//! - `router`
//! - `lockstep`: a node of a conformance test
//! - `certs`: credentials for all of these processes
//! - `shutdown`: when such a process stops
//! - `release_memory`: returns an idle server's free memory to the system

pub(crate) mod certs;
pub(crate) mod dev;
pub(crate) mod init;
pub(crate) mod lockstep;
pub(crate) mod release_memory;
pub(crate) mod router;
pub(crate) mod serve;
pub(crate) mod shutdown;
