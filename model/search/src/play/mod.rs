//! Playing with a cluster by high-level commands, such as "put", "kill n0" and "let time pass".
//!
//! Each command expands into ordinary steps of the model. So there is no second simulator, and every game is
//! a trace. The Explorer's sandbox, its lessons and the search for harm all consist of these commands.
//!
//! | file | what it holds |
//! |---|---|
//! | `command` | the commands, and their text in an address |
//! | `game_state` | a state of the model, with the faults that last |
//! | `run` | the steps of each command |
//! | `client` | the client's session and answers, and the harm that it notices |
//! | `exchange` | a request with its answer, and their text |
//! | `game` | a path, and the commands that follow it |
//! | `walk` | the random walks of the search for harm |

mod client;
mod command;
mod exchange;
mod game;
mod game_state;
mod run;
pub mod walk;

pub use client::{Client, Harm};
pub use command::{Command, Verb};
pub use exchange::{Answer, Exchange};
pub use game::{Frame, Game, Turn, cluster_for};
pub use game_state::GameState;
