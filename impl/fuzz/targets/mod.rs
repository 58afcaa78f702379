//! What is fuzzed: everything that takes bytes from outside the process. A target may refuse its input. It must
//! not panic, and what it has accepted must hold.
//!
//! | target | its input | what must hold |
//! |---|---|---|
//! | `node` | turns of clients, peers and timers at a node | the node recovers from what it has written |
//! | `records` | records of a valid log | the node refuses them, or recovers twice |
//! | `segment` | a file of the log | the log refuses it, or opens it twice with the same records |
//! | `router` | what a client sends to a router, and a node replies | the next client is served |
//! | `redis` | what a client of Redis sends to a router, and a node replies | the next client is served |
//! | `frames` | any frame | it decodes again from its own encoding |
//! | `token` | a session token | it is printed as it was read |
//! | `config` | a configuration file | a server can be configured from it |
//!
//! ```sh
//! cd impl && cargo +nightly fuzz run node       # until Ctrl-C; it begins with fuzz/corpus/node
//! cargo test -p katakv --test end_to_end corpora    # the corpora alone, without a fuzzer
//! ```
//! A finding becomes a file of the corpus.

pub mod disk;
pub mod node;
pub mod router;
pub mod text;

use tempfile::TempDir;

/// Takes any input without a panic.
type Target = fn(&[u8]);

/// Every target.
pub const ALL: [(&str, Target); 8] = [
    ("node", node::node),
    ("records", disk::records),
    ("segment", disk::segment),
    ("router", router::router),
    ("redis", router::redis),
    ("frames", text::frames),
    ("token", text::token),
    ("config", text::config),
];

/// Runs the target called `name`.
pub fn run(name: &str, input: &[u8]) {
    let target = ALL.iter().find(|(other, _)| *other == name);
    let (_, target) = target.expect("it is one of the targets");
    target(input);
}

/// A directory in memory, if possible.
fn data_dir() -> TempDir {
    let in_memory = tempfile::tempdir_in("/dev/shm");
    in_memory
        .or_else(|_| tempfile::tempdir())
        .expect("a temporary directory")
}
