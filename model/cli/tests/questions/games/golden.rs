//! Runs the files in `scripts`. `UPDATE_GOLDENFILES=1` writes their output anew.
//!
//! | command | prints |
//! |---|---|
//! | `play COMMANDS [scope=] [mutant=]` | each command with its answers, and the harm |
//! | `harm MUTANT` | the same for what the search finds after the mutant's counterexample |
//! | `trace`, `board`, `futures`, `steps` with `COMMANDS [mutant=] [part=]` | what the page gets |

use super::{futures, game, request};
use crate::explorer::explorer;
use crate::read;
use goldenscript::Argument;
use katakv_model_search::play::{Command, Game};
use katakv_model_ui::harm::WALKS_MAX;
use katakv_model_ui::trace_source;
use serde_json::{Value, json};
use std::error::Error;

struct Runner;

fn story(game: &Game) -> Result<String, String> {
    assert_eq!(read(game.text(&[])?)?[0], game.trace, "every game is a trace");
    let mut lines = Vec::new();
    for turn in &game.turns {
        lines.push(format!("{} [{}]", turn.title(), turn.steps.len()));
        lines.extend(turn.answers().iter().map(|answer| format!("  {answer}")));
    }
    lines.extend(
        game.current
            .client
            .harm
            .as_ref()
            .map(|harm| format!("HARM: {harm}")),
    );
    Ok(lines.join("\n"))
}

/// The texts of an answer, without the styles and the menu.
fn texts(answer: &Value) -> String {
    match answer {
        Value::Array(items) => items.iter().map(texts).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, it)| format!("{key}: {}", texts(it)))
            .collect(),
        Value::String(text) => {
            let is_kept = |tag: &&str| !tag.starts_with("style>") && !tag.contains("option");
            let text = Vec::from_iter(text.split('<').filter(is_kept)).join("<");
            text.lines()
                .filter(|line| !line.is_empty())
                .flat_map(|line| [line, "\n"])
                .collect()
        }
        other => format!("{other}\n"),
    }
}

impl goldenscript::Runner for Runner {
    type Command = goldenscript::Command;

    fn run(&mut self, command: &Self::Command, _: &goldenscript::Context) -> Result<String, Box<dyn Error>> {
        let [Argument::Positional(first), rest @ ..] = &command.args[..] else {
            return Err("the commands or the mutant come first".into());
        };
        let named = |name: &str| {
            rest.iter().find_map(|argument| match argument {
                Argument::KeyValue(key, value) if key == name => Some(value.as_str()),
                _ => None,
            })
        };
        let scope = named("scope").unwrap_or("sandbox");
        Ok(match command.name.as_str() {
            "play" => story(&game(scope, named("mutant"), first))?,
            "harm" => {
                let path = trace_source::find(first, None, 0)?;
                let found = futures(&path, "").search(WALKS_MAX, &mut |_| Ok(()))?;
                let end = futures(&path, &Command::join(&found.ok_or("no harm")?));
                format!(
                    "{}\nWithout the bug:\n  {}",
                    story(&end.wrong)?,
                    end.correct.ending(&end.wrong).join("\n  ")
                )
            }
            want => {
                let mut request = request(want, named("mutant"), first);
                request["setting"]["scope"] = json!(scope);
                request["shown"] = json!({"turns": 1, "steps": 1});
                let part = format!("/answer{}", named("part").unwrap_or_default());
                texts(explorer(request).pointer(&part).ok_or("no such part")?)
            }
        })
    }
}

fn script(name: &str) -> std::io::Result<()> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/questions/games/scripts");
    goldenscript::run(&mut Runner, format!("{folder}/{name}"))
}

#[test]
fn commands() -> std::io::Result<()> {
    script("commands")
}

#[test]
fn harms() -> std::io::Result<()> {
    script("harms")
}

#[test]
fn markup() -> std::io::Result<()> {
    script("markup")
}

#[test]
fn the_menu_has_each_bug_in_a_scope_with_its_features() {
    let board = explorer(request("board", Some("no-token-check"), ""));
    let markup = board["answer"]["markup"].as_str().unwrap();
    assert_eq!(
        markup.matches("<option").count(),
        katakv_model_mutants::ALL.len() + 1
    );
    for option in [
        "scope=sandbox&amp;mutant=no-token-check&amp;do=\" selected>",
        "scope=move&amp;mutant=no-joint-stage&amp;do=\">",
        "scope=retries&amp;mutant=unapplied-retries-missed&",
    ] {
        assert!(markup.contains(option), "{option}");
    }
}
