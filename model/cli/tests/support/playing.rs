//! Plays games of the sandbox.

use katakv_model_actors::Scope;
use katakv_model_search::play::{Command, Game};
use katakv_model_search::watchdog::Deadline;
use katakv_model_trace::Trace;
use katakv_model_ui::harm::Futures;
use serde_json::{Value, json};

pub fn game(scope: &str, mutant: Option<&str>, commands: &str) -> Game {
    futures(&Trace::new(scope, mutant, Vec::new()), commands).wrong
}

pub fn futures(path: &Trace, commands: &str) -> Futures {
    let deadline = &mut Deadline::new(Scope::BASE.stop);
    let commands = Command::parse_all(commands).expect("they are commands");
    let futures = Futures::new(path, deadline).and_then(|start| start.after(&commands, deadline));
    futures.expect("the game is within the limits")
}

/// A request about a game in the sandbox.
pub fn request(want: &str, mutant: Option<&str>, commands: &str) -> Value {
    let setting = json!({"scope": "sandbox", "mutant": mutant});
    json!({"ask": "play", "want": want, "commands": commands, "setting": setting, "path": [0], "width": 500})
}
