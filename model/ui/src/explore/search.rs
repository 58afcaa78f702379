//! "Find from here" and "Run to completion": a breadth-first search from the end of a path.

use super::address::World;
use katakv_model_search::find::{self, Answer, Goal, Tally};
use katakv_model_search::own::onward;
use katakv_model_search::{advice, watchdog};
use katakv_model_trace::Question;
use serde::Deserialize;
use serde_json::{Value, json};

/// The most unique states of a search. The queue holds whole states, and WebAssembly has 4 GiB at most.
const UNIQUE_STATES_MAX: usize = 2_000_000;

/// The page's request for a search.
#[derive(Deserialize)]
pub(super) struct Wanted {
    /// An expression, or the name of a witness or property. Without a text, any violation is looked for.
    text: String,
    /// Whether the budgets of the scope count from the end of the path, as with `find --from`.
    renews: bool,
    /// The most states to visit, repetitions included, or 0 for [`UNIQUE_STATES_MAX`] unique ones.
    #[serde(default)]
    states: usize,
}

impl Wanted {
    pub(super) fn search(
        &self,
        world: &World<'_>,
        path: &[usize],
        progress: &mut dyn FnMut(Value) -> bool,
    ) -> Result<Value, String> {
        let mut claimed = world.claimed(path)?;
        let renewed;
        let mut world = world;
        if self.renews {
            let original = onward::original_scope(&claimed)?;
            let scope = onward::scope_after(&claimed.trace, original, world.plain.rules)?;
            claimed.claim.budgets = onward::budgets(&original, &scope);
            claimed.trace.scope = scope.name.to_owned();
            renewed = world.setting.open(&claimed, world.language)?.0;
            world = &renewed;
        }
        let mut own = world.own.constraints();
        own.from = claimed.trace.steps.clone();
        let text = self.text.trim();
        let goal = if text.is_empty() {
            own.always = world.own.always.clone();
            Goal::Violation
        } else {
            Goal::asked(text)?
        };
        if matches!(goal, Goal::Flagged) {
            own.always.push(world.language.negation(text, &Goal::names())?);
            claimed.claim.shown.retain(|shown| shown != text);
            claimed.claim.shown.push(text.to_owned());
        } else if goal.needs_refinement() {
            // Record the query in the trace. Under a mutant, the page shows a violation of refinement only if
            // asked to.
            claimed.claim.question = Some(Question::Find(text.to_owned()));
            claimed.claim.run = None;
        }
        let mut cluster = world.cluster(&own)?;
        // As in `find`, only a search for violations checks each step against the proof.
        if !text.is_empty() {
            cluster = cluster.with_refinement_if(false);
        }
        cluster = goal.prepare(cluster);
        cluster.scope.stop = watchdog::within_free_memory(cluster.scope.stop);
        let (unique_max, states_max) = match self.states {
            0 => (UNIQUE_STATES_MAX, usize::MAX),
            states => (states, states),
        };
        cluster.scope.stop.states_max = unique_max;
        let mut goes_on = |so_far: &Tally| {
            progress(json!({
                "states": so_far.states,
                "unique": so_far.unique,
                "depth": cluster.prefix.len() + so_far.depth,
                "recent": format!("{:?}", so_far.recent),
            }))
        };
        match find::tallied(&cluster, &goal, states_max, &mut goes_on) {
            Answer::Found(steps) => {
                let more = steps.len() - cluster.prefix.len();
                // For an expression about messages, the search may have added deliveries to the prefix.
                claimed.claim.run = claimed.claim.run.filter(|_| cluster.prefix == own.from);
                claimed.trace.scope = cluster.scope.name.to_owned();
                claimed.trace.steps = steps;
                // A search also ends where the expression has no value.
                own.violated(&cluster, &claimed.trace)?;
                let (found, path) = world.setting.open(&claimed, world.language)?;
                let address = found.setting.address(&path);
                Ok(json!({"end": "found", "address": address, "path": path, "steps": more}))
            }
            Answer::Unreachable(unique) => {
                let wanted = if matches!(goal, Goal::ViolationOf(_)) {
                    "Violated"
                } else {
                    "True"
                };
                Ok(
                    json!({"end": "exhausted", "unique": unique, "wanted": wanted, "idle": own.never_applied()}),
                )
            }
            Answer::NotExhausted(so_far) => {
                let limit = advice::exceeded(&cluster.scope.stop, 0, so_far.seconds, so_far.memory_mib);
                let gap = limit.map(|limit| format!("has reached {limit}"));
                Ok(json!({"end": "cut off", "unique": so_far.unique, "gap": gap}))
            }
        }
    }
}
