//! A learner answers stale reads. It knows of no entry that it lacks, so it claims to be up to date.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};
use katakv_core::{Bytes, Log, Reply, Store};

struct LearnerAnswersStaleReads;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "learner-answers-stale-reads",
    description: "a replica that has lost its disk answers stale reads, with a lag that it cannot know",
    source: "Ongaro's thesis, §4.2.1: a new server is caught up before it counts",
    scope: "rebuild",
    rules: &LearnerAnswersStaleReads,
    caught_by: CaughtBy::Properties(&["stale reads report their lag"]),
};

impl Mutation for LearnerAnswersStaleReads {
    fn stale_read(&self, node: &MemNode, key: &Bytes) -> Reply {
        let found = node.store().get(key);
        let (value, version) = found.map(|found| (found.value, found.version)).unzip();
        let at = node.applied();
        let leader = node.leader();
        let lag = node.log().last().index.0 - at.index.0;
        Reply::StaleValue {
            value,
            version,
            at,
            lag,
            leader,
        }
    }
}
