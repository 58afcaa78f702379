//! Steps from three empty disks, as they are saved in a file; and their replay.

use super::action::Action;
use super::alarm::{Alarm, Kind, Promise};
use super::nodes::Nodes;
use super::offers::{Offers, Setup};
use super::recovery::recover;
use super::world::{NODES, World};
use crate::lines::{Level, json};
use crate::printed::printable;
use anyhow::{Context, ensure};
use katakv_model_lib::process::text::joined;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::Arc;

/// The version of the file. Every later release reads this one.
const FORMAT: u32 = 1;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Path {
    pub format: u32,
    pub limits: Map<String, Value>,
    pub seed: u32,
    #[serde(default)]
    pub without: Vec<Promise>,
    pub steps: Vec<Action>,
    /// If the faults end after the steps: the level of the write that must then reach every replica.
    pub recovery: Option<Level>,
}

/// What has become of a path.
pub struct Replayed {
    pub world: World,
    /// The steps that were possible, up to the alarm.
    pub taken: Path,
    /// How many steps were taken as they stand in the path.
    pub unchanged: usize,
    pub alarm: Option<Alarm>,
}

impl Path {
    pub fn new(setup: &Setup, steps: Vec<Action>) -> Path {
        Path {
            format: FORMAT,
            limits: setup.limits.clone(),
            seed: setup.seed,
            without: setup.without.clone(),
            steps,
            recovery: None,
        }
    }

    pub fn with_steps(&self, steps: Vec<Action>) -> Path {
        Path {
            steps,
            ..self.clone()
        }
    }

    /// The path to an `alarm` in a recovery. Only a lack of progress needs the recovery. For other alarms its
    /// `steps` are steps like any others, and can be shrunk.
    pub fn with_recovery(mut self, level: Level, steps: Vec<Action>, alarm: &Alarm) -> Path {
        if alarm.kind == Kind::Breaks(Promise::Progress) {
            self.recovery = Some(level);
        } else {
            self.steps.extend(steps);
        }
        self
    }

    /// Before any replica has started.
    pub fn world(&self, offers: &Offers) -> World {
        World::new(Arc::new(Setup {
            offers: offers.clone(),
            limits: self.limits.clone(),
            seed: self.seed,
            without: self.without.clone(),
        }))
    }

    /// Takes each step, or the closest one that is possible. A recovery has this `time_limit`.
    pub fn replay(&self, nodes: &mut Nodes, offers: &Offers, time_limit: f64) -> Replayed {
        let mut world = self.world(offers);
        let mut taken = Path::new(&world.setup, Vec::new());
        let mut unchanged = 0;
        let mut outcome = world.start(nodes);
        for step in &self.steps {
            if outcome.is_err() {
                break;
            }
            if let Some(action) = world.closest(step) {
                unchanged += usize::from(action == *step);
                outcome = world.take(nodes, &action);
                taken.steps.push(action);
            }
        }
        if let (Ok(()), Some(level)) = (&outcome, self.recovery) {
            let mut steps = Vec::new();
            outcome = recover(&mut world, nodes, level, time_limit, &mut steps);
            if let Err(alarm) = &outcome {
                taken = taken.with_recovery(level, steps, alarm);
            }
        }
        Replayed {
            world,
            taken,
            unchanged,
            alarm: outcome.err(),
        }
    }

    pub fn limits_in_words(&self) -> String {
        let limits = self.limits.iter().map(|(name, value)| format!("{name}={value}"));
        printable(&format!("The limits: {}.", joined(limits, ", ")))
    }

    /// The file: JSON, with one step a line. `about` is for the reader.
    pub fn to_text(&self, about: &str) -> String {
        let steps = joined(self.steps.iter().map(|step| format!("\n    {}", json(step))), ",");
        let fields = [
            ("about", json(&about)),
            ("format", json(&self.format)),
            ("limits", json(&self.limits)),
            ("seed", json(&self.seed)),
            ("without", json(&self.without)),
            ("steps", format!("[{steps}\n  ]")),
            ("recovery", json(&self.recovery)),
        ];
        let fields = fields.map(|(key, value)| format!("  \"{key}\": {value}"));
        format!("{{\n{}\n}}\n", fields.join(",\n"))
    }

    pub fn read(file: &std::path::Path) -> anyhow::Result<Path> {
        let text =
            std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
        Path::from_text(&text).with_context(|| {
            format!(
                "{} cannot be replayed; give --replay a finding.json of `test --promises`",
                file.display()
            )
        })
    }

    fn from_text(text: &str) -> anyhow::Result<Path> {
        #[derive(Deserialize)]
        struct Versioned {
            format: u32,
        }
        let Versioned { format } = serde_json::from_str(text)?;
        ensure!(
            format == FORMAT,
            "it has format {format}, and this release reads format {FORMAT}"
        );
        let path: Path = serde_json::from_str(text)?;
        for (number, step) in (1..).zip(&path.steps) {
            let from = match step {
                Action::Deliver { from, .. } => *from,
                _ => step.node(),
            };
            ensure!(
                NODES.contains(&from) && NODES.contains(&step.node()),
                "step {number} names a replica other than 0, 1 and 2: {}",
                printable(&step.to_string())
            );
        }
        Ok(path)
    }
}
