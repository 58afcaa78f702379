//! `test --promises` and `test --replay`: any program as all three replicas, judged by its promises.

use katakv_model_lib::process::terminal::{note, say};
use katakv_model_search::shard::Shard;
use katakv_model_show::junit;
use katakv_suite::Program;
use katakv_suite::promises::{self, Plan, Promise};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a search takes that has no other bound.
const SECONDS: u64 = 60;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Any design, by its promises")]
#[command(group = clap::ArgGroup::new("by_promises").multiple(true).conflicts_with_all(["stages", "export"]))]
#[command(group = clap::ArgGroup::new("search").multiple(true).requires("promises").conflicts_with("replay"))]
pub struct Promises {
    /// Run the program as all three replicas, with messages of its own, and judge only what it promises.
    #[arg(long, group = "by_promises")]
    promises: bool,
    /// Decides every step of the search [default: 0].
    #[arg(long, group = "search")]
    seed: Option<u64>,
    /// Stop searching after so many seconds [default: 60, or no limit with --steps].
    #[arg(long, group = "search", value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// Stop searching after about so many steps. The result is then the same on every machine.
    #[arg(long, group = "search", value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    steps: Option<u64>,
    /// Do not judge these promises, to find what else is wrong.
    #[arg(long, value_name = "PROMISE", value_delimiter = ',', requires = "by_promises")]
    without: Vec<Promise>,
    /// Do not search, but take the steps of a saved finding: a regression test.
    #[arg(long, value_name = "FILE", group = "by_promises", conflicts_with = "shard")]
    replay: Option<PathBuf>,
    /// Then open the finding in Stateright's Explorer, where the program takes any other step, until Ctrl-C.
    #[arg(long, requires = "by_promises", conflicts_with = "json")]
    explore: bool,
    /// The port of the Explorer.
    #[arg(long, default_value_t = 3000, requires = "explore")]
    port: u16,
}

/// The flags that both modes of `test` have.
pub(super) struct Shared<'a> {
    pub(super) program: Program,
    pub(super) shard: Shard,
    pub(super) output: &'a Path,
    pub(super) json: bool,
    pub(super) junit: Option<&'a Path>,
}

impl Promises {
    pub(super) fn is_chosen(&self) -> bool {
        self.promises || self.replay.is_some()
    }

    /// Returns whether nothing was found.
    pub(super) fn run(&self, shared: &Shared<'_>) -> anyhow::Result<bool> {
        let seconds = self.seconds.or(self.steps.is_none().then_some(SECONDS));
        let plan = Plan {
            seed: self.seed.unwrap_or_default(),
            shard: shared.shard,
            time: seconds.map_or(Duration::MAX, Duration::from_secs),
            steps: self
                .steps
                .and_then(|steps| steps.try_into().ok())
                .unwrap_or(usize::MAX),
            without: self.without.clone(),
        };
        let verdict = match &self.replay {
            Some(file) => plan.replay(&shared.program, file),
            None => plan.search(&shared.program),
        };
        if let (Err(error), true) = (&verdict, shared.json) {
            say(format_args!(
                "{:#}",
                json!({"result": "error", "error": format!("{error:#}")})
            ));
        }
        let verdict = verdict?;
        let (text, json) = verdict.tell(shared.output);
        say(if shared.json { format!("{json:#}") } else { text });
        junit::write(shared.junit, "promises", &verdict.cases()).map_err(anyhow::Error::msg)?;
        if self.explore {
            let ready = |address: &str| note(format_args!("\nThe Explorer is at {address}\nCtrl-C ends it."));
            match (&verdict.finding, &self.replay) {
                (Some(finding), _) if finding.is_reproducible() => {
                    finding.explore(&shared.program, self.port, ready)?
                }
                (None, Some(file)) => promises::explore(&shared.program, file, self.port, ready)?,
                _ => note("There is no path for the Explorer."),
            }
        }
        Ok(verdict.finding.is_none())
    }
}
