//! Where a group of records is written fastest: to a file that grows, to a file of zeros as the log's
//! segments are, or to a file with old records, as if segments were recycled.
//!
//! Each round measures all three for a moment, in turn, so that other load on the machine affects them alike.
//! Three writers with a file each write at the same time, as three nodes on one disk do. The results are
//! medians over the rounds.
//!
//! The files are in Cargo's target directory, which is on a disk. The system's temporary directory may be in
//! memory, where a sync does nothing.
//!
//! ```sh
//! cargo bench --bench segments              # 40 rounds
//! cargo bench --bench segments -- 100       # 100 rounds
//! ```
#![allow(clippy::print_stdout)]

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

/// What a file contains before groups are written to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Before {
    Nothing,
    Zeros,
    Records,
}

const ALL: [Before; 3] = [Before::Nothing, Before::Zeros, Before::Records];
const WRITERS: usize = 3;
/// A group of records of a busy node.
const GROUP: [u8; 4096] = [b'g'; 4096];
/// The size of a segment. It is not filled in the time of a measurement.
const FILE_BYTES: usize = 16 << 20;
const MEASUREMENT: Duration = Duration::from_millis(250);
const ROUNDS: usize = 40;

fn main() {
    // Cargo adds another argument.
    let rounds = std::env::args()
        .skip(1)
        .find_map(|argument| argument.parse().ok());
    let mut rounds: Vec<[f64; 3]> = (0..rounds.unwrap_or(ROUNDS)).map(round).collect();
    println!(
        "{} rounds of {WRITERS} writers, {} bytes a sync",
        rounds.len(),
        GROUP.len()
    );
    for (place, before) in ALL.iter().enumerate() {
        let per_sync = median(rounds.iter().map(|round| round[place]));
        let of_zeros = median(rounds.iter().map(|round| round[place] / round[1]));
        println!(
            "{:<8} {per_sync:>7.1} us a sync, {of_zeros:.2} of zeros'",
            format!("{before:?}")
        );
    }
    rounds.retain(|round| round[2] < round[1]);
    println!("records were faster than zeros in {} rounds", rounds.len());
}

/// The microseconds per sync of each kind of file. Each round begins with another kind.
fn round(number: usize) -> [f64; 3] {
    let mut micros = [0.0; 3];
    for offset in 0..ALL.len() {
        let place = (number + offset) % ALL.len();
        micros[place] = measure(ALL[place]);
    }
    micros
}

/// The mean time of a sync while all writers write.
fn measure(before: Before) -> f64 {
    let data_dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("there is room for files");
    let files: Vec<File> = (0..WRITERS)
        .map(|number| prepared(&data_dir.path().join(number.to_string()), before))
        .collect();
    let ready = Barrier::new(WRITERS);
    let means: Vec<f64> = thread::scope(|scope| {
        let write = |file: &File| {
            ready.wait();
            let (began, mut syncs) = (Instant::now(), 0);
            while began.elapsed() < MEASUREMENT && (syncs + 1) * GROUP.len() <= FILE_BYTES {
                let at = (syncs * GROUP.len()) as u64;
                file.write_all_at(&GROUP, at).expect("there is room");
                file.sync_data().expect("the disk syncs");
                syncs += 1;
            }
            began.elapsed().as_secs_f64() * 1e6 / syncs as f64
        };
        let writers: Vec<_> = files
            .iter()
            .map(|file| scope.spawn(move || write(file)))
            .collect();
        writers
            .into_iter()
            .map(|writer| writer.join().expect("a writer does not panic"))
            .collect()
    });
    means.iter().sum::<f64>() / WRITERS as f64
}

fn prepared(path: &std::path::Path, before: Before) -> File {
    let file = File::create(path).expect("the directory is empty");
    let contents: &[u8] = match before {
        Before::Nothing => &[],
        Before::Zeros => &[0],
        Before::Records => &[0, b'r'],
    };
    for content in contents {
        file.write_all_at(&vec![*content; FILE_BYTES], 0)
            .expect("there is room");
        file.sync_all().expect("the disk syncs");
    }
    file
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
