//! Keys in and out, in a form that other programs read and write.
//!
//! - `record`: a key with its value and deadline, and its line of JSON
//! - `export`, `import`: the commands
//! - `output`: makes an export that has not ended unreadable
//! - `deadlines`: spares an export a read of each key
//! - `writer`: writes records to a cluster, many at a time
//! - `redis`: reads those of a Redis server; `survey`: whether that has them all

mod deadlines;
pub(crate) mod export;
pub(crate) mod import;
mod output;
pub(crate) mod record;
mod redis;
mod survey;
mod writer;

use super::print;
use std::time::{Duration, Instant};

/// Says from time to time how many keys are done.
struct Progress {
    verb: &'static str,
    keys: u64,
    began: Instant,
    said: Instant,
}

impl Progress {
    const INTERVAL: Duration = Duration::from_secs(2);

    fn new(verb: &'static str) -> Progress {
        let (began, said) = (Instant::now(), Instant::now());
        Progress {
            verb,
            keys: 0,
            began,
            said,
        }
    }

    fn add(&mut self, keys: usize) {
        self.keys += keys as u64;
        if self.said.elapsed() >= Progress::INTERVAL {
            self.said = Instant::now();
            print::note(format_args!("{} so far", self.text()));
        }
    }

    fn text(&self) -> String {
        let (verb, keys, seconds) = (self.verb, self.keys, self.began.elapsed().as_secs_f64());
        format!(
            "{verb} {keys} key{} in {seconds:.1} s",
            if keys == 1 { "" } else { "s" }
        )
    }
}
