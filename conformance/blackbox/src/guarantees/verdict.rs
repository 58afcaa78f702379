//! Reports what was searched and what was found, as text and as JSON. A search sees only a sample, so the
//! report never says that a guarantee "holds".

use super::finding::{Finding, REPLAYS, file_stem};
use super::offers::{Links, Offers, Reads};
use super::path::{self, Replays};
use super::recovery::Fault;
use super::scripted::Scenario;
use super::violation::Guarantee;
use super::world::World;
use crate::lines::Level;
use katakv_model_process::terminal::note;
use katakv_model_process::text::{grouped, joined};
use katakv_model_search::check;
use katakv_model_ui::junit::Case;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The result of a search or of a replay.
pub struct Verdict {
    pub(super) offers: Offers,
    pub(super) effort: Effort,
    pub(super) replayed: Option<PathBuf>,
    /// The findings, in the order in which they were found.
    pub findings: Vec<Finding>,
}

/// How much was searched.
#[derive(Default)]
pub struct Effort {
    pub seed: u64,
    pub without: Vec<Guarantee>,
    /// The duration of the search, without the time for shrinking.
    pub time: Duration,
    /// Whether a finding has ended the search.
    pub is_cut_short: bool,
    /// The path to a long wait for progress that the limits have interrupted, and what the cluster had not done.
    pub undecided: Option<(path::Path, String)>,
    pub rounds: usize,
    pub walks: usize,
    pub steps: usize,
    pub crashes: usize,
    /// How many walks and branches were dropped because the node answered differently while it was being
    /// restored to their starting state.
    pub diverged: usize,
    /// How often a leader has reported different `members` than before.
    pub changes: usize,
    /// How often each scenario was played to its end, and how often it has reached its goal.
    pub scenarios: BTreeMap<Scenario, (usize, usize)>,
    /// The steps of the longest path.
    pub depth: usize,
    /// How often each guarantee was checked.
    pub checked: [usize; Guarantee::ALL.len()],
    /// How many steps of a replay were taken as they were saved, and how many were saved.
    pub replayed: Option<(usize, usize)>,
    /// The steps that a replay could not take in any form.
    pub skipped: Vec<String>,
    /// The first saved step whose message or timer the node seems to have renamed. If there is one, the
    /// replay has not tested the finding.
    pub renamed: Option<String>,
    /// How well the finding replayed when it was saved.
    pub saved_replays: Option<Replays>,
}

impl Effort {
    /// Adds the counts that `world` and its checker have gathered since the last call, and resets them.
    pub fn collect(&mut self, world: &mut World) {
        self.changes += std::mem::take(&mut world.changes);
        self.depth = self.depth.max(world.steps);
        for (sum, count) in self
            .checked
            .iter_mut()
            .zip(std::mem::take(&mut world.checker.checked))
        {
            *sum += count;
        }
    }

    pub fn count(&mut self, scenario: Scenario, has_reached_goal: bool) {
        let (played, reached) = self.scenarios.entry(scenario).or_default();
        *played += 1;
        *reached += usize::from(has_reached_goal);
    }

    fn describe_counts(&self) -> String {
        let [steps, walks, crashes] = [self.steps, self.walks, self.crashes].map(grouped);
        format!("{steps} steps in {walks} walks, with {crashes} crashes")
    }
}

/// The result for one guarantee.
#[derive(Clone, Copy, PartialEq)]
enum GuaranteeStatus {
    Broken,
    NothingFound,
    NotTested(&'static str),
}

impl Verdict {
    /// Whether nothing was found, and nothing is undecided.
    pub fn passes(&self) -> bool {
        self.findings.is_empty() && self.effort.undecided.is_none() && self.effort.renamed.is_none()
    }

    fn guarantees(&self) -> impl Iterator<Item = Guarantee> {
        Guarantee::ALL
            .into_iter()
            .filter(|guarantee| self.offers.reports_guarantee(*guarantee))
    }

    /// The findings that break `guarantee`. For `None`, the findings in which the node fails to answer.
    fn failures(&self, guarantee: Option<Guarantee>) -> impl Iterator<Item = &Finding> {
        self.findings
            .iter()
            .filter(move |finding| finding.guarantee() == guarantee)
    }

    fn status(&self, guarantee: Guarantee) -> GuaranteeStatus {
        let is_exercised = self.effort.checked[guarantee as usize] > 0;
        GuaranteeStatus::NotTested(match guarantee {
            _ if self.failures(Some(guarantee)).next().is_some() => return GuaranteeStatus::Broken,
            _ if self.effort.without.contains(&guarantee) => "--without leaves it out",
            Guarantee::Progress if self.effort.undecided.is_some() => "undecided within the limits",
            Guarantee::Agreement if self.offers.reads == Reads::None => "the node offers no reads",
            Guarantee::Sessions if !self.offers.has_sessions() => "the node offers no session reads",
            _ if self.effort.is_cut_short => "the finding has ended the search",
            _ if is_exercised => return GuaranteeStatus::NothingFound,
            Guarantee::OneLeader => "no answer has said `leads`",
            _ => "no step has put it to the test",
        })
    }

    fn describe_status(&self, guarantee: Guarantee) -> String {
        let counted = [
            "leaderships",
            "acknowledgements",
            "reads",
            "session reads",
            "recoveries",
            "reads after a write",
        ];
        match self.status(guarantee) {
            GuaranteeStatus::Broken => "BROKEN".to_owned(),
            GuaranteeStatus::NotTested(why) => format!("not tested: {why}"),
            GuaranteeStatus::NothingFound => {
                let count = grouped(self.effort.checked[guarantee as usize]);
                format!("nothing found; {}: {count}", counted[guarantee as usize])
            }
        }
    }

    /// The features that the node does not offer, apart from whole guarantees.
    fn missing_features(&self) -> Vec<String> {
        let levels = Level::ALL
            .into_iter()
            .filter(|level| !self.offers.levels.contains(level));
        let links: &[&str] = match self.offers.links {
            Links::Ordered | Links::Connections => &["reordered messages", "repeated messages"],
            Links::Unordered => &["repeated messages"],
            Links::Duplicating => &[],
        };
        let reads = matches!(self.offers.reads, Reads::Leader | Reads::None).then_some("reads at followers");
        let faults = [
            (Fault::Away(0), "progress with a replica away"),
            (Fault::Cut([0, 1]), "progress with a link cut"),
        ];
        let untolerated = faults
            .into_iter()
            .filter(|(fault, _)| !fault.is_tolerated(&self.offers));
        let faults = untolerated.map(|(_, words)| words);
        let others = links
            .iter()
            .copied()
            .chain(reads)
            .chain(faults)
            .map(str::to_owned);
        levels
            .map(|level| format!("level {}", level.name()))
            .chain(others)
            .collect()
    }

    /// A line for each scenario that has tested little, since the node never did what the scenario waits for.
    fn missed_goals(&self) -> String {
        let missed = self
            .effort
            .scenarios
            .iter()
            .filter(|(_, (_, reached))| *reached == 0);
        let lines = missed.map(|(scenario, (played, _))| {
            format!(
                "The scenario `{}` never reached its goal (tries: {played}): {}.\n",
                scenario.name(),
                scenario.goal()
            )
        });
        lines.collect()
    }

    /// The report's warnings about what has weakened the search or the replay, such as a nondeterministic
    /// node.
    fn caveats(&self) -> String {
        let mut text = String::new();
        if !self.offers.deterministic {
            let diverged = grouped(self.effort.diverged);
            text += &match self.replayed {
                Some(_) => format!("With deterministic=false, the path had up to {REPLAYS} tries.\n"),
                None => format!("Walks and branches that diverged and were dropped: {diverged}.\n"),
            };
        }
        if let Some(Replays { tried, repeated }) = self.effort.saved_replays
            && repeated < tried
        {
            text += &format!(
                "When this finding was saved, only {repeated} of {tried} replays repeated it. \
                 So a replay may pass although the bug is still there.\n"
            );
        }
        if !self.effort.is_cut_short {
            text += &self.missed_goals();
        }
        text + &self.describe_skipped_steps()
    }

    /// The steps that a replay without a finding has left out, or could only guess at. Empty if there are none.
    fn describe_skipped_steps(&self) -> String {
        let mut text = String::new();
        if !self.findings.is_empty() {
            return text;
        }
        if !self.effort.skipped.is_empty() {
            text += &format!(
                "These steps have become impossible, and were SKIPPED. Unless your fix explains that, the bug may still be there:\n  {}\n",
                self.effort.skipped.join("\n  ")
            );
        }
        if let Some(step) = &self.effort.renamed {
            text += &format!(
                "UNDECIDED: the node never uses the message or timer of this step, and has another in its place:\n  {step}\n\
                 If you have renamed it or a field of it, rename it in the file too. If your fix has removed either, delete it there.\n"
            );
        }
        text
    }

    fn describe_effort(&self) -> String {
        let Effort { seed, rounds, .. } = self.effort;
        match self.effort.replayed {
            Some((unchanged, saved)) => {
                format!("Replayed: {unchanged} of {saved} steps were taken as they were saved.")
            }
            None => format!(
                "Searched for {:.1} s with seed {seed}: {}. Settings of the limits: {rounds}. \
                 The longest path: {} steps.",
                self.effort.time.as_secs_f64(),
                self.effort.describe_counts(),
                grouped(self.effort.depth),
            ),
        }
    }

    /// Saves the findings in `dir`, and returns the whole verdict as text and as JSON. A finding is reported
    /// even if it cannot be saved.
    pub fn tell(&self, dir: &Path) -> (String, Value) {
        let mut text = String::new();
        let mut json = self.json();
        let is_only_one = self.findings.len() == 1 && self.findings[0].is_reproducible();
        let may_hide_others = is_only_one && self.effort.is_cut_short && self.effort.rounds > 0;
        for (place, finding) in self.findings.iter().enumerate() {
            text += &format!("FAILED. {finding}\n");
            match finding.save(dir, &file_stem(place), self.replayed.as_deref()) {
                Ok(files) => {
                    let files = files.map(|file| file.map(|file| file.display().to_string()));
                    json["findings"][place]["files"] = files.iter().flatten().cloned().collect();
                    text += &next_steps(files, may_hide_others);
                }
                Err(error) => note(format_args!("{error:#}; choose another directory with --output")),
            }
        }
        json["finding"] = json["findings"].get(0).cloned().into();
        if let Some((path, why)) = &self.effort.undecided {
            let file = dir.join("undecided.json");
            if let Err(error) = fs::create_dir_all(dir).and_then(|()| fs::write(&file, path.to_text(why))) {
                note(format_args!(
                    "{}: {error}; choose another directory with --output",
                    file.display()
                ));
            }
            json["undecided"] = json!({"why": why, "file": file.display().to_string()});
            text += &format!(
                "UNDECIDED. {why}.\nThe search has reached its limit, so the node may be stalled or merely slow. Raise \
                 --steps or --seconds, or wait in full:\n  katakv-conformance test --replay {} -- COMMAND\n\n",
                file.display()
            );
        }
        let width = self
            .guarantees()
            .fold(0, |width, guarantee| guarantee.name().len().max(width));
        for guarantee in self.guarantees() {
            text += &format!(
                "{:<width$}  {}\n",
                guarantee.name(),
                self.describe_status(guarantee)
            );
        }
        let not_offered = self.missing_features();
        if !not_offered.is_empty() {
            text += &format!("Not offered, and so not tested: {}.\n", not_offered.join(", "));
        }
        if self.offers.membership && self.replayed.is_none() {
            text += &format!(
                "Changes of a leader's `members`: {}.\n",
                grouped(self.effort.changes)
            );
        }
        text += &self.caveats();
        text += &self.describe_effort();
        if self.passes() {
            text += "\nNothing was found on these paths. That proves nothing about the others.";
        }
        (text, json)
    }

    fn json(&self) -> Value {
        let effort = &self.effort;
        let guarantees = self.guarantees().map(|guarantee| {
            let (result, why) = match self.status(guarantee) {
                GuaranteeStatus::Broken => ("broken", None),
                GuaranteeStatus::NothingFound => ("nothing found", None),
                GuaranteeStatus::NotTested(why) => ("not tested", Some(why)),
            };
            let checked = effort.checked[guarantee as usize];
            json!({"promise": guarantee, "result": result, "why": why, "judged": checked})
        });
        let scenarios = effort.scenarios.iter().map(|(scenario, (played, reached))| {
            let name = scenario.name();
            json!({"scenario": name, "played": played, "reached": reached})
        });
        let replayed =
            |(unchanged, saved)| json!({"unchanged": unchanged, "saved": saved, "skipped": effort.skipped});
        let result = match self.findings[..] {
            [] if self.passes() => "nothing found",
            [] => "undecided",
            _ => "failed",
        };
        json!({
            "result": result,
            "promises": Vec::from_iter(guarantees),
            "offers": self.offers,
            "not_offered": self.missing_features(),
            "seed": effort.seed,
            "seconds": effort.time.as_secs_f64(),
            "steps": effort.steps,
            "walks": effort.walks,
            "crashes": effort.crashes,
            "diverged": effort.diverged,
            "changes": effort.changes,
            "scenarios": Vec::from_iter(scenarios),
            "settings": effort.rounds,
            "longest_path": effort.depth,
            "replayed": effort.replayed.map(replayed),
            "findings": Vec::from_iter(self.findings.iter().map(Finding::json)),
        })
    }

    /// The verdict as test cases: one for each guarantee, and one for whether the node answers every input.
    pub fn cases(&self) -> Vec<Case> {
        let case = |guarantee: Option<Guarantee>, standing, words: String| {
            let (verdict, text) = match standing {
                GuaranteeStatus::Broken => (check::Verdict::Fails, joined(self.failures(guarantee), "\n")),
                GuaranteeStatus::NothingFound => (
                    check::Verdict::Holds,
                    format!("{words}\n{}{}", self.caveats(), self.describe_effort()),
                ),
                GuaranteeStatus::NotTested(_) => (check::Verdict::NotExhausted, words),
            };
            Case::new(guarantee.map_or("answers", Guarantee::name), verdict, text)
        };
        let lines = match self.failures(None).next() {
            Some(_) => GuaranteeStatus::Broken,
            None => GuaranteeStatus::NothingFound,
        };
        let guarantees = self.guarantees().map(|guarantee| {
            case(
                Some(guarantee),
                self.status(guarantee),
                self.describe_status(guarantee),
            )
        });
        let lines = case(None, lines, "each input has got an answer".to_owned());
        let skipped = (!self.describe_skipped_steps().is_empty()).then(|| {
            Case::new(
                "saved steps",
                match self.effort.renamed {
                    Some(_) => check::Verdict::Fails,
                    None => check::Verdict::NotExhausted,
                },
                self.describe_skipped_steps().replace('\n', " "),
            )
        });
        guarantees.chain([lines]).chain(skipped).collect()
    }
}

fn next_steps([page, _, path, stdin]: [Option<String>; 4], may_hide_others: bool) -> String {
    let test = "katakv-conformance test";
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
            may_hide_others.then(|| format!("{test} --promises --keep-going -- COMMAND")),
        ),
    ];
    let lines = lines
        .into_iter()
        .filter_map(|(name, line)| Some(format!("{name:<18}{}\n", line?)));
    String::from_iter(lines) + "\n"
}
