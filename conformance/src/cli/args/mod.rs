//! The commands and their help. `groups` has the flags that a command passes on together.

mod groups;

pub use groups::{
    COMPARED_SCOPES, Excerpt, Expected, JobFlags, Output, REPLAYED_SCOPES, SeedSelection, TraceSelection,
};

use crate::seeded_bugs::layers::Layer;
use clap::builder::ArgPredicate;
use clap::{Parser, Subcommand};
use clap_complete::Shell;
use groups::scope;
use katakv_model_actors::Scope;
use katakv_model_actors::scopes::Guarantee;
use katakv_replay::traces::Shard;
use std::path::PathBuf;

/// The headings in `--help`, each with its commands.
pub(super) const GROUPS: [(&str, &[&str]); 5] = [
    ("Replay commands", &["replay", "generate"]),
    ("Custom node commands", &["test", "replica"]),
    ("Cluster commands", &["simulate", "failover", "lifecycle"]),
    ("Recording commands", &["validate", "show"]),
    ("Other commands", &["report", "completions"]),
];

/// The commands for those who change KataKV itself.
pub(super) const CONTRIBUTOR_COMMANDS: [&str; 2] = ["matrix", "mutate"];

const EXAMPLES: &str = "\
Without a command, this program runs the main job. It checks each guarantee in the model and on the real code, \
then takes a sample of the other checks, and says what it has left out. \
--long takes several times as long, and still leaves out `katakv-model check full`, \
`replay --guarantee` and `matrix`. The proof needs z3.

Examples:
  katakv-conformance                      the main job
  katakv-conformance --verbose            the same, with explanations and tables
  katakv-conformance --long               the long form, as in CI
  katakv-conformance report page          the main job, and its results as page/index.html
  katakv-conformance replay --generated   the named tests of the three guarantees
  katakv-conformance replay tiny          replay every edge of one scope on real nodes
  katakv-conformance replay failover      every edge of a guarantee's own scopes
  katakv-conformance replay --traces FILE
                                          a counterexample or another trace, on real nodes
  katakv-conformance test -- COMMAND...   your own implementation of a replica, stage by stage
  katakv-conformance test --promises -- COMMAND...
                                          your own protocol: does it keep its guarantees?
  katakv-conformance simulate             whole clusters with faults, each from one seed
  katakv-conformance validate DIR         check what `katakv serve --record DIR` has recorded
  katakv-conformance show DIR -o why.html
                                          the steps that have led to what is wrong there
  katakv-conformance failover --kills 5   kill -9 the leader of three real processes, five times

Exit codes:
  0  everything holds
  1  something does not hold, or a check could not run
  2  wrong usage";

/// Checks that KataKV's real code follows its model, and keeps three guarantees.
#[derive(Debug, Parser)]
#[command(name = "katakv-conformance", version, after_help = EXAMPLES, max_term_width = 100)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Args {
    #[command(flatten)]
    pub job: JobFlags,
    #[command(subcommand)]
    pub command: Option<Command>,
    /// Also write the result to FILE as JUnit XML.
    #[arg(long, value_name = "FILE", global = true)]
    pub junit: Option<PathBuf>,
}

/// How many clusters the simulation tries before a seeded bug survives.
const MATRIX_SEEDS: u64 = 1000;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the main job, and write a page with its tables, charts and counterexamples.
    #[command(after_help = "\
Examples:
  katakv-conformance report page                        the page is page/index.html
  katakv-conformance matrix --json > matrix.json        the seeded bugs take an hour or so
  katakv-conformance report page --matrix matrix.json   the page, with the seeded bugs")]
    Report {
        /// The directory of the page. It is created if it does not exist.
        #[arg(value_name = "DIR")]
        directory: PathBuf,
        #[command(flatten)]
        job: JobFlags,
        /// Add the seeded bugs that `matrix --json` has written to FILE.
        #[arg(long, value_name = "FILE")]
        matrix: Option<PathBuf>,
    },
    /// Write traces that cover every edge of a scope's state graph, or the named tests of a guarantee.
    Generate {
        /// The scope. `katakv-model scopes` lists them. The file has one trace a line, as JSON.
        #[arg(value_parser = scope, required_unless_present = "guarantee")]
        scope: Option<Scope>,
        /// Select a trace for each scenario, witness, mutant and branch of this guarantee: replication, failover or
        /// read-your-writes. The file is text, by default tests.trace.
        #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with = "scope")]
        guarantee: Option<&'static Guarantee>,
        /// The file to write.
        #[arg(long, short, value_name = "FILE", default_value = "traces.jsonl")]
        #[arg(default_value_if("guarantee", ArgPredicate::IsPresent, "tests.trace"))]
        output: PathBuf,
    },
    /// Replay traces of the model on real nodes, and compare the whole state after each step.
    ///
    /// By default the nodes run as Lockstep: the real driver, log and store, without tasks, timers or sockets. A trace on
    /// which they diverge is shortened and written to divergence.json, with a page that draws it.
    #[command(after_help = "\
Examples:
  katakv-conformance replay tiny                           every transition of one scope
  katakv-conformance replay tiny --servers --shard 1/200   some of them on whole servers
  katakv-conformance replay --generated leader_crashes     some of the generated tests")]
    Replay {
        #[command(flatten)]
        selection: TraceSelection,
        #[command(flatten)]
        output: Output,
        /// Use a temporary directory on disk. The default is one in memory, which is some eight times faster.
        #[arg(long, conflicts_with_all = ["data", "servers"])]
        on_disk: bool,
    },
    /// Test your own implementation: any program, as one replica of our protocol, or with a protocol of its
    /// own.
    Test(super::test::Test),
    /// Be our own replica for `test`: JSON Lines on stdin and stdout.
    Replica,
    /// Simulate whole clusters with faults, each decided by one seed.
    ///
    /// Three to five nodes, a router and a dozen clients run in this process, on simulated machines: the real
    /// code, with another network, disk and clock. Afterwards the clients' answers must keep every guarantee of the
    /// store, and the nodes must have done what the model says. A failing seed is made as small as possible.
    #[command(after_help = "\
Examples:
  katakv-conformance simulate                                  200 seeds, which take minutes
  katakv-conformance simulate --seeds 10000 --shard 1/4        the first quarter of many
  katakv-conformance simulate --seed 17                        one cluster, and what happens to it
  katakv-conformance simulate --without packet-loss,old-disk   without some kinds of faults

JSON:
  {holds, runs, continued, simulated_seconds, seconds, operations, skipped, faults, scopes, edges,
   not_compared, failed: [{seed, broken}]}
  {holds, seed, checksum, simulated_seconds, seconds, operations, skipped, violations} with --seed
  skipped  how many recorded events could not be checked")]
    Simulate {
        #[command(flatten)]
        seeds: SeedSelection,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Validate what nodes have recorded: replay it through the protocol, and check the cluster's properties.
    Validate {
        /// The directory that `katakv serve --record DIR` was given.
        dir: PathBuf,
        /// Compare the recorded steps with these scopes, besides the replayed ones.
        #[arg(long = "scope", value_name = "SCOPE", value_parser = scope, default_values = COMPARED_SCOPES)]
        scopes: Vec<Scope>,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// List and draw the steps that have led to an event of a recording.
    Show(Excerpt),
    /// Be one of the nodes of `failover` and `lifecycle`.
    #[command(hide = true)]
    Node { json: String },
    /// Print a script that completes this command in a shell.
    Completions { shell: Shell },
    /// Test the suite: show which layer catches each bug that we have seeded in the server.
    ///
    /// Each bug is a small patch to the production code. All are built into a copy of the workspace in
    /// target/matrix, and then made active one at a time. A bug that a replay catches is shown with the shortest trace.
    #[command(after_help = "\
JSON:
  {holds, seconds, layers, rows: [{bug, description, caught_by, shortest, seeds}]}
  layers     the layers of tests that have run: replay, simulation, suite
  caught_by  those that have caught the bug. If empty, the bug survives.
  seeds      null, or how many clusters were simulated until one failed
  shortest   null, or {reproducible, mismatch, text, trace}: the shortest trace that shows the bug")]
    Matrix {
        /// Only bugs with TEXT in their name. May be repeated.
        #[arg(long, value_name = "TEXT")]
        only: Vec<String>,
        /// Only this layer of tests. May be repeated.
        #[arg(long, value_name = "LAYER")]
        layer: Vec<Layer>,
        /// How many clusters the simulation tries before a bug survives.
        #[arg(long, value_name = "N", default_value_t = MATRIX_SEEDS)]
        seeds: u64,
        /// Only share K of N, to divide the bugs among machines.
        #[arg(long, value_name = "K/N")]
        shard: Option<Shard>,
        #[command(flatten)]
        output: Output,
    },
    /// Test the tests: change single lines with cargo-mutants, and show what no test notices.
    ///
    /// All mistakes are built into one copy of the workspace in target/mutation, and then made active one at
    /// a time. Only those tests look for a mistake that call the function which has it. It needs
    /// cargo-mutants: cargo install cargo-mutants --locked
    #[command(after_help = "\
Examples:
  katakv-conformance mutate katakv-core                            all of the core, five minutes
  katakv-conformance mutate katakv-storage -- --file '**/wal/**'   the write-ahead log
  katakv-conformance mutate katakv-node --seconds 20 \\
      -- --shard 0/6 --sharding round-robin
                                                                   every sixth mistake in a node
  git diff main > my.diff; katakv-conformance mutate --budget 300 \\
      -- --in-diff my.diff
                                                                   the lines that you have changed

JSON:
  {holds, seconds, folders: {FOLDER: {tried, noticed}}, survivors: [NAME], undecided: [NAME],
   not_tried}")]
    Mutate {
        /// The package to make mistakes in, which its own tests must notice. Without it: every package, and a mistake that
        /// its own tests miss goes on to those of the packages above it.
        package: Option<String>,
        /// Only these tests: `lib` for the unit tests, or the name of a file or folder in `tests`. May be repeated.
        #[arg(long, value_name = "NAME", requires = "package")]
        tests: Vec<String>,
        /// Stop after so many seconds, not counting the build, and name the mistakes that are undecided.
        #[arg(long, value_name = "N")]
        budget: Option<u64>,
        /// How long the tests of one package may take for one mistake. Quick ones run first, and those that call little else.
        #[arg(long, value_name = "N", default_value = "60")]
        seconds: u64,
        /// Print JSON.
        #[arg(long)]
        json: bool,
        /// Which mistakes, as options of `cargo mutants --list`.
        #[arg(last = true, value_name = "OPTION")]
        select: Vec<String>,
    },
    /// Run one layer of the matrix. It runs in the program that has the bug.
    #[command(hide = true)]
    Layer {
        layer: Layer,
        nodes: PathBuf,
        output: PathBuf,
        traces: PathBuf,
        seeds: u64,
    },
    /// Run three real processes through load, kills, a lost disk and a rolling restart, and validate the
    /// recording.
    Lifecycle {
        /// Compare the recorded steps with these scopes, besides the replayed ones.
        #[arg(long = "scope", value_name = "SCOPE", value_parser = scope, default_values = COMPARED_SCOPES)]
        scopes: Vec<Scope>,
        #[command(flatten)]
        output: Output,
    },
    /// Kill -9 the leader of three real processes, and measure how long writes are unavailable.
    Failover {
        /// How many times, one after the other.
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1000))]
        kills: u16,
        #[command(flatten)]
        output: Output,
    },
}
