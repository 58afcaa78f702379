//! A finding is a path on which the node under test fails. This module shrinks the path, replays it on new
//! processes, reports it and saves it.
//!
//! One execution that breaks a guarantee proves the bug, so a finding stands even if no replay repeats it.

use super::budget::{Budget, INPUTS_MIN, TIME_MIN};
use super::nodes::Nodes;
use super::offers::Offers;
use super::path::{Path, Replays};
use super::plan::Plan;
use super::recovery::{SHORT_TIME_LIMIT, TIME_LIMIT};
use super::shrink::shrink;
use super::story::{Story, describe_violation};
use super::violation::{Guarantee, Kind, Violation};
use crate::printed::printable;
use anyhow::Context;
use katakv_model_ui::diagram;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::{fmt, fs};

/// How many of the last inputs of a process are shown.
const INPUTS_MAX: usize = 4;

/// How often a path is replayed if the node is not deterministic.
pub const REPLAYS: usize = 10;

const NONDETERMINISM_NOTE: &str = "\
The same inputs since `start` must give the same answers, in any process. Look for a clock, for random numbers
that do not come from the `seed` of `start`, for the order of a hash table, for threads, and for state that
outlives `start`. If you cannot avoid those, add \"deterministic\": false to the node's offers, or pass
--offer deterministic=false. The search then drops the walks that diverge.";

const MAY_BE_SLOW_NOTE: &str =
    "Later processes have taken the same steps in time, so the machine may have been busy. Raise --timeout.";

/// The file name, without extension, of the finding with the index `place`.
pub fn file_stem(place: usize) -> String {
    match place {
        0 => "finding".to_owned(),
        _ => format!("finding-{}", place + 1),
    }
}

/// A path at whose end a node breaks a guarantee, or violates the JSON protocol.
pub struct Finding {
    pub(super) violation: Violation,
    pub(super) path: Path,
    /// The path's steps in words. `None` if the violation is about nondeterminism, or about a timeout that no
    /// replay repeats.
    story: Option<Story>,
    /// The length of the path before it was shrunk.
    walked: usize,
    replays: Replays,
}

impl Finding {
    /// The finding for a `violation` at the end of `path`.
    pub(super) fn new(
        nodes: &mut Nodes,
        plan: &Plan,
        offers: &Offers,
        path: &Path,
        violation: &Violation,
        shrinks: bool,
    ) -> Finding {
        let make = if shrinks {
            Finding::shrunk
        } else {
            Finding::replayed
        };
        let finding = make(nodes, plan, offers, path, violation);
        nodes.has_diverged |= finding.story.is_some() && !finding.is_reproducible();
        if !(offers.deterministic && nodes.has_diverged) {
            return finding;
        }
        // The node is nondeterministic, but has not declared so. Record that in the path for later replays,
        // and build the finding again.
        let mut offers = offers.clone();
        offers.deterministic = false;
        offers.replaced.insert("deterministic".to_owned(), false.into());
        let path = Path {
            offers: offers.replaced.clone(),
            ..path.clone()
        };
        nodes.expect_nondeterminism();
        make(nodes, plan, &offers, &path, violation)
    }

    /// Builds a finding from a shortened `path` on which new processes repeat `violation`. Falls back to the
    /// whole path if the shorter one does not reproduce the violation.
    fn shrunk(
        nodes: &mut Nodes,
        plan: &Plan,
        offers: &Offers,
        path: &Path,
        violation: &Violation,
    ) -> Finding {
        // With a short time limit an attempt is cheap, but may end at a path on which the node is merely slow.
        let time_limits: &[f64] = match violation.kind {
            Kind::NotDeterministic => &[],
            _ if path.steps.is_empty() => &[],
            Kind::Breaks(Guarantee::Progress) => &[SHORT_TIME_LIMIT, TIME_LIMIT / 10.0],
            _ => &[TIME_LIMIT],
        };
        for time_limit in time_limits {
            let shorter = shrink(nodes, plan, offers, path, violation.kind, *time_limit);
            let mut finding = Finding::replayed(nodes, plan, offers, &shorter, violation);
            if finding.is_reproducible() {
                finding.walked = path.steps.len();
                return finding;
            }
        }
        Finding::replayed(nodes, plan, offers, path, violation)
    }

    /// Builds a finding by replaying `path` on new processes. The finding shows the last replay that ends in
    /// the same kind of violation as `first`. If none does, it shows the original execution.
    fn replayed(nodes: &mut Nodes, plan: &Plan, offers: &Offers, path: &Path, first: &Violation) -> Finding {
        let tries_max = match first.kind {
            Kind::NotDeterministic => 0,
            _ if offers.deterministic => 1,
            // Replay these violations less often, since each replay waits until a long time limit expires.
            Kind::Hangs | Kind::Breaks(Guarantee::Progress) => 3,
            _ => REPLAYS,
        };
        let mut finding = Finding {
            violation: first.clone(),
            path: path.clone(),
            story: None,
            walked: path.steps.len(),
            replays: Replays {
                tried: 0,
                repeated: 0,
            },
        };
        // An interrupted replay would look like nondeterminism. So the limits only reduce the number of replays.
        nodes.budget = Budget::new(
            Some("replaying"),
            plan.steps.max(INPUTS_MIN),
            plan.time.max(TIME_MIN),
        );
        nodes.budget.interrupts = false;
        while finding.replays.tried < tries_max && !nodes.budget.is_spent() {
            finding.replays.tried += 1;
            nodes.keep_logs();
            let replayed = path.replay(nodes, offers, TIME_LIMIT);
            if let Some(violation) = replayed
                .violation
                .filter(|violation| violation.kind == first.kind)
            {
                finding.replays.repeated += 1;
                finding.violation = violation;
                finding.path = replayed.taken;
            }
            nodes.clear_cache_if_full();
        }
        nodes.budget.progress.clear();
        finding.path.replays = Some(finding.replays);
        if finding.is_reproducible() || !matches!(first.kind, Kind::NotDeterministic | Kind::Hangs) {
            let mut recorded = nodes.playback(&finding.violation);
            finding.story = Some(Story::of(&mut recorded, offers, &finding.path));
        }
        finding
    }

    pub(super) fn guarantee(&self) -> Option<Guarantee> {
        match self.violation.kind {
            Kind::Breaks(guarantee) => Some(guarantee),
            _ => None,
        }
    }

    /// Whether a replay has repeated the violation.
    pub fn is_reproducible(&self) -> bool {
        self.replays.repeated > 0
    }

    fn title(&self) -> String {
        match self.guarantee() {
            Some(guarantee) => format!("Your node breaks the guarantee `{}`", guarantee.name()),
            None => "Your node fails to answer".to_owned(),
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "kind": self.violation.kind.name(),
            "summary": describe_violation(&self.violation),
            "steps": self.path.steps.len(),
            "steps_before_shrinking": self.walked,
            "reproducible": self.is_reproducible(),
            "replays": self.replays,
            "answers": self.violation.answers,
            "stderr": self.violation.stderr,
            "path": self.path,
        })
    }

    /// Writes those of these files into `dir` that the finding has: the page, its picture, the path, and the
    /// inputs of the failing process. The file names begin with `stem`. Never overwrites the `replayed` file.
    pub(super) fn save(
        &self,
        dir: &std::path::Path,
        stem: &str,
        replayed: Option<&std::path::Path>,
    ) -> anyhow::Result<[Option<PathBuf>; 4]> {
        let summary = describe_violation(&self.violation);
        let about = format!("{summary} {}", self.path.describe_limits());
        let inputs = &self.violation.inputs;
        let drawn = self
            .story
            .as_ref()
            .map(|story| story.diagram_steps(&self.title(), &about));
        let path = self.story.is_some().then(|| self.path.to_text(&summary));
        let stdin = (!inputs.is_empty()).then(|| inputs.join("\n") + "\n");
        let write = |extension: &str, text: Option<String>| {
            let Some(text) = text else { return anyhow::Ok(None) };
            let file = dir.join(stem).with_extension(extension);
            let real = |file: &std::path::Path| fs::canonicalize(file).ok();
            if replayed
                .and_then(real)
                .is_some_and(|replayed| Some(replayed) == real(&file))
            {
                return Ok(Some(file));
            }
            let written = fs::create_dir_all(dir).and_then(|()| fs::write(&file, text));
            written.with_context(|| format!("cannot write {}", file.display()))?;
            Ok(Some(file))
        };
        Ok([
            write("html", drawn.as_ref().map(diagram::page))?,
            write("svg", drawn.as_ref().map(diagram::picture))?,
            write("json", path)?,
            write("stdin", stdin)?,
        ])
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation {
            inputs,
            answers,
            stderr,
            ..
        } = &self.violation;
        writeln!(f, "{}", describe_violation(&self.violation))?;
        if self.story.is_some() {
            let Replays { repeated, tried } = self.replays;
            writeln!(
                f,
                "New processes have repeated this in {repeated} of {tried} replays."
            )?;
            if repeated < tried {
                writeln!(
                    f,
                    "The node is not deterministic. This finding is of one real execution."
                )?;
            }
        }
        match &self.story {
            Some(story) if story.steps.len() > 1 => {
                write!(f, "\n{}\n{}", self.path.describe_limits(), story.lines())?
            }
            Some(_) => {}
            None if self.violation.kind == Kind::Hangs => writeln!(f, "{MAY_BE_SLOW_NOTE}")?,
            None => writeln!(f, "{NONDETERMINISM_NOTE}")?,
        }
        if !inputs.is_empty() {
            writeln!(
                f,
                "\nThe last lines to it (>), and what it has answered to the last one (<):"
            )?;
        }
        for input in &inputs[inputs.len().saturating_sub(INPUTS_MAX)..] {
            writeln!(f, "  > {}", printable(input))?;
        }
        for answer in answers {
            writeln!(f, "  < {}", printable(answer))?;
        }
        if !stderr.is_empty() {
            writeln!(f, "\nIts stderr:")?;
        }
        stderr
            .lines()
            .try_for_each(|line| writeln!(f, "  {}", printable(line)))
    }
}
