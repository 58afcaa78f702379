//! A caller: sends one random request after the other, in a session that it may hand over at any time.

use super::call::call;
use super::requests::partitions;
use crate::history::{Answer, History, Request};
use katakv_client::client::{AckLevel, Bytes, Client, Cursor, EntryId, Error, Partition, Session};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The longest wait of a caller that is in a hurry. The other callers wait for as long as the client does.
const SHORT_TIMEOUT_MS_MAX: u64 = 50;
pub(super) const NO_TIMEOUT: Duration = Duration::from_secs(3600);

/// How long after the faults every partition has a leader.
const RECOVERY_TIME: Duration = Duration::from_secs(2);
/// How many times a client asks the leader of each partition after that recovery. Any one request may still
/// find a new leader.
const READS_PER_LEADER: u32 = 3;

/// Which requests a client prefers.
#[derive(Clone, Copy, PartialEq)]
pub enum Mix {
    Even,
    /// The client only writes, so no read resolves a session's unconfirmed writes.
    OnlyWrites,
    Deletes,
    Scans,
    LargeValues,
}

#[derive(Clone, Copy)]
pub struct Habits {
    pub levels: &'static [AckLevel],
    pub mix: Mix,
    /// The longest pause between two requests.
    pub pause_ms_max: u64,
}

impl Habits {
    pub const USUAL: Habits = Habits {
        levels: &[AckLevel::Leader, AckLevel::Quorum, AckLevel::All],
        mix: Mix::Even,
        pause_ms_max: 800,
    };
}

/// Runs client `number` until `until`. `connect` creates a new client of the nodes or of a router. If that
/// client knows the leader, a linearizable read takes at most `read_takes`.
///
/// Dropping this future simulates a crash of the client. The history then shows its open requests as
/// unanswered.
pub async fn run_client(
    number: u32,
    connect: impl Fn() -> Client,
    read_takes: Duration,
    habits: Habits,
    mut rng: StdRng,
    history: &History,
    until: Instant,
) {
    let client = connect();
    let mut caller = |place: &str| Caller {
        number,
        name: format!("c{number}{place}"),
        connect: &connect,
        client: client.clone(),
        rng: StdRng::seed_from_u64(rng.random()),
        habits,
        history,
        session: (history.new_session(), Session::default()),
        versions: BTreeMap::new(),
        last_write: None,
        cursor: None,
        values: 0,
    };
    let a = caller("a");
    let b = caller("b");
    tokio::join!(biased; a.run(until), b.run(until));
    ask_leaders(number, &client, read_takes, history).await;
}

/// Records reads that show whether the client remembers the leaders, which it can find once the faults are
/// over.
async fn ask_leaders(number: u32, client: &Client, within: Duration, history: &History) {
    sleep(RECOVERY_TIME).await;
    for partition in (0..READS_PER_LEADER).flat_map(|_| partitions()) {
        let session = &mut Session::default();
        let request = Request::AskLeader { partition, within };
        let answer = call(client, session, request.clone());
        let of = (number, history.new_session());
        history.record(of, request, NO_TIMEOUT, answer).await;
    }
}

pub struct Caller<'a, C> {
    number: u32,
    /// The caller's unique name, with which each of its values begins.
    pub(super) name: String,
    connect: &'a C,
    client: Client,
    pub(super) rng: StdRng,
    pub(super) habits: Habits,
    history: &'a History,
    session: (u32, Session),
    /// The version of each key that this caller has seen last.
    pub(super) versions: BTreeMap<Bytes, Option<EntryId>>,
    pub(super) last_write: Option<(Partition, EntryId)>,
    pub(super) cursor: Option<Cursor>,
    pub(super) values: u64,
}

impl<C: Fn() -> Client> Caller<'_, C> {
    async fn run(mut self, until: Instant) {
        while Instant::now() < until && !self.history.is_closed() {
            let pause_ms = self.rng.random_range(0..self.habits.pause_ms_max);
            sleep(Duration::from_millis(pause_ms)).await;
            match self.rng.random_range(0..20) {
                0 => self.exchange_session(),
                1 => self.merge_session().await,
                _ => self.send_request().await,
            }
        }
        self.history.leave_session(self.session.0, &self.session.1);
    }

    /// Leaves the caller's session, and continues one that any caller has left, perhaps the same one.
    fn exchange_session(&mut self) {
        self.history.leave_session(self.session.0, &self.session.1);
        let taken = self
            .history
            .take_session(|sessions| self.rng.random_range(0..sessions));
        self.session = taken.expect("there is at least its own");
    }

    /// Merges another session into the caller's. The merge is refused if the two have too many unconfirmed
    /// writes.
    async fn merge_session(&mut self) {
        let taken = self
            .history
            .take_session(|sessions| self.rng.random_range(0..sessions));
        if let Some((other, seen)) = taken {
            let token = seen.to_string();
            self.history.leave_session(other, &seen);
            self.send(Request::Merge { other, token }, NO_TIMEOUT).await;
        }
    }

    async fn send_request(&mut self) {
        let request = self.choose();
        let timeout = match self.rng.random_ratio(1, 15) {
            true => Duration::from_millis(self.rng.random_range(0..SHORT_TIMEOUT_MS_MAX)),
            false => NO_TIMEOUT,
        };
        self.send(request, timeout).await;
    }

    async fn send(&mut self, request: Request, timeout: Duration) {
        let of = (self.number, self.session.0);
        let answer = call(&self.client, &mut self.session.1, request.clone());
        match self.history.record(of, request.clone(), timeout, answer).await {
            Some(Ok(answer)) => self.remember_answer(&request, answer),
            Some(Err(Error::Lost { partition, range })) => self.session.1.forget(partition, &range),
            Some(Err(Error::Conflict { .. })) => self.versions.clear(),
            Some(Err(_)) => {}
            // The caller gave up. Act as if its client had crashed, and another client continued the session.
            None => self.client = (self.connect)(),
        }
    }

    /// Remembers what later requests depend on.
    fn remember_answer(&mut self, request: &Request, answer: Answer) {
        match (request, answer) {
            (Request::Write { transaction, .. }, Answer::Written(written)) => {
                for op in &transaction.ops {
                    self.versions.insert(op.key().clone(), Some(written.at));
                    self.last_write = Some((Partition::of_key(op.key()), written.at));
                }
            }
            (Request::Get { key, .. }, Answer::Value(got)) => {
                self.versions.insert(key.clone(), got.version);
            }
            (_, Answer::Page(page)) => self.cursor = page.next,
            (_, Answer::Confirmed(lost)) => {
                for (partition, range) in lost {
                    self.session.1.forget(partition, &range);
                }
            }
            _ => {}
        }
    }
}
