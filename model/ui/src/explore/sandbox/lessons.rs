//! The Explorer's lessons: one for each of the seven scenarios, as a sandbox game that is told one sentence at
//! a time. Each shows the correct protocol, and then a tempting but wrong design, until the client notices a
//! failure.

use super::{board, figure};
use crate::diagram::escape;
use crate::diagram::figure::{Detail, LEGEND};
use crate::explore::address::Setting;
use katakv_model_actors::Scope;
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
    draws: Vec<Detail>,
    /// Each scene continues from the one before, except the last, which runs the mutant in a new cluster.
    #[serde(rename = "scene")]
    scenes: Vec<Scene>,
}

#[derive(Deserialize)]
struct Scene {
    #[serde(rename = "sentence")]
    sentences: Vec<Sentence>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sentence {
    /// The commands that follow those of the earlier sentences.
    #[serde(default)]
    commands: String,
    /// Shows the latest command after this many follow-up steps. The next sentence lets it go on.
    pause: Option<u16>,
    text: String,
    /// The parts of the picture that the page highlights, each with the text that it must end with.
    shows: BTreeMap<String, String>,
}

/// A scene of a lesson, and a sentence of that scene. Both count from 0.
type Position = (usize, usize);

const NO_DURATIONS: &str = "<br>The model has no durations, so a dial shows only the order of events.";

static LESSONS: LazyLock<Vec<Lesson>> = LazyLock::new(|| {
    let file: BTreeMap<String, Vec<Lesson>> =
        toml::from_str(include_str!("lessons.toml")).expect("lessons.toml is valid");
    file.into_values().flatten().collect()
});

impl Lesson {
    fn is_wrong_design(&self, scene: usize) -> bool {
        scene + 1 == self.scenes.len()
    }

    fn design(&self, scene: usize) -> &'static str {
        if self.is_wrong_design(scene) {
            "wrong"
        } else {
            "correct"
        }
    }

    fn positions(&self) -> impl Iterator<Item = Position> {
        let scenes = self.scenes.iter().enumerate();
        scenes.flat_map(|(scene, it)| (0..it.sentences.len()).map(move |sentence| (scene, sentence)))
    }

    /// The game after the first `count` sentences of a scene.
    fn game(&self, scene: usize, count: usize) -> Result<Game, String> {
        let mutant = self.is_wrong_design(scene).then_some(self.mutant.as_str());
        let earlier = self.scenes[..scene].iter().filter(|_| mutant.is_none());
        let mut commands = Vec::new();
        let mut pause = None;
        for sentence in earlier
            .flat_map(|it| &it.sentences)
            .chain(&self.scenes[scene].sentences[..count])
        {
            commands.extend(Command::parse_all(&sentence.commands)?);
            pause = sentence.pause;
        }
        if let Some(last) = commands.last_mut() {
            last.limit = pause.or(last.limit);
        }
        let start = Trace::new(&self.scope, mutant, Vec::new());
        super::replay_game(&start, &commands, &mut Deadline::new(Scope::BASE.stop))
    }

    /// The URL that opens `game` in the sandbox.
    fn sandbox_url(&self, game: &Game) -> String {
        Setting::of(&self.scope, game.trace.mutant.as_deref()).game_url(&Command::join(&game.commands()))
    }

    /// Renders one sentence with the picture of its `game`, whose first `seen` steps belong to earlier ones.
    fn slide(&self, number: usize, now: Position, game: &Game, seen: usize) -> String {
        let (scene, sentence) = now;
        let link =
            |(scene, sentence)| format!("#/play?lesson={number}&amp;scene={scene}&amp;sentence={sentence}");
        let earlier = Vec::from_iter(self.positions().take_while(|it| *it < now));
        let (onward, label) = match self.positions().find(|it| *it > now) {
            Some(next @ (scene, 0)) if self.is_wrong_design(scene) => (link(next), "A wrong design"),
            Some(next) => (link(next), "Next"),
            None if number == LESSONS.len() => ("#/play".to_owned(), "The sandbox"),
            None => (format!("#/play?lesson={}", number + 1), "Next lesson"),
        };
        let progress = (1..).zip(self.positions()).map(|(count, it)| {
            format!(
                "<a class=\"{}\" href=\"{}\" title=\"Sentence {count}\" tabindex=\"-1\" aria-current=\"{}\"></a>",
                self.design(it.0),
                link(it),
                it == now
            )
        });
        format!(
            include_str!("lesson.html"),
            design = self.design(scene),
            draws = String::from_iter(self.draws.iter().map(|it| format!(" draws-{it:?}"))).to_lowercase(),
            number = number,
            question = scenarios::ALL[number - 1].question,
            chapters = lesson_links(number),
            sandbox = escape(&self.sandbox_url(game)),
            progress = String::from_iter(progress),
            text = escape(&self.scenes[scene].sentences[sentence].text),
            backward = String::from_iter(earlier.last().map(|it| format!(" href=\"{}\"", link(*it)))),
            position = earlier.len() + 1,
            count = self.positions().count(),
            onward = onward,
            label = label,
            figure = figure::markup(game, seen, &self.draws),
            harm = board::harm(game),
            key = LEGEND,
            note = if self.draws.contains(&Detail::Timer) {
                NO_DURATIONS
            } else {
                ""
            },
        )
    }
}

/// Renders a link to each lesson.
fn lesson_links(current: usize) -> String {
    String::from_iter((1..).zip(&scenarios::ALL).map(|(number, scenario)| {
        format!(
            "<a href=\"#/play?lesson={number}\" title=\"{}\" aria-current=\"{}\">{number}</a>",
            scenario.question,
            number == current
        )
    }))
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

/// Renders a slide for each sentence in a scene of lesson `number`, with the URL of the scene's whole game.
/// Lessons count from 1, and scenes from 0.
pub(in crate::explore) fn answer(number: usize, scene: usize) -> Result<Value, String> {
    let lesson = LESSONS
        .get(number.wrapping_sub(1))
        .ok_or("there is no such lesson")?;
    let Scene { sentences } = lesson.scenes.get(scene).ok_or("this lesson has no such scene")?;
    let mut game = lesson.game(scene, 0)?;
    let mut slides = Vec::new();
    for (index, sentence) in sentences.iter().enumerate() {
        let seen = game.trace.steps.len();
        game = lesson.game(scene, index + 1)?;
        let markup = lesson.slide(number, (scene, index), &game, seen);
        slides.push(json!({ "markup": markup, "shows": sentence.shows }));
    }
    Ok(json!({ "slides": slides, "address": lesson.sandbox_url(&game) }))
}
