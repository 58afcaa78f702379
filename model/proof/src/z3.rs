//! The program z3.

use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::thread;

/// No question should need a tenth of this.
const QUESTION_MS_MAX: u32 = 60_000;

/// Why there is no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ProofError {
    /// It is not in `PATH`.
    #[error("z3 is not installed. `apt install z3`, `brew install z3` or `pip install z3-solver` has it")]
    NoZ3,
    /// It has not answered, or not as it should.
    #[error("z3 has failed: {0}")]
    Failed(String),
}

/// Whether z3 is there. If not, there is no proof.
pub fn is_installed() -> bool {
    !matches!(run(""), Err(ProofError::NoZ3))
}

/// What z3 prints for a script, line by line.
pub(super) fn run(script: &str) -> Result<Vec<String>, ProofError> {
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => ProofError::NoZ3,
        _ => ProofError::Failed(error.to_string()),
    };
    let mut command = Command::new("z3");
    command.args(["-in", &format!("-t:{QUESTION_MS_MAX}")]);
    let mut z3 = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    let mut input = z3.stdin.take().expect("it is a pipe");
    let output = thread::scope(|scope| {
        // If z3 does not read it all, answers are missing.
        scope.spawn(move || input.write_all(script.as_bytes()));
        z3.wait_with_output()
    });
    let output = output.map_err(failed)?;
    Ok(String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(str::to_owned)
        .collect())
}

/// Whether each of `questions` can be true together with `assumptions`, which z3 reads once.
pub(super) fn are_possible(assumptions: &str, questions: &[String]) -> Result<Vec<bool>, ProofError> {
    let asked = questions
        .iter()
        .map(|question| format!("(push)\n{question}\n(check-sat)\n(pop)\n"));
    answers(
        &format!("{assumptions}\n{}", String::from_iter(asked)),
        questions.len(),
    )
}

/// What z3 says to a script with so many `questions`. Anything but yes or no is an error: after one that it has not
/// understood, its answers would be about something else.
pub(super) fn answers(script: &str, questions: usize) -> Result<Vec<bool>, ProofError> {
    let answer = |line: String| match line.as_str() {
        "sat" => Ok(true),
        "unsat" => Ok(false),
        _ => Err(ProofError::Failed(format!("it has answered `{line}`"))),
    };
    let lines = run(script)?;
    let answers: Vec<bool> = lines.into_iter().map(answer).collect::<Result<_, _>>()?;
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
/// If it cannot, and `KATAKV_Z3` is `required`.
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
