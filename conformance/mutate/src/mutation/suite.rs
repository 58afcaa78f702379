//! The tests that look for mistakes. Each runs once without any, to find out which functions it calls. Then only those
//! look for a mistake that call its function. Quick ones come first, those that call little else, those that
//! are named like it, and those of another module than the ones before.
//!
//! Tests count as failed if they take three times as long as usual, plus ten seconds. Without a budget,
//! `--seconds` may leave out a slow test, so a reported survivor may be false.

use crate::changes::{ACTIVE_CHANGE_VAR, REACHED_FILE_VAR};
use crate::run::passes;
use anyhow::ensure;
use katakv_model_process::terminal::{ParallelProgress, note};
use katakv_model_proof::threads;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// A test that takes longer without a mistake hangs.
const TEST_TIMEOUT: Duration = Duration::from_secs(300);

/// A program with more tests than this has generated them. They run as one, since it may take only one name.
const TESTS_MAX: usize = 500;

#[derive(Default)]
pub struct Suite {
    /// No test runs later.
    deadline: Option<Instant>,
    /// Where they run.
    directory: PathBuf,
    /// Those that have not run yet.
    waiting: Vec<Test>,
    tests: Vec<Test>,
    /// The mistakes in the functions that a test calls which fails by itself.
    under_failing_tests: BTreeSet<String>,
    /// How many tests have a word in their names.
    words: BTreeMap<String, usize>,
}

#[derive(Default)]
struct Test {
    program: PathBuf,
    /// The test's name, or the names of all generated tests of its program.
    names: Vec<String>,
    /// How long it takes without a mistake.
    takes: Duration,
    /// The mistakes in the functions that it calls.
    reaches: BTreeSet<String>,
    /// Of its name.
    words: BTreeSet<String>,
    /// The mistakes with which it has passed.
    missed: Mutex<BTreeSet<String>>,
}

/// Which tests take part. Many more would spend the budget before the first mistake is tried.
#[derive(Clone, Copy, PartialEq)]
pub enum TestSelection {
    /// The unit tests of the mistake's own package.
    Own,
    /// Those whose program or module is named like a part of the mistake's path.
    Namesakes,
    All,
}

/// The words of a name, in the singular.
fn singular_words(name: &str) -> BTreeSet<String> {
    let words = name.split(|character: char| !character.is_alphabetic());
    words
        .map(|word| word.trim_end_matches('s').to_lowercase())
        .collect()
}

impl Test {
    fn has_missed(&self, mistake: &str) -> bool {
        self.missed.lock().is_ok_and(|missed| missed.contains(mistake))
    }

    /// `paths` has the words of the mistakes' files.
    fn is_within(&self, reach: TestSelection, paths: &BTreeSet<String>) -> bool {
        let program = self.program.file_name().unwrap_or_default().to_string_lossy();
        // Cargo adds a hash, and names the unit tests after their crate.
        let program = program.split('-').next().unwrap_or_default();
        let is_unit = program.starts_with("katakv");
        let is_namesake = |name| {
            singular_words(name)
                .iter()
                .any(|word| !word.is_empty() && paths.contains(word))
        };
        match reach {
            TestSelection::Own => is_unit,
            TestSelection::Namesakes => is_namesake(self.module()) || !is_unit && is_namesake(program),
            TestSelection::All => true,
        }
    }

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
    /// All tests of `programs`. None has run yet.
    pub fn new(directory: PathBuf, programs: &[PathBuf], deadline: Option<Instant>) -> anyhow::Result<Suite> {
        let mut waiting = Vec::new();
        for program in programs {
            let output = Command::new(program)
                .args(["--list", "--format=terse"])
                .current_dir(&directory)
                .output()?;
            let names = String::from_utf8(output.stdout)?;
            let names = names.lines().filter_map(|line| line.strip_suffix(": test"));
            let names: Vec<String> = names.map(String::from).collect();
            let group = if names.len() > TESTS_MAX { names.len() } else { 1 };
            waiting.extend(names.chunks(group).map(|names| Test {
                program: program.clone(),
                names: names.to_vec(),
                words: singular_words(&names[0]),
                ..Test::default()
            }));
        }
        Ok(Suite {
            deadline,
            directory,
            waiting,
            ..Suite::default()
        })
    }

    /// Runs more tests without a mistake. It leaves out those that fail by themselves: some read the source, and it is not as
    /// it should be.
    pub fn run_baseline_tests(&mut self, reach: TestSelection, mistakes: &[&str]) -> anyhow::Result<()> {
        let files = mistakes.iter().filter_map(|mistake| mistake.split(':').next());
        let paths = files.flat_map(singular_words).collect();
        let new = Vec::from_iter(self.waiting.extract_if(.., |test| test.is_within(reach, &paths)));
        if new.is_empty() {
            return Ok(());
        }
        note(format_args!("running {} tests without a mistake", new.len()));
        let results = side_by_side(&new, "tests", |_, test| {
            let (reached, began) = (tempfile::NamedTempFile::new()?, Instant::now());
            let mut command = self.command(&test.program, &test.names);
            let passes = self.passes(command.env(REACHED_FILE_VAR, reached.path()), TEST_TIMEOUT)?;
            Ok((passes, began.elapsed(), fs::read_to_string(&reached)?))
        })?;
        for (test, (passes, takes, reached)) in new.into_iter().zip(results) {
            let reaches = reached.lines().map(String::from).collect();
            match passes {
                None => self.waiting.push(test),
                Some(true) => {
                    for word in &test.words {
                        *self.words.entry(word.clone()).or_default() += 1;
                    }
                    self.tests.push(Test {
                        takes,
                        reaches,
                        ..test
                    });
                }
                Some(false) => {
                    note(format_args!(
                        "left out, since it fails by itself: {}",
                        test.names[0]
                    ));
                    self.under_failing_tests.extend(reaches);
                }
            }
        }
        ensure!(
            !self.waiting.is_empty() || !self.tests.is_empty(),
            "every test fails by itself"
        );
        Ok(())
    }

    /// `None` if the time is up before that is known.
    fn passes(&self, command: &mut Command, timeout: Duration) -> anyhow::Result<Option<bool>> {
        if self.is_past_deadline() {
            return Ok(None);
        }
        let left = self
            .deadline
            .map_or(timeout, |deadline| deadline - Instant::now());
        // A test that is killed leaves its files.
        let files = tempfile::tempdir()?;
        let passes = passes(
            command.env("TMPDIR", files.path()),
            Path::new("/dev/null"),
            timeout.min(left),
        )?;
        Ok((passes || !self.is_past_deadline()).then_some(passes))
    }

    /// Whether every test that could notice `mistake` has passed with it.
    pub fn has_missed(&self, mistake: &str) -> bool {
        let is_done = |test: &&Test| test.has_missed(mistake);
        self.waiting.is_empty()
            && !self.under_failing_tests.contains(mistake)
            && self.tests_for(mistake).iter().all(is_done)
    }

    pub fn is_past_deadline(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Returns for each of `mistakes` whether a test notices it. Without the mistake, the tests that look for
    /// it take up to `time`, with those that have looked before.
    pub fn run_all(&self, mistakes: &[&str], time: Duration) -> anyhow::Result<Vec<bool>> {
        side_by_side(mistakes, "mistakes", |_, mistake| self.notices(mistake, time))
    }

    /// The tests that look for a mistake. Those of one module are alike: what one of them does not notice, the next one
    /// hardly does.
    fn tests_for(&self, mistake: &str) -> Vec<&Test> {
        let (file, _) = mistake.split_once(':').unwrap_or((mistake, ""));
        let words = singular_words(mistake);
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

    fn notices(&self, mistake: &str, time: Duration) -> anyhow::Result<bool> {
        // The first batch takes half a second, and each of the others as long as all before it.
        let mut batches: BTreeMap<(u32, &Path), Vec<&Test>> = BTreeMap::new();
        let mut takes = Duration::ZERO;
        let (done, left): (Vec<&Test>, _) = self
            .tests_for(mistake)
            .into_iter()
            .partition(|test| test.has_missed(mistake));
        let time = time.saturating_sub(done.iter().map(|test| test.takes).sum());
        for test in left {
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
        for ((_, program), tests) in &batches {
            let mut command = self.command(program, tests.iter().flat_map(|test| &test.names));
            command.env(ACTIVE_CHANGE_VAR, mistake);
            // Others run at the same time, and a mistake may make a test slow without letting it hang.
            let takes: Duration = tests.iter().map(|test| test.takes).sum();
            let timeout = takes * 3 + Duration::from_secs(10);
            match self.passes(&mut command, timeout)? {
                Some(true) => {}
                ended => return Ok(ended.is_some()),
            }
            for mut missed in tests.iter().flat_map(|test| test.missed.lock()) {
                missed.insert(mistake.to_owned());
            }
        }
        if !batches.is_empty() {
            note(format_args!("not noticed so far: {mistake}"));
        }
        Ok(false)
    }

    fn command<'a>(&self, program: &Path, tests: impl IntoIterator<Item = &'a String>) -> Command {
        let (mut command, tests) = (Command::new(program), Vec::from_iter(tests));
        if tests.len() <= TESTS_MAX {
            command.args(tests).arg("--exact");
        }
        // `cargo test` ignores what the main job repeats. Here no main job runs.
        command.arg("--include-ignored");
        command.current_dir(&self.directory);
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

#[cfg(test)]
mod tests {
    use super::*;

    const MISTAKES: [&str; 3] = ["src/redis.rs:1", "src/redis.rs:2", "src/redis.rs:3"];

    /// Its program is the shell, so the name of each test is that of a script.
    fn suite(dir: &Path, scripts: &[(&str, &str)]) -> Suite {
        let test = |(name, script): &(&str, &str)| {
            let reach = format!(
                "reach() {{ echo src/redis.rs:$1 >> ${{{REACHED_FILE_VAR}:-/dev/null}}; \
                 [ \"${ACTIVE_CHANGE_VAR}\" != src/redis.rs:1 ]; }}"
            );
            fs::write(dir.join(name), format!("{reach}\n{script}")).unwrap();
            let (program, names) = ("sh".into(), vec![name.to_string()]);
            Test {
                program,
                names,
                ..Test::default()
            }
        };
        let (directory, waiting) = (dir.to_owned(), scripts.iter().map(test).collect());
        Suite {
            directory,
            waiting,
            ..Suite::default()
        }
    }

    #[test]
    fn generated_tests_take_part_although_their_program_takes_no_list_of_names() {
        let dir = tempfile::tempdir().unwrap();
        for (count, runs, takes_names) in [(TESTS_MAX, TESTS_MAX, true), (2 * TESTS_MAX + 1, 1, false)] {
            // Another process writes it: a child of another test could inherit the open file, which then cannot be run.
            let write = format!("printf '#!/bin/sh\\nseq -f \"%%g: test\" {count}' > tests; chmod +x tests");
            let written = Command::new("sh").args(["-c", &write]).current_dir(&dir).status();
            assert!(written.unwrap().success());
            let suite = Suite::new(dir.path().to_owned(), &[dir.path().join("tests")], None).unwrap();
            assert_eq!(suite.waiting.len(), runs);
            let all = suite.command(
                Path::new("tests"),
                suite.waiting.iter().flat_map(|test| &test.names),
            );
            assert_eq!(all.get_args().len() > 1, takes_names);
            assert!(all.get_args().any(|option| option == "--include-ignored"));
        }
    }

    #[test]
    fn a_mistake_is_missed_only_when_every_test_that_reaches_it_has_passed() {
        let dir = tempfile::tempdir().unwrap();
        let scripts = [
            ("redis::near", "reach 1; reach 2"),
            ("far", "reach 2"),
            ("broken", "reach 3; false"),
        ];
        let mut suite = suite(dir.path(), &scripts);
        for (reach, noticed, missed) in [
            (TestSelection::Own, false, false),
            (TestSelection::Namesakes, true, false),
            (TestSelection::All, true, true),
        ] {
            suite.run_baseline_tests(reach, &MISTAKES).unwrap();
            assert!(!suite.has_missed(MISTAKES[1]));
            assert_eq!(
                suite.run_all(&MISTAKES, TEST_TIMEOUT).unwrap(),
                [noticed, false, false]
            );
            assert_eq!(
                MISTAKES.map(|mistake| suite.has_missed(mistake)),
                [false, missed, false]
            );
        }
    }

    #[test]
    fn a_test_that_the_budget_ends_has_neither_noticed_nor_missed() {
        let dir = tempfile::tempdir().unwrap();
        let mut suite = suite(dir.path(), &[("slow", "reach 1 || sleep 9")]);
        suite.run_baseline_tests(TestSelection::All, &MISTAKES).unwrap();
        suite.deadline = Some(Instant::now() + Duration::from_millis(50));
        assert_eq!(suite.run_all(&MISTAKES[..1], TEST_TIMEOUT).unwrap(), [false]);
        assert!(!suite.has_missed(MISTAKES[0]));
    }
}
