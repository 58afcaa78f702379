//! States, steps and messages in words.
//!
//! | file | what it holds |
//! |---|---|
//! | `records.rs` | entries, logs, records and messages as text |
//! | `state_table.rs`, `leadership.rs` | the whole state as text |

pub mod leadership;
pub mod records;
pub mod state_table;

use crate::system::action::Action;
use crate::world::state::State;
use katakv_core::Timer;
use records::record_text;

impl Action {
    /// The action as a sentence, with details that only the state before it has.
    pub fn describe(&self, before: &State) -> String {
        match self {
            Action::Sync { node } => match before.replica(*node).disk().unsynced().front() {
                Some(record) => format!("{self}: {}", record_text(record)),
                None => self.to_string(),
            },
            Action::Timeout {
                node,
                timer: Timer::Election,
            } if before.replica(*node).node().is_recalling() => {
                format!("{self} and asks again what it had promised")
            }
            Action::Timeout {
                node,
                timer: Timer::Election,
            } => match before.replica(*node).node().config().limits.pre_vote {
                true => format!("{self} and asks for pre-votes"),
                false => format!("{self} and campaigns"),
            },
            _ => self.to_string(),
        }
    }
}
