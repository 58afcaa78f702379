//! The generated tests of the three guarantees: `cargo test --workspace --test traces failover::`. Each file in
//! `specs/traces/saved` is a test, too.

use katakv_model_trace::file;
use katakv_replay::generated;
use katakv_replay::generated::Test;
use katakv_replay::harness::Harness;
use katakv_replay::traces::load;
use katakv_simulation::data_dir::temporary_in_memory;
use libtest_mimic::{Arguments, Failed, Trial};
use std::path::Path;
use std::process::ExitCode;

fn run(test: &Test) -> Result<(), Failed> {
    let hint = format!(
        "To repeat, shrink and save it: cargo run -- replay --generated {}\nThen open divergence.html in a browser.",
        test.name
    );
    test.run(temporary_in_memory()?.path())
        .map_err(|error| format!("{error:#}\n{hint}"))?;
    Ok(())
}

/// Real nodes take the steps of each trace in the file, and no property is violated at its end. With a mutant they make
/// its mistake, and one is.
fn saved(file: &Path) -> Result<(), Failed> {
    let data_dir = temporary_in_memory()?;
    for (number, trace) in load(file)?.iter().enumerate() {
        let violations = trace.violations(&trace.cluster()?)?;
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
    let arguments = Arguments::from_args();
    let mut tests = generated::all();
    if let Some(filter) = &arguments.filter
        && !tests.iter().any(|test| test.name.contains(filter))
    {
        tests.extend(generated::outages::on_request(filter));
    }
    let tests = tests
        .into_iter()
        .map(|test| Trial::test(test.name.clone(), move || run(&test)));
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../specs/traces/saved");
    let files = file::files(&folder)
        .expect("the folder exists")
        .into_iter()
        .map(|file| {
            let name = format!("saved/{}", file.file_name().unwrap_or_default().display());
            Trial::test(name, move || saved(&file))
        });
    libtest_mimic::run(&arguments, tests.chain(files).collect()).exit_code()
}
