//! Random walks through the model of the bootstrap, for more nodes and faults than a complete search can take.

use super::model::{Action, Cluster};
use stateright::Model;
use std::collections::BTreeSet;

impl Cluster {
    /// Takes random walks, and checks the properties with these `names`. Returns the witnesses that occur, or the first property
    /// that is violated, with its path.
    pub fn walk(
        &self,
        walks: u64,
        names: &[&str],
    ) -> Result<BTreeSet<&'static str>, (&'static str, Vec<Action>)> {
        let mut properties = self.properties();
        properties.retain(|property| names.contains(&property.name));
        let mut shown = BTreeSet::new();
        for walk in 0..walks {
            let mut path = Vec::new();
            let mut random = walk;
            let mut below = |count: usize| {
                random = random
                    .wrapping_mul(6_364_136_223_846_793_005)
                    .wrapping_add(1_442_695_040_888_963_407);
                (random >> 33) as usize % count
            };
            let mut state = self.init_states().remove(0);
            let mut sides = Vec::new();
            let pairs = self.pairs().count();
            for step in 0..24 * pairs {
                // From time to time the network splits in another way, or heals.
                if step % (4 * pairs) == 0 {
                    let count = 1 + below(2);
                    sides = self.ids().map(|_| below(count)).collect();
                }
                let mut actions = Vec::new();
                self.actions(&state, &mut actions);
                // Faults are rare, or few walks would get as far as a commit.
                let is_calm = below(pairs) >= 6;
                let drawn = below(if is_calm { 95 } else { 100 });
                actions.retain(|action| match *action {
                    Action::Tell(one, other) => {
                        drawn < 75 && sides[usize::from(one)] == sides[usize::from(other)]
                    }
                    Action::Begin(..) | Action::TimeOut(_) | Action::TellLate(..) => {
                        (75..95).contains(&drawn)
                    }
                    Action::Disconnect(..) | Action::Restart(_) => (95..97).contains(&drawn),
                    Action::Lose { .. } => drawn >= 97,
                });
                let Some(&action) = actions.get(below(actions.len().max(1))) else {
                    continue;
                };
                let next = self.next_state(&state, action);
                let Some(next) = next.filter(|next| *next != state) else {
                    continue;
                };
                state = next;
                path.push(action);
                for property in &properties {
                    match (&property.expectation, (property.condition)(self, &state)) {
                        (stateright::Expectation::Always, false) => return Err((property.name, path)),
                        (stateright::Expectation::Sometimes, true) => drop(shown.insert(property.name)),
                        _ => {}
                    }
                }
            }
        }
        Ok(shown)
    }
}
