//! A path is a sequence of steps that begins with empty disks. This module saves, reads and replays paths.

use super::action::Action;
use super::nodes::Nodes;
use super::offers::{Offers, REPLICAS_MIN, Setup, is_cluster_size};
use super::payload::Payload;
use super::recovery::{Fault, recover};
use super::renaming::Renaming;
use super::violation::{Guarantee, Kind, Violation};
use super::world::World;
use crate::lines::{Level, json};
use crate::printed::printable;
use anyhow::{Context, ensure};
use katakv_model_process::text::joined;
use katakv_model_process::text_file;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::Arc;

/// The version of the file format. Every later release can read this version.
const FORMAT_VERSION: u32 = 1;

/// The largest file that is read. The nodes print at most 1 GiB on one path.
const FILE_BYTES_MAX: u64 = 1 << 30;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Path {
    pub format: u32,
    /// How many members the cluster begins with.
    #[serde(default = "fewest_replicas")]
    pub replicas: u8,
    /// The values of the limits. A missing limit gets its first offered value.
    #[serde(default)]
    pub limits: Map<String, Value>,
    /// The offers that the user has replaced.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub offers: Map<String, Value>,
    #[serde(default)]
    pub seed: u32,
    /// Whether each start of a replica gets a different seed. Up to 0.5.0, a replica that restarted without a
    /// new record got the same seed again, and the findings of those releases may depend on that.
    #[serde(default)]
    pub unique_seeds: bool,
    #[serde(default)]
    pub without: Vec<Guarantee>,
    pub steps: Vec<Action>,
    /// If the faults end after the steps: the level of the write that must then reach every replica.
    pub recovery: Option<Level>,
    /// The fault that continues during the recovery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lasting: Option<Fault>,
    /// How well the finding replayed when it was saved.
    #[serde(skip_serializing)]
    pub replays: Option<Replays>,
}

/// How often a failing path was replayed on fresh processes, and how many of those replays failed again.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Replays {
    pub tried: usize,
    pub repeated: usize,
}

fn fewest_replicas() -> u8 {
    REPLICAS_MIN
}

/// The result of replaying a path.
pub struct Replayed {
    pub world: World,
    /// The steps that were possible, up to the violation.
    pub taken: Path,
    /// How many steps were taken exactly as the path has them.
    pub unchanged: usize,
    /// The steps that were not possible in any form, each with its number.
    pub skipped: Vec<String>,
    /// The first changed or skipped step whose message or timer seems to have been renamed: the node never uses it, and has an unknown one in its place.
    pub renamed: Option<String>,
    pub violation: Option<Violation>,
}

impl Path {
    pub fn new(setup: &Setup, steps: Vec<Action>) -> Path {
        Path {
            format: FORMAT_VERSION,
            replicas: setup.replicas,
            limits: setup.limits.clone(),
            offers: setup.offers.replaced.clone(),
            seed: setup.seed,
            unique_seeds: setup.unique_seeds,
            without: setup.without.clone(),
            steps,
            recovery: None,
            lasting: None,
            replays: None,
        }
    }

    pub fn with_steps(&self, steps: Vec<Action>) -> Path {
        Path {
            steps,
            replays: None,
            ..self.clone()
        }
    }

    /// Completes the path to a `violation` that occurred during a recovery. Only a lack of progress needs the
    /// recovery itself. For other violations, the recovery's `steps` are appended as ordinary steps, so that
    /// they can be shrunk.
    pub fn with_recovery(
        mut self,
        level: Level,
        lasting: Option<Fault>,
        steps: Vec<Action>,
        violation: &Violation,
    ) -> Path {
        if matches!(
            violation.kind,
            Kind::Breaks(Guarantee::Progress) | Kind::Undecided
        ) {
            self.recovery = Some(level);
            self.lasting = lasting;
        } else {
            self.steps.extend(steps);
        }
        self
    }

    /// The path's initial world, before any replica has started.
    pub fn world(&self, offers: &Offers) -> World {
        let mut limits = offers.first_limits();
        limits.extend(self.limits.clone());
        World::new(Arc::new(Setup {
            offers: offers.clone(),
            replicas: self.replicas,
            limits,
            seed: self.seed,
            unique_seeds: self.unique_seeds,
            without: self.without.clone(),
        }))
    }

    /// Takes each step, or the closest one that is possible. A recovery has this `time_limit`.
    pub fn replay(&self, nodes: &mut Nodes, offers: &Offers, time_limit: f64) -> Replayed {
        self.replay_with_matcher(nodes, offers, time_limit, World::closest_possible_step)
    }

    /// Replays the path on a node that may have [renamed](Renaming) its messages, timers or actions.
    pub fn replay_renamed(&self, nodes: &mut Nodes, offers: &Offers, time_limit: f64) -> Replayed {
        let mut renaming = Renaming::default();
        self.replay_with_matcher(nodes, offers, time_limit, |world, step| {
            renaming.closest(world, step)
        })
    }

    fn replay_with_matcher(
        &self,
        nodes: &mut Nodes,
        offers: &Offers,
        time_limit: f64,
        mut closest: impl FnMut(&World, &Action) -> Option<Action>,
    ) -> Replayed {
        let mut world = self.world(offers);
        let mut taken = Path::new(&world.setup, Vec::new());
        let mut unchanged = 0;
        let mut skipped = Vec::new();
        let mut replaced = Vec::new();
        let mut outcome = world.start(nodes);
        for (number, step) in (1..).zip(&self.steps) {
            if outcome.is_err() {
                break;
            }
            let action = closest(&world, step);
            let text = || printable(&format!("{number}. {step}"));
            if action.as_ref() == Some(step) {
                unchanged += 1;
            } else if self.may_be_renamed(step, &world) {
                replaced.push((step, text()));
            }
            match action {
                Some(action) => {
                    outcome = world.take(nodes, &action);
                    taken.steps.push(action);
                }
                None => skipped.push(text()),
            }
        }
        if let (Ok(()), Some(level)) = (&outcome, self.recovery) {
            let mut steps = Vec::new();
            let lasting = self.lasting.filter(|fault| fault.leaves_quorum(&world));
            outcome = recover(&mut world, nodes, level, lasting, time_limit, &mut steps);
            if let Err(violation) = &outcome {
                taken = taken.with_recovery(level, lasting, steps, violation);
            }
        }
        let renamed = replaced
            .into_iter()
            .find(|(step, _)| !world.has_sent_form_of(step));
        Replayed {
            world,
            taken,
            unchanged,
            skipped,
            renamed: renamed.map(|(_, step)| step),
            violation: outcome.err(),
        }
    }

    /// Whether the message or timer of `step` may have been renamed: its link carries a form of message that
    /// this path never names, or the node does not offer its timer.
    fn may_be_renamed(&self, step: &Action, world: &World) -> bool {
        match step {
            Action::Deliver { from, to, .. } => {
                let is_same_form =
                    |one: &Payload, other: &Payload| one.has_form_of(other) && other.has_form_of(one);
                let is_known = |sent: &Payload| {
                    let mut steps = self.steps.iter();
                    steps.any(
                        |it| matches!(it, Action::Deliver { message, .. } if is_same_form(sent, message)),
                    )
                };
                let mut on_link = world.network.iter().filter(|it| (it.from, it.to) == (*from, *to));
                on_link.any(|it| !is_known(&it.message))
            }
            Action::Timeout { timer, .. } => !world.setup.offers.timers.contains_key(timer),
            _ => false,
        }
    }

    pub fn describe_limits(&self) -> String {
        let limits = self.limits.iter().map(|(name, value)| format!("{name}={value}"));
        printable(&format!("The limits: {}.", joined(limits, ", ")))
    }

    /// The text of the path's file: JSON, with one step per line. `about` is a description for human readers.
    pub fn to_text(&self, about: &str) -> String {
        let steps = joined(self.steps.iter().map(|step| format!("\n    {}", json(step))), ",");
        let fields = [
            ("about", json(&about)),
            ("format", json(&self.format)),
            ("replicas", json(&self.replicas)),
            ("limits", json(&self.limits)),
            ("offers", json(&self.offers)),
            ("seed", json(&self.seed)),
            ("unique_seeds", json(&self.unique_seeds)),
            ("without", json(&self.without)),
            ("steps", format!("[{steps}\n  ]")),
            ("recovery", json(&self.recovery)),
            ("lasting", json(&self.lasting)),
            ("replays", json(&self.replays)),
        ];
        let fields = fields.map(|(key, value)| format!("  \"{key}\": {value}"));
        format!("{{\n{}\n}}\n", fields.join(",\n"))
    }

    pub fn read(file: &std::path::Path) -> anyhow::Result<Path> {
        let text = text_file::read(file, |_| FILE_BYTES_MAX);
        let text = text.with_context(|| format!("cannot read {}", file.display()))?;
        Path::from_text(&text).with_context(|| {
            format!(
                "{} cannot be replayed; give --replay a finding.json of `test --promises`",
                file.display()
            )
        })
    }

    fn from_text(text: &str) -> anyhow::Result<Path> {
        #[derive(Deserialize)]
        struct Header {
            format: u32,
            about: Option<Value>,
            seed: Option<Value>,
            unique_seeds: Option<bool>,
        }
        let header: Header = serde_json::from_str(text)?;
        let format = header.format;
        ensure!(
            format == FORMAT_VERSION,
            "it has format {format}, and this release reads format {FORMAT_VERSION}"
        );
        let mut path: Path = serde_json::from_str(text)?;
        // A file without `unique_seeds` is either from an old release, which reused seeds, or written by
        // hand. Every release has saved `about` and `seed`, so those keys tell the two apart.
        let is_saved = header.about.is_some() && header.seed.is_some();
        path.unique_seeds = header.unique_seeds.unwrap_or(!is_saved);
        ensure!(is_cluster_size(path.replicas), "`replicas` must be 3, 4 or 5");
        let mut last = path.replicas - 1;
        for (number, step) in (1..).zip(&path.steps) {
            if *step == (Action::Join { node: last + 1 }) && is_cluster_size(last + 2) {
                last += 1;
            }
            let other = match step {
                Action::Deliver { from: peer, .. } | Action::Disconnect { peer, .. } => Some(peer),
                Action::Members { members, .. } => members.last(),
                _ => None,
            };
            ensure!(
                step.node() <= last && other <= Some(&last),
                "step {number} names a replica other than 0 to {last}: {}",
                printable(&step.to_string())
            );
        }
        let mut faulty = path.lasting.iter().flat_map(Fault::nodes);
        ensure!(
            faulty.all(|node| *node <= last),
            "`lasting` names a replica other than 0 to {last}"
        );
        Ok(path)
    }
}
