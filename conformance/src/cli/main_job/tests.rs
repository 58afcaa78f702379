use super::verdict::{conclusion, row};
use super::*;
use crate::seeded_bugs::catalog::ALL;
use crate::seeded_bugs::layers::Layer;
use crate::seeded_bugs::matrix::Row;

fn runner(is_long: bool) -> Runner {
    Runner::new(JobFlags {
        all: is_long,
        verbose: false,
        json: false,
    })
}

/// The rows and the conclusion of what `job` has run.
fn text(job: Runner, has_proof: bool) -> String {
    let parts = Vec::from_iter(job.finished.into_iter().map(|part| part.result));
    let rows = parts.iter().map(|part| row(part, "Something.", Duration::ZERO));
    String::from_iter(rows) + &conclusion(&parts, job.flags.all, has_proof)
}

fn part(holds: bool) -> anyhow::Result<Part> {
    Ok(Part {
        text: String::new(),
        summary: "So it went.".to_owned(),
        holds,
        json: json!({"runs": 1}),
    })
}

fn with_sample(is_long: bool) -> Runner {
    let mut job = runner(is_long);
    let rest = "9 of 10 clusters".to_owned();
    job.run_sample(Task::whole("simulate", ""), rest, |_| part(true));
    job
}

#[test]
fn a_sample_says_what_it_has_left_out_and_how_to_run_that() {
    let short = text(with_sample(false), true);
    let row = "simulate: sample holds (0.0 s)\n  checked   Something.\n  result    So it went.\n  \
               left out  9 of 10 clusters\n";
    assert!(short.starts_with(row), "{short}");
    for said in ["\nEverything that was run holds.", "-- --long ", "-- check full "] {
        assert!(short.contains(said), "{said}: {short}");
    }
    let long = text(with_sample(true), true);
    assert!(long.starts_with("simulate: holds "), "{long}");
    assert!(long.contains("\nEverything holds.\n"), "{long}");
    assert!(!long.contains("left out"), "{long}");
}

#[test]
fn without_z3_or_the_largest_scopes_not_everything_holds() {
    let without_z3 = text(with_sample(true), false);
    assert!(without_z3.contains("z3 is not installed"), "{without_z3}");

    let mut job = runner(true);
    let task = Task {
        left_out: Some(larger_scopes(ScopeSet::Standard)),
        ..Task::whole("check", "")
    };
    job.run(task, |_| part(true));
    let long = text(job, true);
    let larger = scopes::of(ScopeSet::Full).len() - scopes::of(ScopeSet::Standard).len();
    assert!(long.contains(&format!(" {larger} larger scopes\n")), "{long}");
    assert!(
        long.contains("-- check full ") && !long.contains("--long"),
        "{long}"
    );
    for text in [without_z3, long] {
        assert!(text.contains("\nEverything that was run holds."), "{text}");
    }
}

#[test]
fn the_conclusion_names_the_parts_that_fail_or_cannot_run() {
    let mut job = with_sample(false);
    job.run(Task::whole("mutants", ""), |_| part(false));
    job.run(Task::whole("replay", ""), |_| anyhow::bail!("no such trace"));
    job.run(Task::whole("kills", ""), |_| {
        Err(Failure("wrong answer".into()).into())
    });
    assert_eq!(job.finished.last().unwrap().result.summary, "wrong answer");
    let text = text(job, true);
    for said in [
        "mutants: DOES NOT HOLD",
        "replay: DOES NOT HOLD",
        "could not run: no such trace",
        "NOT everything holds. See above for: mutants, replay, kills.",
    ] {
        assert!(text.contains(said), "{said}: {text}");
    }
}

#[test]
fn the_commands_to_try_next_are_those_of_the_readme() {
    let text = text(with_sample(false), true);
    let (_, next) = text.split_once("Try next:").unwrap();
    let lines = next.lines().map(str::trim);
    let commands = Vec::from_iter(lines.filter(|line| line.starts_with("cargo ")));
    assert_eq!(commands.len(), 3, "{next}");
    let readme = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md")).unwrap();
    for command in commands {
        assert!(readme.contains(&format!("`{command}`")), "{command}");
    }
}

#[test]
fn a_part_has_the_keys_of_the_releases() {
    let mut json = with_sample(false).finished[0].json();
    assert!(json["seconds"].take().is_f64(), "{json}");
    let expected = json!({
        "name": "simulate",
        "holds": true,
        "summary": "So it went.",
        "left_out": "9 of 10 clusters",
        "seconds": null,
        "details": {"runs": 1},
    });
    assert_eq!(json, expected);
}

#[test]
fn a_matrix_of_one_seeded_bug_is_not_whole() {
    let row = Row {
        bug: ALL[0].name.clone(),
        description: "a bug".into(),
        caught_by: vec![Layer::Suite],
        shortest: None,
        seeds: None,
    };
    let mut job = runner(false);
    job.add_matrix(&Matrix {
        seconds: 1.0,
        layers: Layer::ALL.into(),
        rows: vec![row],
    });
    let text = text(job, true);
    assert!(text.starts_with("matrix: sample holds "), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    assert!(text.contains(&ALL[1].name), "{text}");
    assert!(text.contains("-- matrix ") && !text.contains("--long"), "{text}");
    assert!(text.contains("\nEverything that was run holds."), "{text}");
}

#[test]
fn trouble_with_the_machine_is_no_verdict_and_a_missing_proof_is_skipped() {
    let on_full_disk = || {
        let mut job = runner(false);
        job.run(Task::whole("kills", ""), |_| {
            Err(std::io::Error::from(rustix::io::Errno::NOSPC).into())
        });
        job
    };
    let text = text(on_full_disk(), true);
    assert!(
        text.contains("COULD NOT RUN") && !text.to_lowercase().contains("hold"),
        "{text}"
    );
    let file = tempfile::NamedTempFile::new().unwrap();
    assert!(!on_full_disk().finish(false, None, Some(file.path())).unwrap());
    let junit = fs::read_to_string(file).unwrap();
    assert!(junit.contains("name=\"prove\"><skipped"), "{junit}");
}
