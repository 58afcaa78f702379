//! Exports and imports keys, in a format that other programs can read and write.
//!
//! - `record`: a key with its value and deadline, and its line of JSON
//! - `export`, `import`: the commands
//! - `output`: makes an unfinished export fail to parse
//! - `deadlines`: spares an export a read of each key
//! - `writer`: writes records to a cluster, many at a time
//! - `redis`: reads the records of a Redis server; `survey`: whether a scan of that server finds all keys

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
        let began = Instant::now();
        let said = Instant::now();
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
        let verb = self.verb;
        let keys = self.keys;
        let seconds = self.began.elapsed().as_secs_f64();
        format!(
            "{verb} {keys} key{} in {seconds:.1} s",
            if keys == 1 { "" } else { "s" }
        )
    }
}
