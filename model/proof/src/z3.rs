//! Runs the solver z3.

use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::thread;

/// The time limit of one query. Most queries need a hundredth of it.
const QUESTION_MS_MAX: u32 = 60_000;

/// The option for a second try at an undecided query. Without pattern matching, z3 instantiates a quantifier
/// only with the values that a model needs.
const WITHOUT_PATTERNS: &str = "smt.ematching=false";

/// Why z3 has given no result.
#[derive(Debug, thiserror::Error)]
pub enum ProofError {
    /// z3 is not in `PATH`.
    #[error("z3 is not installed. `apt install z3`, `brew install z3` or `pip install z3-solver` has it")]
    NoZ3,
    /// z3 has not answered, or its answer is malformed.
    #[error("z3 has failed: {0}")]
    Failed(String),
    /// This version of z3 has given up on a question about a small world.
    #[error("not decided: {0} has answered `unknown`. Try another version, or a machine with less load")]
    Undecided(String),
}

/// Whether z3 is installed. The proof cannot run without it.
pub fn is_installed() -> bool {
    !matches!(run(""), Err(ProofError::NoZ3))
}

/// The version that z3 reports, such as `Z3 version 4.8.12 - 64 bit`.
pub(super) fn version() -> String {
    let output = Command::new("z3").arg("--version").stdin(Stdio::null()).output();
    let printed = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned());
    let first = printed
        .ok()
        .and_then(|printed| Some(printed.lines().next()?.to_owned()));
    first.unwrap_or_else(|| "a z3 of unknown version".to_owned())
}

/// What z3 prints for a script, line by line.
pub(super) fn run(script: &str) -> Result<Vec<String>, ProofError> {
    run_with_options(&[], script)
}

fn run_with_options(options: &[&str], script: &str) -> Result<Vec<String>, ProofError> {
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => ProofError::NoZ3,
        _ => ProofError::Failed(error.to_string()),
    };
    let mut command = Command::new("z3");
    command
        .args(["-in", &format!("-t:{QUESTION_MS_MAX}")])
        .args(options);
    let mut z3 = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let mut input = z3.stdin.take().expect("it is a pipe");
    let output = thread::scope(|scope| {
        // A write error needs no handling: if z3 does not read the whole script, answers will be missing.
        scope.spawn(move || input.write_all(script.as_bytes()));
        z3.wait_with_output()
    });
    let output = output.map_err(failed)?;
    Ok(String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(str::to_owned)
        .collect())
}

/// Whether each of `questions` is satisfiable together with `assumptions`, which z3 reads only once.
pub(super) fn are_satisfiable(assumptions: &str, questions: &[String]) -> Result<Vec<bool>, ProofError> {
    let asked = questions
        .iter()
        .map(|question| format!("(push)\n{question}\n(check-sat)\n(pop)\n"));
    let script = format!("{assumptions}\n{}", String::from_iter(asked));
    let answers = run_queries(&[], &script, questions.len())?.into_iter();
    let known = answers.collect::<Option<_>>();
    known.ok_or_else(|| ProofError::Undecided(version()))
}

/// Whether each of `questions`, which are whole scripts, is satisfiable. An answer is `None` if z3 cannot
/// decide it, with or without pattern matching.
pub(super) fn decide(questions: &[String]) -> Result<Vec<Option<bool>>, ProofError> {
    let mut all = run_queries(&[], &questions.concat(), questions.len())?;
    for (answer, question) in all
        .iter_mut()
        .zip(questions)
        .filter(|(answer, _)| answer.is_none())
    {
        *answer = run_queries(&[WITHOUT_PATTERNS], question, 1)?[0];
    }
    Ok(all)
}

/// Runs a script with `questions` queries, and returns z3's answers. Any output but `sat`, `unsat` or
/// `unknown` is an error: once z3 has misread a query, its answers would be about something else.
fn run_queries(options: &[&str], script: &str, questions: usize) -> Result<Vec<Option<bool>>, ProofError> {
    let answer = |line: String| match line.as_str() {
        "sat" => Ok(Some(true)),
        "unsat" => Ok(Some(false)),
        "unknown" => Ok(None),
        _ => Err(ProofError::Failed(format!("it has answered `{line}`"))),
    };
    let lines = run_with_options(options, script)?;
    let answers: Vec<_> = lines.into_iter().map(answer).collect::<Result<_, _>>()?;
    match answers.len() == questions {
        true => Ok(answers),
        false => Err(ProofError::Failed(format!(
            "{} answers to {questions} questions",
            answers.len(),
        ))),
    }
}

/// Whether a test can use z3.
///
/// # Panics
/// If z3 is not installed, and `KATAKV_Z3` is `required`.
#[expect(clippy::print_stderr, reason = "a test that does nothing has to say so")]
pub fn is_there_for_tests() -> bool {
    if !is_installed() {
        assert_ne!(
            std::env::var("KATAKV_Z3").as_deref(),
            Ok("required"),
            "z3 is not installed"
        );
        eprintln!("SKIPPED: z3 is not installed");
    }
    is_installed()
}
