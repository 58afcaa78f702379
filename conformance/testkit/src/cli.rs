//! Runs `katakv` commands.

use crate::TEST_TIMEOUT;
use std::fs::File;
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::time::Instant;

/// `katakv` with some options that every command gets.
#[derive(Clone)]
pub struct Cli(Vec<String>);

/// A command that has ended.
pub struct Output {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Cli {
    /// Options are separated by spaces, here and below.
    pub fn new(options: &str) -> Cli {
        Cli(words(options))
    }

    pub fn with_nodes(nodes: [SocketAddr; 3]) -> Cli {
        Cli(nodes
            .iter()
            .flat_map(|node| ["--node".to_owned(), node.to_string()])
            .collect())
    }

    pub fn with(&self, options: &str) -> Cli {
        Cli([&self.0[..], &words(options)].concat())
    }

    /// Runs a command and expects its exit code.
    pub async fn run(&self, command: &str, code: i32) -> Output {
        let output = self.output(command).await;
        let Output { stdout, stderr, .. } = &output;
        assert_eq!(output.code, Some(code), "{command}\n{stdout}\n{stderr}");
        output
    }

    /// Writes until the write is acknowledged. While nodes and routers come and go, an outcome may be
    /// unknown. Writing again does no harm here.
    pub async fn write(&self, command: &str) -> Output {
        self.repeat_after(6, command).await
    }

    /// Asks until every node answers. A busy one may take too long.
    pub async fn ask_all(&self, command: &str) -> Output {
        self.repeat_after(5, command).await
    }

    async fn repeat_after(&self, code: i32, command: &str) -> Output {
        let since = Instant::now();
        loop {
            let output = self.output(command).await;
            if output.code != Some(code) || since.elapsed() > TEST_TIMEOUT {
                assert_eq!(output.code, Some(0), "{command}\n{}", output.stderr);
                return output;
            }
        }
    }

    pub async fn output(&self, command: &str) -> Output {
        self.output_to(Stdio::piped(), command).await
    }

    /// Runs a command that prints its results to `stdout`.
    pub async fn output_to(&self, stdout: Stdio, command: &str) -> Output {
        let arguments = [words(command), self.0.clone()].concat();
        let run = move || {
            let mut command = katakv(&arguments);
            command.stdin(Stdio::null()).stdout(stdout).output().unwrap()
        };
        let output = tokio::task::spawn_blocking(run).await.unwrap();
        Output {
            code: output.status.code(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

impl Output {
    /// Expects `text` somewhere on stdout.
    #[track_caller]
    pub fn prints(&self, text: &str) {
        assert!(self.stdout.contains(text), "no {text:?} in:\n{}", self.stdout);
    }

    /// Expects `text` somewhere on stderr.
    #[track_caller]
    pub fn notes(&self, text: &str) {
        assert!(self.stderr.contains(text), "no {text:?} in:\n{}", self.stderr);
    }
}

/// Takes no output, as on a full disk.
pub fn full_file() -> File {
    File::options().write(true).open("/dev/full").unwrap()
}

pub fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// The program that Cargo has built with this test.
pub fn katakv(arguments: &[String]) -> Command {
    let test = std::env::current_exe().unwrap();
    // Cargo keeps a test somewhere below the folder `build`, and the programs beside that folder.
    let build = test.ancestors().find(|folder| folder.ends_with("build"));
    let mut command = Command::new(build.unwrap().with_file_name("katakv"));
    command.args(arguments).env_remove("RUST_LOG");
    command
}
