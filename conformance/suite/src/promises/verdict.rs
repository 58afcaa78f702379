//! What was searched and what was found, for people and for programs. A search sees a sample, so no promise
//! ever "holds".

use super::alarm::Promise;
use super::finding::Finding;
use super::offers::{Links, Offers, Reads};
use super::world::World;
use crate::lines::Level;
use katakv_model_lib::process::terminal::note;
use katakv_model_lib::process::text::{grouped, joined};
use katakv_model_search::check;
use katakv_model_show::junit::Case;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The result of a search or of a replay.
pub struct Verdict {
    pub(super) offers: Offers,
    pub(super) effort: Effort,
    pub(super) replayed: Option<PathBuf>,
    /// The first finding has ended the search.
    pub finding: Option<Finding>,
}

/// How much was searched.
#[derive(Default)]
pub struct Effort {
    pub seed: u64,
    pub without: Vec<Promise>,
    /// Without the time for shrinking.
    pub time: Duration,
    pub rounds: usize,
    pub walks: usize,
    pub steps: usize,
    pub crashes: usize,
    /// The steps of the longest path.
    pub depth: usize,
    /// How often each promise was put to the test.
    pub judged: [usize; Promise::ALL.len()],
    /// How many steps of a replay were taken as they were saved, and how many were saved.
    pub replayed: Option<(usize, usize)>,
}

impl Effort {
    /// Counts what the judge of `world` has done since the last time.
    pub fn collect(&mut self, world: &mut World) {
        self.depth = self.depth.max(world.steps);
        for (sum, count) in self
            .judged
            .iter_mut()
            .zip(std::mem::take(&mut world.judge.judged))
        {
            *sum += count;
        }
    }

    pub fn sizes(&self) -> String {
        let [steps, walks, crashes] = [self.steps, self.walks, self.crashes].map(grouped);
        format!("{steps} steps in {walks} walks, with {crashes} crashes")
    }
}

/// What has become of one promise.
#[derive(Clone, Copy, PartialEq)]
enum Standing {
    Broken,
    NothingFound,
    NotTested(&'static str),
}

impl Verdict {
    fn standing(&self, promise: Promise) -> Standing {
        let found = self.finding.as_ref().map(Finding::promise);
        let is_exercised = self.effort.judged[promise as usize] > 0;
        Standing::NotTested(match promise {
            _ if found == Some(Some(promise)) => return Standing::Broken,
            _ if self.effort.without.contains(&promise) => "--without leaves it out",
            Promise::Agreement if self.offers.reads == Reads::None => "the node offers no reads",
            Promise::Sessions if !self.offers.has_sessions() => "the node offers no session reads",
            _ if found.is_some() => "the finding has ended the search",
            _ if is_exercised => return Standing::NothingFound,
            Promise::OneLeader => "no answer has said `leads`",
            _ => "no step has put it to the test",
        })
    }

    fn words(&self, promise: Promise) -> String {
        let counted = [
            "leaderships",
            "acknowledgements",
            "reads",
            "session reads",
            "recoveries",
        ];
        match self.standing(promise) {
            Standing::Broken => "BROKEN".to_owned(),
            Standing::NotTested(why) => format!("not tested: {why}"),
            Standing::NothingFound => {
                let count = grouped(self.effort.judged[promise as usize]);
                format!("nothing found; {}: {count}", counted[promise as usize])
            }
        }
    }

    /// What the node does not offer, beside whole promises.
    fn not_offered(&self) -> Vec<String> {
        let levels = Level::ALL
            .into_iter()
            .filter(|level| !self.offers.levels.contains(level));
        let links: &[&str] = match self.offers.links {
            Links::Ordered => &["reordered messages", "repeated messages"],
            Links::Unordered => &["repeated messages"],
            Links::Duplicating => &[],
        };
        let reads = matches!(self.offers.reads, Reads::Leader | Reads::None).then_some("reads at followers");
        let others = links.iter().copied().chain(reads).map(str::to_owned);
        levels
            .map(|level| format!("level {}", level.name()))
            .chain(others)
            .collect()
    }

    fn searched(&self) -> String {
        let Effort { seed, rounds, .. } = self.effort;
        match self.effort.replayed {
            Some((unchanged, saved)) => {
                format!("Replayed: {unchanged} of {saved} steps were taken as they were saved.")
            }
            None => format!(
                "Searched for {:.1} s with seed {seed}: {}. Settings of the limits: {rounds}. \
                 The longest path: {} steps.",
                self.effort.time.as_secs_f64(),
                self.effort.sizes(),
                grouped(self.effort.depth),
            ),
        }
    }

    /// Saves a finding in `dir`. Returns all of the verdict as text, and as JSON. A finding is told even if
    /// it cannot be saved.
    pub fn tell(&self, dir: &Path) -> (String, Value) {
        let mut text = String::new();
        let mut json = self.json();
        if let Some(finding) = &self.finding {
            text += &format!("FAILED. {finding}\n");
            match finding.save(dir, self.replayed.as_deref()) {
                Ok(files) => {
                    let files = files.map(|file| file.map(|file| file.display().to_string()));
                    json["finding"]["files"] = files.iter().flatten().cloned().collect();
                    text += &next_steps(finding, files);
                }
                Err(error) => note(format_args!("{error:#}; choose another directory with --output")),
            }
        }
        for promise in Promise::ALL {
            text += &format!("{:<12}{}\n", promise.name(), self.words(promise));
        }
        let not_offered = self.not_offered();
        if !not_offered.is_empty() {
            text += &format!("Not offered, and so not tested: {}.\n", not_offered.join(", "));
        }
        text += &self.searched();
        if self.finding.is_none() {
            text += "\nNothing was found on these paths. That proves nothing about the others.";
        }
        (text, json)
    }

    fn json(&self) -> Value {
        let effort = &self.effort;
        let promises = Promise::ALL.map(|promise| {
            let (result, why) = match self.standing(promise) {
                Standing::Broken => ("broken", None),
                Standing::NothingFound => ("nothing found", None),
                Standing::NotTested(why) => ("not tested", Some(why)),
            };
            let judged = effort.judged[promise as usize];
            json!({"promise": promise, "result": result, "why": why, "judged": judged})
        });
        let replayed = |(unchanged, saved)| json!({"unchanged": unchanged, "saved": saved});
        json!({
            "result": if self.finding.is_some() { "failed" } else { "nothing found" },
            "promises": promises,
            "offers": self.offers,
            "not_offered": self.not_offered(),
            "seed": effort.seed,
            "seconds": effort.time.as_secs_f64(),
            "steps": effort.steps,
            "walks": effort.walks,
            "crashes": effort.crashes,
            "settings": effort.rounds,
            "longest_path": effort.depth,
            "replayed": effort.replayed.map(replayed),
            "finding": self.finding.as_ref().map(Finding::json),
        })
    }

    /// A test for each promise, and one for the lines.
    pub fn cases(&self) -> Vec<Case> {
        let failure = || self.finding.as_ref().map(Finding::to_string).unwrap_or_default();
        let case = |name: &str, standing, words: String| {
            let (verdict, text) = match standing {
                Standing::Broken => (check::Verdict::Fails, failure()),
                Standing::NothingFound => (check::Verdict::Holds, format!("{words}\n{}", self.searched())),
                Standing::NotTested(_) => (check::Verdict::NotExhausted, words),
            };
            let name = name.to_owned();
            Case { name, verdict, text }
        };
        let lines = match self.finding.as_ref().map(Finding::promise) {
            Some(None) => Standing::Broken,
            _ => Standing::NothingFound,
        };
        let promises =
            Promise::ALL.map(|promise| case(promise.name(), self.standing(promise), self.words(promise)));
        let lines = case("answers", lines, "each input has got an answer".to_owned());
        promises.into_iter().chain([lines]).collect()
    }
}

fn next_steps(finding: &Finding, [page, _, path, stdin]: [Option<String>; 4]) -> String {
    let test = "katakv-conformance test";
    let without = |promise| {
        joined(
            finding
                .path
                .without
                .iter()
                .chain([&promise])
                .map(|promise| promise.name()),
            ",",
        )
    };
    let lines = [
        ("the picture", page),
        (
            "the same again",
            path.as_ref()
                .map(|path| format!("{test} --replay {path} -- COMMAND")),
        ),
        (
            "in the Explorer",
            path.map(|path| format!("{test} --replay {path} --explore -- COMMAND")),
        ),
        ("the same input", stdin.map(|stdin| format!("COMMAND < {stdin}"))),
        (
            "other findings",
            finding
                .promise()
                .map(|promise| format!("{test} --promises --without {} -- COMMAND", without(promise))),
        ),
    ];
    let lines = lines
        .into_iter()
        .filter_map(|(name, line)| Some(format!("{name:<18}{}\n", line?)));
    String::from_iter(lines) + "\n"
}
