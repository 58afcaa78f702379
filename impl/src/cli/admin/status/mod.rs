//! `status`: the state of a cluster, as a table or as JSON.

mod table;
pub(super) mod versions;

use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::Error;
use katakv_server::ops::status;
use katakv_server::ops::takeover::Reports;
use katakv_wire::placement::Layout;
use katakv_wire::wire::{Cause, HealthReport, Hindrances};
use serde_json::Value;
use std::time::Instant;

/// Show who leads each partition, and how far each node is
///
/// The table has four positions of each replica: the last entry in its log, the last one on disk, the last
/// one that it knows to be committed, and the last one applied. Below are the disk use of each node, the
/// followers that are behind, and acknowledged entries that only the leader has, what moves, which nodes wait
/// or have stopped, damaged files, the bad links, and how many more nodes may fail. Last come the program of each node,
/// the nodes that are sick, and what an upgrade waits for. Exit code 5 if no node answers.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv status
  katakv status --json
  katakv status \\
      --node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103")]
pub(crate) struct Args {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let client = args.target.client(None)?;
    // Fetch the layout first, so that nodes which the configuration lacks are asked too.
    let began = Instant::now();
    let (layout, cause) = match client.layout().await {
        // Stop here. Asking for the status would take as long, and end in the same error.
        Err(Error::Unavailable { attempts }) if began.elapsed() >= client.timeout() => {
            return Err(no_answer_error(&attempts, attempts.cause));
        }
        Err(Error::Unavailable { attempts }) => (None, attempts.cause),
        layout => (layout.ok(), None),
    };
    let cluster = match client.status().await {
        Err(Error::Unavailable { attempts }) => return Err(no_answer_error(&attempts, cause)),
        cluster => cluster?,
    };
    if cluster.nodes.iter().all(Option::is_none) {
        return Err(no_answer_error(&cluster.failures.join("; "), cause));
    }
    let (known, hindrances, health_reports) =
        tokio::join!(client.versions(), client.hindrances(), client.health_reports());
    let reports = Reports::new(&cluster, &health_reports);
    if args.json {
        let mut json = status::json(&cluster);
        versions::add_json(&mut json, known.as_ref().ok());
        add_hindrances(&mut json, &hindrances);
        status::add_layout(&mut json, layout.as_ref());
        reports.add_json(&mut json, layout.as_ref());
        return print::result(json);
    }
    let versions = known.map_or_else(
        |why| format!("versions are unknown: {why}"),
        |known| versions::table(&known),
    );
    print::result(format_args!(
        "{}{}{}{}\n{}",
        table::render_status(&cluster, layout.as_ref()),
        hindrances.iter().flat_map(hindrance_lines).collect::<String>(),
        describe_scrubs(&health_reports),
        describe_fault_tolerance(reports, layout.as_ref()),
        versions.trim_end()
    ))
}

/// Printed before all other advice about damage, because a status cannot distinguish a failed read from a
/// wrong checksum.
const TRANSIENT_DAMAGE_ADVICE: &str = "First read the log of each node below. If it says only that files `cannot be read`, the data may be intact: \
    discard nothing, and make the disk readable. The node then recovers by itself, and its finding ends\n";

/// Printed if several nodes are damaged. It comes before the advice for each node, which it restricts.
const SEVERAL_DAMAGED_ADVICE: &str = "Several nodes are damaged. Leave them running, and make a `katakv backup` first. If all three \
    replicas of a partition are on damaged nodes, as when all nodes are damaged, rebuild none, because any of them may be the last \
    intact one: stop the clients, back up, and restore that backup. Otherwise rebuild one at a time, as below: stop the next one only \
    when this status no longer says `rebuilding`. Begin with the nodes whose logs say `outdated values`. If no other node has its \
    data, restart one of them with --accept-outdated: the cluster then keeps its values, right or wrong. Keep their old data for \
    `katakv recover`\n";

/// The age of each node's last scrub pass, and the damaged files.
fn describe_scrubs(health_reports: &[HealthReport]) -> String {
    let mut ages = Vec::new();
    let mut findings = String::new();
    for HealthReport { node, scrub, .. } in health_reports {
        let Some(scrub) = scrub else {
            ages.push(format!("{node} off or unknown"));
            continue;
        };
        ages.push(match scrub.pass_age_ms {
            Some(ms) => format!("{node} {} s ago", ms / 1000),
            None => format!("{node} not yet"),
        });
        if !scrub.damaged.is_empty() {
            findings += &format!(
                "DAMAGED: {} of {node}. Check its disk, and that all other nodes are up and none is rebuilding. Then stop {node}, and run `katakv rebuild --id {}` with its \
                 --data and --config\n",
                scrub.damaged.join(", ").escape_debug(),
                node.0
            );
        }
    }
    if findings.lines().count() > 1 {
        findings.insert_str(0, SEVERAL_DAMAGED_ADVICE);
    }
    if !findings.is_empty() {
        findings.insert_str(0, TRANSIENT_DAMAGE_ADVICE);
    }
    if ages.is_empty() {
        return String::new();
    }
    format!("\nlast complete scrub: {}\n{findings}", ages.join(", "))
}

/// The bad links, and how many more nodes may fail.
fn describe_fault_tolerance(reports: Reports<'_>, layout: Option<&Layout>) -> String {
    let links = reports
        .bad_links()
        .into_iter()
        .map(|link| format!("bad link: {link}\n"));
    let tolerance = layout.map(|layout| match reports.why_no_tolerance(layout) {
        None => "\nfailure tolerance: 1 more node may fail\n".to_owned(),
        Some(why) => format!("\nfailure tolerance: 0 more nodes may fail; {why}\n"),
    });
    links.chain(tolerance).collect()
}

/// The lines that say what a node has stopped or waits for, such as `stopped: n0 has stopped p3 ...`.
fn hindrance_lines(Hindrances { node, waits, stopped }: &Hindrances) -> impl Iterator<Item = String> {
    let texts = [("stopped", stopped), ("waiting", waits)].into_iter();
    texts.filter_map(move |(kind, text)| Some(format!("{kind}: {node} {}\n", text.as_ref()?)))
}

fn add_hindrances(status: &mut Value, all: &[Hindrances]) {
    for (place, node) in status["nodes"].as_array_mut().into_iter().flatten().enumerate() {
        let own = all.iter().find(|of| usize::from(of.node.0) == place);
        node["stopped"] = own.and_then(|own| own.stopped.clone()).into();
        node["waiting"] = own.and_then(|own| own.waits.clone()).into();
    }
}

fn no_answer_error(attempts: &str, cause: Option<Cause>) -> CliError {
    let next = if cause == Some(Cause::UnresolvedName) {
        "A host name was not resolved. Check the name and the name servers, or give a longer --timeout-ms."
    } else {
        "Is the cluster running? `katakv dev` starts one on this machine. To ask another one, use \
         --router, --node or --config."
    };
    CliError::new(Code::Unavailable, format!("no answer: {attempts}\n{next}"))
}
