//! `generate` and `replay`.

use super::args::{REPLAYED_SCOPES, TraceSelection};
use super::generated::RunOptions;
use super::model::threads;
use super::part::{Part, counted, next_steps, number};
use super::{endings, generated, server_steps, servers};
use crate::machine::{self, ensure_no_trouble};
use anyhow::{Context, ensure};
use katakv_model_actors::scopes::Selection;
use katakv_model_actors::{Scope, scopes};
use katakv_model_process::terminal::{ParallelProgress, note};
use katakv_model_search::shard::Shard;
use katakv_model_search::watchdog;
use katakv_model_trace::{Claimed, Question, Trace};
use katakv_model_ui::report::{Edges, Report};
use katakv_replay::harness::{Coverage, Divergence};
use katakv_replay::real::Process;
use katakv_replay::saved::Saved;
use katakv_replay::servers::ServerTrace;
use katakv_replay::shrink::shrink_on;
use katakv_replay::traces::{Suite, save};
use katakv_replay::{harness, saved};
use katakv_simulation::data_dir::free_bytes;
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tabular::{Table, row};

/// A file with at least this many traces is assumed to come from `generate`, and not from a person.
const GENERATED_TRACES_MIN: usize = 500;

pub const DIVERGENCE_FILE: &str = "divergence.json";

/// Writes traces that cover every edge of `scope`.
pub fn generate(scope: Scope, output: &Path) -> anyhow::Result<Part> {
    let suite = Suite::of(scope)?;
    save(&suite.traces, output)?;
    let text = format!(
        "{} traces of {} steps in all take the {} edges between the {} states of `{}`: {}",
        suite.traces.len(),
        suite.traces.iter().map(|trace| trace.steps.len()).sum::<usize>(),
        suite.edge_count(),
        suite.states,
        scope.name,
        output.display()
    );
    Ok(Part::done(text))
}

/// Replays traces on real nodes below `data_dir`. The report gets the edges that were taken.
pub fn replay(selection: TraceSelection, data_dir: &Path, report: &mut Report) -> anyhow::Result<Part> {
    let binary = selection.binary.as_deref();
    let files = machine::raise_open_file_limit();
    if let Some(binary) = binary {
        let name = binary.display();
        let process = Process::start(binary).with_context(|| {
            format!("{name} cannot be stepped. Name a build of `katakv` that has the command `lockstep`")
        })?;
        note(format_args!(
            "Each node is a process of {name}, version {}.",
            process.version
        ));
    }
    if selection.generated.is_some() {
        let keeps_going = selection.keep_going;
        return generated::replay(
            &generated::selected_tests(&selection)?,
            RunOptions { binary, keeps_going },
            data_dir,
        );
    }
    let (from_file, saved) = selection
        .traces
        .as_deref()
        .map(|file| {
            let stop = watchdog::within_free_memory(Scope::BASE.stop);
            watchdog::within(stop, &file.display().to_string(), 1, || saved::read(file))
        })
        .transpose()?
        .unzip();
    let mut saved = saved.unwrap_or_default();
    if let Some(folder) = selection.traces.as_deref().filter(|it| it.is_dir()) {
        name_skipped_files(folder)?;
    }
    let numbered = from_file.iter().flatten().enumerate();
    let chosen = numbered.filter(|(number, _)| selection.trace.is_none_or(|only| only == *number));
    if let Some(expected) = selection.expect {
        ensure!(
            from_file.is_some(),
            "--expect is about saved traces: name them with --traces"
        );
        ensure!(
            saved.on_servers.is_empty() && saved.schedules.is_empty(),
            "--expect takes only traces of the model, and no saved failure of servers"
        );
        let chosen = Vec::from_iter(chosen);
        ensure!(
            !chosen.is_empty(),
            "there is no such trace. Traces are counted from 0"
        );
        let chosen = selection.shard.unwrap_or(Shard::first(1)).of(chosen)?;
        return endings::replay_expecting(expected, &chosen, binary, data_dir);
    }
    let claims = Vec::from_iter(chosen.filter_map(describe_claim));
    let from_file = from_file.map(|all| Vec::from_iter(all.into_iter().map(|claimed| claimed.trace)));
    let scopes = match &from_file {
        Some(traces) => counted_scopes(traces)?,
        None => Selection::in_order(selection.guarantee, &selection.scopes)?
            .with(&selection.with.join(","), |scope| scope)?
            .announced(),
    };
    let mut suites = Vec::new();
    for scope in scopes {
        suites.push((scope.name, Suite::of(scope)?));
    }
    let is_from_file = from_file.is_some();
    let is_whole = !is_from_file && selection.trace.is_none() && selection.shard.is_none();
    let mut traces = from_file.unwrap_or_else(|| {
        let traces = suites
            .iter_mut()
            .map(|(_, suite)| std::mem::take(&mut suite.traces));
        traces.flatten().collect()
    });
    if let Some(number) = selection.trace {
        ensure!(
            number < traces.len(),
            "there are only {} traces, counted from 0",
            traces.len()
        );
        traces = vec![traces.swap_remove(number)];
    }
    if let Some(shard) = selection.shard {
        traces = shard.of(traces)?;
    }
    let violated = endings::describe_violating_traces(if is_from_file { &traces } else { &[] })?;
    let is_setup = !saved.on_servers.is_empty() || !saved.schedules.is_empty();
    ensure!(
        !is_from_file || is_setup || !violated.is_empty() || traces.iter().any(|it| !it.steps.is_empty()),
        "no trace has a step, so nothing would be checked. The file may have been cut off"
    );
    let on_servers = server_traces(&selection, &traces, &mut saved)?;
    if on_servers.len() == traces.len() {
        return Ok(fail_if_violated(
            &violated,
            servers::replay(&on_servers, Path::new(DIVERGENCE_FILE))?,
        ));
    }
    let mistakes = match is_from_file && binary.is_none() && traces.len() < GENERATED_TRACES_MIN {
        true => endings::describe_mutant_replays(&traces, &data_dir.join("mistakes"))?,
        false => Vec::new(),
    };
    let ends = [&mistakes[..], &violated].concat();
    let told = claims.iter().chain(&mistakes);
    let mut text: String = told.map(|sentence| format!("{sentence}\n")).collect();
    let started = Instant::now();
    let progress = ParallelProgress::new(traces.len(), "traces");
    // Run up to two clusters per core, because a node often waits for its own threads.
    let clusters =
        machine::concurrent_clusters(2 * threads(), files, free_bytes(data_dir).unwrap_or(u64::MAX));
    let replayed = harness::replay_on(binary, &traces, data_dir, clusters, |done| progress.show(done));
    progress.clear();
    let coverage = match replayed {
        Ok(coverage) => coverage,
        Err(divergence) => {
            if traces[divergence.trace].mutant.is_some() {
                text += &format!(
                    "Correct nodes part from it at step {}: {}.\n\n",
                    divergence.step, divergence.action
                );
            }
            let mut part = report_divergence(binary, &traces, &divergence, data_dir, &text)?;
            part.json["counterexamples"] = json!(ends);
            return Ok(part);
        }
    };
    let mut part = summarize_replay(&suites, &coverage, started.elapsed(), is_whole, report);
    if traces.iter().any(|trace| trace.mutant.is_some()) {
        text += "Correct nodes take the same steps: the mistake is in nothing that a replay asks them.\n";
    }
    let schedules = server_steps::schedules(&selection, &traces, saved.schedules)?;
    if !schedules.is_empty() {
        server_steps::replay(
            &schedules,
            data_dir,
            clusters,
            Path::new(DIVERGENCE_FILE),
            &mut part,
        )?;
    }
    if part.holds && !on_servers.is_empty() {
        let saved = servers::replay(&on_servers, Path::new(DIVERGENCE_FILE))?;
        part.holds = saved.holds;
        part.text += &saved.text;
        part.summary += &format!("\n{}", saved.summary);
        part.json["servers"] = saved.json;
    }
    part.text.insert_str(0, &text);
    part.json["counterexamples"] = json!(ends);
    Ok(fail_if_violated(&violated, part))
}

/// Prints a note for each file in `folder` that is not read. The folder may hold pictures and notes, but a
/// trace with the wrong extension must not go unnoticed.
fn name_skipped_files(folder: &Path) -> anyhow::Result<()> {
    let read = katakv_model_trace::file::files(folder)?;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if !read.contains(&path) {
            note(format_args!(
                "note: {} is skipped: it is no .trace, .json or .jsonl file",
                path.display()
            ));
        }
    }
    Ok(())
}

/// Makes `part` fail if the model has `violated` a property, even though the nodes agree with the model.
fn fail_if_violated(violated: &[String], mut part: Part) -> Part {
    if part.holds && !violated.is_empty() {
        part.holds = false;
        part.summary = format!("VIOLATED at the end of {}", counted(violated.len(), "trace"));
        part.text = format!("{}\n{}", violated.join("\n"), part.text);
        part.text += &format!(
            "{}. If that is what they are to show, add --expect violation.\n",
            part.summary
        );
    }
    part
}

/// Returns the `traces` that were saved with a setup for whole servers. With `--servers`, the others get one.
fn server_traces(
    selection: &TraceSelection,
    traces: &[Trace],
    saved: &mut Saved,
) -> anyhow::Result<Vec<ServerTrace>> {
    ensure!(
        saved.on_servers.is_empty() || selection.binary.is_none(),
        "a trace for whole servers cannot be replayed with --binary"
    );
    if selection.servers {
        ensure!(
            saved.schedules.iter().all(|it| !traces.contains(&it.trace)),
            "only Lockstep takes a trace with server steps: leave out --servers"
        );
    }
    let with_setup = |trace: &Trace| match saved.on_servers.iter().position(|it| it.trace == *trace) {
        Some(position) => Some(saved.on_servers.remove(position)),
        None => selection.servers.then(|| ServerTrace::of(trace.clone())),
    };
    Ok(traces.iter().filter_map(with_setup).collect())
}

/// Describes the property that the trace with this number was found for, unless it only leads to a wanted
/// state. The nodes take the trace's steps, but evaluate no expression.
fn describe_claim((number, Claimed { trace, claim }): (usize, &Claimed)) -> Option<String> {
    let question = (claim.question.as_ref()).filter(|it| !matches!(it, Question::Find(_)))?;
    let mut text = format!("Trace {number} was found for the property: {question}.");
    for step in 1..=trace.steps.len() + 1 {
        let marks = claim.run.iter().flat_map(|run| run.before(step));
        text.extend(marks.map(|mark| format!("\n  {mark}")));
    }
    Some(text)
}

/// Shrinks the one of `traces` that diverges, and saves it. The text of the returned part begins with `text`.
pub fn report_divergence(
    binary: Option<&Path>,
    traces: &[Trace],
    divergence: &Divergence,
    data_dir: &Path,
    text: &str,
) -> anyhow::Result<Part> {
    ensure_no_trouble(divergence, data_dir)?;
    let found = format!("model and real nodes diverge: {divergence}");
    let shortest = shrink_on(binary, &traces[divergence.trace], &data_dir.join("shrink"));
    let file = PathBuf::from(DIVERGENCE_FILE);
    let page = shortest.save_with_page(&file)?;
    let flags = binary.map_or(String::new(), |binary| format!(" --binary {}", binary.display()));
    let next = next_steps(&file, &flags, page.as_deref());
    let drawn = page.map_or(String::new(), |page| format!(", drawn in {}", page.display()));
    Ok(Part {
        text: format!(
            "{text}{found}\n\nThe shortest trace, in {}{drawn}:\n{shortest}{next}",
            file.display()
        ),
        summary: format!("DIVERGED in trace {}, step {}", divergence.trace, divergence.step),
        holds: false,
        json: json!({"diverged": found, "step": divergence.step, "file": file}),
        ..Part::default()
    })
}

/// The scopes of `traces` whose edges are counted. Counting needs the whole state graph, which may be too
/// large to build for a few traces.
fn counted_scopes(traces: &[Trace]) -> anyhow::Result<Vec<Scope>> {
    let mut by_scope: BTreeMap<&str, usize> = BTreeMap::new();
    for trace in traces {
        *by_scope.entry(&trace.scope).or_default() += 1;
    }
    let mut counted = Vec::new();
    for (name, traces) in by_scope {
        let scope =
            scopes::find(name).with_context(|| format!("a trace names the unknown scope {name:?}"))?;
        counted.extend((REPLAYED_SCOPES.contains(&name) || traces >= GENERATED_TRACES_MIN).then_some(scope));
    }
    Ok(counted)
}

fn summarize_replay(
    suites: &[(&'static str, Suite)],
    coverage: &Coverage,
    took: Duration,
    is_whole: bool,
    report: &mut Report,
) -> Part {
    let mut by_class = BTreeMap::new();
    for (class, count) in suites.iter().flat_map(|(_, suite)| &suite.edges) {
        *by_class.entry(class).or_default() += count;
    }
    let taken = coverage.edges();
    let edges = by_class.into_iter().map(|(class, in_model)| Edges {
        class: class.to_string(),
        in_model,
        taken: taken.get(class).copied().unwrap_or(0),
    });
    report.edges = edges.collect();
    let (in_model, replayed) = report.edges.iter().fold((0, 0), |(all, taken), edges| {
        (all + edges.in_model, taken + edges.taken)
    });
    let classes = report
        .edges
        .iter()
        .map(|edges| (edges.class.clone(), edges.in_model, edges.taken));
    let in_scopes = suites.iter().map(|(name, suite)| {
        let title = format!("`{name}`, {} states", suite.states);
        (title, suite.edge_count(), coverage.edges_of(name))
    });
    let rows = classes
        .chain([("in all".to_owned(), in_model, replayed)])
        .chain(in_scopes);
    let mut table = Table::new("{:<}  {:>}  {:>}").with_row(row!("edges", "in model", "replayed"));
    for (name, in_model, replayed) in rows {
        table.add_row(row!(name, in_model, replayed));
    }
    let mut text = if suites.is_empty() {
        String::new()
    } else {
        table.to_string()
    };
    let Coverage { traces, steps, .. } = coverage;
    let seconds = took.as_secs_f64();
    text += "The nodes ran as Lockstep: driver, log and store, without tasks, timers or sockets.\n";
    text += &format!(
        "{}, {}, all nodes compared after each new step, in {seconds:.1} s\n",
        counted(*traces, "trace"),
        counted(*steps, "step")
    );
    if let requests @ 1.. = coverage.client_requests {
        text += &format!(
            "{} of the real client and router compared, with results and tokens\n",
            counted(requests, "request")
        );
    }
    if let Some([median, p99]) = coverage.forty_steps_ms() {
        text += &format!("a trace of forty steps takes {median:.1} ms (median), {p99:.1} ms (p99)\n");
    }
    Part {
        text,
        summary: format!(
            "No difference on {}. They take {} of the {} transitions of {} scopes.",
            counted(*traces, "path"),
            number(replayed),
            number(in_model),
            suites.len()
        ),
        brief: format!(
            "real nodes take {} transitions exactly as the model does",
            number(replayed)
        ),
        holds: *traces > 0 && (replayed == in_model || !is_whole),
        json: json!({
            "edges": report.edges.iter().map(|edges| json!({
                "class": edges.class,
                "in_model": edges.in_model,
                "replayed": edges.taken,
            })).collect::<Vec<_>>(),
            "scopes": suites.iter().map(|(name, suite)| json!({
                "scope": name,
                "states": suite.states,
                "in_model": suite.edge_count(),
                "replayed": coverage.edges_of(name),
            })).collect::<Vec<_>>(),
            "engine": "lockstep",
            "traces": traces,
            "steps": steps,
            "client_requests": coverage.client_requests,
            "seconds": seconds,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Trouble;
    use katakv_model_search::edge_class::EdgeClass;

    #[test]
    fn too_many_open_files_are_no_divergence() {
        let error = std::io::Error::from(rustix::io::Errno::MFILE);
        let mismatch = katakv_replay::real::Mismatch::Node(error.into());
        let divergence = Divergence {
            trace: 0,
            step: 0,
            action: String::new(),
            mismatch,
        };
        let error = report_divergence(None, &[], &divergence, Path::new("."), "")
            .err()
            .unwrap();
        assert!(
            error.is::<Trouble>() && error.to_string().contains("ulimit -n"),
            "{error:#}"
        );
    }

    #[test]
    fn edges_that_were_not_replayed_are_missing() {
        let suite = Suite {
            traces: Vec::new(),
            states: 1,
            edges: BTreeMap::from([(EdgeClass::Sync, 2)]),
        };
        let suites = [("tiny", suite)];
        let result = |is_whole, traces| {
            let (mut coverage, report) = (Coverage::default(), &mut Report::default());
            coverage.traces = traces;
            summarize_replay(&suites, &coverage, Duration::ZERO, is_whole, report)
        };
        let whole = result(true, 1);
        assert!(!whole.holds, "{}", whole.text);
        assert!(whole.summary.contains(" 0 of the 2 "), "{}", whole.summary);
        // Nobody has asked for the others.
        assert!(result(false, 1).holds);
        assert!(!result(false, 0).holds, "nothing was replayed");
    }
}
