//! Groups of flags, with their defaults and the parsers of their values.

use katakv_model_actors::Scope;
use katakv_model_actors::scopes::{self, Guarantee, ScopeError};
use katakv_replay::traces::Shard;
use katakv_simulation::plan::{Part, Seed};
use katakv_validate::excerpt::Place;
use std::path::PathBuf;

/// The scopes whose every edge is replayed by default: crashes, a failover, compaction with snapshots, and
/// TTLs.
pub const REPLAYED_SCOPES: [&str; 8] = [
    "tiny",
    "takeover",
    "compaction",
    "expiry-crash",
    "increments-crash",
    "restored",
    "sick-leader",
    "move-joint",
];

/// The scopes that recorded steps are compared with, besides the replayed ones. They add leadership
/// transfers, linearizable reads and lost disks.
pub const COMPARED_SCOPES: [&str; 3] = ["transfer", "reads", "rebuild-damage"];

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct JobFlags {
    /// The long form: the standard scopes, every mutant, every trace, more seeds. Not the largest scopes.
    #[arg(long)]
    pub long: bool,
    /// Explain every part and print its tables, and not only those of a part that fails.
    #[arg(long, short)]
    pub verbose: bool,
    /// Print only the verdict, as JSON.
    #[arg(long, conflicts_with = "verbose")]
    pub json: bool,
}

/// What commands with real nodes share.
#[derive(Debug, clap::Args)]
pub struct Output {
    /// Keep the nodes' data, logs and recordings in DIR [default: a temporary directory].
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// The flags that select traces other than the generated tests. Flags that require `--generated` must also
/// conflict with these, or clap would drop that requirement when one of these is given.
const OTHER_TRACE_FLAGS: [&str; 6] = ["scopes", "with", "traces", "expect", "trace", "servers"];

/// Which traces are replayed.
#[derive(Debug, Default, clap::Args)]
pub struct TraceSelection {
    /// Replay every edge of these scopes: names, or TOML files. The name of a guarantee stands for its own scopes.
    #[arg(value_name = "SCOPE", value_parser = scope_name, default_values = REPLAYED_SCOPES)]
    pub scopes: Vec<String>,
    /// Replay every edge of this guarantee's own scopes: replication, failover or read-your-writes. To replay a
    /// scope that the guarantees share, name it.
    #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with_all = ["scopes", "traces"])]
    pub guarantee: Option<&'static Guarantee>,
    /// Other bounds for them, such as writes=2,crashes=0.
    #[arg(long, value_name = "KEY=VALUE,...", conflicts_with = "traces")]
    pub with: Vec<String>,
    /// Replay the traces in FILE, as text or JSON, or those in the .trace, .json and .jsonl files of a folder, without its
    /// subfolders. A mutant's is replayed with its mistake, too.
    #[arg(long, value_name = "FILE", conflicts_with = "scopes")]
    pub traces: Option<PathBuf>,
    /// Pass only if each trace of the file ends like this, so that a saved counterexample can guard your CI. Without it, the nodes
    /// must follow each trace, and no built-in property may be violated at its end.
    #[arg(long, value_name = "ENDING", requires = "traces", conflicts_with = "servers")]
    pub expect: Option<Expected>,
    /// Replay only trace N, counted from 0.
    #[arg(long, value_name = "N")]
    pub trace: Option<usize>,
    /// Replay only share K of N, to divide the traces among machines.
    #[arg(long, value_name = "K/N", conflicts_with = "trace")]
    pub shard: Option<Shard>,
    /// Each node is a process of this build of `katakv`, and not a part of this program. With --generated, that selects the
    /// tests that only replay a trace on Lockstep.
    #[arg(long, value_name = "PATH")]
    pub binary: Option<PathBuf>,
    /// Replay on whole servers: the code of `katakv serve` on simulated machines, with the real router, Rust client and Redis
    /// port. That is about a hundred times slower, and counts the traces that a server cannot follow.
    #[arg(long, conflicts_with = "binary")]
    pub servers: bool,
    /// Run the generated tests of the guarantees, or those that have TEXT in their names. --data keeps only the
    /// files of a test that fails on Lockstep.
    #[arg(long, value_name = "TEXT", num_args = 0..=1, default_missing_value = "")]
    #[arg(conflicts_with_all = OTHER_TRACE_FLAGS)]
    pub generated: Option<String>,
    /// In place of the usual tests, run outages that cover every feasible pair of fault, work and workload.
    #[arg(long, requires = "generated", conflicts_with_all = OTHER_TRACE_FLAGS, conflicts_with = "binary")]
    pub all_pairs: bool,
    /// Run nothing, and print the names of the generated tests.
    #[arg(long, requires = "generated", conflicts_with_all = OTHER_TRACE_FLAGS)]
    pub list: bool,
    /// Run the remaining generated tests after one has failed. Only the first failure is shortened and saved.
    #[arg(long, requires = "generated", conflicts_with_all = OTHER_TRACE_FLAGS)]
    pub keep_going: bool,
}

/// How a trace must end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Expected {
    /// The nodes follow the trace into the violation of a built-in property. For a mutant's trace, they get its mistake.
    Violation,
    /// The trace is a mutant's, and the correct nodes do not follow it.
    Divergence,
}

/// Which steps of a recording are shown.
#[derive(Debug, clap::Args)]
pub struct Excerpt {
    /// The directory that `katakv serve --record DIR` was given.
    pub dir: PathBuf,
    /// The event, such as 52528, n1:52528 or n1-00000002:52528 [default: the one that is wrong, or else the last].
    #[arg(long, value_name = "EVENT")]
    pub at: Option<Place>,
    /// The steps of this partition, such as p7 [default: that of the event].
    #[arg(long, value_parser = katakv_validate::excerpt::partition)]
    pub partition: Option<katakv_core::Partition>,
    /// Only what clients have done with this key, how it was replicated, and who has led its partition.
    #[arg(long, conflicts_with = "partition")]
    pub key: Option<String>,
    /// How many steps of its partition.
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub steps: u16,
    /// Draw them, too: .svg for the picture, .html for a page with the state after each step.
    #[arg(long, short, value_name = "FILE", value_parser = parse_svg_or_html_path)]
    pub output: Option<PathBuf>,
}

/// Which clusters are simulated.
#[derive(Debug, clap::Args)]
pub struct SeedSelection {
    /// How many seeds.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
    pub seeds: u64,
    /// The first one. The others follow it.
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub first: u64,
    /// Only share K of N, to divide the seeds among machines.
    #[arg(long, value_name = "K/N")]
    pub shard: Option<Shard>,
    /// In every seed one node falls sick for good, and the others must serve. Otherwise that is so in about one of four.
    #[arg(long, conflicts_with = "seed")]
    pub lasting: bool,
    /// Every seed is an operations run: nodes and addresses change until no initial node is left. Otherwise
    /// one in ten is.
    #[arg(long, conflicts_with_all = ["seed", "lasting"])]
    pub years: bool,
    /// Every seed is a bootstrap: nodes first start at different times, and lose disks. Otherwise one in eight is.
    #[arg(long, conflicts_with_all = ["seed", "lasting", "years"])]
    pub bootstraps: bool,
    /// Every seed has web applications, whose users carry tokens through repeated failovers. Otherwise one in twenty has.
    #[arg(long, conflicts_with_all = ["seed", "lasting", "years", "bootstraps"])]
    pub web: bool,
    /// Only this one, and tell what happens. L17, Y17, B17 and W17 are seed 17 with --lasting, --years, --bootstraps and --web.
    #[arg(long, conflicts_with_all = ["seeds", "first", "shard"])]
    pub seed: Option<Seed>,
    /// Draw that one, too.
    #[arg(long, value_name = "FILE.svg", requires = "seed", value_parser = parse_svg_path)]
    pub picture: Option<PathBuf>,
    /// Compare the nodes' steps with these scopes, besides the replayed ones.
    #[arg(long = "scope", value_name = "SCOPE", value_parser = scope, default_values = COMPARED_SCOPES, conflicts_with = "seed")]
    pub scopes: Vec<Scope>,
    /// Leave out a kind of fault, or a part of one seed: a fault (3), a phase of a Y or B seed (3), or a
    /// client (c4). Separate several by commas. A part that the seed does not have changes nothing.
    #[arg(long, value_name = "PART", value_delimiter = ',')]
    pub without: Vec<Part>,
}

fn parse_svg_path(name: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(name);
    match path.extension().is_some_and(|extension| extension == "svg") {
        true => Ok(path),
        false => Err("the picture is an SVG: choose a name that ends in .svg"),
    }
}

fn parse_svg_or_html_path(name: &str) -> Result<PathBuf, &'static str> {
    match name.ends_with(".svg") || name.ends_with(".html") {
        true => Ok(name.into()),
        false => Err("the name must end in .svg or .html"),
    }
}

pub(super) fn scope(name: &str) -> Result<Scope, ScopeError> {
    scopes::chosen(name, "")
}

fn scope_name(name: &str) -> Result<String, ScopeError> {
    if Guarantee::in_place_of_scope(name).is_none() {
        scope(name)?;
    }
    Ok(name.to_owned())
}
