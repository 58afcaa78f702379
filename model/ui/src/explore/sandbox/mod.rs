//! The interactive sandbox, at URLs such as `#/play/0?scope=sandbox&do=put-quorum_kill-n0_wait`.
//!
//! The URL names a path and a scope like any other Explorer URL, so a game can begin in any state. `do` lists
//! the commands of [`katakv_model_search::play`] to run after that path.
//!
//! | file | what it holds |
//! |---|---|
//! | `board`, `board.html` | the controls, the verdict and the history |
//! | `stage` | what changes with each step: the nodes, the buttons, the client, and the messages in flight |
//! | `futures`, `futures.html` | a game beside the same game without its bug |
//! | `lessons`, `lessons.toml`, `lesson.html` | seven games, told one sentence at a time |
//! | `figure` | the picture of a lesson |

mod board;
mod figure;
mod futures;
pub(super) mod lessons;
mod stage;

use super::address::{Setting, World};
use crate::harm::{Futures, WALKS_MAX};
use katakv_model_actors::Cluster;
use katakv_model_search::play::{self, Command, Game};
use katakv_model_search::watchdog::Deadline;
use katakv_model_trace::Trace;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex, PoisonError};

/// A search reports its progress after this many walks.
const WALKS_PER_REPORT: u64 = 50;

const OWN_PROPERTIES_NOTE: &str =
    "<p class=\"bug\">The sandbox does not evaluate your own properties and constraints.</p>";

/// A request about a game.
#[derive(Deserialize)]
pub(super) struct Play {
    #[serde(default)]
    commands: String,
    #[serde(flatten)]
    want: Want,
}

#[derive(Deserialize)]
#[serde(tag = "want", rename_all = "snake_case")]
enum Want {
    /// The markup of the game, and the animation frames after those that the page has already `shown`.
    Board { shown: Option<board::Extent> },
    /// The frame after the step with this number.
    Frame { step: usize },
    /// The markup of the game with and without its bug, side by side, each `width` pixels wide.
    Futures { width: u16 },
    /// The commands of a longer game, in which the client is harmed.
    Harm,
    /// The text of the game's trace.
    Trace,
    /// The URL that opens the game's trace in Stateright's step-by-step view.
    Steps,
}

/// The `Cluster` of the latest game and the name of its mutant, kept only for speed. Each request replays its
/// whole game, and finds all but the newest steps in this cluster's caches.
static LATEST_CLUSTER: Mutex<Option<(Arc<Cluster>, Option<String>)>> = Mutex::new(None);

fn replay_game(path: &Trace, commands: &[Command], deadline: &mut Deadline) -> Result<Game, String> {
    let latest = || LATEST_CLUSTER.lock().unwrap_or_else(PoisonError::into_inner);
    let fresh = play::cluster_for(path)?;
    let known = latest()
        .take()
        .filter(|(cluster, mutant)| (cluster.scope.name, mutant) == (fresh.scope.name, &path.mutant));
    let cluster = known.map_or(fresh, |(cluster, _)| cluster);
    // If the game reaches a limit, `?` returns before the cluster is put back, which frees its caches.
    let game = Game::new(cluster, path, deadline)?.after(commands, deadline)?;
    *latest() = Some((Arc::clone(&game.cluster), path.mutant.clone()));
    Ok(game)
}

impl Play {
    pub(super) fn answer(
        &self,
        world: &World<'_>,
        path: &[usize],
        progress: &mut dyn FnMut(Value) -> bool,
    ) -> Result<Value, String> {
        let commands = Command::parse_all(&self.commands)?;
        let deadline = &mut Deadline::new(world.plain.scope.stop);
        let start = world.claimed(path)?.trace;
        Ok(match self.want {
            Want::Board { shown } => {
                let mut own = world.own.always.iter().chain(&world.own.only);
                let note = own.next().map_or("", |_| OWN_PROPERTIES_NOTE);
                board::answer(&replay_game(&start, &commands, deadline)?, shown, note)
            }
            Want::Frame { step } => {
                let game = replay_game(&start, &commands, deadline)?;
                let frame = game.frame_after(step).ok_or("the game has no such step")?;
                // A game may deliver dead messages between the steps of its path.
                let mut rest = start.steps.iter().peekable();
                let of_path = game.trace.steps[..step]
                    .iter()
                    .filter_map(|it| rest.next_if_eq(&it));
                let mut answer = board::frame(&game, &frame);
                answer["pathSteps"] = json!(of_path.count());
                answer
            }
            Want::Trace => json!(replay_game(&start, &commands, deadline)?.text(&[])?),
            Want::Steps => {
                let trace = replay_game(&start, &commands, deadline)?.trace;
                json!(Setting::default().trace_address(&trace.into(), world.language)?)
            }
            Want::Futures { width } => {
                let futures = Futures::new(&start, deadline)?.after(&commands, deadline)?;
                json!({ "markup": futures::markup(&futures, width.into())? })
            }
            Want::Harm => {
                let futures = Futures::new(&start, deadline)?.after(&commands, deadline)?;
                let found = futures.search(WALKS_MAX, &mut |walks| {
                    if walks % WALKS_PER_REPORT == 0 && !progress(json!({ "walks": walks })) {
                        return Err("the search was stopped".to_owned());
                    }
                    deadline.check()
                })?;
                match found {
                    Some(more) => json!({ "commands": Command::join(&[commands, more].concat()) }),
                    None => json!({ "walks": WALKS_MAX }),
                }
            }
        })
    }
}
