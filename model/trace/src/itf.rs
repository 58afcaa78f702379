//! Traces in the [Informal Trace Format](https://apalache-mc.org/docs/adr/015adr-trace.html), which the tools
//! of Quint and Apalache read. The variables are those that a user's expression can read. Such a file is read
//! back from the sentences of its steps.

use crate::{Claimed, Description, ReplayError, Trace, facts, text};
use katakv_model_actors::State;
use serde_json::{Map, Value, json};

const ACTION_VARIABLE: &str = "mbt::actionTaken";
const MESSAGES_VARIABLE: &str = "messages";

/// The types of a replica and of the acknowledged writes, as Apalache writes them.
const NODE_TYPE: &str = "{ applied: Int, commit: Int, compacted: Int, epoch: Int, id: Str, is_moving: Bool, is_voter: Bool, \
    last: Int, leader: Str, log: Seq({ epoch: Int, index: Int, is_write: Bool }), members: Seq(Str), role: Str, \
    serves: Bool, synced: Int, value: Str, vote: Str }";
const ACKS_TYPE: &str =
    "Seq({ answers: Seq(Str), copies: Int, epoch: Int, index: Int, level: Str, node: Str, value: Str })";

impl Trace {
    /// The states along the trace, each with the step that has led there.
    pub fn to_itf(&self) -> Result<Value, ReplayError> {
        let cluster = self.cluster()?;
        let states = self.replay(&cluster)?;
        let steps = self.steps.iter().zip(&states);
        let steps = steps.map(|(action, before)| Description::of(&cluster, before, action).event);
        let steps = ["init".to_owned()].into_iter().chain(steps);
        let state = |(index, (state, step)): (_, (&State, _))| {
            let fact = |name: &str| {
                (
                    name.to_owned(),
                    with_big_integers(facts::of(&cluster, state, name)),
                )
            };
            let mut variables: Map<_, _> = facts::NAMES.into_iter().map(fact).collect();
            variables.insert("#meta".to_owned(), json!({"index": index}));
            let in_flight = state.network().envelopes().map(ToString::to_string);
            variables.insert(MESSAGES_VARIABLE.to_owned(), in_flight.collect());
            variables.insert(ACTION_VARIABLE.to_owned(), Value::String(step));
            variables
        };
        let mutant = self.mutant.as_deref().unwrap_or("none");
        let types = json!({
            "n0": NODE_TYPE, "n1": NODE_TYPE, "n2": NODE_TYPE, "nodes": format!("Seq({NODE_TYPE})"),
            "acks": ACKS_TYPE, "writes": "Int", "crashes": "Int", "losses": "Int",
            MESSAGES_VARIABLE: "Seq(Str)", ACTION_VARIABLE: "Str",
        });
        Ok(json!({
            "#meta": {"format": "ITF", "varTypes": types, "description": format!("scope: {}; mutant: {mutant}", self.scope)},
            "vars": Vec::from_iter(facts::NAMES.into_iter().chain([MESSAGES_VARIABLE, ACTION_VARIABLE])),
            "states": Vec::from_iter(states.iter().zip(steps).enumerate().map(state)),
        }))
    }
}

impl Claimed {
    /// As [`Trace::to_itf`], with the claim in `#meta`. In a cycle, `loop` is the state that follows the last one.
    pub fn to_itf(&self) -> Result<Value, ReplayError> {
        let mut itf = self.trace.to_itf()?;
        if self.claim.question.is_some() {
            itf["#meta"]["claim"] = json!(self.claim);
        }
        if let Some(first) = self.claim.run.and_then(|run| run.cycle_from) {
            itf["loop"] = first.into();
        }
        Ok(itf)
    }

    /// Reads what [`Claimed::to_itf`] has written. The values of the variables follow from the steps, and are
    /// not read.
    pub(crate) fn from_itf(itf: &Value) -> Result<Claimed, String> {
        let foreign = || {
            format!(
                "this ITF file is not from `katakv-model`, whose files name their scope in \
                 `#meta.description` and each step in `{ACTION_VARIABLE}`. Other ITF files cannot be opened"
            )
        };
        let description = itf["#meta"]["description"].as_str();
        let head = description
            .filter(|head| head.starts_with("scope: "))
            .ok_or_else(foreign)?;
        let mut lines = head.replace("; mutant: ", "\nmutant: ");
        let states = itf["states"].as_array().ok_or_else(foreign)?;
        for (number, state) in states.iter().enumerate().skip(1) {
            lines += &format!(
                "\n{number}. {}",
                state[ACTION_VARIABLE].as_str().ok_or_else(foreign)?
            );
        }
        let traces =
            text::parse(&lines).map_err(|unreadable| format!("in this ITF file: {}", unreadable.why))?;
        let first = traces.into_iter().next().ok_or_else(foreign)?;
        Claimed::with_json_claim(first.trace, &itf["#meta"]["claim"])
    }
}

pub(crate) fn is_itf(json: &Value) -> bool {
    json.get("states").is_some_and(Value::is_array) && json.get("steps").is_none()
}

fn with_big_integers(value: Value) -> Value {
    match value {
        Value::Number(number) => json!({"#bigint": number.to_string()}),
        Value::Array(values) => values.into_iter().map(with_big_integers).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter();
            fields
                .map(|(key, value)| (key, with_big_integers(value)))
                .collect()
        }
        other => other,
    }
}
