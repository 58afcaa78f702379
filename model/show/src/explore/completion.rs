//! Runs the search of the page's own button for `/.runtocompletion`, and reports it in `/.status` and `/.states`.
//!
//! Stateright's checker goes on after a violation, and overwrites its counterexample with longer ones.

use super::address::{Setting, World};
use super::listed::properties_of;
use super::search::Wanted;
use katakv_model_lib::process::panic_guard::guard_panic;
use katakv_model_lib::process::text::joined;
use katakv_model_lib::properties;
use katakv_model_search::own::Language;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::{Mutex, MutexGuard, Once};

const OTHERS: &str = "every other property";
const OWN: &str = "your own properties";
/// Fails if the search is incomplete, unless `state_count` shows that by having reached `--states`.
const GOES_ON: &str = "the search can go on";

/// The search of the model that the command line names.
pub struct Completion {
    setting: Setting,
    /// The properties that are listed.
    names: Vec<&'static str>,
    once: Once,
    status: Mutex<Status>,
}

#[derive(Default)]
struct Status {
    /// The latest progress of the search.
    figures: Option<Value>,
    /// Set when the search has ended: the properties that it has found violated, and the path there.
    result: Option<(Vec<&'static str>, Vec<usize>)>,
}

impl Completion {
    pub(super) fn new(world: &World<'_>, opened: &[usize]) -> Result<Completion, String> {
        let mut names = properties_of(&world.plain, world.walk(opened)?.end());
        names.push(OTHERS);
        names.extend((!world.system(&world.own)?.watchers.is_empty()).then_some(OWN));
        names.push(GOES_ON);
        Ok(Completion {
            setting: world.setting.clone(),
            names,
            once: Once::new(),
            status: Mutex::default(),
        })
    }

    fn locked(&self) -> MutexGuard<'_, Status> {
        self.status.lock().expect("nothing panics while it is locked")
    }

    /// Searches, unless an earlier call has done so.
    pub(super) fn run(&self, language: &dyn Language, states_max: usize) {
        self.once.call_once(|| {
            let result = guard_panic(|| self.search(language, states_max)).flatten();
            self.locked().result = Some(result.unwrap_or((vec![GOES_ON], vec![0])));
        });
    }

    /// `None` if the search cannot go on.
    fn search(&self, language: &dyn Language, states_max: usize) -> Option<(Vec<&'static str>, Vec<usize>)> {
        let world = World::new(self.setting.clone(), language).ok()?;
        let mut is_at_limit = false;
        let mut record = |figures: Value| {
            is_at_limit = figures["states"] == states_max;
            self.locked().figures = Some(figures);
            true
        };
        let answer = Wanted::violation(states_max)
            .search(&world, &[0], &mut record)
            .ok()?;
        if answer["end"] == "exhausted" || answer["end"] == "cut off" && is_at_limit {
            return Some(Default::default());
        }
        let path = Vec::deserialize(&answer["path"]).ok()?;
        let walk = world.walk(&path).ok()?;
        let violated = properties::names(properties::violated(&world.plain, walk.end()));
        let as_listed = |name| if self.names.contains(&name) { name } else { OTHERS };
        let own = walk.end().is_flagged().then_some(OWN);
        Some((violated.into_iter().map(as_listed).chain(own).collect(), path))
    }

    /// Writes this search into Stateright's `answer` to `/.status` or `/.states`. `None` for an error message.
    pub(super) fn amend(&self, answer: &str) -> Option<String> {
        let mut answer: Value = serde_json::from_str(answer).ok()?;
        let status = self.locked();
        let property = |name| {
            let found = status
                .result
                .as_ref()
                .filter(|(violated, _)| violated.contains(name));
            json!(["Always", name, found.map(|(_, path)| joined(path, "/"))])
        };
        let properties = Value::from_iter(self.names.iter().map(property));
        if let Some(states) = answer.as_array_mut() {
            for state in states {
                state["properties"] = properties.clone();
            }
            return Some(answer.to_string());
        }
        answer["properties"] = properties;
        answer["done"] = json!(status.result.is_some());
        if let Some(figures) = &status.figures {
            answer["state_count"] = figures["states"].clone();
            answer["unique_state_count"] = figures["unique"].clone();
            // Stateright counts the states of a path, not its steps.
            answer["max_depth"] = json!(figures["depth"].as_u64()? + 1);
            answer["recent_path"] = figures["recent"].clone();
        }
        Some(answer.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_search::own::{Condition, Shown};
    use std::sync::Arc;

    struct Panics;

    impl Language for Panics {
        fn condition(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
            panic!("{text}")
        }

        fn negation(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
            panic!("{text}")
        }

        fn value(&self, text: &str) -> Result<Shown, String> {
            panic!("{text}")
        }
    }

    #[test]
    fn a_panic_in_the_search_is_a_discovery() {
        let discoveries = |always: &[&str]| {
            let completion = Completion {
                setting: Setting::deserialize(json!({"scope": "base", "always": always})).unwrap(),
                names: Vec::new(),
                once: Once::new(),
                status: Mutex::default(),
            };
            completion.run(&Panics, 100_000);
            completion.locked().result.take().unwrap().0
        };
        assert!(discoveries(&[]).is_empty());
        assert_eq!(discoveries(&["true"]), [GOES_ON]);
    }
}
