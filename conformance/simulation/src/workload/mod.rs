//! What the clients do.
//!
//! A client has two callers that work at the same time, so several of its writes are in flight. They choose
//! random requests for a few keys that all clients share. They also do what applications do: they hand over their
//! sessions as tokens, merge them, stop waiting, and continue after LOST.
//!
//! - `caller.rs`: one caller, request by request;
//! - `requests.rs`: the keys, and which requests there are;
//! - `call.rs`: executes a request by calling the real client;
//! - `redis.rs`: clients of Redis, which have keys of their own;
//! - `web.rs`: web applications, whose users keep their tokens in cookies; `pool.rs`: their connections;
//! - `final_reader.rs`: asks for everything that can be known in the end.

mod call;
mod caller;
mod final_reader;
mod pool;
mod redis;
mod requests;
mod web;

pub use caller::{Habits, Mix, run_client};
pub(super) use final_reader::FINAL_READER;
pub use final_reader::read_final_state;
pub use pool::SharedConnection;
pub use redis::{REDIS_CLIENTS, encode, key_in, read_lines, run_redis_client};
pub(super) use requests::LIST_END;
pub use web::run_web_application;
