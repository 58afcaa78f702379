//! Which edges of the model the steps of real clusters have visited.
//!
//! A scope has few epochs, writes and messages, but a cluster in production has had many. So no state of such
//! a cluster is a state of a scope. Instead, the steps of both are mapped to [kinds of
//! transitions](transition). An edge counts as seen if production took a step of its kind. That is weaker
//! evidence than having visited the edge's state.

pub mod transition;

use katakv_core::{Correct, Effect};
use katakv_model_actors::{Cluster, Scope, State};
use katakv_model_process::text::grouped;
use katakv_model_search::edge_class::EdgeClass;
use katakv_model_search::graph::Graph;
use serde::Serialize;
use std::collections::BTreeMap;
use transition::{Cause, ReplicaStatus, TransitionKind};

/// What the table cannot compare, and why.
pub const NOT_COMPARED: [&str; 5] = [
    "session reads, fates and stale reads are no edges: the model checks them in every state",
    "routers and clients have no event log",
    "a batch with several kinds of requests is one step in production, and several in the scopes",
    "a clock that advances is not recorded: a node learns the time when keys are due",
    "a torn tail is not recorded: a crash counts by the records that it took",
];

/// How many transitions of each kind there are, by the class of the edge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransitionCounts(BTreeMap<TransitionKind, BTreeMap<EdgeClass, u64>>);

impl TransitionCounts {
    /// Adds one transition.
    pub fn add(&mut self, cause: Cause, before: ReplicaStatus, effects: &[Effect], after: ReplicaStatus) {
        let class = cause.class;
        let kind = TransitionKind::new(cause, before, effects, after);
        *self.0.entry(kind).or_default().entry(class).or_default() += 1;
    }

    pub fn merge(&mut self, other: &TransitionCounts) {
        for (kind, classes) in &other.0 {
            let sums = self.0.entry(*kind).or_default();
            for (class, times) in classes {
                *sums.entry(*class).or_default() += times;
            }
        }
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.values().flat_map(BTreeMap::values).sum()
    }

    /// Whether there is a kind that `known` does not have.
    pub fn has_more_than(&self, known: &TransitionCounts) -> bool {
        self.0.keys().any(|kind| !known.0.contains_key(kind))
    }

    /// Counts every edge of the scopes' state graphs.
    pub fn of_scopes(scopes: &[Scope]) -> TransitionCounts {
        let mut counts = TransitionCounts::default();
        for scope in scopes {
            Graph::walk(&Cluster::new(*scope, &Correct), |state, action, transition| {
                let status = |state: &State| ReplicaStatus::of(state.replica(action.node()).node());
                let (mut cause, effects) = match transition.input.as_deref() {
                    Some(input) => (Cause::of_input(input), &transition.effects[..]),
                    None => (Cause::of_crash(action), &[][..]),
                };
                cause.class = EdgeClass::of(action);
                counts.add(cause, status(state), effects, status(&transition.state));
            });
        }
        counts
    }
}

/// The coverage of one class of edges.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Row {
    pub class: String,
    pub in_model: u64,
    /// How many of the edges `replay` takes on real nodes.
    pub replayed: u64,
    /// How many of the edges are of a kind that production has seen.
    pub in_production: u64,
    /// How many kinds the edges have. The next field counts those that production has seen.
    pub kinds: u64,
    pub kinds_in_production: u64,
    /// How many steps production took. Some are of kinds that the scopes do not have.
    pub steps: u64,
    pub steps_not_in_model: u64,
    pub kinds_not_in_model: u64,
}

/// Compares the edges of `model`, some of which are `replayed`, with the steps of `production`. The last row
/// is the total.
pub fn compare(
    model: &TransitionCounts,
    replayed: &TransitionCounts,
    production: &TransitionCounts,
) -> Vec<Row> {
    let mut rows: BTreeMap<EdgeClass, Row> = BTreeMap::new();
    let mut total = Row::default();
    let mut count = |class: &EdgeClass, add: &dyn Fn(&mut Row)| {
        add(rows.entry(*class).or_default());
        add(&mut total);
    };
    for (kind, classes) in &model.0 {
        let is_seen = u64::from(production.0.contains_key(kind));
        for (class, edges) in classes {
            count(class, &|row| {
                row.in_model += edges;
                row.kinds += 1;
                row.in_production += edges * is_seen;
                row.kinds_in_production += is_seen;
            });
        }
    }
    for (class, edges) in replayed.0.values().flatten() {
        count(class, &|row| row.replayed += edges);
    }
    for (kind, classes) in &production.0 {
        let is_new = u64::from(!model.0.contains_key(kind));
        for (class, steps) in classes {
            count(class, &|row| {
                row.steps += steps;
                row.steps_not_in_model += steps * is_new;
                row.kinds_not_in_model += is_new;
            });
        }
    }
    let rows = rows.into_iter().map(|(class, row)| (class.to_string(), row));
    let named = |(class, row)| Row { class, ..row };
    rows.chain([("in all".to_owned(), total)]).map(named).collect()
}

pub fn render(rows: &[Row]) -> String {
    let heads = "edges,in model,replayed,in production,kinds,seen,steps,of other kinds";
    let mut table = tabular::Table::new("{:<}  {:>}  {:>}  {:>}  {:>}  {:>}  {:>}  {:>}");
    table.add_row(tabular::Row::from_cells(heads.split(',')));
    for row in rows {
        let counts = [
            row.in_model,
            row.replayed,
            row.in_production,
            row.kinds,
            row.kinds_in_production,
            row.steps,
            row.steps_not_in_model,
        ];
        let counts = counts.map(|count| grouped(count as usize));
        table.add_row(tabular::Row::from_cells([&row.class].into_iter().chain(&counts)));
    }
    let mut text = format!("{table}An edge is in production if a step of its kind was taken there.\n");
    for what in NOT_COMPARED {
        text += &format!("not compared: {what}\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::NodeId;
    use katakv_model_actors::scopes;

    /// As if production had taken each edge of a small scope once.
    #[test]
    fn each_edge_is_counted_once_and_seen_if_production_took_its_kind() {
        let (scope, nothing) = (scopes::find("tiny").unwrap(), TransitionCounts::default());
        let mut edges = 0;
        Graph::walk(&Cluster::new(scope, &Correct), |_, _, _| edges += 1);
        let counts = TransitionCounts::of_scopes(&[scope]);
        let total = |model, replayed, production| compare(model, replayed, production).pop().unwrap();

        let seen = total(&counts, &counts, &counts);
        assert_eq!(
            [seen.in_model, seen.replayed, seen.in_production, seen.steps],
            [edges; 4]
        );
        assert!(seen.kinds > 10 && seen.kinds_in_production == seen.kinds);
        assert_eq!((seen.steps_not_in_model, seen.kinds_not_in_model), (0, 0));
        let unseen = total(&counts, &nothing, &nothing);
        assert_eq!(
            (unseen.in_model, unseen.in_production, unseen.kinds_in_production),
            (edges, 0, 0)
        );
        let unknown = total(&nothing, &nothing, &counts);
        assert_eq!(
            (unknown.steps_not_in_model, unknown.kinds_not_in_model),
            (edges, seen.kinds)
        );

        assert!(counts.has_more_than(&nothing) && !counts.has_more_than(&counts));
        let mut twice = counts.clone();
        twice.merge(&counts);
        assert_eq!(total(&nothing, &nothing, &twice).steps, 2 * edges);
        let table = render(&compare(&counts, &counts, &counts));
        assert!(
            table.contains("in all") && table.contains("not compared"),
            "{table}"
        );
    }

    #[test]
    fn counts_have_commas() {
        let row = Row {
            in_model: 544_126,
            steps: 1_895,
            ..Row::default()
        };
        let table = render(&[row]);
        assert!(table.contains("544,126") && table.contains("1,895"), "{table}");
    }

    #[test]
    fn restarts_are_of_one_kind_if_they_have_lost_the_same() {
        let state = Cluster::new(scopes::find("tiny").unwrap(), &Correct).empty();
        let status = ReplicaStatus::of(state.replica(NodeId(0)).node());
        let restarts = [(false, false), (false, true), (true, false), (true, true)];
        let kinds = restarts.map(|(records, store)| {
            TransitionKind::new(Cause::of_restart(records, store), status, &[], status)
        });
        for (place, kind) in kinds.iter().enumerate() {
            assert_eq!(kinds.iter().position(|other| other == kind), Some(place));
        }
    }
}
