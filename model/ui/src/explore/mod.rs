//! Stateright's Explorer, and what this project adds to its page.
//!
//! The page's address holds all that is explored, so [`Explorer::answer`] keeps only a cache between
//! requests. The server calls that function, and so does the WebAssembly of `model/page`.
//!
//! | file | what it holds |
//! |---|---|
//! | `address` | the model and the path that an address names |
//! | `start` | the start page, and the traces that it offers |
//! | `guarantee` | the page of a guarantee |
//! | `generated` | the generated tests, by name |
//! | `context`, `divergence` | above a run: its guarantee and test, and how real code has differed |
//! | `banner`, `view`, `state_panel` | how a state is shown |
//! | `futures` | a mutant's path beside that of the correct protocol |
//! | `story`, `stories.toml` | a counterexample in three plain sentences, and the meanings of our own words |
//! | `lanes` | a path of one of the serving models, as a table in the same frame |
//! | `listed` | which properties are listed by name |
//! | `sandbox/` | games of high-level actions, the lessons, and "Run on to the harm" |
//! | `search` | the searches that the page asks for |
//! | `server` | the server in front of Stateright's |
//! | `http`, `upload`, `json_size` | requests and files of bounded size |
//! | `page/` | the scripts and styles that are added to Stateright's page |

mod address;
mod banner;
mod context;
mod divergence;
mod futures;
mod generated;
mod guarantee;
#[cfg(not(target_family = "wasm"))]
mod http;
mod json_size;
#[cfg(not(target_family = "wasm"))]
pub mod lanes;
mod listed;
mod sandbox;
mod search;
#[cfg(not(target_family = "wasm"))]
pub mod server;
mod start;
mod state_panel;
mod story;
mod upload;
mod view;

pub use address::Setting;
pub use divergence::Divergence;
pub use generated::Test;
pub use view::View;

use address::World;
use katakv_model_actors::scopes::Guarantee;
use katakv_model_process::panic_guard::guard_panic;
use katakv_model_search::own::Language;
use serde::Deserialize;
use serde_json::{Value, json};

/// Why the Explorer does not start.
#[derive(Debug, thiserror::Error)]
pub enum ExploreError {
    /// The port cannot be used.
    #[error("cannot listen on 127.0.0.1:{0}: {1}; choose another port with --port")]
    Port(u16, std::io::Error),
    /// The trace cannot be replayed. It may come from another version of the model.
    #[error("the trace is not possible in this version of the model")]
    Replay,
}

/// Answers the requests of the Explorer's page.
#[derive(Clone, Copy)]
pub struct Explorer {
    /// The language that compiles the user's expressions.
    pub language: &'static (dyn Language + Sync),
    /// Reads a file below `specs`. If a trace's file is missing, the Explorer searches for the trace.
    pub saved: fn(&str) -> Option<String>,
}

#[derive(Deserialize)]
struct Request {
    #[serde(flatten)]
    ask: Ask,
    #[serde(default)]
    setting: Setting,
    #[serde(default)]
    path: Vec<usize>,
}

/// What the page asks for. `now` is the number of the selected step.
#[derive(Deserialize)]
#[serde(tag = "ask", rename_all = "snake_case")]
enum Ask {
    /// The markup of the start page.
    Start,
    /// The address of the trace of a mutant, a witness or a generated test.
    Open { name: String },
    /// The address of the first trace in a file.
    Read { name: String, text: String },
    /// The steps that can follow the path, as Stateright's page takes them.
    Next,
    /// A description of each step of the path.
    Taken,
    /// The markup of a state, `width` pixels wide, or of the guarantee that the address names.
    View { now: usize, width: u16 },
    /// The markup of the path beside that of the correct protocol.
    Futures { now: usize },
    /// A search from the end of the path.
    Find(search::Wanted),
    /// A request about a sandbox game that continues the path.
    Play(sandbox::Play),
    /// The slides of one scene of a lesson.
    Lesson { lesson: usize, scene: usize },
}

/// Rewrites an error for the browser, where advice about command-line usage would not help.
fn browser_error_text(error: &str) -> String {
    error
        .replace(
            "`katakv-model properties` lists them",
            "the start page opens mutants and witnesses by name",
        )
        .replace(
            "`katakv-model scopes` lists them",
            "check that the link is complete",
        )
        .replace(
            "`katakv-model scopes --keys` lists them",
            "check that the link is complete",
        )
        .replace("Lower them with --with", "Search from an earlier step")
}

impl Explorer {
    /// Answers a request in JSON. `report` gets lines of JSON: any number with `progress`, and then one with
    /// `answer` or `error`. A search stops when `report` returns false.
    pub fn answer(&self, request: &str, report: &mut dyn FnMut(&str) -> bool) {
        let mut progress = |so_far| report(&json!({ "progress": so_far }).to_string());
        let last = match guard_panic(|| self.try_answer(request, &mut progress)) {
            Some(Ok(answer)) => json!({ "answer": answer }),
            Some(Err(error)) => json!({ "error": browser_error_text(&error) }),
            None => json!({ "error": "the model has panicked: please report the address of this page" }),
        };
        report(&last.to_string());
    }

    fn try_answer(&self, request: &str, progress: &mut dyn FnMut(Value) -> bool) -> Result<Value, String> {
        let Request { ask, setting, path } =
            serde_json::from_str(request).map_err(|error| format!("the address is damaged: {error}"))?;
        if let (Ask::View { .. }, Some(name)) = (&ask, &setting.guarantee) {
            return Ok(json!(guarantee::page(Guarantee::named(name)?)));
        }
        let world = || World::new(setting, self.language);
        let address = |claimed| Setting::default().trace_address(&claimed, self.language);
        Ok(match ask {
            Ask::Start => json!(start::page()),
            Ask::Open { name } => match start::full_name(&name)? {
                test if test.contains("::") => json!(Test::named(test)?.address()),
                name => json!(address(start::trace(name, self.saved)?)?),
            },
            Ask::Read { name, text } => {
                let (claimed, setting) = upload::first_trace(&name, &text)?;
                json!(setting.trace_address(&claimed, self.language)?)
            }
            Ask::Next => world()?.next(&path)?,
            Ask::Taken => world()?.step_texts(&path)?,
            Ask::View { now, width } => {
                let world = world()?;
                let walk = world.walk(path.get(..=now).ok_or("the path has no such step")?)?;
                let next = walk
                    .next
                    .into_iter()
                    .map(|(action, state)| state.and(Some(action)));
                let banner = banner::Banner::new(&world, &path)?;
                let page = banner.page(&walk.steps, &Vec::from_iter(next), width.into());
                let mut above = context::markup(&world, &path);
                above.extend(
                    world
                        .setting
                        .divergence
                        .as_ref()
                        .and_then(|it| it.markup(&path, now)),
                );
                json!(above + &page.ok_or("the path is not possible")?)
            }
            Ask::Futures { now } => {
                json!(banner::Banner::new(&world()?, &path)?.futures(now, self.language)?)
            }
            Ask::Play(play) => play.answer(&world()?, &path, progress)?,
            Ask::Lesson { lesson, scene } => sandbox::lessons::answer(lesson, scene)?,
            Ask::Find(wanted) => wanted.search(&world()?, &path, progress)?,
        })
    }
}
