//! Writes: how they find the leader, retries, levels, keys with a TTL.

mod await_level;
mod find_leader;
mod retries;
mod ttl;
mod without_majority;
