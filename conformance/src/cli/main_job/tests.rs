use super::*;
use crate::seeded_bugs::catalog::ALL;
use crate::seeded_bugs::layers::Layer;
use crate::seeded_bugs::matrix::Row;

#[test]
fn the_verdict_says_what_was_left_out() {
    let whole = || PartResult::whole("mutants", true, "86 of 86 killed".into());
    let some = || PartResult {
        left_out: Some(larger_scopes(ScopeSet::Quick)),
        ..PartResult::whole("check", true, "32 of 32 scopes exhausted".into())
    };
    let of = |parts: &[PartResult]| verdict(parts, &[Duration::from_secs(1); 2], false, false);
    let everything = of(&[whole(), whole()]);
    assert!(everything.ends_with("\nEverything holds."), "{everything}");
    let short = of(&[some(), whole()]);
    assert!(short.starts_with("check            no failure "), "{short}");
    assert!(short.contains("Not run:\n  check     "), "{short}");
    assert!(
        short.contains(&format!(
            " {} larger scopes, ",
            scopes::of(ScopeSet::Full).len() - scopes::of(ScopeSet::Quick).len()
        )),
        "{short}"
    );
    assert!(short.ends_with("\nEverything that was run holds."), "{short}");
    let failed = of(&[
        some(),
        PartResult {
            holds: false,
            ..whole()
        },
    ]);
    assert!(failed.contains("mutants          DOES NOT HOLD"), "{failed}");
    assert!(failed.ends_with("see above."), "{failed}");
}

#[test]
fn without_z3_and_the_largest_scopes_not_everything_holds() {
    let part = |left_out| {
        [PartResult {
            left_out,
            ..PartResult::whole("check", true, String::new())
        }]
    };
    let without_z3 = verdict(&part(None), &[Duration::ZERO], true, true);
    let long = verdict(
        &part(Some(larger_scopes(ScopeSet::Standard))),
        &[Duration::ZERO],
        true,
        false,
    );
    assert!(without_z3.contains("z3 is not installed"), "{without_z3}");
    assert!(
        long.contains("larger scopes") && long.contains("-- check full`"),
        "{long}"
    );
    assert!(
        [without_z3, long]
            .iter()
            .all(|text| text.ends_with("that was run holds."))
    );
}

#[test]
fn a_part_that_cannot_run_does_not_hold() {
    let mut job = MainJob::default();
    job.run("replay", "every edge", None, |_| {
        Err(anyhow::anyhow!("no space is left"))
    });
    let text = verdict(&job.report.parts, &job.took, false, false);
    assert!(text.contains("DOES NOT HOLD"), "{text}");
    assert!(text.contains("no space is left"), "{text}");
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
    let mut job = MainJob::default();
    job.add(&Matrix {
        seconds: 1.0,
        layers: Layer::ALL.into(),
        rows: vec![row],
    });
    let text = verdict(&job.report.parts, &job.took, false, false);
    assert!(text.starts_with("matrix           no failure "), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    assert!(text.contains(&ALL[1].name), "{text}");
    assert!(
        text.contains("`cargo run --release -- matrix` runs these"),
        "{text}"
    );
    assert!(text.ends_with("\nEverything that was run holds."), "{text}");
}

#[test]
fn trouble_with_the_machine_is_no_verdict_and_a_missing_proof_is_skipped() {
    let mut job = MainJob {
        lacks_proof: true,
        ..MainJob::default()
    };
    job.run("kills", "", None, |_| {
        Err(std::io::Error::from(rustix::io::Errno::NOSPC).into())
    });
    let text = verdict(&job.report.parts, &job.took, false, false);
    assert!(
        text.contains("COULD NOT RUN") && !text.to_lowercase().contains("hold"),
        "{text}"
    );
    let file = tempfile::NamedTempFile::new().unwrap();
    assert!(!job.finish(None, Some(file.path())).unwrap());
    assert!(
        fs::read_to_string(file)
            .unwrap()
            .contains("name=\"prove\"><skipped")
    );
}
