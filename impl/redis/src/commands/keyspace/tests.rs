use super::batches::first_jobs;
use super::jobs::{self, JobKind, Plan};
use super::moment::CommonStateSearch;
use super::*;
use crate::commands::{self, Run};
use crate::connection::tests::connect;
use katakv_client::client::GetResponse;
use katakv_core::{AckLevel, EntryId, Epoch, Index, NodeId, Op};
use std::assert_matches;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

pub(super) fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

fn call(text: &str) -> Call {
    let words: Vec<Bytes> = text.split(' ').map(Bytes::from).collect();
    let command = commands::find(&words).unwrap();
    let (Run::Keys(run) | Run::EachKey(run, _)) = command.run else {
        panic!("{text} is not a command on keys");
    };
    Call::new(command, run, words, &User::default())
}

/// A `;` stands between two jobs, and a `&` between the commands of a transaction.
pub(super) fn jobs(text: &str) -> Vec<Arc<Job>> {
    let job = |text: &str| match text.contains('&') {
        true => Job::transaction(
            User::default(),
            text.split_terminator('&').map(call).collect(),
            Vec::new(),
            Allowance::FULL,
            0,
        ),
        false => Job::command(call(text), 0),
    };
    text.split_terminator(';').map(job).map(Arc::new).collect()
}

/// As read `at`, `a` is 5 since e1:3 and has a deadline. There is no `b`.
pub(super) fn known(at: EntryId) -> BTreeMap<Bytes, KnownKey> {
    [("a".into(), read(Some("5"), at)), ("b".into(), read(None, at))].into()
}

pub(super) fn read(value: Option<&str>, at: EntryId) -> KnownKey {
    let response = GetResponse {
        value: value.map(Bytes::from),
        version: value.map(|_| id(1, 3)),
        expires_ms: value.map(|_| 9000),
        at,
        node: NodeId(0),
    };
    KnownKey::new(response, None)
}

fn run(text: &str) -> Result<Plan, Stop> {
    jobs::run(&jobs(text), &known(id(1, 5)), false, 1000)
}

fn shown<'a>(answers: impl IntoIterator<Item = &'a Answer>) -> String {
    Vec::from_iter(answers.into_iter().map(Answer::as_sent)).join(" ")
}

#[test]
fn each_job_has_its_own_answer_and_each_key_one_change() {
    for (text, answers, same_as, conditions) in [
        (
            "INCR a;INCR a&GET a;APPEND a 0",
            ":6 *2 :7 $1 7 :2",
            "SET a 70 KEEPTTL",
            1,
        ),
        ("SET a 1;EXPIRE a 5;INCR a", "+OK :1 :2", "SET a 2 PX 5000", 0),
        ("DEL a;INCR a;SET a 2 NO", ":1 :1 -ERR syntax error", "SET a 1", 1),
        ("SETNX b 1;SETNX b 2;SETNX a 3", ":1 :0 :0", "SET b 1", 2),
        ("SET a 1 PXAT 1000;GET a", "+OK $-1", "DEL a", 0),
    ] {
        let plan = run(text).unwrap();
        assert_eq!(shown(plan.answers.iter().map(|(answer, _)| answer)), answers);
        assert_eq!(
            plan.transaction.ops,
            run(same_as).unwrap().transaction.ops,
            "{text}"
        );
        assert_eq!(
            (plan.transaction.ops.len(), plan.transaction.conditions.len()),
            (1, conditions),
            "{text}"
        );
    }
    assert_matches!(
        run("DEL c&SETRANGE a 999999 x&SETRANGE b 999999 x&PING"),
        Err(Stop::Missing(_))
    );
    assert_eq!(
        run("SETNX c 1;GET d").unwrap_err(),
        Stop::Missing(vec![("c".into(), Detail::Outline), ("d".into(), Detail::Value)])
    );
}

#[tokio::test(start_paused = true)]
async fn an_entry_takes_the_jobs_that_fit_and_none_fails_because_of_another() {
    let (half, script) = ("x".repeat(600_000), "EVAL redis.call('set','d',('x'):rep(6e5)) 0");
    for (text, count) in [
        (format!("SET c {half};EXPIRE c 9;SET d {half};SET e 1"), 2),
        (format!("SET c {half};{script}"), 1),
        (format!("SET c {half}{half};SET c 1"), 1),
        (format!("SET c {half};").repeat(9), 7),
        ("EVAL return(('x'):rep(3e6)) 0;".repeat(3), 2),
        (
            String::from_iter((0..1001).map(|key| format!("SET {key} 1;"))),
            1000,
        ),
    ] {
        let answers = run(&text).unwrap().answers;
        assert_eq!(answers.len(), count, "{text:.40}");
        assert!(
            !answers
                .iter()
                .any(|(answer, _)| matches!(answer, Answer::Failed(_)))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn the_bounds_are_for_a_whole_transaction() {
    for script in ["for\t_=1,11e6\tdo\tend", "return(('x'):rep(3e6))"] {
        let plan = run(&format!("EVAL {script} 0&").repeat(2)).unwrap();
        assert_eq!(
            plan.answers[0].0.as_sent().matches("was ended").count(),
            1,
            "{script}"
        );
    }
    let large = "SETRANGE b 999999 x&";
    for (text, held) in [
        (format!("{large}GET b&").repeat(33), Some(33_000_000)),
        (format!("{large}GET b&").repeat(35), None),
        (format!("{large}{}", "GET b&".repeat(99)), Some(1_000_000)),
        (large.repeat(40), Some(0)),
        (format!("{large}SETRANGE a 999999 x&PING"), None),
    ] {
        assert_eq!(run(&text).ok().map(|plan| plan.answers[0].1), held, "{text:.60}");
    }
}

/// The script sets a key that exists, one that does not and one that an earlier command has set, and removes
/// one.
#[tokio::test(start_paused = true)]
async fn nobody_sees_the_changes_of_a_script_that_ends_at_a_bound() {
    let changes = "redis.call('mset','a',1,'b',1,'c',1)redis.call('del','d')";
    let before = ["SET c 7", "SET d 8"];
    let after = [
        "MGET a b c d",
        "EXISTS b",
        "STRLEN d",
        "PTTL a",
        "INCR a",
        "SETNX b 2",
        "APPEND c 0",
        "EVAL return(redis.call('incr','d')) 0",
    ];
    for ending in [
        "repeat\tuntil(false)",
        "return('x'):rep(2^30)",
        "return('x'):rep(5e6)",
        "redis.call('time',('x'):rep(3e6))",
        "return('a'):rep(1e6):match(('a?'):rep(1e6))",
    ] {
        let script = format!("EVAL {changes}{ending} 0");
        // A transaction, and jobs that share an entry. In the first, no instructions may be left for the last
        // script.
        for (separator, after) in [("&", &after[..7]), (";", &after[..])] {
            let outcome = |script: &[&str]| {
                let plan = run(&[&before, script, after].concat().join(separator)).unwrap();
                let mut answers = Vec::from_iter(plan.answers.into_iter().map(|(answer, _)| answer));
                if let [Answer::List(items)] = &answers[..] {
                    answers = items.clone();
                }
                (answers, plan.transaction.ops)
            };
            let (mut answers, ops) = outcome(&[&script]);
            let ended = answers.remove(before.len()).as_sent();
            assert!(
                ended.contains("was ended, and has changed nothing"),
                "{ending}: {ended}"
            );
            assert_eq!((answers, ops), outcome(&[]), "{ending} {separator}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_run_of_a_script_draws_the_same_numbers_and_each_script_others() {
    let draw = "EVAL return{math.random(1e9),math.random(1e9)} 0";
    let both = jobs(&format!("{draw}&{draw};{draw}"));
    let answers = || jobs::run(&both, &known(id(1, 5)), false, 0).unwrap().answers;
    let [(Answer::List(together), _), (alone, _)] = &answers()[..] else {
        panic!("{:?}", answers());
    };
    assert!(together[0] != together[1] && !together.contains(alone));
    assert_eq!(answers(), answers());
}

#[test]
fn only_a_command_that_looks_at_the_bytes_of_a_value_needs_them() {
    let mut known = known(id(1, 5));
    known.values_mut().map(KnownKey::forget_bytes).for_each(drop);
    let without_bytes = |text| jobs::run(&jobs(text), &known, false, 1000);
    let text = "EXISTS a b;TYPE a;STRLEN a;TTL a;MEMORY USAGE a;SETNX a 1;GET b;SET a 1 XX KEEPTTL;DEL a";
    assert_eq!(without_bytes(text).unwrap().answers, run(text).unwrap().answers);
    assert_eq!(
        without_bytes("DEL a").unwrap().transaction.ops,
        [Op::Delete { key: "a".into() }]
    );
    for text in ["GET a", "MGET b a", "EXPIRE a 1", "EXISTS a&INCR a"] {
        let needed = Stop::Missing(vec![("a".into(), Detail::Value)]);
        assert_eq!(without_bytes(text).unwrap_err(), needed, "{text}");
    }
}

#[test]
fn the_replicas_add_up_what_all_jobs_add_to_one_key() {
    let long = "x".repeat(64 << 10);
    for (text, same_as, answers) in [
        (
            "INCR a;INCRBY a 3&;DECR a;DECR a",
            "INCRBY a 4;DECRBY a 2",
            ":8 *1 :11 :10 :9",
        ),
        ("APPEND a x;APPEND a yz", "APPEND a xyz", ":7 :9"),
        ("INCR a;INCR b", "", ""),
        ("INCR a;APPEND a 1", "", ""),
        ("INCR a;SET a 1", "", ""),
        ("INCR a&INCR a", "", ""),
        (&format!("APPEND a {long};APPEND a x"), "", ""),
    ] {
        let ops = jobs::plan_without_reads(&jobs(text))
            .unwrap_or_default()
            .transaction
            .ops;
        let kinds = Vec::from_iter(ops.into_iter().map(JobKind::Adds));
        assert!(jobs(same_as).iter().map(|job| &job.kind).eq(&kinds), "{text:.40}");
        assert!(
            kinds.is_empty() || shown(&jobs::answers_from_total(&jobs(text), 9)) == answers,
            "{text}"
        );
    }
}

#[test]
fn a_pipeline_shares_an_entry_up_to_another_partition_or_the_read_of_another_key() {
    for (text, level, count) in [
        (
            "SET a 1;INCR {a}b;GET a;EVAL return 1 a;GET {a}c;SET a 2",
            AckLevel::Quorum,
            4,
        ),
        ("SET a 1;SET b 1;SET a 2", AckLevel::Quorum, 1),
        ("SET a 1;SET a 2;SETNX a 3", AckLevel::Leader, 2),
        ("INCR a;DEL a;SET a 2", AckLevel::Leader, 2),
    ] {
        assert_eq!(
            first_jobs(&Vec::from_iter(text.split(';').map(call)), level, 0).len(),
            count,
            "{text}"
        );
    }
}

#[test]
fn reads_are_of_one_moment_if_one_state_had_all_their_values() {
    for (absent_at, is_one) in [(2, false), (3, true), (5, true), (6, false)] {
        let mut known = known(id(1, 5));
        known.insert("b".into(), read(None, id(1, absent_at)));
        let user = Default::default();
        let moment = CommonStateSearch::new(&user, crate::Reads::Leader, tokio::time::Instant::now());
        let keys = Vec::from_iter(known.keys().cloned());
        assert_eq!(
            moment.keys_to_recheck(&keys, &known).is_empty(),
            is_one,
            "{absent_at}"
        );
    }
}

#[test]
fn what_is_seen_counts_towards_the_bounds_of_a_transaction() {
    let (known, large) = (BTreeMap::new(), "x".repeat(1 << 20));
    for (value, keys, fits) in [
        ("", 1000, true),
        ("", 1001, false),
        (&large, 1, true),
        (&large, 999, false),
    ] {
        let mut view = View::new(&known, true, 0);
        let (bytes, expires_ms) = (value.into(), None);
        view.put(&"a".into(), Value { bytes, expires_ms });
        let keys = Vec::from_iter((0..keys).map(|key| key.to_string().into()));
        assert_eq!(view.are_absent(&keys), Ok(true));
        assert_eq!(view.has_overflowed, !fits, "{}", keys.len());
    }
}

#[tokio::test(start_paused = true)]
async fn a_late_job_is_answered_and_keeps_its_memory_only_if_it_writes_nothing() {
    let ((mut connection, _), deadline) = (connect(None), Deadline::new());
    tokio::time::advance(connection.client.timeout()).await;
    let began = Instant::now();
    for (text, is_answered) in [("EVAL return('a') 0", true), ("SET a 1&GET a", false)] {
        let outcome = connection.attempt_alone(&jobs(text), false, deadline).await;
        assert_eq!(matches!(outcome, Outcome::Answered(..)), is_answered, "{text}");
        assert_eq!(connection.reply_memory.len(), 1, "{text}");
    }
    assert_eq!(Instant::now(), began, "no node was asked");
}

/// No node answers. A wrong command needs none.
#[tokio::test(start_paused = true)]
async fn the_rest_of_a_pipeline_is_left_out_only_after_a_timeout() {
    for (first, may_have_left, second) in [("SET a 1 NO", true, "-ERR"), ("SET a 1", false, "-CLUSTERDOWN")] {
        let (mut connection, _) = connect(None);
        connection.may_have_left.store(may_have_left, Ordering::Relaxed);
        let calls = [first, "SET b 1 NO"].map(call);
        let answers = connection
            .execute_in_order(&calls, Duration::MAX, batches::CallSource::Pipeline)
            .await;
        assert!(answers[1].as_sent().starts_with(second), "{first}: {answers:?}");
    }
}
