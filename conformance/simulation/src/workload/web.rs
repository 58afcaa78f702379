//! A web application: many users with a token in a cookie, and a few connections to the router's Redis port.
//!
//! A user loads pages. A page is several parallel requests with the same cookie, whose new cookies are then merged.
//! Some responses are late, so their cookies are merged several failovers later.

use super::pool::SharedConnection;
use super::redis::key_in;
use crate::history::{History, WebAction, WebAnswer, WebRequest};
use crate::plan::WEB_CLIENTS;
use katakv_client::client::{Partition, Session};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::mem;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const USERS: u32 = 12;
const PARTITIONS: u8 = 3;
const PARALLEL_MAX: usize = 3;
/// The first user pauses for up to this long between pages, the second one for twice as long, and so on.
const PAUSE: Duration = Duration::from_millis(400);

struct User {
    name: String,
    rng: StdRng,
    history: History,
    pool: [SharedConnection; 3],
    /// Whether requests use `KATAKV WITH`. Otherwise they load the cookie into the connection's session.
    has_request_tokens: bool,
    cookie: String,
    /// The keys whose writes the cookie covers.
    keys: Vec<String>,
    /// The cookies of responses that are not merged yet, each with the key that its request has created.
    unmerged: Vec<(String, Option<String>)>,
}

/// Runs application `number`. At `until` the faults are over, and each user reads all of its keys.
pub async fn run_web_application(
    number: u32,
    router: SocketAddr,
    mut rng: StdRng,
    history: &History,
    until: Instant,
) {
    // A connection's session would tell one user of another's loss. So the application without request tokens
    // writes at level `quorum`, and loses no writes.
    let has_request_tokens = number == *WEB_CLIENTS.start();
    let level = if has_request_tokens { "leader" } else { "quorum" };
    let pool = ["session", "session", "leader"].map(|reads| {
        let connection = SharedConnection::open(router);
        drop(connection.send(&format!("KATAKV LEVEL {level}; KATAKV READS {reads}")));
        connection
    });
    let mut users = JoinSet::new();
    for place in 1..=USERS {
        let user = User {
            name: format!("c{number}u{place}"),
            rng: StdRng::from_rng(&mut rng),
            history: history.clone(),
            pool: pool.clone(),
            has_request_tokens,
            cookie: Session::default().to_string(),
            keys: Vec::new(),
            unmerged: Vec::new(),
        };
        users.spawn(user.run(PAUSE * place, until));
    }
    users.join_all().await;
}

impl User {
    async fn run(mut self, pause_max: Duration, until: Instant) {
        while Instant::now() < until && !self.history.is_closed() {
            sleep(pause_max.mul_f64(self.rng.random()).min(until - Instant::now())).await;
            let page = (0..self.rng.random_range(1..=PARALLEL_MAX))
                .map(|_| self.choose())
                .collect();
            self.load_page(page).await;
            self.merge_cookies(0.7).await;
        }
        self.merge_cookies(1.0).await;
        for key in self.keys.clone() {
            // A token has two positions in a partition, so the third read cannot be LOST.
            for _ in 0..3 {
                let (answer, cookie) = self.request(WebAction::Get(key.clone()), "").await;
                self.cookie = cookie;
                if !matches!(answer, WebAnswer::Lost(_)) {
                    break;
                }
            }
        }
    }

    fn choose(&mut self) -> WebAction {
        let recent = &self.keys[self.keys.len().saturating_sub(PARALLEL_MAX)..];
        match recent.choose(&mut self.rng) {
            Some(key) if self.rng.random() => WebAction::Get(key.clone()),
            _ => {
                let partition = Partition(self.rng.random_range(0..PARTITIONS));
                let name = format!("{}.{:x}", self.name, self.rng.random::<u32>());
                WebAction::Set(key_in(partition, &name))
            }
        }
    }

    /// Sends the requests of a page at once. The first one's cookie replaces the user's, and the others wait to be merged.
    async fn load_page(&mut self, page: Vec<WebAction>) {
        let responses = Vec::from_iter(page.iter().map(|action| self.request(action.clone(), "")));
        for (place, (action, response)) in page.into_iter().zip(responses).enumerate() {
            let (answer, cookie) = response.await;
            let created = match (action, answer) {
                (WebAction::Set(key), WebAnswer::Done) => Some(key),
                _ => None,
            };
            if place == 0 {
                self.cookie = cookie;
                self.keys.extend(created);
            } else {
                self.unmerged.push((cookie, created));
            }
        }
    }

    /// Merges each waiting cookie with this probability.
    async fn merge_cookies(&mut self, probability: f64) {
        for (other, created) in mem::take(&mut self.unmerged) {
            if self.rng.random_bool(probability)
                && let (WebAnswer::Done | WebAnswer::Lost(_), merged) =
                    self.request(WebAction::Merge, &other).await
            {
                self.cookie = merged;
                self.keys.extend(created);
            } else {
                self.unmerged.push((other, created));
            }
        }
    }

    /// Sends a request now, through any connection. The future gives the answer and the new cookie.
    fn request(
        &mut self,
        action: WebAction,
        merged_cookie: &str,
    ) -> impl Future<Output = (WebAnswer, String)> + use<> {
        let command = match &action {
            WebAction::Set(key) => format!("SET {key} v"),
            WebAction::Get(key) => format!("GET {key}"),
            WebAction::Merge => format!("KATAKV SESSION {merged_cookie}"),
        };
        let cookie = self.cookie.clone();
        let connection = self.pool.choose(&mut self.rng).expect("there are three");
        let replies = connection.send(&if self.has_request_tokens {
            format!("KATAKV WITH {cookie} {command}")
        } else {
            format!("KATAKV SESSION {cookie}; {command}; KATAKV TOKEN")
        });
        let user = self.name.clone();
        let history = self.history.clone();
        let began = history.now();
        async move {
            let mut lines = replies.await.unwrap_or_else(|_| vec!["-closed".to_owned()]);
            let answer = parse_answer(&lines);
            history.record_web(WebRequest {
                user,
                began,
                ended: history.now(),
                action,
                answer: answer.clone(),
            });
            // After a failure, a connection's session may lack the cookie.
            let is_usable = !matches!(answer, WebAnswer::Failed(_));
            (answer, lines.pop().filter(|_| is_usable).unwrap_or(cookie))
        }
    }
}

fn parse_answer(lines: &[String]) -> WebAnswer {
    match lines.iter().find_map(|line| line.strip_prefix('-')) {
        Some(error) if error.starts_with("LOST") => {
            let is_named = |partition: &Partition| error.contains(&format!(" of {partition}"));
            WebAnswer::Lost(Partition::all().filter(is_named).collect())
        }
        Some(error) => WebAnswer::Failed(error.to_owned()),
        None if lines.iter().any(|line| line == "$-1") => WebAnswer::Missing,
        None => WebAnswer::Done,
    }
}
