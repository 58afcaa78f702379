//! `show` lists and draws the steps that have led to an event.

use super::event_logs::EventLogs;
use super::tampered::{event_logs, events, find};
use katakv_node::event_log::Event;
use std::process::Command;

/// Runs a command on the recording. Returns whether it succeeds, what it prints, and the page that it has drawn.
fn run(event_logs: &EventLogs, command: &str, args: &[&str]) -> (bool, String, String) {
    let dir = tempfile::tempdir().unwrap();
    event_logs.save(dir.path());
    let mut program = Command::new(env!("CARGO_BIN_EXE_katakv-conformance"));
    let output = program
        .args([command, "."])
        .args(args)
        .current_dir(&dir)
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let page = std::fs::read_to_string(dir.path().join("page.html")).unwrap_or_default();
    (output.status.success(), printed, page)
}

#[test]
fn validate_ends_with_its_verdict() {
    let (holds, printed, _) = run(&event_logs(), "validate", &["--scope", "tiny"]);
    let last = printed.lines().last().unwrap();
    assert!(holds && last.starts_with("The recording is valid: "), "{printed}");
    assert!(!printed.contains("events skipped"), "{printed}");
}

#[test]
fn validate_names_the_command_that_shows_what_is_wrong() {
    let mut event_logs = event_logs();
    let position = find(&event_logs, |event| matches!(event, Event::Replied { .. })).unwrap();
    if let Event::Replied { reply, .. } = &mut events(&mut event_logs, position)[position.2] {
        reply.crc ^= 1;
    }
    let at = format!("{}-00000001:{}", position.0, position.2);
    let (holds, printed, _) = run(&event_logs, "validate", &["--json"]);
    assert!(!holds && printed.contains("\"holds\": false"), "{printed}");
    assert!(printed.contains(&format!("show . --at {at}")), "{printed}");
    let number = position.2.to_string();
    for args in [&["--at", &at][..], &["--at", &number], &[]] {
        let (is_shown, printed, page) = run(&event_logs, "show", &[args, &["-o", "page.html"]].concat());
        assert!(is_shown, "{printed}");
        for said in [
            "n0 hears no leader",
            "leads e1",
            "expected was the answer “written at e1:2",
        ] {
            assert!(printed.contains(said) && page.contains(said), "{said}: {printed}");
        }
    }
}

#[test]
fn the_steps_end_at_the_event_that_is_named() {
    let event_logs = event_logs();
    let times_out = |event: &Event| {
        matches!(
            event,
            Event::Input {
                input: katakv_core::Input::Timeout(_),
                ..
            }
        )
    };
    let (node, _, event) = find(&event_logs, times_out).unwrap();
    let (is_shown, printed, _) = run(
        &event_logs,
        "show",
        &["--at", &format!("{node}:{event}"), "--steps", "1"],
    );
    let step = format!("1. n0 hears no leader (n0-00000001:{event})");
    assert!(
        is_shown && printed.contains(&step) && !printed.contains("2. "),
        "{printed}"
    );
    let (_, printed, _) = run(&event_logs, "show", &["--partition", "p4", "--steps", "99"]);
    assert!(
        printed.contains("of p4, up to the end") && printed.contains("→ client: written"),
        "{printed}"
    );
    let (is_shown, printed, _) = run(&event_logs, "show", &["--key", "k"]);
    assert!(is_shown && printed.contains("→ client: written"), "{printed}");
    for (args, said) in [
        (&["--at", "999999"][..], "no event log has"),
        (&["--key", "nobody"], "no step about the key"),
        (&[], "Name one with --at"),
    ] {
        let (is_shown, printed, _) = run(&event_logs, "show", args);
        assert!(!is_shown && printed.contains(said), "{printed}");
    }
}
