//! Runs a check that shows its progress, and reports each result as soon as it is ready.

use katakv_model_actors::{Scope, ScopeSet};
use katakv_model_process::interrupt;
use katakv_model_process::terminal::Progress;
use katakv_model_search::check::{self, ScopeReport, SearchOptions, Stage};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

/// A message from the search of one scope.
enum Update<R> {
    Stage(Stage),
    Done(R),
}

/// Checks `scopes` until all are done or Ctrl-C is pressed, and shows the progress on stderr. `on_stage` gets
/// the progress of each scope's search. `on_report` gets the results, in the order of `scopes`.
pub fn check(
    scopes: &[Scope],
    options: SearchOptions,
    on_stage: impl FnMut(&Scope, &Stage),
    on_report: impl FnMut(&ScopeReport),
) -> Vec<ScopeReport> {
    check_by(
        |scope, options, progress| check::run(scope, options, progress),
        scopes,
        options,
        on_stage,
        on_report,
    )
}

/// Like [`check()`], but uses `run` to search each scope.
pub fn check_by<R: Send>(
    run: impl Fn(Scope, SearchOptions, &mut (dyn FnMut(Stage) + Send)) -> R + Sync,
    scopes: &[Scope],
    options: SearchOptions,
    mut on_stage: impl FnMut(&Scope, &Stage),
    mut on_report: impl FnMut(&R),
) -> Vec<R> {
    let mut progress = Progress::new();
    let mut reports = Vec::new();
    // Search small scopes in parallel, because two threads are faster with a scope each than on the same one.
    // A large scope runs alone, because it needs all the memory.
    let is_small = |scope: &Scope| scope.set <= ScopeSet::Standard;
    for group in scopes.chunk_by(|one, next| is_small(one) && is_small(next)) {
        let first = reports.len();
        let mut done = BTreeMap::new();
        search_in_parallel(&run, group, options, |place, update| match update {
            Update::Stage(stage) => {
                on_stage(&group[place], &stage);
                if first + place == reports.len() {
                    let number = reports.len() + 1;
                    let name = group[place].name;
                    progress.show(|| format!("{number} of {}, {name}: {stage}", scopes.len()));
                }
            }
            Update::Done(report) => {
                done.insert(first + place, report);
                while let Some(report) = done.remove(&reports.len()) {
                    progress.clear();
                    on_report(&report);
                    reports.push(report);
                }
            }
        });
    }
    reports
}

/// Searches `scopes` in parallel, and divides the threads among them. `on_update` also gets the index of the
/// scope.
fn search_in_parallel<R: Send>(
    run: &(impl Fn(Scope, SearchOptions, &mut (dyn FnMut(Stage) + Send)) -> R + Sync),
    scopes: &[Scope],
    options: SearchOptions,
    mut on_update: impl FnMut(usize, Update<R>),
) {
    let searches = options.threads.clamp(1, scopes.len());
    let options = SearchOptions {
        threads: options.threads / searches,
        ..options
    };
    let next = AtomicUsize::new(0);
    let (sender, updates) = mpsc::channel();
    let search = |sender: mpsc::Sender<_>| {
        while !interrupt::requested() {
            let place = next.fetch_add(1, Ordering::Relaxed);
            let Some(scope) = scopes.get(place) else { break };
            // Sending fails only if the caller has panicked.
            let send = |update| drop(sender.send((place, update)));
            let report = run(*scope, options, &mut |stage| send(Update::Stage(stage)));
            send(Update::Done(report));
        }
    };
    thread::scope(|threads| {
        for sender in vec![sender; searches] {
            threads.spawn(move || search(sender));
        }
        for (place, update) in updates {
            on_update(place, update);
        }
    });
}
