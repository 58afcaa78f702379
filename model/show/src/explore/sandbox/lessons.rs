//! The Explorer's lessons: one for each of the seven scenarios, as a scripted sandbox game with captions. Each
//! shows the correct protocol, and then a tempting but wrong design, until the client notices a failure.

use super::board::{self, Extent};
use crate::diagram::escape;
use crate::explore::address::Setting;
use katakv_model_lib::Scope;
use katakv_model_search::play::{Command, Game};
use katakv_model_search::scenarios::{self, Scenario};
use katakv_model_search::watchdog::Deadline;
use katakv_model_trace::Trace;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

#[derive(Deserialize)]
struct Lesson {
    scope: String,
    /// The name of the mutant that implements the wrong design.
    mutant: String,
    /// The scenes under the correct protocol. Each continues from the one before.
    correct: Vec<Scene>,
    /// The scene under the mutant, which begins with a new cluster.
    wrong: Scene,
}

#[derive(Deserialize)]
struct Scene {
    commands: String,
    text: String,
}

static LESSONS: LazyLock<Vec<Lesson>> = LazyLock::new(|| {
    let file: BTreeMap<String, Vec<Lesson>> =
        toml::from_str(include_str!("lessons.toml")).expect("lessons.toml is valid");
    file.into_values().flatten().collect()
});

impl Lesson {
    /// The game at the end of a scene, counted from 0. The wrong design comes last.
    fn game(&self, scene: usize) -> Result<Game, String> {
        let (scenes, mutant) = match self.correct.get(..=scene) {
            Some(scenes) => (scenes, None),
            None => (std::slice::from_ref(&self.wrong), Some(self.mutant.as_str())),
        };
        let mut commands = Vec::new();
        for scene in scenes {
            commands.extend(Command::parse_all(&scene.commands)?);
        }
        let start = Trace::new(&self.scope, mutant, Vec::new());
        super::played(&start, &commands, &mut Deadline::new(Scope::BASE.stop))
    }
}

/// The rows of the start page's table.
pub(in crate::explore) fn rows() -> String {
    String::from_iter(
        (1..)
            .zip(&scenarios::ALL)
            .map(|(number, Scenario { question, name, .. })| {
                let event = format!("{}{}.", name[..1].to_uppercase(), &name[1..]);
                format!(
                    "<tr><th><a href=\"#/play?lesson={number}\">{number}. {question}</a></th>\
             <td>{event}</td></tr>"
                )
            }),
    )
}

/// Renders scene `place` of lesson `number`, with the URL of its game. Lessons count from 1, and scenes from
/// 0.
pub(in crate::explore) fn answer(number: usize, place: usize) -> Result<Value, String> {
    let lesson = LESSONS
        .get(number.wrapping_sub(1))
        .ok_or("there is no such lesson")?;
    let mut scenes = lesson.correct.iter().chain([&lesson.wrong]);
    let scene = scenes.nth(place).ok_or("this lesson has no such scene")?;
    let game = lesson.game(place)?;
    let next_scene = format!("#/play?lesson={number}&amp;scene={}", place + 1);
    let (class, next, label) = match lesson.correct.len() - place {
        0 if number == LESSONS.len() => ("wrong", "#/play".to_owned(), "To a new cluster"),
        0 => ("wrong", format!("#/play?lesson={}", number + 1), "Next lesson"),
        1 => ("correct", next_scene, "Now the wrong design"),
        _ => ("correct", next_scene, "Next"),
    };
    let invitation = game
        .trace
        .mutant
        .as_ref()
        .map_or("", |_| " <i>The cluster is yours now.</i>");
    let caption = format!(
        "<div class=\"lesson {class}\"><h2>{number}. {} <small>the {class} design</small></h2>\
         <p>{}{invitation}</p><span><a id=\"onward\" href=\"{next}\">{label}</a> \
         <button id=\"replay\">Replay</button></span></div>",
        scenarios::ALL[number - 1].question,
        escape(&scene.text)
    );
    let before = Extent {
        turns: game.turns.len() - Command::parse_all(&scene.commands)?.len(),
        steps: usize::MAX,
    };
    let mut answer = board::answer(&game, Some(before), &caption);
    let setting = Setting::of(&lesson.scope, game.trace.mutant.as_deref());
    answer["address"] = json!(setting.game(&Command::join(&game.commands())));
    Ok(answer)
}
