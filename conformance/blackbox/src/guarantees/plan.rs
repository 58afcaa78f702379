//! The settings of a search or a replay, and the functions that run it and return a verdict.

use super::finding::Finding;
use super::offers::{Offers, Setup};
use super::path::Path;
use super::search::{PathWithViolation, Search};
use super::verdict::Verdict;
use super::violation::{Guarantee, Kind};
use super::world::ask_for_offers;
use crate::process::Program;
use katakv_model_search::shard::Shard;
use serde_json::{Map, Value};
use std::path::PathBuf;
use std::time::Duration;

/// The settings of a search.
#[derive(Clone)]
pub struct Plan {
    /// The seed, which determines every step.
    pub seed: u64,
    /// The shard of the rounds that this search runs.
    pub shard: Shard,
    /// No walk begins after this time.
    pub time: Duration,
    /// No walk begins after the search has taken this many steps.
    pub steps: usize,
    /// The guarantees that are not checked.
    pub without: Vec<Guarantee>,
    /// Offers that replace the node's offers of the same names.
    pub offers: Map<String, Value>,
    /// Limits that the search keeps at one value.
    pub limits: Map<String, Value>,
    /// Whether the search goes on after a finding, and reports each different one.
    pub keeps_going: bool,
    /// Where a search saves the path of each finding at once, in case it is interrupted later.
    pub output: Option<PathBuf>,
}

/// The user has given a `--limit` or an `--offer` that is invalid for the node under test.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UsageError(String);

impl Plan {
    /// Searches for violations in `program`. Fails if the program cannot be started, or with a [`UsageError`]
    /// if the user's settings are invalid for it.
    pub fn search(&self, program: &Program) -> anyhow::Result<Verdict> {
        self.verdict(program, &self.offers, Search::run)
    }

    /// Takes the steps of a saved finding as far as they are possible, and then ends the faults.
    pub fn replay(&self, program: &Program, file: &std::path::Path) -> anyhow::Result<Verdict> {
        let saved = Path::read(file)?;
        let replaced = saved.offers.clone();
        let unlimited = Plan {
            time: Duration::MAX,
            steps: usize::MAX,
            ..self.clone()
        };
        let mut verdict =
            unlimited.verdict(program, &replaced, |search, offers| search.replay(saved, offers))?;
        verdict.replayed = Some(file.to_owned());
        Ok(verdict)
    }

    fn verdict<'a>(
        &'a self,
        program: &Program,
        replaced: &Map<String, Value>,
        run: impl FnOnce(&mut Search<'a>, &Offers) -> Result<(), PathWithViolation>,
    ) -> anyhow::Result<Verdict> {
        let mut search = Search::new(self, program);
        let mut offers = Offers::default();
        let raised = match ask_for_offers(&mut search.nodes, replaced) {
            Ok(declared) => {
                offers = declared;
                for (name, value) in &self.limits {
                    offers.pin_limit(name, value).map_err(UsageError)?;
                }
                if !offers.deterministic {
                    search.nodes.expect_nondeterminism();
                }
                run(&mut search, &offers).err()
            }
            Err(violation) if violation.kind == Kind::CannotStart => anyhow::bail!(violation.why),
            Err(violation) if violation.kind == Kind::InvalidOffer => {
                anyhow::bail!(UsageError(violation.why))
            }
            Err(violation) => Some(Box::new((
                Path::new(&Setup::plain(&offers, &self.without), Vec::new()),
                violation,
            ))),
        };
        let (mut nodes, effort, found) = search.end(raised);
        let shrinks = effort.replayed.is_none();
        let finding = |(path, violation)| Finding::new(&mut nodes, self, &offers, &path, &violation, shrinks);
        let findings = found.into_iter().map(finding).collect();
        nodes.finish();
        Ok(Verdict {
            offers,
            effort,
            replayed: None,
            findings,
        })
    }
}
