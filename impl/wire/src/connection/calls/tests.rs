use super::*;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const WITHIN: Duration = Duration::from_secs(60);

/// Begins a call whose frame is one byte, and lets it run until it waits.
async fn call(calls: &Arc<PendingCalls>, byte: u8) -> JoinHandle<Result<ClientReply, CallError>> {
    let call = tokio::spawn(calls.begin().send(vec![byte], Timeout::of(WITHIN)));
    sleep(Duration::from_millis(1)).await;
    call
}

fn answer(calls: &PendingCalls, id: u64) {
    let reply = ClientReply::GoAway;
    calls.deliver_reply(ServerFrame { id, reply }).unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_given_up_may_be_executed_only_if_it_was_sent_before() {
    let calls = Arc::default();
    let (sent, unsent) = (call(&calls, 1).await, call(&calls, 2).await);
    assert_eq!(calls.take_frames(1), [1]);
    assert!(sent.await.unwrap().unwrap_err().maybe_applied());
    assert!(!unsent.await.unwrap().unwrap_err().maybe_applied());
    assert_eq!(calls.take_frames(9), [0; 0], "the caller counts on it");
}

#[tokio::test(start_paused = true)]
async fn calls_whose_callers_have_gone_take_no_memory() {
    let calls = Arc::default();
    let both = [call(&calls, 1).await, call(&calls, 2).await];
    calls.take_frames(1);
    for call in both {
        call.abort();
        call.await.unwrap_err();
    }
    let state = calls.state.lock();
    assert_eq!((state.calls, state.sent.len(), state.unsent.len()), (0, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn when_the_connection_ends_only_a_sent_request_may_be_executed_unless_the_node_rejects_all() {
    for is_rejected in [false, true] {
        let calls = Arc::default();
        let (sent, unsent) = (call(&calls, 1).await, call(&calls, 2).await);
        calls.take_frames(1);
        assert!(calls.is_open());
        match is_rejected {
            true => calls.reject_all("ended"),
            false => calls.fail("ended"),
        }
        assert!(!calls.is_open());
        let late = call(&calls, 3).await;
        for (call, sent) in [(sent, !is_rejected), (unsent, false), (late, false)] {
            let why = "ended".to_owned();
            assert_eq!(call.await.unwrap(), Err(CallError::Broken { sent, why }));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn further_requests_wait_until_one_in_flight_is_answered() {
    let calls: Arc<PendingCalls> = Arc::default();
    let mut open = Vec::new();
    for number in 0..=IN_FLIGHT_MAX {
        assert_eq!(calls.try_begin().is_some(), number < IN_FLIGHT_MAX);
        open.push(call(&calls, number as u8).await);
    }
    assert_eq!(calls.take_frames(usize::MAX).len(), IN_FLIGHT_MAX);
    let mut writer = tokio::spawn({
        let calls = Arc::clone(&calls);
        async move { calls.wait_for_request().await }
    });
    assert!(timeout(WITHIN / 4, &mut writer).await.is_err());
    let first = *calls.state.lock().sent.keys().next().unwrap();
    answer(&calls, first);
    timeout(WITHIN / 4, writer).await.unwrap().unwrap();
    assert_eq!(calls.take_frames(usize::MAX), [IN_FLIGHT_MAX as u8]);
    assert_eq!(open.remove(0).await.unwrap(), Ok(ClientReply::GoAway));
}

#[tokio::test(start_paused = true)]
async fn the_writer_learns_whether_a_connection_is_shared() {
    let calls = Arc::default();
    for is_shared in [false, true] {
        call(&calls, 1).await;
        assert_eq!(calls.wait_for_request().await, is_shared);
    }
}

#[tokio::test(start_paused = true)]
async fn signs_of_progress_keep_a_call_waiting_until_its_whole_time_is_up() {
    let silence = WITHIN / 10;
    for (signs, ends_after, within) in [
        (0, silence, silence),
        (4, 3 * silence, silence),
        (99, WITHIN, WITHIN),
    ] {
        let calls = Arc::new(PendingCalls::beginning_at(progress::FIRST_ID));
        let (began, attempt) = (Instant::now(), Timeout::of(WITHIN).or_silence(silence));
        let server = async {
            for _ in 0..signs {
                sleep(silence / 2).await;
                calls.deliver_reply(progress::sign()).unwrap();
            }
            std::future::pending().await
        };
        let ended = tokio::select! {
            ended = calls.begin().send(vec![1], attempt) => ended,
            never = server => never,
        };
        assert_eq!(ended, Err(CallError::TimedOut { sent: false, within }));
        assert_eq!(began.elapsed(), ends_after, "by the clock of the test");
        assert_eq!(calls.has_had_sign(), signs > 0);
    }
}
