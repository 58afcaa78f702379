//! A finding: shrunk, confirmed by new processes, told and saved.

use super::alarm::{Alarm, Guarantee, Kind};
use super::nodes::Nodes;
use super::offers::Offers;
use super::path::Path;
use super::recovery::{SHORT_TIME_LIMIT, TIME_LIMIT};
use super::shrink::shrink;
use super::story::{Story, sentence};
use crate::printed::printable;
use anyhow::Context;
use katakv_model_show::diagram;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::{fmt, fs};

/// How many of the last inputs of a process are shown.
const INPUTS_MAX: usize = 4;

const NOT_DETERMINISTIC: &str = "\
The same inputs since `start` must give the same answers, in any process. Look for a clock, for random numbers
that do not come from the `seed` of `start`, for the order of a hash table, for threads, and for state that
outlives `start`.";

const ONLY_SLOW: &str =
    "Later processes have taken the same steps in time, so the machine may have been busy. Raise --timeout.";

/// A path at whose end a node breaks a promise, or does not keep to the lines.
pub struct Finding {
    pub(super) alarm: Alarm,
    pub(super) path: Path,
    /// There is none if new processes do not repeat the alarm.
    story: Option<Story>,
    /// The length of the path before it was shrunk.
    walked: usize,
}

impl Finding {
    /// The shortest path that was found to `alarm`, as new processes take it.
    pub(super) fn shrunk(nodes: &mut Nodes, offers: &Offers, path: Path, alarm: Alarm) -> Finding {
        // With a short time limit an attempt is cheap, but may end at a path on which the node is merely slow.
        let time_limits: &[f64] = match alarm.kind {
            Kind::NotDeterministic => &[],
            _ if path.steps.is_empty() => &[],
            Kind::Breaks(Guarantee::Progress) => &[SHORT_TIME_LIMIT, TIME_LIMIT / 10.0],
            _ => &[TIME_LIMIT],
        };
        for time_limit in time_limits {
            let shorter = shrink(nodes, offers, &path, alarm.kind, *time_limit);
            let mut finding = Finding::told(nodes, offers, shorter, alarm.clone());
            if finding.alarm.kind == alarm.kind && finding.is_reproducible() {
                finding.walked = path.steps.len();
                return finding;
            }
        }
        Finding::told(nodes, offers, path, alarm)
    }

    /// Lets new processes take `path`, which has led to the `first` alarm.
    pub(super) fn told(nodes: &mut Nodes, offers: &Offers, mut path: Path, first: Alarm) -> Finding {
        let walked = path.steps.len();
        nodes.keep_logs();
        let story = (first.kind != Kind::NotDeterministic).then(|| Story::of(nodes, offers, &path));
        if let Some(story) = &story {
            path.steps.truncate(story.steps.len() - 1);
        }
        let repeated = story.as_ref().and_then(|story| story.alarm.clone());
        let is_repeated = repeated
            .as_ref()
            .is_some_and(|alarm| alarm.kind != Kind::NotDeterministic);
        let alarm = repeated.unwrap_or_else(|| match first.kind {
            // How long an answer takes is no part of it.
            Kind::NotDeterministic | Kind::Hangs => first,
            _ => Alarm {
                kind: Kind::NotDeterministic,
                why: format!("New processes take the same steps without this: {}", first.why),
                ..first
            },
        });
        Finding {
            story: story.filter(|_| is_repeated),
            alarm,
            path,
            walked,
        }
    }

    pub(super) fn guarantee(&self) -> Option<Guarantee> {
        match self.alarm.kind {
            Kind::Breaks(guarantee) => Some(guarantee),
            _ => None,
        }
    }

    /// Whether the steps can be taken again.
    pub fn is_reproducible(&self) -> bool {
        self.story.is_some()
    }

    fn title(&self) -> String {
        match self.guarantee() {
            Some(guarantee) => format!("Your node breaks the promise `{}`", guarantee.name()),
            None => "Your node fails to answer".to_owned(),
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "kind": self.alarm.kind.name(),
            "summary": sentence(&self.alarm),
            "steps": self.path.steps.len(),
            "steps_before_shrinking": self.walked,
            "reproducible": self.is_reproducible(),
            "answers": self.alarm.answers,
            "stderr": self.alarm.stderr,
            "path": self.path,
        })
    }

    /// Writes into `dir` what there is of these: the page, its picture, the path, and the inputs of the
    /// process that is at fault. The file names begin with `stem`. The `replayed` file stays as it is.
    pub(super) fn save(
        &self,
        dir: &std::path::Path,
        stem: &str,
        replayed: Option<&std::path::Path>,
    ) -> anyhow::Result<[Option<PathBuf>; 4]> {
        let summary = sentence(&self.alarm);
        let about = format!("{summary} {}", self.path.limits_in_words());
        let inputs = &self.alarm.inputs;
        let drawn = self
            .story
            .as_ref()
            .map(|story| story.drawn(&self.title(), &about));
        let path = self.is_reproducible().then(|| self.path.to_text(&summary));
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
        let Alarm {
            inputs,
            answers,
            stderr,
            ..
        } = &self.alarm;
        writeln!(f, "{}", sentence(&self.alarm))?;
        match &self.story {
            Some(story) if story.steps.len() > 1 => {
                write!(f, "\n{}\n{}", self.path.limits_in_words(), story.lines())?
            }
            Some(_) => {}
            None if self.alarm.kind == Kind::Hangs => writeln!(f, "{ONLY_SLOW}")?,
            None => writeln!(f, "{NOT_DETERMINISTIC}")?,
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
