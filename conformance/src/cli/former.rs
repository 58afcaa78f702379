//! The names that commands, flags and JSON keys had before 0.1.0. They work, and `--help` does not show them.

use anyhow::anyhow;
use katakv_model_lib::process::terminal::note;
use katakv_validate::Report;
use serde_json::Value;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Prints the name of today, if the process was started with a former one.
pub fn hint() {
    let words: Vec<_> = std::env::args_os().collect();
    let has_flag = |flag: &str| words.iter().any(|word| word.to_string_lossy().starts_with(flag));
    let (former, today) = match words.get(1).and_then(|command| command.to_str()) {
        Some("all") => ("all", "--long"),
        Some("coverage") => ("coverage", "lifecycle"),
        _ if has_flag("--with-matrix") => ("--with-matrix", "matrix --json`, then `report --matrix"),
        _ => return,
    };
    note(format_args!(
        "katakv-conformance: `{former}` is now `{today}`. The former name keeps working"
    ));
}

/// Adds the former keys to the JSON of a validated recording.
pub fn add_keys(json: &mut Value, report: &Report) {
    let copy = |object: &mut Value, keys: &[(&str, &str)]| {
        keys.iter()
            .for_each(|(former, today)| object[former] = object[today].clone());
    };
    let edges = json["edges"].as_array_mut().expect("they are a list");
    for row in edges.iter_mut() {
        copy(
            row,
            &[
                ("kinds_elsewhere", "kinds_not_in_model"),
                ("steps_elsewhere", "steps_not_in_model"),
            ],
        );
    }
    json["in_all"] = edges.last().cloned().into();
    copy(json, &[("not_mapped", "not_compared")]);
    let validated = &mut json["validated"];
    validated["events_per_second"] = (report.events as f64 / report.seconds.max(1e-9)).into();
    copy(
        validated,
        &[
            ("cut_off", "gaps"),
            ("messages_unaccounted_for", "unrecorded"),
            ("promises_looked_at", "checked"),
            ("properties_not_looked_at", "not_checked"),
            ("refills", "rebuilds"),
            ("skipped_events", "skipped"),
            ("states", "snapshots"),
            ("taps", "event_logs"),
        ],
    );
}

/// `katakv-conformance katakv ...` becomes `katakv ...`. It returns only if that fails.
pub fn katakv(args: &[OsString]) -> anyhow::Error {
    let program = std::env::current_exe()
        .unwrap_or_default()
        .with_file_name("katakv");
    let error = Command::new(&program).args(args).exec();
    anyhow!(
        "cannot run {}: {error}. Build or install `katakv`, and run that",
        program.display()
    )
}
