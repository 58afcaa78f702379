//! Shrinks a failed case, describes it and draws it.

use crate::case::{World, possible_steps};
use crate::keys::{Keys, SEVERAL_KEYS_NOTE};
use crate::lines::{Output, Request, json};
use crate::printed::printable;
use crate::process::{Broken, Program};
use crate::rule::Rule;
use crate::run::{Cause, Stop, run};
use crate::stage::Stage;
use anyhow::Context;
use katakv_core::{EntryId, NodeId};
use katakv_model_actors::Action;
use katakv_model_process::terminal::Progress;
use katakv_model_process::text::joined;
use katakv_model_search::shrink::fewer_steps;
use katakv_model_trace::{Trace, comment};
use katakv_model_ui::diagram::{self, Divergence, TraceSteps};
use serde_json::{Value, json};
use std::mem::discriminant;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fmt, fs};

/// The time limit for shrinking. A program that starts slowly therefore gets a longer counterexample.
const SHRINK_TIMEOUT: Duration = Duration::from_secs(30);

/// How many missing or unexpected outputs a report shows, and how many inputs.
const OUTPUTS_MAX: usize = 10;
const EXCHANGES_MAX: usize = 6;

const MAY_BE_SAFE_NOTE: &str = "A node that differs from the model need not be unsafe. \
    If yours is meant to differ, `katakv-conformance test --promises` checks only its guarantees.";

/// A path of the model at whose end the node under test behaves differently from the model.
pub struct Failure {
    stage: Stage,
    keys: Keys,
    node: NodeId,
    trace: Trace,
    stop: Box<Stop>,
    /// Whether a new process has passed the same case.
    is_flaky: bool,
}

impl Failure {
    pub(crate) fn shrunk(
        program: &Program,
        world: &World,
        node: NodeId,
        path: &[Action],
        mut stop: Box<Stop>,
    ) -> Failure {
        let mut steps = path[..stop.context.taken].to_vec();
        let mut is_flaky = false;
        // Do not shrink a hang, because each attempt would take a whole timeout.
        if !matches!(stop.cause, Cause::Broken(Broken::Hangs(_))) {
            let started = Instant::now();
            let mut progress = Progress::new();
            let mut idle = None;
            let mut fails = |steps: Vec<Action>| {
                SHRINK_TIMEOUT.checked_sub(started.elapsed())?;
                progress.show(|| format!("shrinking a failure of {} steps", stop.context.taken));
                let mut steps = possible_steps(&world.cluster, &steps);
                let mut process = idle.take().or_else(|| program.start().ok())?;
                let found = run(&mut process, &world.case(node, &steps)).err();
                if found
                    .as_ref()
                    .is_none_or(|found| matches!(found.cause, Cause::Differs(_)))
                {
                    idle = Some(process);
                }
                stop = found.filter(|found| discriminant(&found.cause) == discriminant(&stop.cause))?;
                steps.truncate(stop.context.taken);
                Some(steps)
            };
            match fails(steps.clone()) {
                Some(again) => steps = fewer_steps(again, fails),
                None => is_flaky = true,
            }
            progress.clear();
        }
        let trace = Trace::new(world.cluster.scope.name, None, steps);
        Failure {
            stage: world.stage,
            keys: world.keys,
            node,
            trace,
            stop,
            is_flaky,
        }
    }

    /// Describes the failure in one sentence.
    fn summary(&self) -> String {
        let when = match (self.trace.steps.len(), self.describe_added_request()) {
            (0, _) => "Before step 1".to_owned(),
            (step, Some(question)) => format!("After step {step}, asked {question}"),
            (step, None) => format!("In step {step}"),
        };
        let what = match &self.stop.cause {
            Cause::Differs(_) => "differs from the model".to_owned(),
            Cause::Broken(broken) => printable(&broken.to_string()),
        };
        format!("{when}, your node ({}) {what}.", self.node)
    }

    /// Describes the request that got a wrong reply, if the case added it and so the trace does not show it.
    fn describe_added_request(&self) -> Option<String> {
        let questions = &self.stop.context.questions;
        let missing = json!(self.missing_and_unexpected()[0].first());
        let wrong = questions
            .iter()
            .find(|question| json!(question)["id"] == missing["id"]);
        match wrong {
            Some(Request::Put { .. }) => Some("to write".into()),
            Some(Request::Get { key, seen, .. }) => Some(format!(
                "for `{key}` by a session that has seen {}",
                EntryId::from(*seen)
            )),
            None => questions.first().map(|_| "by clients".into()),
        }
    }

    fn rule(&self) -> Option<Rule> {
        match &self.stop.cause {
            Cause::Differs(difference) => Some(Rule::of(self.stage, &self.stop.context, difference)),
            Cause::Broken(_) => None,
        }
    }

    /// Additional notes for the reader of the report.
    fn remarks(&self) -> impl Iterator<Item = &'static str> {
        let differs = self.rule().map(|_| MAY_BE_SAFE_NOTE);
        differs
            .into_iter()
            .chain((self.keys == Keys::Several).then_some(SEVERAL_KEYS_NOTE))
    }

    /// The missing outputs and the unexpected ones.
    fn missing_and_unexpected(&self) -> [&[Output]; 2] {
        match &self.stop.cause {
            Cause::Differs(difference) => {
                [&difference.missing, &difference.unexpected].map(|side| &side[..side.len().min(OUTPUTS_MAX)])
            }
            Cause::Broken(_) => [&[], &[]],
        }
    }

    fn describe_missing_and_unexpected(&self, separator: &str) -> [String; 2] {
        self.missing_and_unexpected().map(|side| match side {
            [] => "no such output".to_owned(),
            _ => Vec::from_iter(side.iter().map(|output| printable(&json(output)))).join(separator),
        })
    }

    /// The whole failure as JSON.
    pub fn json(&self) -> Value {
        let [expected, came] = self.missing_and_unexpected();
        json!({
            "summary": self.summary(),
            "node": self.node,
            "steps": self.trace.steps.len(),
            "expected": expected,
            "came": came,
            "rule": self.rule(),
            "reproducible": !self.is_flaky,
            "stderr": self.stop.stderr,
            "trace": self.trace,
        })
    }

    /// Writes three files into `dir`: a page with the picture, the trace, and the node's input lines.
    pub fn save(&self, dir: &Path) -> anyhow::Result<[PathBuf; 3]> {
        let title = format!("The stage {} fails at {}", self.stage.name(), self.node);
        let mut drawn = TraceSteps::of(&self.trace)?;
        let rule = self
            .rule()
            .map(|rule| format!(" The rule, in {}: “{}”", rule.section, rule.text));
        let words = self.summary() + &rule.unwrap_or_default();
        drawn.title.clone_from(&title);
        drawn.about = format!(
            "{words} The picture shows what the model does. {}",
            joined(self.remarks(), " ")
        );
        // Add spaces, so that a browser can wrap the lines.
        let sides = self.rule().map(|_| {
            self.describe_missing_and_unexpected("\n")
                .map(|side| side.replace(",\"", ", \""))
        });
        // The Explorer reads this comment.
        let mut difference = format!("here they diverge: {}", self.summary());
        if let Some([model, node]) = &sides {
            difference += &format!("\n  model: {model}\n  node:  {node}");
        }
        drawn.divergence = Some(Divergence {
            words,
            sides: Vec::from_iter(sides),
        });
        let inputs = self
            .stop
            .exchanges
            .iter()
            .flat_map(|exchange| [&exchange.input, "\n"]);
        let texts = [
            diagram::page(&drawn),
            self.trace.to_text(&title)? + &comment(&difference),
            inputs.collect(),
        ];
        let files = ["failure.html", "failure.trace", "failure.stdin"].map(|name| dir.join(name));
        for (file, text) in files.iter().zip(texts) {
            let written = fs::create_dir_all(dir).and_then(|()| fs::write(file, text));
            written.with_context(|| format!("cannot write {}", file.display()))?;
        }
        Ok(files)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.summary())?;
        if let Some(Rule { section, text }) = self.rule() {
            let [expected, came] = self.describe_missing_and_unexpected("\n            ");
            writeln!(
                f,
                "  expected  {expected}\n  came      {came}\n  rule      {text}\n            {section}"
            )?;
        }
        self.remarks().try_for_each(|remark| writeln!(f, "{remark}"))?;
        if self.is_flaky {
            writeln!(
                f,
                "A new process does not fail this way. The node keeps something across `start`, or is not deterministic."
            )?;
        }
        if !self.trace.steps.is_empty() {
            write!(f, "\n{}", self.trace.with_violations().unwrap_or_default())?;
        }
        writeln!(
            f,
            "\nThe last lines to it (>) and from it (<), without reads and refusals that were right:"
        )?;
        let exchanges = Vec::from_iter(self.stop.exchanges.iter().filter(|exchange| !exchange.is_aside));
        for exchange in exchanges.iter().rev().take(EXCHANGES_MAX).rev() {
            writeln!(f, "  > {}", printable(&exchange.input))?;
            if let Some(answer) = &exchange.answer {
                writeln!(f, "  < {}", printable(answer))?;
            }
        }
        if !self.stop.stderr.is_empty() {
            writeln!(f, "\nIts stderr:")?;
        }
        self.stop
            .stderr
            .lines()
            .try_for_each(|line| writeln!(f, "  {}", printable(line)))
    }
}
