//! What a node declares in its answer to `start`.

use super::violation::Guarantee;
use crate::lines::Level;
use crate::printed::printable;
use katakv_model_process::text::joined;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

/// A cluster begins with at least three replicas, and never has more than five.
pub const REPLICAS_MIN: u8 = 3;
pub const REPLICAS_MAX: usize = 5;

/// The suite never asks for fewer members.
pub const MEMBERS_MIN: usize = 2;

pub fn is_cluster_size(replicas: u8) -> bool {
    (REPLICAS_MIN..=REPLICAS_MAX as u8).contains(&replicas)
}

/// The highest allowed ratio of the longest timer's duration to the shortest one's.
const TIMER_RATIO_MAX: f64 = 1000.0;

/// A node that declares nothing offers all that the exact mode asks for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Offers {
    /// When the node can acknowledge a write: once it is on one disk (`leader`), on a majority (`quorum`), or
    /// on `all`. A failover may lose a write at level `leader`, until a read has shown it.
    pub levels: Vec<Level>,
    pub reads: Reads,
    pub links: Links,
    /// The name of each timer, and its duration in any unit.
    pub timers: BTreeMap<String, f64>,
    /// The name of each limit, and the values that it may have.
    /// The very first `start`, which asks for the offers, lacks these limits.
    pub limits: BTreeMap<String, Vec<Value>>,
    /// The lasting faults in spite of which a write at level `quorum` succeeds.
    pub tolerates: Vec<Tolerance>,
    /// What a replica can be told to do at any time, such as `compact`.
    pub actions: Vec<String>,
    /// With how many members a cluster may begin.
    pub replicas: Vec<u8>,
    /// Whether replicas can join, and can be asked for other members.
    pub membership: bool,
    /// Whether the same inputs since `start` always give the same answers.
    pub deterministic: bool,
    /// The offers that the user has put in place of the node's.
    #[serde(skip)]
    pub replaced: Map<String, Value>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Reads {
    /// Every replica answers, with regard to what the session has seen.
    Session,
    /// Only a leader answers, with regard to what the session has seen.
    Leader,
    /// Every replica answers from what it has applied.
    Stale,
    /// Any replica may refuse. A value is no older than what any client was told before the get was sent.
    /// The `seen` of a get is always empty.
    Linearizable,
    /// The node answers no reads.
    None,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Tolerance {
    /// A minority is away.
    Away,
    /// One link is cut.
    Cut,
}

/// What the links may do to messages. All of them delay and lose some.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Links {
    /// As TCP with new connections: no message overtakes another one, or reaches a later life of its
    /// receiver.
    Ordered,
    /// A message may overtake another one, or reach its receiver after a restart.
    Unordered,
    /// Unordered, and a message may arrive again.
    Duplicating,
    /// Ordered, and both ends are told of each loss.
    /// After a loss or a crash, nothing newer arrives until each running end has got the input
    /// `disconnected`.
    Connections,
}

impl Links {
    pub fn keep_order(self) -> bool {
        matches!(self, Links::Connections | Links::Ordered)
    }
}

impl Default for Offers {
    fn default() -> Offers {
        Offers {
            levels: Level::ALL.into(),
            reads: Reads::Session,
            links: Links::Duplicating,
            timers: [("election".into(), 10.0), ("heartbeat".into(), 1.0)].into(),
            limits: BTreeMap::new(),
            tolerates: vec![Tolerance::Away, Tolerance::Cut],
            actions: Vec::new(),
            replicas: vec![REPLICAS_MIN],
            membership: false,
            deterministic: true,
            replaced: Map::new(),
        }
    }
}

impl Offers {
    /// Validates the offers. The error says what is wrong.
    pub fn check(&self) -> Result<(), String> {
        if self.levels.is_empty() {
            return Err("`offers.levels` is empty, so nothing could be written".into());
        }
        if self.replicas.is_empty() || !self.replicas.iter().copied().all(is_cluster_size) {
            return Err("`offers.replicas` must list some of 3, 4 and 5".into());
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

    /// Returns these offers with the user's overrides from `replaced`. A string such as `a,b` may stand for a
    /// list.
    pub fn with_overrides(&self, replaced: &Map<String, Value>) -> Result<Offers, String> {
        let mut all = json!(self);
        let item = |word: &str| word.parse::<u8>().map_or_else(|_| json!(word), Value::from);
        for (name, value) in replaced {
            all[name] = match value {
                Value::String(words) if all[name].is_array() => {
                    words.split_terminator(',').map(item).collect()
                }
                Value::Number(_) if all[name].is_array() => json!([value]),
                _ => value.clone(),
            };
        }
        let offers = Offers {
            replaced: replaced.clone(),
            ..serde_json::from_value(all).map_err(|error| error.to_string())?
        };
        offers.check()?;
        Ok(offers)
    }

    /// Pins the limit `name` to `value`, which must have the same type as one of the values offered for it.
    pub fn pin_limit(&mut self, name: &str, value: &Value) -> Result<(), String> {
        let known = self.all_limits();
        let Some(offered) = known.get(name) else {
            let names = printable(&joined(known.keys(), ", "));
            return Err(format!(
                "the node has no limit {name:?}. Give --limit one of these: {names}"
            ));
        };
        let is_negative = value.as_i64().is_some_and(i64::is_negative);
        if is_negative && !self.limits.contains_key(name) {
            return Err(format!("--limit {name} cannot be negative"));
        }
        let has_type_of = |other: &Value| match (value, other) {
            (Value::Number(_), Value::Number(_)) => other.is_f64() || !value.is_f64(),
            _ => discriminant(value) == discriminant(other),
        };
        let value = if offered.iter().any(has_type_of) {
            value.clone()
        } else if offered.iter().any(Value::is_string) {
            // The command line cannot tell the text "2" from the number.
            value.to_string().into()
        } else {
            let examples = joined(BTreeSet::from_iter(offered.iter().map(Value::to_string)), " or ");
            return Err(printable(&format!(
                "--limit {name}: {value} has the wrong type. Give one value, such as {examples}"
            )));
        };
        self.limits.insert(name.to_owned(), vec![value]);
        Ok(())
    }

    pub fn weakest_level(&self) -> Level {
        let weakest = self.levels.iter().min_by_key(|level| level.disks());
        *weakest.expect("the offers are checked")
    }

    /// Whether a verdict has a line for `guarantee`. All guarantees but one apply even to a node that
    /// declares nothing.
    pub fn reports_guarantee(&self, guarantee: Guarantee) -> bool {
        guarantee != Guarantee::Linearizable || self.reads == Reads::Linearizable
    }

    /// Whether a read at any replica must see every write that a majority has acknowledged, even if that
    /// replica was outside the majority.
    pub fn has_fresh_reads(&self) -> bool {
        self.reads == Reads::Linearizable && self.levels.contains(&Level::Quorum)
    }

    pub fn has_sessions(&self) -> bool {
        matches!(self.reads, Reads::Session | Reads::Leader)
    }

    /// The duration of `timer`, as a multiple of the shortest timer's duration.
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

    /// The possible values of each limit, both for the limits of the exact mode and for the node's own.
    pub fn all_limits(&self) -> BTreeMap<String, Vec<Value>> {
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
        choices
    }

    /// The first value of each limit.
    pub fn first_limits(&self) -> Map<String, Value> {
        let first = |(name, mut values): (String, Vec<Value>)| (name, values.swap_remove(0));
        self.all_limits().into_iter().map(first).collect()
    }
}

/// The settings that stay the same along a path.
#[derive(Clone, Debug)]
pub struct Setup {
    pub offers: Offers,
    /// How many members the cluster begins with.
    pub replicas: u8,
    pub limits: Map<String, Value>,
    /// Decides the random numbers of the replicas, and their timeouts after the faults have ended.
    pub seed: u32,
    /// Whether each start of a replica gets a different seed. False only for findings saved by 0.5.0 or
    /// earlier.
    pub unique_seeds: bool,
    /// The guarantees that are not checked.
    pub without: Vec<Guarantee>,
}

impl Setup {
    /// The default setup: the first offered cluster size, the first value of each limit, and seed 0.
    pub fn plain(offers: &Offers, without: &[Guarantee]) -> Setup {
        Setup {
            offers: offers.clone(),
            replicas: offers.replicas[0],
            limits: offers.first_limits(),
            seed: 0,
            unique_seeds: true,
            without: without.into(),
        }
    }

    /// Whether the search requests membership changes. It requests none with every third seed, because the
    /// checker knows the quorum only while the members are unchanged.
    pub fn changes_members(&self) -> bool {
        self.offers.membership && !self.seed.is_multiple_of(3)
    }
}
