//! A search that begins at the end of a trace.
//!
//! Its scope is an ordinary one, whose budgets are larger by what the trace has spent. So the whole path is
//! an ordinary trace, which every command reads. The claim of that trace keeps the original budgets, so that
//! they do not compound along a chain of searches.

use crate::reached::bounds;
use katakv_model_actors::{Action, Cluster, DynRules, Scope, State, scopes};
use katakv_model_process::text::joined;
use katakv_model_trace::{Claimed, Trace};

/// The budget of timeouts in the trace of a liveness counterexample. No scope may have more.
const UNBOUNDED_BUDGET: u8 = 100;

/// The scope of a trace, with the budgets that its search was given.
///
/// # Errors
/// What is wrong with the scope or the budgets.
pub fn original_scope(Claimed { trace, claim }: &Claimed) -> Result<Scope, String> {
    let scope = scopes::of_any_release(&trace.scope).map_err(|error| error.to_string())?;
    let budgets = claim.budgets.as_deref().unwrap_or_default();
    scopes::with(scope, budgets).map_err(|error| format!("the `budgets` of the trace: {error}"))
}

/// The original values in `scope` of the budgets that [`scope_after`] has raised in `larger`. The result is
/// text such as `writes=1`, for `Claim::budgets`.
pub fn budgets(scope: &Scope, larger: &Scope) -> Option<String> {
    let raised = larger.fields();
    let fields = scope.fields().into_iter();
    // Leave out settings that are not budgets. Restoring those could make the trace's steps impossible.
    let budgets = fields
        .filter(|(key, value)| !value.is_boolean() && !["network", "unsteady"].contains(&key.as_str()))
        .filter(|(key, value)| raised[key] != *value);
    let json = joined(budgets.map(|(key, value)| format!("{key}={value}")), ",");
    (!json.is_empty()).then(|| json.replace('"', "").replace(':', "="))
}

/// Records in `path` the original budgets of the searched `scope`, wherever the path's own scope has larger
/// ones.
pub fn keep_budgets(path: &mut Claimed, scope: &Scope) {
    let larger = scopes::by_name(&path.trace.scope).ok();
    path.claim.budgets = larger.and_then(|larger| budgets(scope, &larger));
}

/// The scope in which, after `trace`, as much is left of each budget as `scope` has in its first state.
///
/// # Errors
/// Why there is no such scope, or which step of the trace is not possible in it under `rules`.
pub fn scope_after(trace: &Trace, scope: Scope, rules: &'static DynRules) -> Result<Scope, String> {
    let original = trace.cluster().map_err(|error| error.to_string())?;
    let states = trace.replay(&original).map_err(|error| error.to_string())?;
    let first = &states[0];
    let end = &states[trace.steps.len()];
    let mut raised = Vec::new();
    for ((key, bound, at_first), (.., at_end)) in bounds(&scope, first).into_iter().zip(bounds(&scope, end)) {
        // A client actor's requests are bounded by its script, which `longer_script` extends below.
        let is_scripted = key.starts_with("client.") || key == "writes" && scope.has_writing_client();
        if at_end > at_first && !is_scripted && bound != UNBOUNDED_BUDGET {
            // Raise the bound by what the trace has spent. A scope that starts with, say, an elected leader may
            // have spent more than its bound in its first state: then start from that amount.
            let wanted = u16::from(bound.max(at_first)) + u16::from(at_end - at_first);
            // A sandbox's budgets are close to the limits of any scope, so they rise only as far as they can.
            let values = (bound.into()..=wanted).rev();
            let mut texts = values.map(|value| format!("{key}={value}"));
            raised.extend(texts.find(|text| !scope.sandbox || scopes::with(scope, text).is_ok()));
        }
    }
    // In a sandbox, the player's writes have the numbers that follow the script's.
    raised.extend(longer_script(&scope, end).filter(|_| !scope.sandbox));
    // The trace may have steps that a reduction leaves out.
    if !original.scope.drop_dead_messages {
        raised.push("drop_dead_messages=false".to_owned());
    }
    if !original.scope.skip_no_op_deliveries {
        raised.push("skip_no_op_deliveries=false".to_owned());
    }
    let larger = scopes::with(scope, &raised.join(",")).map_err(|error| {
        format!("with what the trace has spent, the budgets are too large: {error}. Lower them with --with")
    })?;
    // Allow one more epoch if the trace needs it. An election timeout is enabled only while an epoch is left
    // in the budget, but a failed pre-vote spends none, so the count above misses it.
    let one_more = scopes::with(larger, &format!("epochs={}", larger.epochs + 1));
    let replay_in = |scope: Scope| set_prefix(&mut Cluster::new(scope, rules), &trace.steps).map(|()| scope);
    // A client that writes sends all its linearizable reads first, so more of them may displace a session read.
    let same_reads = scopes::with(larger, &format!("reads={}", scope.reads));
    let mut others = [one_more, same_reads].into_iter().flatten();
    let retry = |step| others.find_map(|scope| replay_in(scope).ok()).ok_or(step);
    replay_in(larger).or_else(retry).map_err(|step| {
        format!(
            "step {step} of the trace (“{}”) is not possible in the scope {}, or not under these rules. \
             The trace is of the scope `{}`, and its mutant is {}: search that scope, and change its \
             budgets with --with. \
             The trace of an earlier release may need today's words for its messages",
            trace.steps[step - 1],
            scope.name,
            trace.scope,
            trace.mutant.as_deref().unwrap_or("none")
        )
    })
}

/// The `client` bound for a search from `end`: the requests that the client actor has sent, and then its
/// whole script again. A client writes before it reads, so a client that has already read gets only more
/// reads.
fn longer_script(scope: &Scope, end: &State) -> Option<String> {
    let script = scope.client?;
    let client = end.client()?;
    let own = end.history.levels.iter().skip(scope.first_client_write().into());
    let sent = own.take(client.sent_writes());
    let has_asked_leader = end.history.client_history.as_ref().is_some_and(|it| it.reads > 0);
    let more = if client.sent_reads == 0 && !has_asked_leader {
        script.writes
    } else {
        &[]
    };
    let writes = joined(sent.chain(more), ",");
    let sent_reads: u16 = end.clients().map(|client| u16::from(client.sent_reads)).sum();
    let reads = sent_reads + u16::from(script.reads);
    Some(format!("client={{writes=[{writes}],reads={reads}}}"))
}

/// Makes every path of `cluster` begin with `steps`. Up to 0.7.0, a duplicating network also repeated a
/// client's write. If `steps` need that, the search keeps that network, and so ends only at a limit or a
/// result.
///
/// # Errors
/// The number of a step that is not possible.
pub(super) fn set_prefix(cluster: &mut Cluster, steps: &[Action]) -> Result<(), usize> {
    cluster.prefix = steps_to_follow(cluster, steps).or_else(|step| {
        cluster.release.repeats_writes = true;
        steps_to_follow(cluster, steps).map_err(|_| step)
    })?;
    Ok(())
}

/// The steps that `cluster` takes to follow `steps`. The cluster may keep outdated messages that the scope of
/// `steps` has dropped. On an ordered network those block later messages, so the result delivers them first.
///
/// # Errors
/// The number of a step that is not possible.
pub(crate) fn steps_to_follow(cluster: &Cluster, steps: &[Action]) -> Result<Vec<Action>, usize> {
    let mut state = cluster.initial();
    let mut taken = Vec::new();
    for (number, wanted) in (1_usize..).zip(steps) {
        loop {
            let (action, next) = step_towards(cluster, &state, wanted).ok_or(number)?;
            let is_wanted = action == *wanted;
            state = next;
            taken.push(action);
            if is_wanted {
                break;
            }
        }
    }
    Ok(taken)
}

/// Takes the step `wanted`. If that is not enabled, delivers the message ahead of it on its connection,
/// provided that this changes no replica and only removes a message.
fn step_towards(cluster: &Cluster, state: &State, wanted: &Action) -> Option<(Action, State)> {
    let mut enabled = Vec::new();
    cluster.enabled(state, &mut enabled);
    if enabled.contains(wanted) {
        return Some((wanted.clone(), cluster.perform(state, wanted)?.state));
    }
    let connection = |action: &Action| match action {
        Action::Deliver { from, to, .. } => Some((*from, *to)),
        _ => None,
    };
    let needed = connection(wanted)?;
    let ahead = enabled
        .into_iter()
        .find(|action| connection(action) == Some(needed))?;
    let next = cluster.perform(state, &ahead)?.state;
    let is_shorter = next.network().envelopes().len() < state.network().envelopes().len();
    (is_shorter && next.all().eq(state.all())).then_some((ahead, next))
}
