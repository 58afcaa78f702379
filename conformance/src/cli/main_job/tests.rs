use super::runner::FinishedPart;
use super::verdict::{conclusion, part_result_text};
use super::*;
use crate::machine::Failure;
use crate::seeded_bugs::catalog::ALL;
use crate::seeded_bugs::layers::Layer;
use crate::seeded_bugs::matrix::Row;
use katakv_model_search::check::Verdict;
use katakv_model_ui::report::PartResult;
use serde_json::json;

fn runner(is_long: bool) -> Runner {
    Runner::new(JobFlags {
        long: is_long,
        verbose: false,
        json: false,
    })
}

/// The lines and the conclusion of what `job` has run.
fn text(job: Runner, has_proof: bool) -> String {
    let line = |part: &FinishedPart| {
        part_result_text(&Task::non_exhaustive(part.result.name, "Something."), part, false) + "\n"
    };
    let lines = String::from_iter(job.finished.iter().map(line));
    let parts = Vec::from_iter(job.finished.into_iter().map(|part| part.result));
    lines + &conclusion(&job.guarantees, &parts, job.flags.long, has_proof)
}

fn part(holds: bool) -> anyhow::Result<Part> {
    Ok(Part {
        text: "All of it.".to_owned(),
        summary: "So it went.".to_owned(),
        brief: "one run".to_owned(),
        holds,
        json: json!({"runs": 1}),
    })
}

fn with_sample(is_long: bool) -> Runner {
    let mut job = runner(is_long);
    let rest = "9 of 10 clusters".to_owned();
    job.run_sample(Task::non_exhaustive("simulate", ""), rest, |_| part(true));
    job
}

#[test]
fn a_part_has_one_line_unless_it_fails_or_is_to_be_explained() {
    let mut part = with_sample(false).finished.remove(0);
    part.took = Duration::from_secs(7);
    let [sample, search] =
        [Task::non_exhaustive, Task::exhaustive].map(|task| task("simulate", "Something."));
    assert_eq!(
        part_result_text(&sample, &part, false),
        "simulate          passes    7 s  one run"
    );
    assert_eq!(
        part_result_text(&search, &part, false),
        "simulate          holds     7 s  one run"
    );
    let explained = "  checked   Something.\n  result    So it went.\n  left out  9 of 10 clusters\n";
    assert_eq!(
        part_result_text(&sample, &part, true),
        format!("All of it.\n\nsimulate          passes    7 s\n{explained}")
    );
    part.result.holds = false;
    assert_eq!(
        part_result_text(&search, &part, false),
        format!("\n== simulate\n\nAll of it.\n\nsimulate          DOES NOT HOLD    7 s\n{explained}")
    );
}

#[test]
fn the_conclusion_ends_with_the_guarantees_and_fits_on_one_screen() {
    let guarantees = GUARANTEES.each_ref().map(|it| Verdicts {
        name: it.name,
        safety: "safe".to_owned(),
        liveness: "live".to_owned(),
        tests: "tested".to_owned(),
    });
    let others = ["check", "mutants", "mix", "replay", "simulate"];
    let names = GUARANTEES.iter().map(|it| it.name).chain(others);
    let parts = Vec::from_iter(names.map(|name| PartResult {
        left_out: Some("the rest".to_owned()),
        name,
        holds: true,
        summary: String::new(),
    }));
    let text = conclusion(&guarantees, &parts, false, false);
    let lines = Vec::from_iter(text.trim().lines());
    assert!(
        lines.len() < 24 && lines.iter().all(|line| line.len() <= 100),
        "{text}"
    );
    assert!(
        lines[lines.len() - 4]
            .split_whitespace()
            .eq(["failover", "safe", "live", "tested"]),
        "{text}"
    );
    for said in [
        guarantee::LEFT_OUT_EXPLAINED,
        "-- replay --guarantee ",
        "katakv-model -- check full ",
    ] {
        assert_eq!(text.matches(said).count(), 1, "{said}: {text}");
    }
}

#[test]
fn a_sample_says_what_it_has_left_out_and_how_to_run_that() {
    let short = text(with_sample(false), true);
    for said in [
        "\nNo part has failed.",
        "Left out:\n  simulate    9 of 10 clusters\n",
        "-- --long ",
    ] {
        assert!(short.contains(said), "{said}: {short}");
    }
    let long = text(with_sample(true), true);
    assert!(long.contains("\nNo part has failed."), "{long}");
    assert!(!long.contains("Left out"), "{long}");
}

#[test]
fn the_long_run_may_still_leave_out_the_proof_the_syncs_and_the_largest_scopes() {
    let mut job = with_sample(true);
    job.finished[0].result.summary += machine::SYNCS_NOT_CHECKED;
    assert!(text(job, true).contains(machine::SYNCS_NOT_CHECKED));

    let without_z3 = text(with_sample(true), false);
    assert!(without_z3.contains("z3 is not installed"), "{without_z3}");

    let mut job = runner(true);
    let task = Task {
        left_out: Some(skipped_scopes_note(&checked_scopes(true))),
        ..Task::non_exhaustive("check", "")
    };
    job.run(task, |_| part(true));
    let long = text(job, true);
    // Of the larger scopes, the long run searches that of the whole design.
    let larger = scopes::of(ScopeSet::Full).len() - scopes::of(ScopeSet::Standard).len() - 1;
    assert!(long.contains(&format!(" {larger} larger scopes\n")), "{long}");
    assert!(
        long.contains("-- check full ") && !long.contains("--long"),
        "{long}"
    );
    for text in [without_z3, long] {
        assert!(text.contains("\nLeft out:\n"), "{text}");
    }
}

#[test]
fn the_conclusion_names_the_parts_that_fail_or_cannot_run() {
    let mut job = with_sample(false);
    job.run(Task::non_exhaustive("mutants", ""), |_| part(false));
    job.run(Task::non_exhaustive("replay", ""), |_| {
        anyhow::bail!("no such trace")
    });
    job.run(Task::non_exhaustive("kills", ""), |_| {
        Err(Failure("wrong answer".into()).into())
    });
    assert_eq!(job.finished.last().unwrap().result.summary, "wrong answer");
    let text = text(job, true);
    for said in [
        "mutants           DOES NOT HOLD",
        "replay            DOES NOT HOLD",
        "could not run: no such trace",
        "NOT everything holds. See above for: mutants, replay, kills.",
    ] {
        assert!(text.contains(said), "{said}: {text}");
    }
}

#[test]
fn no_guarantee_holds_whose_property_a_later_part_has_found_violated() {
    let mut job = runner(false);
    for Guarantee { name, .. } in &GUARANTEES {
        job.run(Task::exhaustive(name, ""), |_| part(true));
        job.guarantees.push(Verdicts {
            safety: "holds".to_owned(),
            ..Verdicts::unknown(name)
        });
    }
    let safety = |job: &mut Runner| {
        job.withdraw_violated_guarantees();
        Vec::from_iter(job.guarantees.iter().map(|row| row.safety.clone()))
    };
    model::search(&[Scope::BASE], &mut job.report, false);
    assert_eq!(safety(&mut job), ["holds"; 3]);
    job.report.checked[0].violated = vec!["exactly once", "log matching"];
    assert_eq!(safety(&mut job), ["VIOLATED in base", "holds", "holds"]);
    job.run(Task::non_exhaustive(MIX_PART, ""), |_| {
        let json = json!({"findings": [{"property": "no silent loss"}]});
        Ok(Part { json, ..part(false)? })
    });
    assert_eq!(safety(&mut job), ["VIOLATED in base", "holds", "VIOLATED in mix"]);
    for (part, holds) in job.finished.iter().zip([false, true, false]) {
        assert_eq!(part.json()["holds"], holds);
        assert_eq!(part.cases[0].verdict == Verdict::Holds, holds);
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
        let (command, _) = command.split_once("  ").unwrap();
        assert!(readme.contains(command), "{command}");
    }
}

#[test]
fn the_page_of_a_run_links_to_the_counterexamples() {
    let scopes = built_in_scopes(&["heartbeats"]);
    let mut job = runner(false);
    job.run(Task::non_exhaustive("check", ""), |report| {
        Ok(model::check(&scopes, report, false))
    });
    job.run(Task::non_exhaustive("mutants", ""), |report| {
        Ok(model::mutants(&scopes, report))
    });
    let directory = tempfile::tempdir().unwrap();
    assert!(job.finish(true, Some(directory.path()), None).unwrap());
    let page = fs::read_to_string(directory.path().join("index.html")).unwrap();
    for text in [
        "election safety",
        "class=\"growth\"",
        "counterexamples/commit-beyond-match.html",
    ] {
        assert!(page.contains(text), "{text}: {page}");
    }
    for rest in page.split("href=\"").skip(1) {
        let (link, _) = rest.split_once('"').unwrap();
        assert!(directory.path().join(link).exists(), "{link}");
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
    let mut job = runner(true);
    job.add_matrix(&Matrix {
        seconds: 1.0,
        layers: Layer::ALL.into(),
        rows: vec![row],
    });
    let text = text(job, true);
    assert!(text.starts_with("matrix            passes "), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    assert!(text.contains(&ALL[1].name), "{text}");
    assert!(text.contains("-- matrix ") && !text.contains("--long"), "{text}");
    assert!(text.contains("\nLeft out:\n"), "{text}");
}

#[test]
fn trouble_with_the_machine_is_no_verdict_and_a_missing_proof_is_skipped() {
    let on_full_disk = || {
        let mut job = runner(false);
        job.run(Task::non_exhaustive("kills", ""), |_| {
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
