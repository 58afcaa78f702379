//! Saves and shrinks a trace for whole servers. `katakv_simulation::replay` runs the trace.

use super::shrink::without_impossible_steps;
use katakv_model_process::terminal::ParallelProgress;
use katakv_model_search::shrink::fewer_steps;
use katakv_model_trace::Trace;
use katakv_simulation::replay::{Setup, Verdict, replay};
use serde::{Deserialize, Serialize};

const REPLAYS_MAX: usize = 60;

/// Maps each outage name that release 0.7.0 wrote into saved traces to the nearest generated outage.
#[rustfmt::skip]
const OUTAGES_OF_0_7_0: [(&str, &str); 16] = [
    ("a follower is killed twice", "kill during recovery with sessions"),
    ("a follower loses power", "power-failure during flush with sessions"),
    ("a follower loses its disk", "lost-disk during flush with sessions"),
    ("two leaders lose power in turn", "power-failure during rollback with sessions"),
    ("the leader is killed on a slow network", "kill during congestion with sessions"),
    ("a leader whose links had stalled is killed", "kill during congestion with sessions"),
    ("the leader is stopped", "stop during flush with sessions"),
    ("the leader is paused", "pause during flush with sessions"),
    ("the log of the leader hangs", "hung-disk during flush with sessions"),
    ("an idle leader is unreachable", "isolation during idleness with sessions"),
    ("two leaders are cut off in turn", "cut-from-peers during rollback with sessions"),
    ("an idle leader is cut off from its peers", "cut-from-peers during idleness with sessions"),
    ("a failover loses the writes of many sessions", "cut-from-peers during flush with many-sessions"),
    ("the replies of the leader are lost", "cut-link during flush with sessions"),
    ("a follower is cut off from its peers", "cut-from-peers during flush with sessions"),
    ("a follower is unreachable", "isolation during flush with sessions"),
];

/// A trace, and the setup of the servers that replay it. As JSON, this is a trace with one more key, so every
/// command that reads traces can open it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerTrace {
    #[serde(flatten, deserialize_with = "crate::flattened::deserialize")]
    pub trace: Trace,
    pub servers: Setup,
}

impl ServerTrace {
    /// Adds a setup without an outage to `trace`. The trace's checksum is the setup's seed.
    pub fn of(trace: Trace) -> ServerTrace {
        let seed = super::traces::checksum(&trace);
        let servers = Setup {
            seed,
            through_redis: seed.is_multiple_of(2),
            outage: None,
        };
        ServerTrace { trace, servers }
    }

    pub fn replay(&self) -> anyhow::Result<Verdict> {
        let mut setup = self.servers.clone();
        let former = OUTAGES_OF_0_7_0
            .iter()
            .find(|(name, _)| setup.outage.as_deref() == Some(name));
        if let Some((_, present)) = former {
            setup.outage = Some((*present).to_owned());
        }
        replay(&self.trace.cluster()?, &self.trace.steps, &setup)
    }

    /// Returns a shorter trace, by leaving out steps for as long as the servers still diverge.
    pub fn shrunk(&self) -> ServerTrace {
        let progress = ParallelProgress::new(REPLAYS_MAX, "replays to shrink the trace");
        let mut budget = 1..=REPLAYS_MAX;
        let mut shortest = self.clone();
        let mut diverges = |steps| {
            progress.show(budget.next()?);
            let trace = without_impossible_steps(&Trace {
                steps,
                ..self.trace.clone()
            })?;
            let mut attempt = ServerTrace {
                trace,
                ..self.clone()
            };
            let Ok(Verdict::Diverged(divergence)) = attempt.replay() else {
                return None;
            };
            attempt.trace.steps.truncate(divergence.step);
            shortest = attempt;
            Some(shortest.trace.steps.clone())
        };
        // Try the empty trace first, because many bugs show in the free run that follows the last step.
        if let Some(steps) = diverges(Vec::new()).or_else(|| diverges(self.trace.steps.clone())) {
            fewer_steps(steps, diverges);
        }
        progress.clear();
        shortest
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_simulation::replay::SkipReason;
    use std::assert_matches;
    use std::path::Path;

    /// Only the model runs the mutant, so the correct servers must differ from it.
    fn counterexample(mutant: &str) -> ServerTrace {
        let file = format!(
            "{}/../../specs/traces/mutants/{mutant}.trace",
            env!("CARGO_MANIFEST_DIR")
        );
        ServerTrace::of(Trace::read(Path::new(&file)).unwrap().remove(0))
    }

    #[test]
    fn messages_replies_state_reads_and_requests_are_compared() {
        for (mutant, expected) in [
            ("append-acknowledged-before-sync", "sends other messages"),
            ("acknowledge-before-sync", "sends other replies"),
            ("count-older-epochs", "has another state"),
            ("no-owner-check", "has another reply to `get k, seen e1:2`"),
            ("snapshot-epoch-unchecked", "has another state"),
            ("learner-votes", "sends other messages"),
            ("fallback-drops-token", "does not send the model's request"),
        ] {
            let verdict = counterexample(mutant).replay().unwrap();
            assert_matches!(&verdict, Verdict::Diverged(it) if it.to_string().contains(expected), "{mutant}: {verdict:?}");
        }
    }

    #[test]
    fn shrinking_keeps_only_the_steps_that_a_divergence_needs() {
        let text = "scope: restart\nmutant: acknowledge-before-sync\nn1 hears no leader\n\
                    a client writes at n0, to be acknowledged at level leader";
        let trace = ServerTrace::of(Trace::from_text(text).unwrap());
        let shrunk = trace.shrunk();
        assert_eq!(shrunk.trace.steps, trace.trace.steps[1..]);
        assert_eq!(shrunk.servers, trace.servers);
        assert_matches!(shrunk.replay().unwrap(), Verdict::Diverged(it) if it.step == 1);
    }

    #[test]
    fn a_trace_of_an_earlier_release_is_not_followed() {
        let text = include_str!("../../../specs/traces/saved/a-new-leader-knows-less.trace");
        let verdict = ServerTrace::of(Trace::from_text(text).unwrap()).replay().unwrap();
        assert_matches!(verdict, Verdict::NotFollowed(SkipReason::EarlierRelease));
    }

    #[test]
    fn only_its_own_steps_are_a_reason_to_skip_a_trace() {
        for scope in ["restored-late", "expiry", "move-leader"] {
            let trace = Trace::from_text(&format!("scope: {scope}\nn2 hears no leader")).unwrap();
            let verdict = ServerTrace::of(trace).replay().unwrap();
            assert_matches!(verdict, Verdict::Passed, "{scope}: {verdict:?}");
        }
    }

    #[test]
    fn a_skipped_trace_does_not_pass() {
        const WRITE: &str = "a client writes at n0, to be acknowledged at level quorum";
        const SYNC: &str = "n0 syncs its oldest unsynced record";
        const CAMPAIGN: &str = "n1 hears no leader";
        const KEEP: &str = "n0 crashes, with nothing unsynced, and restarts";
        const LOSE: &str = "n0 crashes, with nothing unsynced and nothing of its store, and restarts";
        let cases: [(&[&str], _); 8] = [
            (
                &[
                    WRITE,
                    WRITE,
                    SYNC,
                    "n0 crashes, keeping 1 of 1 unsynced records, and restarts",
                ],
                None,
            ),
            (&[LOSE, KEEP, LOSE], None),
            (&[WRITE, WRITE, WRITE, SYNC], Some(SkipReason::GroupCommit)),
            (
                &[
                    WRITE,
                    WRITE,
                    "n0 crashes, keeping 2 of 2 unsynced records, and restarts",
                ],
                Some(SkipReason::GroupCommit),
            ),
            (&[CAMPAIGN, CAMPAIGN], Some(SkipReason::StretchedTimer)),
            (&[KEEP, LOSE], Some(SkipReason::FlushedStore)),
            (&[KEEP, KEEP], None),
            (&["n0's store is synced, and its log compacted", SYNC, LOSE], None),
        ];
        for (steps, expected) in cases {
            let text = format!(
                "scope: restart with writes=3,epochs=3,crashes=3,compactions=1\n{}",
                steps.join("\n")
            );
            match (
                ServerTrace::of(Trace::from_text(&text).unwrap())
                    .replay()
                    .unwrap(),
                expected,
            ) {
                (Verdict::Passed, None) => {}
                (Verdict::NotFollowed(found), Some(expected)) if found == expected => {}
                (verdict, _) => panic!("{text}\n{verdict:?}"),
            }
        }
    }

    #[test]
    fn each_outage_of_0_7_0_stands_for_one_that_can_follow_a_trace() {
        for (former, present) in OUTAGES_OF_0_7_0 {
            let outage = katakv_simulation::outage::Outage::named(present).unwrap();
            assert!(outage.load.follows_trace(), "{former}");
        }
    }
}
