//! `test --promises` and `test --replay`: any program as all replicas, checked against its guarantees.

use katakv_blackbox::Program;
use katakv_blackbox::guarantees::{self, Guarantee, Plan};
use katakv_model_process::terminal::{note, say};
use katakv_model_search::shard::Shard;
use katakv_model_ui::junit;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The duration of a search that has neither `--seconds` nor `--steps`.
const DEFAULT_SECONDS: u64 = 60;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Any design, by its guarantees")]
#[command(group = clap::ArgGroup::new("by_promises").multiple(true).conflicts_with_all(["stages", "export"]))]
#[command(group = clap::ArgGroup::new("search").multiple(true).requires("promises").conflicts_with("replay"))]
pub struct Promises {
    /// Run the program as all replicas, with messages of its own, and check only what it guarantees.
    #[arg(long, group = "by_promises")]
    promises: bool,
    /// Decides every step of the search [default: 0].
    #[arg(long, group = "search")]
    seed: Option<u64>,
    /// Stop searching after so many seconds [default: 60, or no limit with --steps].
    #[arg(long, group = "search", value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// Stop searching after about so many steps. A deterministic node then gets the same result on every
    /// machine.
    #[arg(long, group = "search", value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    steps: Option<u64>,
    /// Go on after a finding, and report each different one once.
    #[arg(long, group = "search")]
    keep_going: bool,
    /// Give a limit one value of its type, such as batch_bytes=50 or pre_vote=false. May be repeated.
    #[arg(long = "limit", group = "search", value_name = "NAME=VALUE", value_parser = parse_setting)]
    limits: Vec<(String, Value)>,
    /// Replace an offer of the node, such as replicas=5 or levels=quorum,all. May be repeated.
    #[arg(long = "offer", group = "search", value_name = "NAME=VALUE", value_parser = parse_setting)]
    offers: Vec<(String, Value)>,
    /// Do not check these guarantees, to find what else is wrong.
    #[arg(
        long,
        value_name = "GUARANTEE",
        value_delimiter = ',',
        requires = "by_promises"
    )]
    without: Vec<Guarantee>,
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

/// Parses `NAME=VALUE`. A value that is not valid JSON is taken as a string.
fn parse_setting(text: &str) -> Result<(String, Value), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write a name, `=`, and a value")?;
    Ok((name.to_owned(), value.parse().unwrap_or_else(|_| value.into())))
}

/// The flags that both modes of `test` have.
pub(super) struct SharedFlags<'a> {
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

    /// Runs the search or the replay, and reports the verdict. Returns whether it passes.
    pub(super) fn run(&self, shared: &SharedFlags<'_>) -> anyhow::Result<bool> {
        let seconds = self.seconds.or(self.steps.is_none().then_some(DEFAULT_SECONDS));
        let plan = Plan {
            seed: self.seed.unwrap_or_default(),
            shard: shared.shard,
            time: seconds.map_or(Duration::MAX, Duration::from_secs),
            steps: self
                .steps
                .and_then(|steps| steps.try_into().ok())
                .unwrap_or(usize::MAX),
            without: self.without.clone(),
            offers: self.offers.iter().cloned().collect(),
            limits: self.limits.iter().cloned().collect(),
            keeps_going: self.keep_going,
            output: Some(shared.output.to_owned()),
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
            match (verdict.findings.first(), &self.replay) {
                (Some(finding), _) if finding.is_reproducible() => {
                    finding.explore(&shared.program, self.port, ready)?
                }
                (None, Some(file)) => guarantees::explore(&shared.program, file, self.port, ready)?,
                _ => note("There is no path for the Explorer."),
            }
        }
        Ok(verdict.passes())
    }
}
