//! A node calls `confirms` before it gives `step` a request that relies on a key having stayed absent.
//! `confirms` depends only on one replica's state, so this property calls it for every entry after which a
//! client may have found the key absent.

use super::oracle::Oracle;
use super::queries::{entries, nodes};
use super::{Cluster, Property, State};
use katakv_core::{Absence, Log};

pub(super) const PROPERTY: Property = Property {
    name: "no absence hides a value",
    description: "A replica confirms that a key has been absent since a committed entry only if the key exists \
        after none of the later entries in its log, whether they are committed or not.",
    source: "the ABA problem; Redis's WATCH notices a key that is created and removed again",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    if cluster.scope.transactions == 0 {
        return None;
    }
    let key = cluster.key();
    nodes(state).find_map(|node| {
        let mut oracle = Oracle::default();
        let mut absent_at = Vec::new();
        for entry in entries(state, node.log(), node.log().last().index) {
            oracle.apply(entry);
            if !oracle.data.contains_key(key) {
                absent_at.extend((entry.id.index <= node.commit()).then_some(entry.id));
                continue;
            }
            let is_confirmed = |&since: &_| {
                let absences = [(key.clone(), Absence { since })].into();
                cluster.rules.confirms(node, &absences)
            };
            if let Some(since) = absent_at.drain(..).find(is_confirmed) {
                return Some(format!(
                    "{} would confirm that {key} has been absent since {since}, although its entry {} creates the key",
                    node.id(),
                    entry.id
                ));
            }
        }
        None
    })
}
