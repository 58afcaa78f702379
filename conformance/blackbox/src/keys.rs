//! The keys of a case. The model writes one key, and the protocol never looks at it. So a case may spread the
//! writes over several, and a node that mixes up keys, or keeps only one, differs in its reads.

use crate::lines::{Entry, Envelope, Event, Message, Output, Put, Request};

const SEVERAL_KEYS: [&str; 3] = ["k0", "k1", "k2"];

/// The note in the report of a failure whose case uses [`Keys::Several`].
pub const SEVERAL_KEYS_NOTE: &str =
    "The steps call every key `k`. In the lines, the value vN has the key k0, k1 or k2: N modulo 3.";

#[derive(Clone, Copy, PartialEq)]
pub enum Keys {
    /// The only key of the model.
    One,
    Several,
}

impl Keys {
    /// All keys of a case. `model` is the model's only key.
    pub fn all(self, model: &str) -> Vec<&str> {
        match self {
            Keys::One => vec![model],
            Keys::Several => SEVERAL_KEYS.into(),
        }
    }

    fn rename(self, key: &mut String, value: &str) {
        let number = value
            .strip_prefix('v')
            .and_then(|number| number.parse::<usize>().ok());
        if let (Keys::Several, Some(number)) = (self, number) {
            *key = SEVERAL_KEYS[number % SEVERAL_KEYS.len()].to_owned();
        }
    }

    pub fn rename_in_entry(self, entry: &mut Entry) {
        if let Some(Put { key, value }) = &mut entry.put {
            self.rename(key, value);
        }
    }

    pub fn rename_in_event(self, event: &mut Event) {
        match event {
            Event::Message { message, .. } => self.rename_in_message(message),
            Event::Requests { requests } => {
                for request in requests {
                    if let Request::Put { key, value, .. } = request {
                        self.rename(key, value);
                    }
                }
            }
            Event::Start { .. } | Event::Timeout { .. } | Event::Synced { .. } => {}
        }
    }

    pub fn rename_in_output(self, output: &mut Output) {
        if let Output::Message(Envelope { message, .. }) = output {
            self.rename_in_message(message);
        }
    }

    fn rename_in_message(self, message: &mut Message) {
        if let Message::Append { entries, .. } = message {
            entries.iter_mut().for_each(|entry| self.rename_in_entry(entry));
        }
    }
}
