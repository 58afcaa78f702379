//! Measures a store with a closed loop of clients.
//!
//! Each of N clients has one request in flight: it sends the next one when the last one is answered. So N
//! operations are in flight, whatever the store, and a slow answer delays only its own client.
//!
//! - `workload`: the loop
//! - `report`: throughput and latencies, as a table or as JSON; `charts` draws them; `ratios` compares stores
//! - `systems`: a client for each store. Other stores need a build with the feature `against`
//! - `servers`: starts servers of other stores

pub mod charts;
pub mod ratios;
mod report;
#[cfg(feature = "against")]
mod servers;
pub mod systems;
mod workload;

pub use report::Report;
#[cfg(feature = "against")]
pub use servers::Servers;
pub use workload::{StoreClient, Workload, Write, measure, preload_keys};
