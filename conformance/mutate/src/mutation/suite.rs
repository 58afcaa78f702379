//! The tests that look for mistakes. Each runs once without any, to find out which functions it calls. Then only those
//! look for a mistake that call its function. Quick ones come first, those that call little else, those that
//! are named like it, and those of another module than the ones before.

use crate::changes::{ACTIVE, REACHED};
use crate::run::passes;
use anyhow::ensure;
use katakv_model_lib::process::terminal::{ParallelProgress, note};
use katakv_model_proof::threads;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A test that takes longer without a mistake hangs.
const TEST_TIMEOUT: Duration = Duration::from_secs(300);

/// A program with more tests than this has generated them. They run in groups.
const TESTS_MAX: usize = 500;

pub struct Suite {
    /// No test begins later.
    deadline: Option<Instant>,
    /// Where they run.
    directory: PathBuf,
    tests: Vec<Test>,
    /// How many tests have a word in their names.
    words: BTreeMap<String, usize>,
}

struct Test {
    program: PathBuf,
    /// One, or those of a group.
    names: Vec<String>,
    /// How long it takes without a mistake.
    takes: Duration,
    /// The mistakes in the functions that it calls.
    reaches: BTreeSet<String>,
    /// Of its name.
    words: BTreeSet<String>,
}

/// The words of a name, in the singular.
fn words(name: &str) -> BTreeSet<String> {
    let words = name.split(|character: char| !character.is_alphabetic());
    words
        .map(|word| word.trim_end_matches('s').to_lowercase())
        .collect()
}

impl Test {
    fn module(&self) -> &str {
        self.names[0].rsplit_once("::").map_or("", |(module, _)| module)
    }

    /// How long it takes for what it says about `file`: a test that calls most of it, and little else, says most.
    fn cost(&self, file: &str) -> u128 {
        let in_file = self.reaches.iter().filter(|mistake| mistake.starts_with(file));
        let in_file = in_file.count().max(1) as u128;
        self.takes.as_micros() * self.reaches.len() as u128 / (in_file * in_file)
    }
}

impl Suite {
    /// All tests of `programs`, without those that fail by themselves: some read the source, and it is not as it should
    /// be. `None` if the time is up before each has run.
    pub fn new(
        directory: PathBuf,
        programs: &[PathBuf],
        deadline: Option<Instant>,
    ) -> anyhow::Result<Option<Suite>> {
        let mut found = Vec::new();
        for program in programs {
            let output = Command::new(program)
                .args(["--list", "--format=terse"])
                .current_dir(&directory)
                .output()?;
            let names = String::from_utf8(output.stdout)?;
            let names = names.lines().filter_map(|line| line.strip_suffix(": test"));
            let names: Vec<String> = names.map(String::from).collect();
            let group = if names.len() > TESTS_MAX { TESTS_MAX } else { 1 };
            found.extend(names.chunks(group).map(|names| (program.clone(), names.to_vec())));
        }
        note(format_args!("running {} tests without a mistake", found.len()));
        let notes = tempfile::tempdir()?;
        let mut suite = Suite {
            deadline,
            directory,
            tests: Vec::new(),
            words: BTreeMap::new(),
        };
        let tests = side_by_side(&found, "tests", |place, (program, names)| {
            if suite.is_late() {
                return Ok(None);
            }
            let name = &names[0];
            let reached = notes.path().join(place.to_string());
            let mut command = suite.command(program, names);
            command.env(REACHED, &reached);
            let began = Instant::now();
            let passes = passes(&mut command, Path::new("/dev/null"), TEST_TIMEOUT)?;
            let test = || Test {
                program: program.clone(),
                names: names.clone(),
                takes: began.elapsed(),
                // Without the file, it has reached nothing.
                reaches: fs::read_to_string(&reached)
                    .unwrap_or_default()
                    .lines()
                    .map(String::from)
                    .collect(),
                words: words(name),
            };
            if !passes {
                note(format_args!("left out, since it fails by itself: {name}"));
            }
            Ok(passes.then(test))
        })?;
        if suite.is_late() {
            return Ok(None);
        }
        suite.tests = tests.into_iter().flatten().collect();
        for word in suite.tests.iter().flat_map(|test| &test.words) {
            *suite.words.entry(word.clone()).or_default() += 1;
        }
        ensure!(
            found.is_empty() || !suite.tests.is_empty(),
            "every test fails by itself"
        );
        Ok(Some(suite))
    }

    fn is_late(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Returns for each of `mistakes` whether a test notices it. Without the mistake, the tests that look for
    /// it take up to `time`. `None` if the time is up before.
    pub fn run_all(&self, mistakes: &[&str], time: Duration) -> anyhow::Result<Vec<Option<bool>>> {
        side_by_side(mistakes, "mistakes", |_, mistake| {
            let verdict = self.notices(mistake, time)?;
            if verdict == Some(false) {
                note(format_args!("not noticed here: {mistake}"));
            }
            Ok(verdict)
        })
    }

    /// The tests that look for a mistake. Those of one module are alike: what one of them does not notice, the next one
    /// hardly does.
    fn tests_for(&self, mistake: &str) -> Vec<&Test> {
        let (file, _) = mistake.split_once(':').unwrap_or((mistake, ""));
        let words = words(mistake);
        let reaching = self.tests.iter().filter(|test| test.reaches.contains(mistake));
        let mut tests: Vec<(u128, &Test)> = reaching
            .map(|test| {
                // The rarer a common word is, the more it says.
                let common = test.words.intersection(&words).map(|word| self.words[word]);
                let tests_with_it = common.min().unwrap_or(self.tests.len()) as u128;
                (test.cost(file) * tests_with_it, test)
            })
            .collect();
        tests.sort_by_key(|(cost, _)| *cost);
        let mut of_module: BTreeMap<&str, u128> = BTreeMap::new();
        for (cost, test) in &mut tests {
            let number = of_module.entry(test.module()).or_default();
            *number += 1;
            *cost *= *number;
        }
        tests.sort_by_key(|(cost, _)| *cost);
        tests.into_iter().map(|(_, test)| test).collect()
    }

    fn notices(&self, mistake: &str, time: Duration) -> anyhow::Result<Option<bool>> {
        // The first batch takes half a second, and each of the others as long as all before it.
        let mut batches: BTreeMap<(u32, &Path), Vec<&Test>> = BTreeMap::new();
        let mut takes = Duration::ZERO;
        for test in self.tests_for(mistake) {
            // Quicker ones may still fit.
            if takes + test.takes > time && !batches.is_empty() {
                continue;
            }
            takes += test.takes;
            let number = (takes.as_millis() as u32 / 500)
                .checked_ilog2()
                .map_or(0, |log| log + 1);
            batches.entry((number, &test.program)).or_default().push(test);
        }
        for ((_, program), tests) in batches {
            if self.is_late() {
                return Ok(None);
            }
            let mut command = self.command(program, tests.iter().flat_map(|test| &test.names));
            command.env(ACTIVE, mistake);
            // Others run at the same time, and a mistake may make a test slow without letting it hang.
            let takes: Duration = tests.iter().map(|test| test.takes).sum();
            let timeout = takes * 3 + Duration::from_secs(10);
            if !passes(&mut command, Path::new("/dev/null"), timeout)? {
                return Ok(Some(true));
            }
        }
        Ok(Some(false))
    }

    fn command<'a>(&self, program: &Path, tests: impl IntoIterator<Item = &'a String>) -> Command {
        let mut command = Command::new(program);
        command.args(tests).arg("--exact").current_dir(&self.directory);
        command
    }
}

/// Does `work` on each of `items`, on all cores. Tests also wait, so there are more workers than cores.
fn side_by_side<I: Sync, T: Send>(
    items: &[I],
    what: &'static str,
    work: impl Fn(usize, &I) -> anyhow::Result<T> + Sync,
) -> anyhow::Result<Vec<T>> {
    let progress = ParallelProgress::new(items.len(), what);
    let (cores, done) = (
        thread::available_parallelism().map_or(1, usize::from),
        AtomicUsize::new(0),
    );
    let results = threads::side_by_side(items, 2 * cores, |place, item| {
        let result = work(place, item);
        progress.show(done.fetch_add(1, Ordering::Relaxed) + 1);
        Some(result)
    });
    progress.clear();
    results.into_iter().collect()
}
