//! `test`: any program as a replica, stage by stage.

use super::promises::{Promises, SharedFlags};
use katakv_blackbox::{Cases, Failure, Program, Stage};
use katakv_model_process::terminal::{ParallelProgress, note, say};
use katakv_model_process::text::grouped;
use katakv_model_search::check::Verdict;
use katakv_model_search::shard::Shard;
use katakv_model_ui::junit::{self, Case};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const HELP: &str = "\
The program reads one JSON object a line from stdin, and answers each with one on stdout. The suite \
is its network, its clock and its disk. specs/your-code/your-node.md describes the lines. There are two modes:

  exact       The program is one replica of our protocol, and must do what the model does. The
              first stage that fails ends the run.
  --promises  The program is all replicas of any protocol. Random walks with crashes and lost
              messages look for a broken guarantee.

The exit code is 0 if nothing was found, 1 after a finding, an undecided wait or an error, and 2 for wrong usage.

Examples:
  katakv-conformance test -- python3 conformance/examples/node/node.py
  katakv-conformance test -- katakv-conformance replica    our own replica
  katakv-conformance test --stage election -- ./my-node    one stage
  katakv-conformance test --export vectors                 the cases, for your own test runner
  katakv-conformance test --promises -- ./my-node          search for a minute
  katakv-conformance test --promises --keep-going --limit window=1 -- ./my-node
                                                           all findings, in one setting
  katakv-conformance test --promises --offer deterministic=false -- ./my-node
                                                           a node with threads or random ids
  katakv-conformance test --replay finding.json -- ./my-node
                                                           take the steps of a finding again

JSON:
  {holds, stages: [{stage, result, cases, passed, edges, walks, seconds, failure}]},
  or {holds, error}
  holds    null after --export, which runs nothing
  result   passed, failed, not run, or exported
  failure  null, or {summary, node, steps, expected, came, rule, reproducible, stderr, trace, files}

JSON with --promises or --replay:
  {result, promises: [{promise, result, why, judged}], offers, not_offered, seed, seconds, steps,
   walks, diverged, crashes, changes, scenarios: [{scenario, played, reached}], settings,
   longest_path, replayed, finding, findings}, or {result, error}
  result    nothing found, failed, undecided, or error. Of a guarantee: nothing found, broken, or
            not tested
  replayed  null, or {unchanged, saved, skipped}: steps of the file
  finding   null, or {kind, summary, steps, steps_before_shrinking, reproducible,
            replays: {tried, repeated}, answers, stderr, path, files}
  findings  all of them, with --keep-going. `finding` is the first
  kind      a guarantee, exits, hangs, no-answer, or not-deterministic";

#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub struct Test {
    /// Only these stages, by name or number [default: all].
    #[arg(long = "stage", value_name = "STAGE", value_delimiter = ',')]
    stages: Vec<Stage>,
    /// Only share K of N of each stage, to divide the cases among machines. With --promises: walks of its
    /// own.
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// How long one answer may take. The first one includes the start of the program.
    #[arg(long, value_name = "SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Where the files of a failure go: the picture, the steps and the input.
    #[arg(long, short, value_name = "DIR", default_value = ".")]
    output: PathBuf,
    /// Run nothing, and write the cases to DIR as test vectors, a file for each stage.
    #[arg(long, value_name = "DIR", conflicts_with = "program")]
    export: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The program and its arguments.
    #[arg(last = true, value_name = "COMMAND", required_unless_present = "export")]
    program: Vec<OsString>,
    #[command(flatten)]
    promises: Promises,
}

impl Test {
    /// Runs the command `test`, and returns whether it passes.
    pub(super) fn run(&self, junit: Option<&Path>) -> anyhow::Result<bool> {
        if self.promises.is_chosen() {
            return self.promises.run(&SharedFlags {
                program: self.program(),
                shard: self.shard.unwrap_or(Shard::first(1)),
                output: &self.output,
                json: self.json,
                junit,
            });
        }
        let mut holds = true;
        let mut results = Vec::new();
        let mut tests = Vec::new();
        let is_chosen = |stage: &Stage| self.stages.is_empty() || self.stages.contains(stage);
        for stage in Stage::ALL.into_iter().filter(is_chosen) {
            let name = stage.name().to_owned();
            let mut result = json!({"stage": name, "result": "not run", "failure": null});
            let (verdict, text) = match holds {
                true => self.run_stage(stage, &mut result).inspect_err(|error| {
                    self.print_json(&json!({"holds": false, "error": format!("{error:#}")}));
                })?,
                false => (Verdict::NotExhausted, "not run".to_owned()),
            };
            if !self.json {
                say(format_args!("{name:<17} {text}"));
            }
            holds &= verdict != Verdict::Fails;
            tests.push(Case {
                seconds: result["seconds"].as_f64(),
                ..Case::new(name, verdict, text)
            });
            results.push(result);
        }
        self.print_json(&json!({"holds": self.export.is_none().then_some(holds), "stages": results}));
        junit::write(junit, "test", &tests).map_err(anyhow::Error::msg)?;
        Ok(holds)
    }

    fn program(&self) -> Program {
        Program {
            command: self.program.clone(),
            timeout: Duration::from_secs(self.timeout.into()),
        }
    }

    fn print_json(&self, value: &Value) {
        if self.json {
            say(format_args!("{value:#}"));
        }
    }

    fn run_stage(&self, stage: Stage, result: &mut Value) -> anyhow::Result<(Verdict, String)> {
        let started = Instant::now();
        let cases = Cases::of(stage).shard(self.shard.unwrap_or(Shard::first(1)))?;
        let sizes = [
            ("cases", cases.count()),
            ("edges", cases.edges),
            ("walks", cases.walks),
        ];
        let [count, edges, walks] = sizes.map(|(name, size)| {
            result[name] = size.into();
            format!("{} {name}", grouped(size))
        });
        if let Some(dir) = &self.export {
            result["result"] = "exported".into();
            return Ok((
                Verdict::NotExhausted,
                format!("{count} in {}", cases.export(dir)?.display()),
            ));
        }
        let program = self.program();
        let progress = ParallelProgress::new(cases.count(), "cases");
        let mut passed = 0;
        let failure = cases.test(&program, || {
            passed += 1;
            progress.show(passed);
        });
        progress.clear();
        let seconds = started.elapsed().as_secs_f64();
        result["passed"] = passed.into();
        result["seconds"] = seconds.into();
        if let Some(failure) = failure? {
            result["result"] = "failed".into();
            return Ok((
                Verdict::Fails,
                self.report_failure(&failure, &mut result["failure"]),
            ));
        }
        result["result"] = "passed".into();
        let share = self.shard.map_or("", |_| ", a share of those");
        Ok((
            Verdict::Holds,
            format!("passed in {seconds:.1} s: {count}{share} for {edges} and {walks}"),
        ))
    }

    /// Saves the files of `failure`, stores its details in `json`, and returns its report. The failure is
    /// reported even if its files cannot be written.
    fn report_failure(&self, failure: &Failure, json: &mut Value) -> String {
        *json = failure.json();
        let mut text = format!("FAILED. {failure}");
        match failure.save(&self.output) {
            Ok(files) => {
                let [page, trace, stdin] = files.map(|file| file.display().to_string());
                text += &format!(
                    "\nthe picture       {page}\nin the Explorer   katakv-model explore --trace {trace}\nthe same input    COMMAND < {stdin}\n"
                );
                json["files"] = json!([page, trace, stdin]);
            }
            Err(error) => note(format_args!("{error:#}; choose another directory with --output")),
        }
        text
    }
}
