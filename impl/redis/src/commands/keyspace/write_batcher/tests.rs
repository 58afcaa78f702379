use super::*;
use crate::commands::keyspace::jobs::run;
use crate::commands::keyspace::tests::{id, jobs, known, read};
use crate::connection::tests::connect;
use katakv_core::session::Token;

type Waiting = oneshot::Receiver<(TicketResult, Box<Connection>, Deadline)>;

fn ticket(connection: &Connection, text: &str) -> (Ticket, Waiting) {
    let (jobs, (done, waiting)) = (jobs(text), oneshot::channel());
    let slot = slot_of_key(jobs[0].keys().next().unwrap());
    let (fork, deadline) = (Box::new(connection.fork()), Deadline::new());
    (
        Ticket {
            jobs,
            slot,
            fork,
            deadline,
            conflicts: 0,
            done,
        },
        waiting,
    )
}

/// That of the key `a`, with a ticket for each text.
fn batcher(texts: &[&str]) -> (WriteBatcher, Vec<Waiting>) {
    let (connection, _) = connect(None);
    let (tickets, waiting) = texts.iter().map(|text| ticket(&connection, text)).unzip();
    let name = BatcherId {
        slot: Some(slot_of_key(b"a")),
        level: connection.level,
        token: None,
    };
    let (gateway, partition) = (connection.gateway, Partition::of_key(b"a"));
    (
        WriteBatcher {
            gateway,
            partition,
            name,
            tickets,
            must_read: false,
        },
        waiting,
    )
}

fn record_write(user: &User, partition: Partition, at: EntryId) {
    let mut session = user.session();
    session.record_write(partition, at);
    user.adopt_session(partition, &session);
}

fn committed(partition: Partition, at: EntryId) -> Option<Written> {
    Some(Written {
        partition,
        at,
        uncommitted: None,
    })
}

fn prepare(jobs: &[Arc<Job>]) -> PreparedAttempt {
    let known = known(id(2, 5));
    let plan = run(jobs, &known, false, 0).unwrap();
    PreparedAttempt::new(plan, known)
}

#[tokio::test]
async fn jobs_share_a_batcher_only_with_the_same_level_and_access_token() {
    let ((mut connection, _), mut shared) = (connect(None), PartitionBatchers::default());
    let token = Some("07".repeat(32).parse().unwrap());
    shared.turn(slot_of_key(b"paused")).note_written(id(1, 1), 0, 30);
    for (text, level, token, lengths) in [
        ("SET a 1", AckLevel::Quorum, None, &[1][..]),
        ("SET b 1", AckLevel::Quorum, None, &[2]),
        ("SET a 1;INCR a", AckLevel::Quorum, None, &[2, 1]),
        ("SET {a}b 1", AckLevel::Quorum, None, &[2, 2]),
        ("INCR a", AckLevel::Quorum, token, &[2, 2, 1]),
        ("INCR a", AckLevel::Leader, None, &[2, 2, 1, 1]),
        ("SET a 1", AckLevel::Leader, None, &[2, 2, 1, 1, 1]),
        ("SET paused 1", AckLevel::Quorum, None, &[2, 2, 1, 1, 1, 1]),
    ] {
        (connection.level, connection.access_token) = (level, token);
        let before = shared.open.len();
        let is_new = shared.add_ticket(ticket(&connection, text).0, 30).is_some();
        assert_eq!(
            Vec::from_iter(shared.open.iter().map(|(_, tickets)| tickets.len())),
            lengths,
            "{text}"
        );
        assert_eq!(is_new, lengths.len() > before);
    }
}

#[tokio::test(start_paused = true)]
async fn no_job_is_written_for_a_client_that_has_left_is_late_or_has_seen_more() {
    for (seen, has_left, seconds, is_admitted) in [
        (EntryId::ZERO, false, 0, true),
        (id(2, 5), false, 4, true),
        (id(2, 6), false, 0, false),
        (id(1, 4), false, 0, false),
        (id(2, 5), true, 0, false),
        (id(2, 5), false, 5, false),
    ] {
        let (mut batcher, mut waiting) = batcher(&["GETDEL a", "INCR a"]);
        for ticket in &batcher.tickets {
            record_write(&ticket.jobs[0].user, batcher.partition, seen);
        }
        waiting.retain(|_| !has_left);
        sleep(Duration::from_secs(seconds)).await;
        assert_eq!(
            batcher.admit_plan(&prepare(&batcher.first_jobs()[..1])),
            is_admitted,
            "{seen} {has_left} {seconds}"
        );
        let shares = Vec::from_iter(
            batcher
                .tickets
                .iter()
                .map(|ticket| ticket.fork.reply_memory.len()),
        );
        assert_eq!(shares, if is_admitted { &[1, 0][..] } else { &[0] });
    }
}

#[tokio::test]
async fn each_connection_gets_its_own_answers_and_remembers_the_entry() {
    let (mut batcher, mut waiting) = batcher(&["INCR a;INCR a", "INCR a;INCR a", "INCR a"]);
    let partition = batcher.partition;
    let users = Vec::from_iter(
        batcher
            .tickets
            .iter()
            .flat_map(|it| &it.jobs)
            .map(|job| job.user.clone()),
    );
    let answers = [1, 2, 3].map(Answer::Integer).into();
    batcher.answer(answers, None, id(1, 5), committed(partition, id(2, 7)), 0);
    for (waiting, numbers) in waiting.iter_mut().zip([&[1, 2][..], &[3]]) {
        let (served, fork, _) = waiting.try_recv().unwrap();
        assert_eq!(served, Ok(numbers.iter().copied().map(Answer::Integer).collect()));
        assert_eq!(fork.positions(partition).written, [id(2, 7)]);
    }
    let tokens = Vec::from_iter(users.iter().map(|user| user.partition_state(partition).seen));
    assert_eq!(tokens[..3], [Token::new(id(2, 7), Some(id(1, 5))); 3]);
    assert_eq!(tokens[3..], [Token::default(); 2]);
    assert_eq!(batcher.tickets.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_scripts_that_wait_in_a_batcher_share_one_entry() {
    let script = "EVAL return(redis.call('incr',KEYS[1])) 1 a";
    let (mut batcher, _waiting) = batcher(&[script; 50]);
    let prepared = prepare(&batcher.first_jobs());
    assert_eq!(prepared.plan.answers.len(), 50);
    assert!(batcher.admit_plan(&prepared));
    let counts = prepared.plan.answers.iter().map(|(answer, _)| match answer {
        Answer::Integer(count) => *count,
        other => panic!("{other:?}"),
    });
    assert!(counts.is_sorted_by(|count, next| count + 1 == *next));
}

#[tokio::test]
async fn a_contended_key_holds_up_only_the_jobs_that_depend_on_it() {
    let (mut batcher, _waiting) = batcher(&["INCR a", "SET a 1", "DEL {a}b", "SET {a}b 1;DEL a"]);
    for left in [4, 1, 1] {
        batcher.note_conflict(&"a".into());
        assert_eq!(batcher.tickets.len(), left);
    }
    assert_eq!(batcher.tickets[0].jobs.len(), 2);
}

#[tokio::test]
async fn only_a_job_that_has_to_read_has_rivals() {
    for (text, has_lost, has_rival) in [
        ("DEL a", false, true),
        ("DEL a", true, true),
        ("INCR a", false, false),
        ("INCR a", true, false),
    ] {
        let ((mut batcher, _waiting), slot) = (batcher(&[text]), slot_of_key(b"a"));
        let before_ms = batcher.gateway.now_ms();
        batcher.shared().turn(slot).note_written(id(1, 2), 0, 0);
        match has_lost {
            true => batcher.note_conflict(&"a".into()),
            false => batcher.look_for_rivals(&jobs(text), &prepare(&jobs(text))),
        }
        let pauses = |now_ms| {
            batcher.shared().turn(slot).note_written(id(1, now_ms), 0, now_ms);
            batcher.shared().pause_ms(slot, now_ms) > 0
        };
        assert_eq!(
            (before_ms..=batcher.gateway.now_ms()).any(pauses),
            has_rival,
            "{text} {has_lost}"
        );
    }
}

#[tokio::test]
async fn an_attempt_reads_no_more_keys_than_a_transaction_can_have() {
    for (keys, count) in [(999, 2), (1001, 1)] {
        let (batcher, _waiting) = batcher(&[&format!("DEL{}", " a".repeat(keys)), "DEL a;DEL a"]);
        assert_eq!(batcher.first_jobs().len(), count);
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_conflict_the_others_go_on_without_a_slow_script() {
    let (mut batcher, _waiting) = batcher(&["EVAL return(7) 1 a", "DEL a"]);
    let slow = Arc::clone(&batcher.tickets[0].jobs[0]);
    slow.is_slow.store(true, Ordering::Relaxed);
    batcher.note_conflict(&"a".into());
    assert_eq!(
        prepare(&batcher.first_jobs()).plan.answers,
        [(Answer::Integer(1), 0)]
    );
    assert_eq!(prepare(std::slice::from_ref(&slow)).plan.answers.len(), 1);
    assert!(!slow.is_slow.load(Ordering::Relaxed), "this time it was fast");
}

#[tokio::test]
async fn a_slot_pauses_for_the_entries_of_others_unless_it_has_had_a_gap() {
    let ((connection, _), batchers) = (connect(None), WriteBatchers::default());
    // A break has begun.
    let (partition, slot, now_ms) = (Partition::of_key(b"a"), slot_of_key(b"a"), 480);
    for index in [5, 7] {
        batchers.note_entry(partition, id(1, index), now_ms);
    }
    let mut shared = batchers.lock_partition(partition);
    shared.turn(slot).note_arrival(0);
    assert_eq!(shared.pause_ms(slot, now_ms), 32);
    shared.add_ticket(ticket(&connection, "INCR a").0, now_ms);
    assert_eq!(shared.pause_ms(slot, now_ms), 0);
}

#[tokio::test(start_paused = true)]
async fn only_an_attempt_that_is_answered_in_time_makes_a_client_more_patient() {
    for (text, is_contended) in [("SET a 1 NO", true), ("SET a 1", false)] {
        let (mut batcher, mut waiting) = batcher(&[text]);
        batcher.attempt().await;
        assert_eq!(
            waiting[0].try_recv().unwrap().2.is_contended,
            is_contended,
            "{text}"
        );
    }
}

#[tokio::test]
async fn an_answer_without_a_value_takes_no_memory() {
    let (mut batcher, _waiting) = batcher(&["INCR a"]);
    assert!(batcher.admit_plan(&prepare(&batcher.first_jobs())));
    assert!(batcher.tickets[0].fork.reply_memory.is_empty());
}

#[tokio::test]
async fn after_large_values_were_read_in_vain_an_attempt_tries_as_many_jobs_as_did_fit() {
    let text = String::from_iter((0..8).map(|key| format!("EXPIRE {{a}}{key} 9;")));
    for (bytes, tried) in [
        (1, [8, 8, 8, 8]),
        (300_000, [8, 3, 6, 3]),
        (600_000, [8, 1, 2, 1]),
    ] {
        let (mut batcher, _waiting) = batcher(&[&text]);
        let value = read(Some(&"x".repeat(bytes)), id(1, 5));
        let attempt = |_| {
            let jobs = batcher.first_jobs();
            let keys = jobs.iter().flat_map(|job| job.keys());
            let known = BTreeMap::from_iter(keys.map(|key| (key.clone(), value.clone())));
            let plan = run(&jobs, &known, false, 0).unwrap();
            batcher.adapt_batch_size(jobs.len(), &PreparedAttempt::new(plan, known));
            jobs.len()
        };
        assert_eq!(tried.map(attempt), tried, "{bytes}");
    }
}

#[tokio::test]
async fn a_write_in_a_later_epoch_puts_the_connections_earlier_write_in_doubt() {
    let (mut batcher, _waiting) = batcher(&["SET a 1"]);
    let (partition, user) = (batcher.partition, batcher.tickets[0].jobs[0].user.clone());
    record_write(&user, partition, id(1, 5));
    batcher.answer(
        vec![Answer::OK],
        None,
        EntryId::ZERO,
        committed(partition, id(2, 5)),
        0,
    );
    assert_eq!(user.session().in_doubt(partition), Some(id(1, 5)));
}
