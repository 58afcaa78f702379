//! Renders two *futures* side by side: a game under a mutant, and the same game under the correct protocol.
//! A summary comes first. Then each command gets a row with the client's answers on both sides.

use super::board;
use crate::diagram::{self, TraceSteps, Viewport, escape};
use crate::explain::{Explained, Explainer, Mistake};
use crate::explore::banner::mistakes_markup;
use crate::explore::view::paragraphs;
use crate::harm::Futures;
use katakv_core::{AckLevel, Reply};
use katakv_model_mutants as mutants;
use katakv_model_process::text::counted;
use katakv_model_search::play::{Answer, Game};
use katakv_model_trace::Trace;
use std::ops::Range;

/// The most steps of a game that is drawn side by side. Drawing evaluates every property in every state of
/// both games.
const STEPS_MAX: usize = 1_000;

/// A violation is explained only if it occurs within this many steps, because each of the mutant's wrong
/// decisions costs a replay.
const EXPLAINED_STEPS_MAX: usize = 200;

/// The mutant's wrong decisions that cause the game's first violation of a property.
fn mistakes(game: &Game) -> Option<Vec<Mistake>> {
    let Trace { scope, mutant, steps } = &game.trace;
    let end = game.violated_at.filter(|step| *step <= EXPLAINED_STEPS_MAX)?;
    let path = Trace::new(scope, mutant.as_deref(), steps[..end].to_vec());
    Some(Explainer::of(&path).ok()?.explain().ok()?.mistakes)
}

fn game_trace_steps(game: &Game, mistakes: &[Mistake]) -> TraceSteps {
    let mut explained = Explained::new(game.trace.clone().into(), game.states.clone());
    explained.values = game.notes();
    explained.mistakes = mistakes.to_vec();
    TraceSteps::drawn(&game.cluster, &explained, false)
}

/// The number of the first step at which the two games differ, in the action or in its effects.
fn first_difference(Futures { wrong, correct, .. }: &Futures) -> usize {
    let outcome = |game: &Game, place: usize| {
        let step = game.trace.steps.get(place)?;
        let transition = game.cluster.perform(&game.states[place], step)?;
        let replicas = transition.state.replicas().map(std::sync::Arc::clone);
        Some((step.clone(), transition.effects, replicas))
    };
    let places = 0..wrong.trace.steps.len();
    1 + places
        .take_while(|place| outcome(wrong, *place) == outcome(correct, *place))
        .count()
}

/// Renders the mutant's game and the correct game side by side, each `width` pixels wide.
pub(super) fn markup(futures: &Futures, width: i32) -> Result<String, String> {
    let Futures { wrong, correct, .. } = futures;
    let mutant = wrong.trace.mutant.as_deref().and_then(mutants::find);
    let bug = match mutant {
        Some(mutant) => mutant.description,
        None if wrong.cluster.additions.has_own_rules => "your rules",
        None => return Err("this game has no bug, so it has only one future".to_owned()),
    };
    if wrong.trace.steps.len() > STEPS_MAX {
        return Err(format!(
            "both futures are drawn only for games of at most {STEPS_MAX} steps"
        ));
    }
    let mistakes = mistakes(wrong).unwrap_or_default();
    let drawings = [game_trace_steps(wrong, &mistakes), game_trace_steps(correct, &[])];
    let picture = |side: usize, rows: Range<usize>| {
        if rows.is_empty() {
            return paragraphs("remark", ["No step."]);
        }
        let viewport = Viewport {
            width,
            ..Viewport::at_end(&drawings[side], &[])
        };
        let [picture, heads] = diagram::excerpt(&drawings[side], &viewport, rows);
        format!("<div class=\"picture\">{heads}{picture}</div>")
    };

    let path = (
        "The initial path".to_owned(),
        [wrong, correct].map(Game::path_steps),
        Default::default(),
    );
    let turns = wrong.turns.iter().zip(&correct.turns).map(|(wrong, correct)| {
        (
            wrong.title(),
            [wrong.steps.clone(), correct.steps.clone()],
            [wrong.answers(), correct.answers()],
        )
    });
    let fork = first_difference(futures);
    let mut alike = Vec::new();
    let mut sections = String::new();
    for (title, steps, answers) in [path].into_iter().chain(turns) {
        if steps.iter().all(|steps| steps.end <= fork) {
            alike.push(title);
            continue;
        }
        // Expand only the first section, in which the two games diverge.
        let open = if sections.is_empty() { " open" } else { "" };
        sections += &format!(
            "<details{open}><summary>{title}</summary>{}</details>{}",
            two_columns(|side| picture(side, steps[side].start.max(fork)..steps[side].end)),
            two_columns(|side| paragraphs("answer", answers[side].iter().map(String::as_str))),
        );
    }
    let ending = |game: &Game, other| {
        let class = game.current.client.harm.as_ref().map_or("holds", |_| "broken");
        let mut text = game.ending(other).join("\n");
        if game.current.client.harm.is_none() && text.contains("LOST") && loses_leader_write(game) {
            text += "\nThat write had only level leader: it may be lost, as long as the client is told.";
        }
        paragraphs(class, [&*text])
    };
    Ok(format!(
        include_str!("futures.html"),
        bug = escape(bug),
        harm = board::harm(wrong),
        path = paragraphs("path", futures.path_summary().as_deref()),
        actions = String::from_iter(
            wrong
                .turns
                .iter()
                .map(|turn| format!("<li>{}</li>", turn.title()))
        ),
        differences = paragraphs("difference", futures.differences().iter().map(String::as_str)),
        findings = board::findings(wrong),
        mistakes = mistakes_markup(&mistakes),
        count = counted(fork - 1, "step"),
        alike = alike.get(1..).unwrap_or_default().join(" · "),
        common = picture(0, 0..fork),
        sections = sections,
        wrong = ending(wrong, correct),
        correct = ending(correct, wrong),
    ))
}

/// Whether the latest LOST that the client has got is for a write at level `leader`.
fn loses_leader_write(game: &Game) -> bool {
    let mut latest_first = game.current.client.exchanges.iter().rev();
    let lost = latest_first.find_map(|exchange| match exchange.answer {
        Answer::Reply(Reply::Lost(range)) => Some(range),
        _ => None,
    });
    let mut acks = game.current.state.history.acks.iter();
    lost.is_some_and(|range| acks.any(|ack| ack.level == AckLevel::Leader && range.contains(ack.at)))
}

/// Renders two columns: `markup(0)` for the mutant, and `markup(1)` for the correct protocol.
fn two_columns(markup: impl Fn(usize) -> String) -> String {
    format!(
        "<div class=\"sides\"><div>{}</div><div>{}</div></div>",
        markup(0),
        markup(1)
    )
}
