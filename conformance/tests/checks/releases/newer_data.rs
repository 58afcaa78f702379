//! What another program has written and this one cannot read is refused untouched, with both versions named.

use super::samples::{Samples, files};
use super::{RELEASES, run_in};
use std::fs;

const SERVE: &str = "serve --config cluster.toml --cluster a7 --id 0 --data node0";

fn newest() -> Samples {
    Samples::of(RELEASES[RELEASES.len() - 1])
}

/// Each command fails without the exit code of damage, prints all `parts`, and changes no file.
#[track_caller]
fn assert_refused(samples: &Samples, program: &str, commands: &[&str], parts: [&str; 2]) {
    let before = files(samples.dir.path());
    for command in commands {
        let (_, said) = run_in(samples.dir.path(), program, command, 1);
        assert!(parts.iter().all(|part| said.contains(part)), "{command}: {said}");
        assert!(!said.contains("rebuild"), "{command}: {said}");
        assert!(
            files(samples.dir.path()) == before,
            "{command} has changed a file"
        );
    }
}

#[test]
fn a_node_that_has_promised_a_later_version() {
    let samples = newest();
    fs::write(
        samples.path("node0/version"),
        "promised = 200\nactive = 12\nlater = true\n",
    )
    .unwrap();
    let commands = [SERVE, &format!("{SERVE} --moved"), "check-data node0"];
    assert_refused(&samples, "katakv", &commands, ["version 200", "reads up to 15"]);
}

#[test]
fn a_log_of_a_later_format() {
    let samples = newest();
    for (segment, mut bytes) in files(&samples.path("node0/wal")) {
        if !bytes.starts_with(b"katakvWL") {
            continue;
        }
        bytes[8] = 200;
        let crc = crc32c::crc32c(&bytes[..44]);
        bytes[44..48].copy_from_slice(&crc.to_le_bytes());
        fs::write(segment, bytes).unwrap();
    }
    let commands = [SERVE, &format!("{SERVE} --moved"), "check-data node0"];
    assert_refused(&samples, "katakv", &commands, ["version 200", "reads up to 3."]);
}

#[test]
fn a_data_directory_from_before_0_1_0() {
    let (samples, commands) = (Samples::of(RELEASES[0]), [SERVE, "check-data node0"]);
    assert_refused(
        &samples,
        "katakv",
        &commands,
        ["version 1, and", "`katakv-convert`"],
    );
}

#[test]
fn a_backup_of_a_later_format() {
    let samples = newest();
    let body = "katakv backup 200\nwhatever it has\n";
    let manifest = format!("{body}manifest crc {:08x}\n", crc32c::crc32c(body.as_bytes()));
    fs::write(samples.path("backup/manifest"), manifest).unwrap();
    let commands = ["restore backup", "restore backup --id 0 --data new --cluster 2"];
    assert_refused(
        &samples,
        "katakv",
        &commands,
        ["version 200", "reads versions 1 to 2"],
    );
}

#[test]
fn a_session_of_a_later_format() {
    let samples = newest();
    fs::write(samples.path("session.txt"), "kv2:whatever it has\n").unwrap();
    assert_refused(
        &samples,
        "katakv",
        &["put k v --session session.txt"],
        ["kv2", "reads kv1"],
    );
}

#[test]
fn an_event_log_of_a_later_format() {
    let samples = newest();
    fs::write(samples.path("events/n0-00000001.events"), b"katakvTP\xc8\0\0\0").unwrap();
    assert_refused(
        &samples,
        "katakv-conformance",
        &["validate events"],
        ["version 200", "reads up to 13"],
    );
}
