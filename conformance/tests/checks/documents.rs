//! What the documents name exists: commands with their options, scopes, mutants, files, and names in the code. Each
//! property is in the specification, and figures that the code decides are right.

use katakv_core::{Correct, Limits, Message, Rules, WRITES_IN_FLIGHT_MAX};
use katakv_model_actors::scopes::Guarantee;
use katakv_model_actors::{ScopeSet, properties, scopes};
use katakv_model_mutants as mutants;
use katakv_model_process::text::grouped;
use katakv_model_search::mix::{FEATURES, Features};
use katakv_model_search::scenarios::{self, Scenario};
use katakv_server::server::{CHECKPOINT_BYTES, DISK_RESERVE_BYTES, TTL_KEYS_MAX, Timing};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Every document, with its name. The change log also has what was, and `commands.md` is the programs' own help.
fn documents() -> Vec<(String, String)> {
    let of = |dir: PathBuf| std::fs::read_dir(dir).expect("the sources are here");
    let folders = [
        ".",
        "specs",
        "specs/running",
        "specs/your-code",
        "conformance",
        "impl",
        "model",
    ];
    let files = folders.iter().flat_map(|folder| of(root().join(folder)));
    let files = files.map(|file| file.expect("it can be read").path());
    let documents = files.filter(|file| file.extension().is_some_and(|kind| kind == "md"));
    documents
        .filter(|file| !file.ends_with("CHANGELOG.md") && !file.ends_with("commands.md"))
        .map(|file| {
            let text = std::fs::read_to_string(&file).expect("it is text");
            (file.display().to_string(), text)
        })
        .collect()
}

/// What stands between backticks.
fn inline_code(text: &str) -> impl Iterator<Item = &str> {
    let prose = text.split("\n```").step_by(2);
    prose.flat_map(|block| block.split('`').skip(1).step_by(2))
}

/// The same, and the lines of code blocks.
fn code(text: &str) -> Vec<String> {
    let mut found: Vec<String> = inline_code(text).map(str::to_owned).collect();
    for block in text.split("\n```").skip(1).step_by(2) {
        found.extend(block.replace("\\\n", " ").lines().map(str::to_owned));
    }
    found
}

/// The words of each command for one of our programs, in a line of code.
fn commands(line: &str) -> Vec<Vec<String>> {
    let line = line
        .trim_start_matches("$ ")
        .replace("cargo run --release ", "cargo run ")
        .replace("cargo run --bin katakv-model -- ", "katakv-model ")
        .replace("cargo model ", "katakv-model ")
        .replace("cargo run -- ", "katakv-conformance ");
    let simple = line.split(['#', '|', ';', '&', '>', '<', '(', ')']);
    let words = simple.map(|command| {
        let words = command
            .split_whitespace()
            .map(|word| word.trim_matches('"').to_owned());
        let before = |word: &String| ["if", "until", "do", "then", "!"].contains(&word.as_str());
        words.skip_while(before).collect::<Vec<_>>()
    });
    let is_ours = |words: &Vec<String>| {
        let arguments = words.get(1).is_some_and(|word| !word.starts_with('$'));
        arguments && PROGRAMS.contains(&words[0].as_str())
    };
    words.filter(is_ours).collect()
}

const PROGRAMS: [&str; 3] = ["katakv", "katakv-model", "katakv-conformance"];

/// What `--help` says, with the commands before it.
fn help(words: &[String]) -> Option<String> {
    let suite = Path::new(env!("CARGO_BIN_EXE_katakv-conformance"));
    let mut command = Command::new(suite.with_file_name(&words[0]));
    let output = command
        .args(&words[1..])
        .arg("--help")
        .output()
        .expect("it was built with this test");
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn commands_and_their_options_exist() {
    let mut wrong = BTreeSet::new();
    let mut known = BTreeMap::new();
    for (document, text) in documents() {
        for words in code(&text).iter().flat_map(|line| commands(line)) {
            // `session merge` and `quarantine apply` are commands of two words.
            let count = match words[1].as_str() {
                option if option.starts_with('-') => 1,
                "session" | "quarantine" | "upgrade" | "node" if words.len() > 2 => 3,
                _ => 2,
            };
            let (command, options) = words.split_at(count);
            let help = known.entry(command.to_vec()).or_insert_with(|| help(command));
            let exists = |option: &String| {
                let option = option.split('=').next().unwrap_or_default();
                let lines = help.iter().flat_map(|help| help.lines()).map(str::trim_start);
                let mut lines = lines.filter(|line| line.starts_with('-'));
                lines.any(|line| line.split([' ', ',', '=']).any(|word| word == option))
            };
            // After `--` come the options of another program.
            let own = options.iter().take_while(|word| *word != "--");
            let mut options = own.filter(|word| word.starts_with("--"));
            if help.is_none() || !options.all(exists) {
                wrong.insert(format!("{document}: {}", words.join(" ")));
            }
        }
    }
    assert!(known.len() > 40, "{}", known.len());
    assert!(wrong.is_empty(), "these do not exist: {wrong:#?}");
}

#[test]
fn scopes_mutants_and_files_exist() {
    let sets = ScopeSet::ALL.map(ScopeSet::name);
    let is_known = |name: &str| {
        sets.contains(&name)
            || Guarantee::named(name).is_ok()
            || scopes::find(name).is_some()
            || mutants::find(name).is_some()
    };
    let is_name = |word: &&String| {
        word.bytes()
            .all(|letter| letter.is_ascii_lowercase() || letter == b'-')
    };
    let mut wrong = BTreeSet::new();
    let mut files = 0;
    for (document, text) in documents() {
        for line in code(&text) {
            for words in commands(&line) {
                if words[0] == "katakv-model"
                    && ["check", "mutants", "diagram", "explore"].contains(&&*words[1])
                {
                    let names = words[2..]
                        .iter()
                        .take_while(|word| !word.starts_with('-'))
                        .filter(is_name);
                    let unknown = names.filter(|name| !is_known(name));
                    wrong.extend(unknown.map(|name| format!("{document}: {name}")));
                }
            }
            let is_path = ["impl/", "model/", "conformance/", "specs/", ".ci/"]
                .iter()
                .any(|folder| line.starts_with(folder));
            let is_example = line.contains([' ', '*', '{', '<']) || line.contains("NAME");
            if is_path && !is_example {
                files += 1;
                if !root().join(&line).exists() {
                    wrong.insert(format!("{document}: {line}"));
                }
            }
        }
    }
    assert!(files > 20, "{files}");
    assert!(wrong.is_empty(), "these do not exist: {wrong:#?}");
}

/// Adds every word of the Rust code, the manifests and the alerting rules in `dir` and below.
fn add_words_of_code(dir: &Path, words: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(dir).expect("the sources are here") {
        let path = entry.expect("it can be read").path();
        if path.is_dir() {
            add_words_of_code(&path, words);
        } else if path
            .extension()
            .is_some_and(|kind| kind == "rs" || kind == "yaml")
        {
            let text = std::fs::read_to_string(&path).expect("it is text");
            let found = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            words.extend(found.map(str::to_owned));
        }
    }
}

#[test]
fn names_of_the_code_exist() {
    let mut known = BTreeSet::new();
    for dir in ["model", "impl", "conformance"] {
        add_words_of_code(&root().join(dir), &mut known);
    }
    for test in katakv_replay::generated::all() {
        known.extend(test.name.split("::").map(str::to_owned));
    }
    // Such as `Limits::window`, `NotLeader` and `append_to_log`. Names in capitals may belong to Redis or to a shell.
    let is_name = |word: &&str| {
        word.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "_:".contains(letter))
            && word.contains(|letter: char| letter == '_' || letter.is_ascii_uppercase())
            && word.contains(|letter: char| letter.is_ascii_lowercase())
    };
    let mut wrong = BTreeSet::new();
    let mut names = 0;
    for (document, text) in documents() {
        // The names of metrics are put together from parts. A test of the node looks for them.
        for name in inline_code(&text)
            .filter(is_name)
            .filter(|name| !name.ends_with("_seconds"))
        {
            names += 1;
            if !name.split("::").all(|part| known.contains(part)) {
                wrong.insert(format!("{document}: {name}"));
            }
        }
    }
    assert!(names > 100, "{names}");
    assert!(wrong.is_empty(), "these do not exist: {wrong:#?}");
}

/// As in "`append_to_log` in [`step.rs`](../model/core/src/step.rs)".
#[test]
fn functions_are_where_documents_say() {
    let mut wrong = BTreeSet::new();
    for (document, text) in documents() {
        let text = text.replace('\n', " ");
        for (at, _) in text.match_indices("` in [`") {
            let name = text[..at].rsplit('`').next().unwrap_or_default();
            let link = text[at..].split("](").nth(1).unwrap_or_default();
            let file = link.split(')').next().unwrap_or_default();
            if file.ends_with(".rs") {
                let code = std::fs::read_to_string(Path::new(&document).with_file_name(file));
                if !code.is_ok_and(|code| code.contains(&format!("fn {name}"))) {
                    wrong.insert(format!("{document}: {name} in {file}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "they are elsewhere: {wrong:#?}");
}

#[test]
fn every_property_is_in_the_specification() {
    let documents = documents();
    let named: BTreeSet<&str> = documents.iter().flat_map(|(_, text)| inline_code(text)).collect();
    let names = properties::ALL.iter().map(|property| property.name);
    let missing: Vec<&str> = names.filter(|name| !named.contains(name)).collect();
    assert!(missing.is_empty(), "no document names these: {missing:#?}");
}

#[test]
fn the_protocol_lists_every_message_with_its_fields_and_whether_it_is_held() {
    // Zeros are valid in every field, so this decodes one message of each variant.
    let decode = |variant| katakv_codec::decode_prefix::<Message>(&[&[variant][..], &[0; 99]].concat());
    let mut expected = BTreeSet::new();
    for variant in 0..=u8::MAX {
        let message = match decode(variant) {
            Ok((message, _)) => message,
            Err(error) if error.to_string().contains("variant index") => break,
            Err(error) => panic!("variant {variant}: {error}"),
        };
        let json = serde_json::to_value(&message).unwrap();
        let (name, fields) = json.as_object().unwrap().iter().next().unwrap();
        let fields = fields
            .as_object()
            .unwrap()
            .keys()
            .filter(|field| *field != "epoch");
        expected.insert((
            format!("`{name}`"),
            BTreeSet::from_iter(fields.cloned()),
            Correct.waits_for_sync(&message),
        ));
    }
    let page = std::fs::read_to_string(root().join("specs/protocol.md")).unwrap();
    let section = page
        .split("\n## ")
        .find(|text| text.starts_with("Messages"))
        .unwrap();
    let rows = section.lines().filter(|line| line.starts_with("| `"));
    let listed = BTreeSet::from_iter(rows.map(|row| {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let fields = inline_code(cells[2]).map(str::to_owned).collect();
        (cells[1].to_owned(), fields, cells[3] == "yes")
    }));
    let different = Vec::from_iter(expected.symmetric_difference(&listed));
    assert!(
        different.is_empty(),
        "specs/protocol.md and `Message` differ: {different:?}"
    );
}

#[test]
fn figures_are_those_of_the_code() {
    let (bounds, timing) = (Limits::default(), Timing::default());
    let [heartbeat, election_min, election_max] =
        [timing.heartbeat, timing.election_min, timing.election_max].map(|time| time.as_millis());
    let [quick, standard, full, deep] = ScopeSet::ALL.map(|set| scopes::of(set).len());
    let mutants = mutants::ALL.len();
    let [pairs, triples] = [2, 3].map(|count| Features::combinations(count).len());
    let figures = [
        format!("{standard} bounded worlds"),
        format!("| {quick} small scopes"),
        format!("`quick` and {} more", standard - quick),
        format!("`standard` and {} more", full - standard),
        format!("| {deep} large scopes"),
        format!("{} features and faults", FEATURES.len()),
        format!("{pairs} pairs exhausted, {triples} triples walked"),
        format!("{mutants} of {mutants} caught"),
        format!("| heartbeat | every {heartbeat} ms |"),
        format!("| election timeout of a follower | {election_min} to {election_max} ms"),
        format!("after {} missed heartbeats", bounds.quorum_heartbeats),
        format!("`Limits::transfer_heartbeats` ({}", bounds.transfer_heartbeats),
        format!("{WRITES_IN_FLIGHT_MAX} (`WRITES_IN_FLIGHT_MAX`)"),
        format!("{} (`Limits::clients_max`)", grouped(bounds.clients_max as usize)),
        format!("| `limits.ttl_keys_max` | `{TTL_KEYS_MAX}` |"),
        format!("| `wal.checkpoint_bytes` | `{CHECKPOINT_BYTES}` |"),
        format!("| `disk.reserve_bytes` | `{DISK_RESERVE_BYTES}` |"),
    ];
    let texts = documents().into_iter().map(|(_, text)| text.replace('\n', " "));
    let texts: Vec<String> = texts.collect();
    let is_missing = |figure: &String| !texts.iter().any(|text| text.contains(figure));
    let missing: Vec<String> = figures.into_iter().filter(is_missing).collect();
    assert!(missing.is_empty(), "the code says: {missing:#?}");
}

#[test]
fn each_question_of_the_protocol_has_a_command_that_finds_its_answer() {
    let protocol = std::fs::read_to_string(root().join("specs/protocol.md")).unwrap();
    let program = Path::new(env!("CARGO_BIN_EXE_katakv-conformance")).with_file_name("katakv-model");
    let mut rows = protocol
        .lines()
        .filter(|line| line.starts_with("| ") && line.contains("? |"));
    for Scenario { scope, name, .. } in &scenarios::ALL {
        let row = rows.next().unwrap();
        assert!(
            row.contains(&format!("`katakv-model find {scope} '{name}'`")),
            "{row}"
        );
        let found = Command::new(&program).args(["find", scope, name]).output();
        assert!(found.unwrap().status.success(), "{name}");
    }
}
