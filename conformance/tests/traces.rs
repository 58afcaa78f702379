//! Every trace of the scope `takeover` as a test of its own: `cargo test -p katakv-conformance --test traces
//! takeover/0042`. So is every file in `specs/traces/saved`, and every scenario of a guarantee.

use katakv_conformance::replay::harness::Harness;
use katakv_conformance::replay::traces::{Suite, load};
use katakv_conformance::temporary_in_memory;
use katakv_model::Trace;
use katakv_model::trace::file;
use katakv_model_search::{find, scenarios};
use libtest_mimic::{Arguments, Failed, Trial};
use std::path::Path;
use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use tempfile::TempDir;

/// Nodes that a test has used, for the next one. Starting three nodes takes longer than most traces.
type Pool = Mutex<Vec<(TempDir, Harness)>>;

fn replay(pool: &Pool, number: usize, trace: &Trace) -> Result<(), Failed> {
    let free = pool.lock().map_err(|_| "another test has panicked")?.pop();
    let (data_dir, mut harness) = match free {
        Some(free) => free,
        None => {
            let data_dir = temporary_in_memory()?;
            let harness = Harness::new(data_dir.path().to_owned());
            (data_dir, harness)
        }
    };
    // After a divergence, nodes and model differ. These nodes are not used again.
    harness.replay(number, trace)?;
    pool.lock()
        .map_err(|_| "another test has panicked")?
        .push((data_dir, harness));
    Ok(())
}

/// Real nodes take the steps of each trace in the file, and no property is violated at its end. With a mutant they make
/// its mistake, and one is.
fn saved(file: &Path) -> Result<(), Failed> {
    let data_dir = temporary_in_memory()?;
    for (number, trace) in load(file)?.iter().enumerate() {
        let violations = trace.violations(&trace.system()?)?;
        if violations.is_empty() == trace.mutant.is_some() {
            return Err(format!(
                "with the mutant {:?}, these are violated: {violations:?}",
                trace.mutant
            )
            .into());
        }
        Harness::with_mistakes(data_dir.path().to_owned()).replay(number, trace)?;
    }
    Ok(())
}

fn main() -> ExitCode {
    let pool = Arc::new(Pool::default());
    let suite = Suite::named("takeover").expect("it can be replayed");
    let tests = suite.traces.into_iter().enumerate().map(|(number, trace)| {
        let pool = Arc::clone(&pool);
        Trial::test(format!("takeover/{number:04}"), move || {
            replay(&pool, number, &trace)
        })
    });
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs/traces/saved");
    let files = file::files(&folder)
        .expect("the folder exists")
        .into_iter()
        .map(|file| {
            let name = format!("saved/{}", file.file_name().unwrap_or_default().display());
            Trial::test(name, move || saved(&file))
        });
    let scenarios = scenarios::ALL.iter().map(|scenario| {
        let name = format!("{}::{}", scenario.guarantee, scenario.name).replace([' ', '-'], "_");
        Trial::test(name, move || {
            let trace = find::trace_of(scenario).ok_or("the model has no run of this scenario")?;
            replay(&Pool::default(), 0, &trace)
        })
    });
    libtest_mimic::run(
        &Arguments::from_args(),
        tests.chain(files).chain(scenarios).collect(),
    )
    .exit_code()
}
