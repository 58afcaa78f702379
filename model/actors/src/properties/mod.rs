//! What must hold in every state, one property a file.
//!
//! | file | what it holds |
//! |---|---|
//! | `steps.rs` | properties of steps, and how a search of states sees them |
//! | `cached.rs` | the properties that a search need not evaluate in every state |
//! | `listed.rs` | the properties as Stateright sees them |
//! | `oracle.rs` | a second, naive implementation of applying a log, to compare the protocol's with |
//! | `queries.rs` | what properties and witnesses ask of a state |
//! | `wrong_value.rs` | what a reader notices of a violation |
//! | `subjects.rs` | what each property is about: without it, the property is not exercised |
//! | `witnesses/` | what must happen somewhere, so that no property holds only because nothing happens |

mod applied_as_specified;
mod cached;
mod client_reads_its_writes;
mod compaction_keeps_epoch_history;
mod connected_leader_stays;
mod deposed_never_acknowledges;
mod dismissed_stays_out;
mod durable_index_synced;
mod election_safety;
mod exactly_once;
mod forgotten_promises_never_count;
mod founded_once;
mod groups_never_decide_apart;
mod leader_acks_bounded;
mod leader_acks_durable;
mod leader_completeness;
mod learner_is_promoted;
mod learner_never_campaigns;
mod learner_never_counted;
mod learner_never_votes;
mod level_status_correct;
mod life_ids_unique;
mod linearizable;
pub mod listed;
mod log_matching;
mod log_time_monotonic;
mod lost_writes_quarantined;
mod monotonic_reads;
mod moving_loses_nothing;
mod no_absence_hides_a_value;
mod no_early_expiry;
mod no_false_duplicate;
mod no_needless_rebuild;
mod no_overdue_key_served;
mod no_silent_loss;
mod no_valid_message_refused;
mod no_write_during_transfer;
mod one_expiry_at_a_time;
mod only_a_leader_transfers;
pub mod oracle;
mod pre_vote_predicts_vote;
mod publication_monotonic;
mod queries;
mod quorum_acks_durable;
mod read_your_writes;
mod refusals_change_nothing;
mod reported_fates_correct;
mod sick_leader_steps_down;
mod stale_reads_report_lag;
mod state_machine_safety;
mod steps;
pub mod steps_refine;
pub mod subjects;
mod tokens_always_merge;
mod transaction_outcomes_final;
mod transfer_target_caught_up;
pub mod witnesses;
mod wrong_value;

use crate::cluster::Cluster;
use crate::cluster::state::State;
pub(crate) use forgotten_promises_never_count::lacks_claim;
pub use no_overdue_key_served::requests_on_overdue_keys;
pub use queries::entry_at;
pub(crate) use queries::is_recovering;
pub use queries::{holds_write, is_member};
pub(crate) use steps::{may_demand_effect, violations_after};
pub use wrong_value::wrong_value;

/// An invariant: a condition that must hold in every state.
pub struct Property {
    /// The property's name.
    pub name: &'static str,
    /// What the property says, in full sentences.
    pub description: &'static str,
    /// The paper or the principle that the property comes from.
    pub source: &'static str,
    /// Explains a violation in one sentence that names replicas and entries, without its full stop. Returns
    /// `None` if the property holds.
    pub why: fn(&Cluster, &State) -> Option<String>,
}

impl Property {
    /// Whether the property holds in a state.
    pub fn holds(&self, cluster: &Cluster, state: &State) -> bool {
        (self.why)(cluster, state).is_none()
    }
}

/// Every property.
pub const ALL: &[Property] = &[
    election_safety::PROPERTY,
    log_matching::PROPERTY,
    leader_completeness::PROPERTY,
    state_machine_safety::PROPERTY,
    quorum_acks_durable::PROPERTY,
    leader_acks_durable::PROPERTY,
    leader_acks_bounded::PROPERTY,
    no_silent_loss::PROPERTY,
    read_your_writes::PROPERTY,
    monotonic_reads::PROPERTY,
    client_reads_its_writes::PROPERTY,
    linearizable::PROPERTY,
    stale_reads_report_lag::PROPERTY,
    no_valid_message_refused::PROPERTY,
    connected_leader_stays::PROPERTY,
    compaction_keeps_epoch_history::PROPERTY,
    applied_as_specified::PROPERTY,
    transaction_outcomes_final::PROPERTY,
    exactly_once::PROPERTY,
    reported_fates_correct::PROPERTY,
    level_status_correct::PROPERTY,
    lost_writes_quarantined::PROPERTY,
    learner_never_campaigns::PROPERTY,
    log_time_monotonic::PROPERTY,
    one_expiry_at_a_time::PROPERTY,
    // One for each of `steps::ALL`.
    Property::of_step::<0>(),
    Property::of_step::<1>(),
    Property::of_step::<2>(),
    Property::of_step::<3>(),
    Property::of_step::<4>(),
    Property::of_step::<5>(),
    Property::of_step::<6>(),
    Property::of_step::<7>(),
    Property::of_step::<8>(),
    Property::of_step::<9>(),
    Property::of_step::<10>(),
    Property::of_step::<11>(),
    Property::of_step::<12>(),
    Property::of_step::<13>(),
    Property::of_step::<14>(),
    Property::of_step::<15>(),
    groups_never_decide_apart::PROPERTY,
    moving_loses_nothing::PROPERTY,
    life_ids_unique::PROPERTY,
    founded_once::PROPERTY,
    steps_refine::PROPERTY,
    durable_index_synced::PROPERTY,
    tokens_always_merge::PROPERTY,
    no_overdue_key_served::PROPERTY,
    no_absence_hides_a_value::PROPERTY,
];

const _: () = assert!(
    ALL.len() < 64,
    "sets of properties are a `u64`, whose highest bit is taken"
);

/// The bit for a state that a watcher has flagged, because it violates a user's expression.
const FLAGGED_BIT: u64 = 1 << 63;

/// The properties that `state` violates, as bits in the order of [`ALL`].
pub fn violated(cluster: &Cluster, state: &State) -> u64 {
    let bit = |index: usize| u64::from(!ALL[index].holds(cluster, state)) << index;
    if cluster.property_cache.contains(state.property_digest) {
        return cached::UNCACHED.iter().copied().map(bit).sum();
    }
    let violated = (0..ALL.len()).map(bit).sum();
    if violated == 0 {
        cluster.property_cache.insert(state.property_digest);
    }
    violated
}

/// As [`violated`], and also records the violations and the state's witnesses in `cluster`. The highest bit
/// is set for a flagged state.
pub fn observe(cluster: &Cluster, state: &State) -> u64 {
    let violated = violated(cluster, state);
    cluster.observed.violated.set_where(violated.into(), |_| true);
    witnesses::observe_state(cluster, state);
    if state.is_flagged() {
        violated | FLAGGED_BIT
    } else {
        violated
    }
}

/// Why these properties are violated, a sentence for each.
pub fn reasons(cluster: &Cluster, state: &State, violated: u64) -> Vec<String> {
    let is_violated = |(place, _): &(usize, &Property)| violated >> place & 1 == 1;
    let reason = |(_, property): (usize, &Property)| {
        let why = (property.why)(cluster, state)?;
        Some(format!("“{}” is violated: {why}.", property.name))
    };
    ALL.iter()
        .enumerate()
        .filter(is_violated)
        .filter_map(reason)
        .collect()
}

/// The bits of the properties with these names.
pub fn bits(names: &[&str]) -> u64 {
    let named = (0..ALL.len()).filter(|place| names.contains(&ALL[*place].name));
    named.map(|place| 1 << place).sum()
}

/// The names of the properties whose bits are set.
pub fn names(bits: u64) -> Vec<&'static str> {
    let is_set = |(place, _): &(usize, &Property)| bits >> place & 1 == 1;
    ALL.iter()
        .enumerate()
        .filter(is_set)
        .map(|(_, property)| property.name)
        .collect()
}
