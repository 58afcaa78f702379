//! Traces as JSON. Messages have gained fields over the releases, which an older file lacks.

use crate::{Claim, Claimed, Trace, release_adapters};
use katakv_core::Correct;
use katakv_model_actors::{Cluster, scopes};
use katakv_model_mutants::{Mutant, RELEASED};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

impl Trace {
    /// Reads a trace. A step that lacks some fields stands for the enabled action that matches its other
    /// fields.
    pub fn from_json(json: &Value) -> Result<Trace, serde_json::Error> {
        Trace::deserialize(json).or_else(|error| complete_steps(json).ok_or(error))
    }
}

impl Claimed {
    pub(crate) fn from_json(json: &Value) -> Result<Claimed, String> {
        let trace = Trace::from_json(json).map_err(|error| error.to_string())?;
        Claimed::with_json_claim(trace, &json["claim"])
    }

    pub(crate) fn with_json_claim(trace: Trace, claim: &Value) -> Result<Claimed, String> {
        let claim = Option::<Claim>::deserialize(claim).map_err(|error| format!("its claim: {error}"))?;
        let claim = claim.unwrap_or_default();
        let claimed = Claimed { trace, claim };
        claimed
            .contradiction()
            .map_or(Ok(claimed), |why| Err(why.to_owned()))
    }
}

/// If a trace is possible only under the rules of an earlier release, sets its mutant to the one with those
/// rules.
pub(crate) fn assign_release_mutants(mut traces: Vec<Claimed>) -> Vec<Claimed> {
    let mut clusters = BTreeMap::new();
    let paths = traces.iter_mut().map(|claimed| &mut claimed.trace);
    for trace in paths.filter(|trace| trace.mutant.is_none()) {
        let both = clusters.entry(trace.scope.clone()).or_insert_with(|| {
            // The rules differ only in scopes where a replica checks for a rollback, or chooses a rebuild id.
            let scope =
                scopes::find(&trace.scope).filter(|it| it.limits.recall_attempts > 0 || it.moves > 0)?;
            let clusters = |rules, has_mutant| {
                release_adapters(has_mutant)
                    .iter()
                    .map(move |of| of(Cluster::new(scope, rules)))
            };
            let named =
                |mutant: Mutant| clusters(mutant.rules, true).map(move |cluster| (mutant.name, cluster));
            let former = Vec::from_iter(RELEASED.into_iter().flat_map(named));
            Some((Vec::from_iter(clusters(&Correct, false)), former))
        });
        if let Some((correct, former)) = both
            && correct.iter().all(|cluster| trace.replay(cluster).is_err())
            && let Some((name, _)) = former.iter().find(|(_, cluster)| trace.replay(cluster).is_ok())
        {
            trace.mutant = Some((*name).to_owned());
        }
    }
    traces
}

fn complete_steps(json: &Value) -> Option<Trace> {
    let empty = Trace::new(json["scope"].as_str()?, json["mutant"].as_str(), Vec::new());
    let mut releases = release_adapters(empty.mutant.is_some()).iter();
    releases.find_map(|of| complete_steps_in_cluster(&of(empty.cluster().ok()?), empty.clone(), json))
}

fn complete_steps_in_cluster(cluster: &Cluster, mut trace: Trace, json: &Value) -> Option<Trace> {
    let mut state = cluster.initial();
    for step in json["steps"].as_array()? {
        let mut enabled = Vec::new();
        cluster.enabled(&state, &mut enabled);
        // Take the first match. Messages that differ only in a new field were one message in the older model.
        let is_meant = |action: &_| serde_json::to_value(action).is_ok_and(|action| includes(&action, step));
        let action = enabled.into_iter().find(is_meant)?;
        state = cluster.perform(&state, &action)?.state;
        trace.steps.push(action);
    }
    Some(trace)
}

/// Whether `whole` is `part`, perhaps with more fields at any depth.
fn includes(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (Value::Object(whole), Value::Object(part)) => {
            let has = |(key, part)| {
                whole
                    .get::<String>(key)
                    .is_some_and(|whole| includes(whole, part))
            };
            !part.is_empty() && part.iter().all(has)
        }
        (Value::Array(whole), Value::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(whole, part)| includes(whole, part))
        }
        _ => whole == part,
    }
}
