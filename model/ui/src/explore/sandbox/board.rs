//! Renders the parts of the sandbox around the picture of the cluster: the controls, the verdict and the
//! history.

use super::stage;
use crate::diagram::{escape, figure};
use crate::explore::address::Setting;
use crate::explore::story;
use crate::explore::view::paragraphs;
use katakv_model_actors::words::records::without_ids;
use katakv_model_actors::{Scope, Start, scopes};
use katakv_model_mutants::{self as mutants, Mutant};
use katakv_model_process::text::counted;
use katakv_model_search::play::{Command, Frame, Game, Verb};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::ops::Range;
use std::sync::LazyLock;

/// The length of a game, in turns and in steps.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Extent {
    turns: usize,
    steps: usize,
}

/// Builds the JSON for `page/sandbox.js`: the game's markup, and the animation frames after those already
/// `shown`. `note` is markup to put above the controls.
pub(super) fn answer(game: &Game, shown: Option<Extent>, note: &str) -> Value {
    let is_new =
        |frame: &&Frame| shown.is_some_and(|shown| frame.turns > shown.turns || frame.steps > shown.steps);
    let frames = game.frames.iter().filter(is_new).map(|it| frame(game, it));
    let paused_at = game.turns.last().and_then(|turn| turn.paused_at);
    json!({
        "markup": markup(game, paused_at, note),
        "frames": Vec::from_iter(frames),
        "extent": Extent { turns: game.turns.len(), steps: game.trace.steps.len() },
        "isPaused": paused_at.is_some(),
    })
}

/// Builds the JSON of one frame: its markup, and the commands of the game that ends there.
pub(super) fn frame(game: &Game, frame: &Frame) -> Value {
    let commands = &game.commands()[..frame.turns];
    let step = frame.is_step.then_some(frame.steps);
    let caption = match (step, commands.last()) {
        (Some(number), _) => step_markup(game, number),
        (None, Some(command)) => command.title(),
        (None, None) => "The start.".to_owned(),
    };
    json!({
        "parts": stage::parts(game, &frame.current, step, &caption),
        "commands": commands_with_limit(commands, Some(frame.limit)),
        "extent": Extent { turns: frame.turns, steps: frame.steps },
    })
}

/// Renders the step with this number, and its outcome.
fn step_markup(game: &Game, number: usize) -> String {
    let description = game.description(number);
    let outcome = description
        .in_full()
        .map(|text| format!(" <b>{}</b>", escape(&text)));
    format!(
        "{number}. {}{}",
        escape(&without_ids(&description.event)),
        outcome.unwrap_or_default()
    )
}

/// The markup below the picture when no step is running.
fn caption(game: &Game, is_paused: bool) -> String {
    let steps = game.trace.steps.len();
    if let Some(refusal) = game.turns.last().and_then(|turn| turn.refusal) {
        refusal.to_owned()
    } else if is_paused && steps > 0 {
        format!("Paused after step {}", step_markup(game, steps))
    } else if let Some(leader) = game.current.leader() {
        format!("{} leads. No timer fires until you let it.", leader.id())
    } else if let Some(next) = game.current.leader_after_wait(&game.cluster) {
        format!("No leader serves. “Run until quiet” elects {next}.")
    } else {
        "No leader serves, and “Run until quiet” will not change that. A leader needs a majority of voters \
         that are up, connected, and able to sync."
            .to_owned()
    }
}

/// The text of `commands`, with this limit for the last one.
fn commands_with_limit(commands: &[Command], limit: Option<u16>) -> String {
    let mut commands = commands.to_vec();
    if let Some(last) = commands.last_mut() {
        last.limit = limit;
    }
    Command::join(&commands)
}

fn markup(game: &Game, paused_at: Option<u16>, note: &str) -> String {
    let commands = game.commands();
    let parts = stage::parts(game, &game.current, None, &caption(game, paused_at.is_some()));
    let [network, nodes @ .., client, puts, internals] = &parts[..] else {
        unreachable!("every stage has these parts")
    };
    let nodes = game
        .current
        .ids()
        .into_iter()
        .zip(nodes.as_chunks().0)
        .map(|(id, [facts, buttons])| {
            format!(
                "<div class=\"card\" id=\"{id}\"><div data-part>{facts}</div>\
             <div class=\"buttons\" data-part>{buttons}</div></div>"
            )
        });
    let stepped = match paused_at {
        Some(limit) => commands_with_limit(&commands, Some(limit + 1)),
        None => commands_with_limit(&[&commands[..], &[Verb::Wait.into()]].concat(), Some(1)),
    };
    let mutant = game.trace.mutant.as_deref().and_then(mutants::find);
    let bug = mutant.map(
        |Mutant {
             name, description, ..
         }| {
            format!(
                "<p class=\"bug\"><b>The bug:</b> {}. \
             <a href=\"#/steps?open={name}\">Open it step by step</a></p>",
                escape(description)
            )
        },
    );
    format!(
        include_str!("board.html"),
        note = note,
        resumed = commands_with_limit(&commands, None),
        stepped = stepped,
        bugs = bug_menu(mutant, game.cluster.additions.has_own_rules),
        bug = bug.unwrap_or_default(),
        end = game.trace.steps.len() + 1,
        network = network,
        nodes = String::from_iter(nodes),
        client = client,
        puts = puts,
        internals = internals,
        verdict = verdict(game),
        key = figure::LEGEND,
        turns = history(game),
    )
}

/// Renders the failure that the client has noticed, if any.
pub(super) fn harm(game: &Game) -> String {
    let harm = game.current.client.harm.as_ref().map(ToString::to_string);
    paragraphs("broken harm", harm.as_deref())
}

/// Renders the first violated property, or a note that all hold.
pub(super) fn findings(game: &Game) -> String {
    let properties = match (game.violated_at, game.violations().first()) {
        (Some(step), Some(why)) => paragraphs("broken", [&*format!("After step {step}, {why}")]),
        _ if game.current.client.harm.is_some() => String::new(),
        _ => paragraphs(
            "holds",
            ["No step so far has violated a built-in safety property."],
        ),
    };
    let terms = story::term_definitions(&properties);
    properties + &paragraphs("terms", terms.as_deref())
}

fn verdict(game: &Game) -> String {
    let is_broken = game.current.client.harm.is_some() || game.violated_at.is_some();
    let compare = is_broken.then_some("<button id=\"futures\">Compare with the correct protocol</button>");
    let unharmed = game.violated_at.filter(|_| game.current.client.harm.is_none());
    let remark = unharmed.map(|_| "No harm to the client yet. “Break it for me” searches on from here.");
    harm(game) + &findings(game) + &paragraphs("remark", remark) + compare.unwrap_or_default()
}

/// Renders each command with its answers, and with its model steps in a collapsed list.
fn history(game: &Game) -> String {
    let entry = |title: &str, steps: Range<usize>, answers: &[String]| {
        let class = if game.violated_at.is_some_and(|step| steps.contains(&step)) {
            "violates"
        } else {
            ""
        };
        let count = counted(steps.len(), "step");
        let steps = steps.map(|step| format!("<div>{}</div>", step_markup(game, step)));
        format!(
            "<details class=\"{class}\"><summary>{title} <small>{count}</small></summary>{}</details>{}",
            String::from_iter(steps),
            paragraphs("answer", answers.iter().map(String::as_str))
        )
    };
    let path = 1..game.path_steps().end;
    let start = if path.is_empty() {
        paragraphs(
            "remark",
            ["Try it: put a value, kill the leader, run until quiet, and get the value from its successor."],
        )
    } else {
        entry("The path so far, after which no fault lasts", path, &[])
    };
    let turns = game
        .turns
        .iter()
        .map(|turn| entry(&turn.title(), turn.steps.clone(), &turn.answers()));
    start + &String::from_iter(turns)
}

/// Whether a scope has a feature that the sandbox lacks.
fn has_unsupported_feature(scope: Scope) -> bool {
    let budgets = [
        scope.moves,
        scope.losses.0,
        scope.expiries,
        scope.transactions,
        scope.compactions,
        scope.transfers,
        scope.reads,
    ];
    let switches = [
        scope.increments,
        scope.router.is_some(),
        scope.ttl.is_some(),
        scope.start == Start::Registered,
    ];
    budgets != [0; 7] || switches.contains(&true)
}

/// Renders the menu of mutants. The value of each option is the URL of a new game with that mutant.
fn bug_menu(chosen: Option<&Mutant>, has_own_rules: bool) -> String {
    static MENU: LazyLock<String> = LazyLock::new(|| {
        let option = |scope, name: Option<&str>| {
            let address = escape(&Setting::of(scope, name).game_url(""));
            format!(
                "<option value=\"{address}\">{}</option>",
                name.unwrap_or("No bug: switch one on …")
            )
        };
        let (own, plain): (Vec<_>, Vec<_>) = mutants::ALL
            .iter()
            .partition(|it| scopes::find(it.scope).is_some_and(has_unsupported_feature));
        format!(
            "{}<optgroup label=\"In the sandbox\">{}</optgroup>\
             <optgroup label=\"In a new cluster with more features\">{}</optgroup>",
            option("sandbox", None),
            String::from_iter(plain.iter().map(|it| option("sandbox", Some(it.name)))),
            String::from_iter(own.iter().map(|it| option(it.scope, Some(it.name)))),
        )
    });
    match chosen {
        Some(Mutant { name, .. }) => MENU.replace(&format!(">{name}<"), &format!(" selected>{name}<")),
        None if has_own_rules => format!("<option selected disabled>Your rules</option>{}", *MENU),
        None => MENU.clone(),
    }
}
