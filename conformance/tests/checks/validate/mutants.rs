//! Recordings of wrong protocols. The replay has the same mistakes, so only a property can show what is wrong.

use super::event_logs::{EventLogs, QUESTIONS};
use super::tampered::is_message;
use katakv_core::{Effect, EntryId, Fate, Input, LostRange, Message, Outcome, Refusal, Reply, Role, Timer};
use katakv_model_actors::{Cluster, DynRules, MemNode, Mutation};
use katakv_model_mutants as mutants;
use katakv_model_ui::trace_source;
use katakv_node::event_log::Event;
use katakv_replay::traces::{Suite, sample};
use katakv_validate::{EventError, KnownFaults, ValidateError, validate_with};

/// A test for each mutant of the model: this property rejects the recording of its counterexample.
macro_rules! rejects {
    ($($mutant:ident: $property:literal,)*) => {
        $(#[test]
        fn $mutant() {
            let name = stringify!($mutant).replace('_', "-");
            assert_breaks(rejection(&name), $property);
        })*
    };
}

rejects! {
    two_votes_an_epoch: "election safety",
    vote_not_persisted: "election safety",
    vote_sent_before_sync: "election safety",
    vote_without_freshness: "leader completeness",
    early_vote_request: "no valid message is refused",
    append_without_prev_check: "log matching",
    snapshot_epoch_unchecked: "state machine safety",
    commit_on_one_copy: "quorum acknowledgements durable",
    own_copy_unsynced: "quorum acknowledgements durable",
    stale_append_truncates: "quorum acknowledgements durable",
    append_acknowledged_before_sync: "quorum acknowledgements durable",
    acknowledge_before_sync: "leader acknowledgements durable",
    leader_acks_unbounded: "leader acknowledgements bounded",
    no_token_check: "read your writes",
    stale_epoch_heard: "no valid message is refused",
    writes_during_transfer: "no write during a transfer",
    stale_timeout_now_obeyed: "only the leader transfers leadership",
    transfer_before_caught_up: "a transfer target is caught up",
    learner_votes: "a learner never votes",
    learner_acknowledges: "a learner is never counted",
    learner_confirms: "a learner is never counted",
    learner_campaigns: "a learner never campaigns",
    promoted_when_appended: "a learner is never counted",
    reads_before_barrier: "linearizable",
    reads_unapplied: "linearizable",
    answered_before_applied: "transaction outcomes are final",
    version_is_index: "transaction outcomes are final",
    partial_transaction: "applied as specified",
    retries_before_barrier: "exactly once",
    unknown_client_served: "exactly once",
    time_before_barrier: "log time is monotonic",
    expiries_pile_up: "one expiry at a time",
}

/// Why the recording of a mutant's counterexample is rejected.
fn rejection(mutant: &str) -> Option<EventError> {
    let rules = mutants::find(mutant).unwrap().rules;
    let trace = trace_source::find(mutant, None, 0).unwrap();
    // Some mistakes show only when what they have begun is committed, and others only until it is.
    [EventLogs::of, EventLogs::of_settled]
        .into_iter()
        .find_map(|event_logs| validated(&event_logs(&trace), rules))
}

/// Why nodes that run this mutant are rejected, if they are.
fn validated(event_logs: &EventLogs, mutant: &DynRules) -> Option<EventError> {
    let data_dir = tempfile::tempdir().unwrap();
    event_logs.save(data_dir.path());
    let known_faults = KnownFaults {
        mutant: Some(mutant),
        ..KnownFaults::default()
    };
    match validate_with(data_dir.path(), known_faults) {
        Ok(_) => None,
        Err(ValidateError::Rejected(rejection)) => Some(rejection.error),
        Err(error) => panic!("{error}"),
    }
}

fn assert_breaks(rejection: Option<EventError>, property: &str) {
    match rejection {
        Some(EventError::BrokenProperty(broken)) => {
            assert_eq!(broken.property.to_string(), property, "{broken}");
        }
        other => panic!("{other:?}"),
    }
}

/// The voter's disk shows all that it did before it began to record. So it is not excused: it has no copy.
#[test]
fn a_replica_that_records_only_since_a_restart_has_what_its_disk_has() {
    let mutant = "commit-on-one-copy";
    let mut event_logs = EventLogs::of_restarted(&trace_source::find(mutant, None, 0).unwrap());
    let has_voted = |events: &Vec<Event>| events.iter().any(|event| is_message(event, is_vote_request));
    let voter = event_logs.0.iter_mut().find(|starts| has_voted(&starts[0]));
    let starts = voter.unwrap();
    *starts = vec![starts.remove(1)];
    let rejection = validated(&event_logs, mutants::find(mutant).unwrap().rules);
    assert_breaks(rejection, "quorum acknowledgements durable");
}

fn is_vote_request(message: &Message) -> bool {
    matches!(message, Message::RequestVote { .. })
}

/// Answers a question wrongly.
struct Liar(fn(&mut Reply));

impl Mutation for Liar {
    fn edit_effects(&self, _: &Input, _: &MemNode, effects: &mut Vec<Effect>) {
        for effect in effects {
            if let Effect::Reply { request, reply } = effect
                && *request >= QUESTIONS
            {
                (self.0)(reply);
            }
        }
    }
}

fn value(at: EntryId) -> Reply {
    Reply::Value {
        value: None,
        version: None,
        expires_ms: None,
        at,
    }
}

/// Some trace must be rejected by this property, and no other one before.
fn rejects_wrong(wrong: &'static DynRules, expected: &str) {
    let suite = Suite::named("takeover").unwrap();
    let mut rejections = sample(suite.traces, 200).filter_map(|(_, trace)| {
        let cluster = Cluster::new(trace.cluster().unwrap().scope, wrong);
        validated(&EventLogs::under(&cluster, &trace), wrong)
    });
    assert_breaks(rejections.next(), expected);
}

/// Does more than it should, or says something else.
struct Wrong(fn(&Input, &MemNode, &mut Vec<Effect>));

impl Mutation for Wrong {
    fn edit_effects(&self, input: &Input, node: &MemNode, effects: &mut Vec<Effect>) {
        (self.0)(input, node, effects);
    }
}

#[test]
fn a_replica_that_does_something_when_it_refuses() {
    static WRONG: Wrong = Wrong(|input, node, effects| {
        if matches!(input, Input::Requests(_)) && !matches!(node.role(), Role::Leader(_)) {
            effects.push(Effect::Arm(Timer::Election));
        }
    });
    rejects_wrong(&WRONG, "refusals change nothing");
}

#[test]
fn a_wrong_fate() {
    static LIAR: Liar = Liar(|reply| {
        if let Reply::Fate { fate, .. } = reply {
            *fate = match fate {
                Fate::Committed => Fate::Truncated,
                _ => Fate::Committed,
            };
        }
    });
    rejects_wrong(&LIAR, "reported fates are correct");
}

#[test]
fn a_state_that_is_older_than_what_was_seen() {
    static LIAR: Liar = Liar(|reply| {
        if let Reply::Refused(Refusal::NotCaughtUp { applied }) = *reply {
            *reply = value(applied);
        }
    });
    rejects_wrong(&LIAR, "read your writes");
}

#[test]
fn a_committed_write_that_is_called_lost() {
    static LIAR: Liar = Liar(|reply| {
        if let Reply::Value { at, .. } = *reply {
            let (epoch, first, last) = (at.epoch, at.index, at.index);
            *reply = Reply::Lost(LostRange { epoch, first, last });
        }
    });
    rejects_wrong(&LIAR, "no silent loss");
}

#[test]
fn a_level_that_is_not_reached() {
    static LIAR: Liar = Liar(|reply| {
        if let Reply::NotYet { at, .. } = *reply {
            let (copies, outcome) = (3, Outcome::Done);
            *reply = Reply::Written { at, copies, outcome };
        }
    });
    rejects_wrong(&LIAR, "level status is correct");
}

#[test]
fn a_stale_read_that_hides_its_lag() {
    static LIAR: Liar = Liar(|reply| {
        if let Reply::StaleValue { lag, .. } = reply {
            *lag = 0;
        }
    });
    rejects_wrong(&LIAR, "stale reads report their lag");
}
