//! The part `mix` of the main job: features together in the model, and some of those paths on real nodes.

use super::model::threads;
use super::part::Part;
use super::replay::diverged;
use crate::replay::harness;
use katakv_model_lib::process::terminal::Progress;
use katakv_model_search::check::Verdict;
use katakv_model_search::mix::{Features, Mixed, Plan};
use katakv_model_search::shard::Shard;
use katakv_model_show::mix as show;
use katakv_model_show::report::Report;
use std::path::Path;
use std::time::Duration;

/// The short run gives up a pair after so many states.
pub const STATES_SHORT: usize = 5_000;

/// It is bounded by work and not by time, so every machine gets the same result.
pub fn mix(is_long: bool, data_dir: &Path, report: &mut Report) -> anyhow::Result<Part> {
    let (scopes, states_max, replayed) = match is_long {
        true => (2_400, usize::MAX, 64),
        false => (24, STATES_SHORT, 6),
    };
    let plan = Plan {
        seed: 0,
        time: Duration::MAX,
        scopes,
        states_max,
        shard: Shard::first(1),
        threads: threads(),
        mutant: None,
        own: &katakv_model_search::own::NONE,
    };
    let mut progress = Progress::new();
    let mut mixed = plan.run(&mut |line| progress.show(|| line))?;
    progress.clear();
    let text = show::text(&mixed);
    report.texts.push(("Features together".to_owned(), text.clone()));
    mixed.samples.truncate(replayed);
    let replayed = match harness::replay(&mixed.samples, data_dir, 1, |_| {}) {
        Ok(coverage) => coverage.traces,
        Err(divergence) => return diverged(None, &mixed.samples, &divergence, data_dir, &text),
    };
    let is_whole =
        mixed.missing_triples().is_empty() && mixed.pairs.iter().all(|pair| pair.verdict == Verdict::Holds);
    Ok(Part {
        text,
        summary: summary(&mixed, replayed),
        holds: mixed.verdict() != Verdict::Fails && replayed > 0 && (is_whole || !is_long),
        json: show::json(&mixed),
    })
}

fn summary(mixed: &Mixed, replayed: usize) -> String {
    let found = if mixed.verdict() == Verdict::Fails {
        "A combination FAILS."
    } else {
        "No violation."
    };
    let exhausted = mixed.pairs.iter().filter(|pair| pair.verdict == Verdict::Holds);
    let [pairs, triples] = [2, 3].map(|count| Features::combinations(count).len());
    format!(
        "{found} {} of {pairs} pairs were searched completely, and {} of {triples} triples occurred on a \
         path. Real nodes followed {replayed} of those paths.",
        exhausted.count(),
        triples - mixed.missing_triples().len()
    )
}
