//! The properties that opt in to the search's cache.
//!
//! Most states differ from an earlier one only in the network, the router, or the spent budgets. A property that
//! reads none of these has the same verdict in both states, so a search evaluates it only once. Every property
//! that is not listed here is evaluated in every state.

use super::{ALL, steps};
use std::sync::LazyLock;

macro_rules! cached {
    ($($module:ident,)*) => {
        const NAMES: &[&str] = &[$(super::$module::PROPERTY.name),*];
        #[cfg(test)]
        const MODULES: &[&str] = &[$(stringify!($module)),*];
    };
}

cached! {
    applied_as_specified,
    client_reads_its_writes,
    compaction_keeps_epoch_history,
    connected_leader_stays,
    durable_index_synced,
    election_safety,
    exactly_once,
    founded_once,
    groups_never_decide_apart,
    leader_acks_bounded,
    leader_acks_durable,
    leader_completeness,
    learner_never_campaigns,
    level_status_correct,
    life_ids_unique,
    linearizable,
    log_matching,
    log_time_monotonic,
    lost_writes_quarantined,
    monotonic_reads,
    moving_loses_nothing,
    no_absence_hides_a_value,
    no_overdue_key_served,
    no_silent_loss,
    no_valid_message_refused,
    one_expiry_at_a_time,
    quorum_acks_durable,
    read_your_writes,
    reported_fates_correct,
    stale_reads_report_lag,
    state_machine_safety,
    steps_refine,
    tokens_always_merge,
    transaction_outcomes_final,
}

/// The indexes in [`ALL`] of the properties that the cache does not cover.
pub(super) static UNCACHED: LazyLock<Vec<usize>> = LazyLock::new(|| {
    (0..ALL.len())
        .filter(|index| !is_cached(ALL[*index].name))
        .collect()
});

/// Whether the cache covers the property `name`. It covers all step properties: they are evaluated on every
/// step, and a state only records the result, which is part of the cache's key.
fn is_cached(name: &str) -> bool {
    NAMES.contains(&name) || steps::ALL.iter().any(|property| property.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_property_is_cached_only_if_it_opts_in() {
        assert!(!is_cached("a new invariant about messages"));
        assert!(is_cached("log matching") && is_cached("a learner never votes"));
        assert!(UNCACHED.iter().all(|index| !is_cached(ALL[*index].name)));
    }

    #[test]
    fn no_cached_property_reads_what_the_key_leaves_out() {
        let budgets = "spent crashes heartbeats pre_votes compactions transfers losses ticks expiries";
        let budgets = budgets.split(' ').map(|budget| format!("history.{budget}"));
        let left_out = Vec::from_iter(budgets.chain([".network".into(), ".router".into(), ".actors".into()]));
        for module in MODULES.iter().chain(&["queries"]) {
            let file = format!("{}/src/properties/{module}.rs", env!("CARGO_MANIFEST_DIR"));
            let text = std::fs::read_to_string(file).unwrap();
            let before_tests = text.lines().take_while(|line| *line != "mod tests {");
            let code = String::from_iter(before_tests.flat_map(str::split_whitespace));
            for field in &left_out {
                assert!(
                    !code.contains(field),
                    "{module} reads `{field}`, so it cannot be in `cached!`"
                );
            }
        }
    }
}
