//! The faults that must not prevent a majority from making progress.

use crate::guarantees::offers::{Offers, Tolerance};
use crate::guarantees::world::World;
use crate::lines::Level;
use serde::{Deserialize, Serialize};

/// A fault that continues after all other faults have ended.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// This replica takes no step.
    Away(u8),
    /// These two of five replicas take no step.
    BothAway([u8; 2]),
    /// These two replicas do not reach each other.
    Cut([u8; 2]),
}

impl Fault {
    pub fn nodes(&self) -> &[u8] {
        match self {
            Fault::Away(node) => std::slice::from_ref(node),
            Fault::BothAway(nodes) | Fault::Cut(nodes) => nodes,
        }
    }

    /// Whether the node guarantees writes at level `quorum` in spite of this fault.
    pub fn is_tolerated(self, offers: &Offers) -> bool {
        let tolerance = match self {
            Fault::Away(_) | Fault::BothAway(_) => Tolerance::Away,
            Fault::Cut(_) => Tolerance::Cut,
        };
        offers.levels.contains(&Level::Quorum) && offers.tolerates.contains(&tolerance)
    }

    /// Whether a majority remains, whichever parts of the requested membership changes take effect. At worst
    /// the members are the permanent ones and those that are away. A cut link may cost either of its ends.
    pub fn leaves_quorum(self, world: &World) -> bool {
        let is_minority = |away: &[u8]| {
            let permanent = world.checker.permanent_members.iter();
            away.len() < permanent.filter(|node| !away.contains(node)).count()
        };
        match self {
            Fault::Cut(ends) => ends.iter().all(|end| is_minority(&[*end])),
            Fault::Away(_) | Fault::BothAway(_) => is_minority(self.nodes()),
        }
    }

    /// Whether progress can be demanded in spite of this fault.
    pub fn allows_progress(self, world: &World) -> bool {
        self.is_tolerated(&world.setup.offers) && self.leaves_quorum(world)
    }

    /// The clause that describes the `lasting` fault after the words "the faults end".
    pub fn exception_clause(lasting: Option<Fault>) -> String {
        match lasting {
            None => String::new(),
            Some(Fault::Away(node)) => format!(", except that n{node} stays away"),
            Some(Fault::BothAway([one, other])) => format!(", except that n{one} and n{other} stay away"),
            Some(Fault::Cut([one, other])) => {
                format!(", except that n{one} and n{other} cannot reach each other")
            }
        }
    }

    pub(super) fn makes_unreachable(self, node: u8) -> bool {
        !matches!(self, Fault::Cut(_)) && self.nodes().contains(&node)
    }
}
