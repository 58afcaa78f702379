//! Permutations of the replicas' ids, for the symmetry reduction.

use katakv_core::{NodeId, REPLICAS};

/// The new name of each replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Renaming([u8; REPLICAS]);

impl Renaming {
    /// Every replica keeps its name.
    pub const IDENTITY: Renaming = Renaming([0, 1, 2]);

    /// All six renamings.
    pub const ALL: [Renaming; 6] = [
        Renaming::IDENTITY,
        Renaming([0, 2, 1]),
        Renaming([1, 0, 2]),
        Renaming([1, 2, 0]),
        Renaming([2, 0, 1]),
        Renaming([2, 1, 0]),
    ];

    /// The new name of a replica. The client keeps its name.
    #[inline]
    pub fn name(self, id: NodeId) -> NodeId {
        self.0.get(usize::from(id.0)).map_or(id, |name| NodeId(*name))
    }

    /// The renaming that does `first`, then this one.
    pub fn after(self, first: Renaming) -> Renaming {
        Renaming(first.0.map(|name| self.0[usize::from(name)]))
    }

    /// The renaming that gives the old names back.
    pub fn inverse(self) -> Renaming {
        let mut old = [0; REPLICAS];
        for (id, name) in (0..).zip(self.0) {
            old[usize::from(name)] = id;
        }
        Renaming(old)
    }

    /// The renamings after which the replicas are in the order of their `signatures`.
    pub(crate) fn all_that_sort(signatures: [u64; REPLICAS]) -> impl Iterator<Item = Renaming> {
        // Use a bit mask instead of branches: signatures are random, so the processor cannot predict their
        // order.
        let sorts = |renaming: Renaming| {
            let [first, second, third] = renaming.inverse().0.map(|id| signatures[usize::from(id)]);
            u8::from(first <= second) & u8::from(second <= third)
        };
        let mut bits = Renaming::ALL
            .into_iter()
            .rfold(0, |bits, renaming| bits << 1 | sorts(renaming));
        std::iter::from_fn(move || {
            let next = *Renaming::ALL.get(bits.trailing_zeros() as usize)?;
            bits &= bits - 1;
            Some(next)
        })
    }
}
