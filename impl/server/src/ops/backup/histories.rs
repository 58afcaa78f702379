//! Checks that data directories share one history. Two bootstraps under one cluster id have unrelated logs,
//! and the log that would win an election may belong to the empty cluster. So `recover` refuses a mixture.

use super::RecoverError;
use katakv_node::driver::{OpenError, StoppedNode, survey};
use katakv_policy::bootstrap::{Logs, Origin};
use katakv_policy::data_dir::{Condition, Flaw, Part};
use std::path::Path;

/// A data directory whose logs have entries.
struct Directory {
    /// The origin of the directory's history. `None` if its file `founding` is lost.
    origin: Option<Origin>,
    /// A description for the operator, who has to choose among the histories.
    description: String,
}

impl Directory {
    /// Describes the directory `data`. Returns `None` if the node has no entry, and so adds nothing to a
    /// backup.
    fn from_node(node: &StoppedNode, data: &Path) -> Result<Option<Directory>, OpenError> {
        let ends = node.last_entries();
        let Some(epoch) = ends.iter().map(|last| last.epoch).max() else {
            return Ok(None);
        };
        let survey = survey::of(data)?;
        let is_lost = survey.condition() == Condition::NeedsRebuild(Flaw::Lacks(Part::Bootstrap));
        let origin = Origin::at_start(survey.bootstrap, Logs::WithEntries, node.placement_checksum(), 0);
        let remark = match &origin {
            _ if is_lost => {
                "; its file `founding` is missing or damaged, so its history is unknown. If you know it, \
                give `recover` a copy of the directory with that file of another node"
            }
            Origin::Pending(_) => "; it is restored, and has never served",
            _ => "",
        };
        let entries = ends.iter().fold(0, |sum, last| last.index.0.saturating_add(sum));
        let description = format!(
            "{} ({}: {entries} entries, the last of {epoch}{remark})",
            data.display(),
            node.owner().1
        );
        Ok(Some(Directory {
            origin: (!is_lost).then_some(origin),
            description,
        }))
    }

    fn shares_history_with(&self, other: &Directory) -> bool {
        let both = self.origin.as_ref().zip(other.origin.as_ref());
        both.is_some_and(|(own, theirs)| own.shares_history_with(theirs))
    }
}

/// Fails unless the entries of all `nodes` are known to be of one history.
pub(super) fn check(nodes: &[(StoppedNode, &Path)]) -> Result<(), RecoverError> {
    let mut histories: Vec<Vec<Directory>> = Vec::new();
    for (node, data) in nodes {
        let Some(directory) = Directory::from_node(node, data)? else {
            continue;
        };
        let is_its =
            |history: &&mut Vec<Directory>| history.iter().all(|other| other.shares_history_with(&directory));
        match histories.iter_mut().find(is_its) {
            Some(history) => history.push(directory),
            None => histories.push(vec![directory]),
        }
    }
    if histories.len() <= 1 {
        return Ok(());
    }
    let describe = |history: Vec<Directory>| {
        let directories = history.into_iter().map(|directory| directory.description);
        Vec::from_iter(directories).join(", ")
    };
    Err(RecoverError::Histories(
        histories.into_iter().map(describe).collect(),
    ))
}
