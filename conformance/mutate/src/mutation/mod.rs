//! Mutation testing: every small mistake that the tool cargo-mutants can make, and whether
//! tests notice it. The tool itself builds a package once for each mistake. Here one build has all of them, and each
//! is made active in its turn, which is some fifty times as fast.

mod building;
mod exclusions;
mod packages;
mod suite;

use super::changes::{Change, FunctionBodies};
use super::workspace::root;
use anyhow::{Context, ensure};
use building::{build, package_options};
use katakv_model_process::terminal::note;
use packages::Package;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use suite::{Suite, TestSelection};

/// Which tests look, and for how many seconds those of a package look for one mistake. Every mistake gets the likely tests before
/// any gets all of them.
const ROUNDS: [(TestSelection, u64); 4] = [
    (TestSelection::Own, 1),
    (TestSelection::Namesakes, 4),
    (TestSelection::Namesakes, 40),
    (TestSelection::All, u64::MAX),
];

/// A budget decides no more than this, and each further mistake would only lengthen the build.
const MISTAKES_PER_SECOND_MAX: usize = 2;

/// A mistake as `cargo mutants --list --json` prints it.
#[derive(Debug, Deserialize)]
struct Mistake {
    /// Its place, and what it does.
    name: String,
    package: String,
    file: PathBuf,
    function: Option<Function>,
    span: Span,
    replacement: String,
}

#[derive(Debug, Deserialize)]
struct Function {
    return_type: String,
}

#[derive(Debug, Deserialize)]
struct Span {
    start: Position,
    end: Position,
}

/// Both count from 1, and columns count characters.
#[derive(Debug, Deserialize)]
struct Position {
    line: usize,
    column: usize,
}

impl Position {
    fn byte_offset(&self, source: &str) -> Option<usize> {
        let line = source.split_inclusive('\n').nth(self.line - 1)?;
        let start = line.as_ptr().addr() - source.as_ptr().addr();
        let mut columns = line.char_indices().map(|(byte, _)| byte).chain([line.len()]);
        Some(start + columns.nth(self.column - 1)?)
    }
}

impl Mistake {
    fn change(&self, source: &str) -> Option<Change> {
        Some(Change {
            name: self.name.clone(),
            place: self.span.start.byte_offset(source)?..self.span.end.byte_offset(source)?,
            replace: self.replacement.clone(),
        })
    }

    /// Whether the function can have a second body: it is not constant, and its result has a type with a name.
    fn can_be_inserted(&self, source: &str, bodies: &FunctionBodies) -> bool {
        let is_named = |function: &Function| !function.return_type.contains("impl ");
        let change = self.change(source);
        self.function.as_ref().is_some_and(is_named)
            && change.is_some_and(|change| bodies.enclosing_body(&change.place).is_some())
    }
}

/// Which mistakes were noticed.
#[derive(Debug, Default, Serialize)]
pub struct Mutation {
    pub seconds: f64,
    /// How many were tried and how many were noticed, by folder.
    pub folders: BTreeMap<String, Score>,
    /// Those that no test notices.
    pub survivors: Vec<String>,
    /// Those that no test has noticed within the budget, and that some test has not looked for.
    pub undecided: Vec<String>,
    /// How many do not compile, or cannot be made active in a running program.
    pub not_tried: usize,
}

#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct Score {
    pub tried: usize,
    pub noticed: usize,
}

/// Tries the mistakes that `cargo mutants --list` makes with the arguments `select`: in `package`, or in all of them. The
/// tests of a package look for one mistake for up to `each`, and all tests together take `budget` at most. If `tests` has
/// names, only these programs look, and `lib` is that of the unit tests.
pub fn run(
    package: Option<&str>,
    tests: &[String],
    (each, budget): (Duration, Option<Duration>),
    select: &[String],
) -> anyhow::Result<Mutation> {
    let started = Instant::now();
    check_exclusions()?;
    let mut mistakes = list_mistakes(package, select)?;
    if mistakes.is_empty() {
        // Not every diff changes code that can have a mistake.
        let is_diff = select.iter().any(|option| option.starts_with("--in-diff"));
        ensure!(
            is_diff,
            "cargo-mutants finds nothing to change there, so nothing would be checked. Is a name mistyped?"
        );
        return Ok(Mutation::default());
    }
    let all = mistakes.len();
    let mut sources = BTreeMap::new();
    for Mistake { file, .. } in &mistakes {
        if !sources.contains_key(file) {
            let source = std::fs::read_to_string(root().join(file))?;
            let bodies = FunctionBodies::of(&source)?;
            sources.insert(file.clone(), (source, bodies));
        }
    }
    mistakes.retain(|mistake| {
        let (source, bodies) = &sources[&mistake.file];
        mistake.can_be_inserted(source, bodies)
    });
    let most = budget.map_or(usize::MAX, |budget| {
        MISTAKES_PER_SECOND_MAX.saturating_mul(budget.as_secs() as usize)
    });
    let undecided = Vec::from_iter(
        thin_out(&mut mistakes, most)
            .into_iter()
            .map(|mistake| mistake.name),
    );
    note(format_args!("building {} mistakes", mistakes.len()));
    let (workspace, programs) = build(package, tests, &mut mistakes)?;
    let mut result = Mutation {
        not_tried: all - mistakes.len() - undecided.len(),
        undecided,
        ..Mutation::default()
    };
    let deadline = budget.map(|budget| Instant::now() + budget);
    let mut suites = Vec::new();
    for tester in packages::in_dependency_order(workspace.path())? {
        let own = programs.iter().filter(|program| program.folder == tester.folder);
        let own = Vec::from_iter(own.map(|program| program.path.clone()));
        if !own.is_empty() {
            suites.push((Suite::new(tester.folder.clone(), &own, deadline)?, tester));
        }
    }
    for (reach, seconds) in ROUNDS {
        // The nearer a test is to the code, the quicker it is. So each package gets only what those below it have missed.
        for (suite, tester) in &mut suites {
            let noticed = noticed_mistakes(
                &mistakes,
                tester,
                suite,
                reach,
                each.min(Duration::from_secs(seconds)),
            )?;
            for mistake in mistakes.extract_if(.., |mistake| noticed.contains(&mistake.name)) {
                result.add(&mistake, true);
            }
        }
    }
    for mistake in mistakes {
        let mut testers = suites
            .iter()
            .filter(|(_, tester)| tester.can_run_code_of(&mistake.package));
        match budget.is_none() || testers.all(|(suite, _)| suite.has_missed(&mistake.name)) {
            true => result.add(&mistake, false),
            false => result.undecided.push(mistake.name),
        }
    }
    result.seconds = started.elapsed().as_secs_f64();
    Ok(result)
}

/// Keeps `most` of `all` at most, evenly spread, and returns the others.
fn thin_out<T>(all: &mut Vec<T>, most: usize) -> Vec<T> {
    let mut places = (0..all.len().div_ceil(most.max(1))).cycle();
    all.extract_if(.., |_| places.next() != Some(0)).collect()
}

/// The names of the `mistakes` that the tests of `tester` notice in one round.
fn noticed_mistakes(
    mistakes: &[Mistake],
    tester: &Package,
    suite: &mut Suite,
    reach: TestSelection,
    each: Duration,
) -> anyhow::Result<BTreeSet<String>> {
    let open = mistakes.iter().filter(|mistake| match reach {
        TestSelection::Own => tester.name == mistake.package,
        _ => tester.can_run_code_of(&mistake.package),
    });
    let open = Vec::from_iter(open.map(|mistake| mistake.name.as_str()));
    if open.is_empty() || suite.is_past_deadline() {
        return Ok(BTreeSet::new());
    }
    note(format_args!("{} looks for {} mistakes", tester.name, open.len()));
    suite.run_baseline_tests(reach, &open)?;
    let noticed = open
        .iter()
        .zip(suite.run_all(&open, each)?)
        .filter(|(_, is_noticed)| *is_noticed);
    Ok(noticed.map(|(name, _)| name.to_string()).collect())
}

/// Compares the exclusions with all mistakes of the workspace, whichever of them are tried.
fn check_exclusions() -> anyhow::Result<()> {
    let names = cargo_mutants(&["--workspace", "--no-config"], &[])?;
    let names = Vec::from_iter(names.lines());
    // A tool that lists nothing at all says nothing about the exclusions.
    if names.is_empty() {
        return Ok(());
    }
    exclusions::check(&root(), &names)
}

fn list_mistakes(package: Option<&str>, select: &[String]) -> anyhow::Result<Vec<Mistake>> {
    let options = [vec!["--json"], package_options(package)].concat();
    match cargo_mutants(&options, select)?.trim() {
        // The selected lines have nothing to change.
        "" => Ok(Vec::new()),
        mistakes => Ok(serde_json::from_str(mistakes)?),
    }
}

/// What `cargo mutants --list` prints.
fn cargo_mutants(options: &[&str], select: &[String]) -> anyhow::Result<String> {
    let output = Command::new("cargo")
        .args(["mutants", "--list"])
        .args(options)
        .args(select)
        .current_dir(root())
        .output()
        .context("cargo does not start")?;
    ensure!(
        output.status.success(),
        "cargo mutants --list fails. If it is missing: cargo install cargo-mutants --locked\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

impl Mutation {
    fn add(&mut self, mistake: &Mistake, noticed: bool) {
        let folder = mistake.file.parent().unwrap_or(Path::new(""));
        let score = self.folders.entry(folder.display().to_string()).or_default();
        score.tried += 1;
        score.noticed += usize::from(noticed);
        if !noticed {
            self.survivors.push(mistake.name.clone());
        }
    }

    /// Whether tests notice every mistake, and at least one was tried if there are any.
    pub fn all_noticed(&self) -> bool {
        self.survivors.is_empty() && (self.not_tried + self.undecided.len() == 0 || !self.folders.is_empty())
    }

    pub fn summary(&self) -> String {
        if self.folders.is_empty() {
            return match self.not_tried + self.undecided.len() {
                0 => "no mistakes to try: the diff has nothing that cargo-mutants can change".into(),
                all => {
                    format!(
                        "NOTHING CHECKED: none of the {all} mistakes could be tried. Select others, or give more time"
                    )
                }
            };
        }
        let scores = self.folders.values();
        let (noticed, tried) = scores.fold((0, 0), |sum, score| (sum.0 + score.noticed, sum.1 + score.tried));
        format!(
            "{noticed} of {tried} mistakes noticed in {:.0} s; {} not tried",
            self.seconds, self.not_tried
        )
    }
}

impl fmt::Display for Mutation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for survivor in &self.survivors {
            writeln!(f, "not noticed: {survivor}")?;
        }
        for mistake in &self.undecided {
            writeln!(f, "undecided: {mistake}")?;
        }
        if !self.undecided.is_empty() {
            writeln!(
                f,
                "NOT CHECKED: {} mistakes, within the budget of time",
                self.undecided.len()
            )?;
        }
        for (folder, Score { tried, noticed }) in &self.folders {
            let percent = 100 * noticed / tried;
            writeln!(f, "{folder:<40} {noticed:>5} of {tried:<5} {percent:>3} %")?;
        }
        writeln!(f, "{}", self.summary())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_gets_mistakes_from_all_over_the_change() {
        let mut mistakes = Vec::from_iter(0..7);
        assert!(thin_out(&mut mistakes, 7).is_empty());
        assert_eq!(thin_out(&mut mistakes, 3), [1, 2, 4, 5]);
        assert_eq!(mistakes, [0, 3, 6]);
    }

    #[test]
    fn it_does_not_hold_if_none_of_the_mistakes_can_be_tried() {
        let mut mutation = Mutation::default();
        assert!(mutation.all_noticed(), "the diff has none");
        mutation.undecided.push("the time was up".to_owned());
        assert!(!mutation.all_noticed(), "{}", mutation.summary());
        (mutation.undecided, mutation.not_tried) = (Vec::new(), 3);
        assert!(!mutation.all_noticed(), "{}", mutation.summary());
        let (tried, noticed) = (1, 1);
        let score = Score { tried, noticed };
        mutation.folders.insert("src".to_owned(), score);
        assert!(mutation.all_noticed(), "{}", mutation.summary());
    }

    #[test]
    fn a_position_counts_lines_and_characters() {
        let source = "fn f() {}\n// ä\nx = \"ö\" == y\n";
        let byte = |line, column| Position { line, column }.byte_offset(source);
        assert_eq!(byte(3, 9).map(|byte| &source[byte..]), Some("== y\n"));
        assert_eq!((byte(1, 1), byte(9, 1)), (Some(0), None));
    }
}
