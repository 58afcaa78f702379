//! What a node declares in its answer to `start`, and the limits that a walk gives it.

use super::alarm::Promise;
use crate::lines::Level;
use katakv_model_search::mix::dice::Dice;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// How many times as long as the shortest timer the longest one may be.
const TIMER_RATIO_MAX: f64 = 1000.0;

/// A node that declares nothing offers all that `specs/your-node.md` asks for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Offers {
    pub levels: Vec<Level>,
    pub reads: Reads,
    pub links: Links,
    /// The name of each timer, and its duration in any unit.
    pub timers: BTreeMap<String, f64>,
    /// The name of each limit, and the values that it may have.
    pub limits: BTreeMap<String, Vec<Value>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reads {
    /// Every replica answers, with regard to what the session has seen.
    Session,
    /// Only a leader answers, with regard to what the session has seen.
    Leader,
    /// Every replica answers from what it has applied.
    Stale,
    None,
}

/// What the links may do to messages. All of them delay and lose some.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Links {
    /// As TCP with new connections: no message overtakes another one, or reaches a later life of its
    /// receiver.
    Ordered,
    Unordered,
    /// Unordered, and a message may arrive again.
    Duplicating,
}

impl Default for Offers {
    fn default() -> Offers {
        Offers {
            levels: Level::ALL.into(),
            reads: Reads::Session,
            links: Links::Duplicating,
            timers: [("election".into(), 10.0), ("heartbeat".into(), 1.0)].into(),
            limits: BTreeMap::new(),
        }
    }
}

impl Offers {
    /// What is wrong with them, if anything is.
    pub fn check(&self) -> Result<(), String> {
        if self.levels.is_empty() {
            return Err("`offers.levels` is empty, so nothing could be written".into());
        }
        if let Some((name, _)) = self.limits.iter().find(|(_, values)| values.is_empty()) {
            return Err(format!("`offers.limits` has no value for {name:?}"));
        }
        if self.timers.values().any(|duration| *duration <= 0.0) {
            return Err("each duration in `offers.timers` must be above 0".into());
        }
        if self.longest_timer() > TIMER_RATIO_MAX {
            return Err(format!(
                "a timer in `offers.timers` is more than {TIMER_RATIO_MAX} times as long as another one"
            ));
        }
        Ok(())
    }

    pub fn weakest_level(&self) -> Level {
        let weakest = self.levels.iter().min_by_key(|level| level.disks());
        *weakest.expect("the offers are checked")
    }

    pub fn has_sessions(&self) -> bool {
        matches!(self.reads, Reads::Session | Reads::Leader)
    }

    /// How many times as long as the shortest timer this one is.
    pub fn duration(&self, timer: &str) -> f64 {
        self.timers[timer] / self.timers.values().copied().fold(f64::MAX, f64::min)
    }

    /// The [duration](Offers::duration) of the longest timer.
    pub fn longest_timer(&self) -> f64 {
        self.timers
            .keys()
            .map(|timer| self.duration(timer))
            .fold(1.0, f64::max)
    }

    /// A value for each limit: for those of `specs/your-node.md`, and for the node's own. Without dice, the
    /// first one.
    pub fn draw_limits(&self, mut dice: Option<&mut Dice>) -> Map<String, Value> {
        let standard = json!({
            "window": [4, 1, 2],
            "append_entries_max": [8, 1, 1, 2],
            "uncommitted_max": [32, 32, 4],
            "leader_acks_max": [16, 2],
            "pre_vote": [false, false, true],
            "quorum_heartbeats": [0, 0, 2],
        });
        let mut choices: BTreeMap<String, Vec<Value>> =
            serde_json::from_value(standard).expect("each limit has a list");
        choices.extend(self.limits.clone());
        let draw = |(name, mut values): (String, Vec<Value>)| {
            let place = dice.as_mut().map_or(0, |dice| dice.below(values.len()));
            (name, values.swap_remove(place))
        };
        choices.into_iter().map(draw).collect()
    }
}

/// What stays the same along a path.
#[derive(Clone, Debug)]
pub struct Setup {
    pub offers: Offers,
    pub limits: Map<String, Value>,
    /// Decides the random numbers of the replicas, and their timeouts after the faults have ended.
    pub seed: u32,
    /// The promises that are not judged.
    pub without: Vec<Promise>,
}
