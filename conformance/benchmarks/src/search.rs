//! Unique states per second of an exhaustive search, with every property evaluated in each state. The rate
//! decides how large a scope fits into a minute.
//!
//! `search/votes` searches one scope, on one thread and on two. If a second thread gains little, the threads wait
//! for each other, or there is no second core.

use criterion::{BenchmarkId, Criterion, SamplingMode, Throughput, criterion_group, criterion_main};
use katakv_core::Correct;
use katakv_model_actors::{Cluster, Scope, scopes};
use stateright::{Checker, Model};

fn scope(name: &str) -> Scope {
    scopes::find(name).expect("it is a default scope")
}

/// Unique states of `scope`, searched to its end.
fn search(scope: Scope, threads: usize) -> usize {
    let checker = Cluster::new(scope, &Correct).checker().threads(threads);
    let checker = checker.spawn_dfs().join();
    checker.assert_properties();
    checker.unique_state_count()
}

fn threads(criterion: &mut Criterion) {
    let votes = scope("votes");
    let mut group = criterion.benchmark_group("search");
    group.sample_size(10).sampling_mode(SamplingMode::Flat);
    group.throughput(Throughput::Elements(search(votes, 1) as u64));
    for threads in [1, 2] {
        group.bench_function(BenchmarkId::new("votes/threads", threads), |bencher| {
            bencher.iter(|| search(votes, threads));
        });
    }
    group.finish();
}

criterion_group!(benches, threads);
criterion_main!(benches);
