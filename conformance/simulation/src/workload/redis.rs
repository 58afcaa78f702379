//! Redis clients that behave like applications: each has a pool of connections, and sends pipelines of
//! commands, transactions and scripts through any of them. Some give up early, and close the connection.
//!
//! Every key holds a number that only grows. So each answer says where it stands among the changes of its keys.

use crate::history::{History, KeyAccess, RedisCommand, RedisOperation};
use katakv_client::client::Partition;
use katakv_machines::{STEP, TcpStream};
use rand::RngExt;
use rand::rngs::StdRng;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::time::{Instant, sleep, timeout};

/// Clients with these numbers, and those a hundred higher after each restart, are clients of Redis.
pub const REDIS_CLIENTS: std::ops::RangeInclusive<u32> = 13..=16;
const PAUSE_MS_MAX: u64 = 500;
/// The last of the clients waits for a pipeline no longer than this.
const ABANDON_AFTER_MS_MAX: u64 = 200;
/// Longer than the server tries to execute a command.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(12);
const ROUND_TRIP: Duration = STEP.saturating_mul(2);
/// The partitions of the Redis clients' keys. The other clients have no keys there.
const PARTITIONS: [Partition; 2] = [Partition(2), Partition(3)];

/// Adds one to the first key, and returns both.
const SCRIPT: &str = "local n = (redis.call('GET', KEYS[1]) or 0) + 1 redis.call('SET', KEYS[1], n) \
                      return {n, redis.call('GET', KEYS[2])}";

struct Client {
    number: u32,
    rng: StdRng,
    /// The last number that the client has `SET`, or `None` if it sets none. Only one client sets numbers,
    /// and only until an outcome is unknown.
    set: Option<i64>,
    /// The keys of an abandoned pipeline that the client has yet to read.
    abandoned: Vec<String>,
}

/// Runs client `number` until `until`, with a connection to each of `servers`.
pub async fn run_redis_client(
    number: u32,
    servers: &[SocketAddr],
    rng: StdRng,
    history: &History,
    until: Instant,
) {
    let set = (number % 100 == *REDIS_CLIENTS.start()).then_some(0);
    let mut client = Client {
        number,
        rng,
        set,
        abandoned: Vec::new(),
    };
    let mut pool: Vec<Option<BufReader<TcpStream>>> = servers.iter().map(|_| None).collect();
    loop {
        sleep(Duration::from_millis(client.rng.random_range(0..PAUSE_MS_MAX))).await;
        if Instant::now() >= until || history.is_closed() {
            return;
        }
        let place = client.rng.random_range(0..pool.len());
        let connection = match pool[place].take() {
            None => timeout(ANSWER_TIMEOUT, TcpStream::connect(servers[place]))
                .await
                .ok()
                .and_then(Result::ok)
                .map(BufReader::new),
            open => open,
        };
        if let Some(mut connection) = connection {
            let (commands, gives_up_after) = client.choose_pipeline();
            let pipeline = history.begin_pipeline(number, commands.clone());
            let sent = client.send_pipeline(&mut connection, (pipeline, &commands), gives_up_after, history);
            let is_answered = sent.await.is_some();
            client.set = client.set.filter(|_| is_answered);
            match is_answered {
                true => pool[place] = Some(connection),
                false => drop(tokio::spawn(close(
                    connection.into_inner(),
                    pipeline,
                    history.clone(),
                ))),
            }
            if !is_answered && !client.abandoned.is_empty() {
                sleep(RedisOperation::NOTICED_WITHIN).await;
            }
        }
    }
}

/// Closes the connection of an abandoned pipeline. A real closed socket answers data with a reset (RFC 1122,
/// 4.2.2.13), but the simulated one resets only if it is closed with unread data. So this waits for data
/// first. The client acts on no more answers, but the history notes those that were on their way before the
/// reset.
async fn close(mut connection: TcpStream, pipeline: usize, history: History) {
    let mut late = [0; 1024];
    if connection.shutdown().await.is_err() {
        return;
    }
    let Ok(Ok(1..)) = timeout(ANSWER_TIMEOUT, connection.peek(&mut late)).await else {
        return;
    };
    sleep(ROUND_TRIP).await;
    let bytes = connection.peek(&mut late).await.unwrap_or(0);
    let mut late = &late[..bytes];
    for (place, replies) in history.unanswered_commands(pipeline) {
        for _ in 0..replies {
            if let Some(answer) = read_reply(&mut late).await {
                history.note_answer(place, &answer);
            }
        }
    }
}

pub fn key_in(partition: Partition, name: &str) -> String {
    let tag = (0..).find(|tag: &u32| Partition::of_key(tag.to_string().as_bytes()) == partition);
    format!("r{{{}}}{name}", tag.unwrap_or_default())
}

fn single_key_command(name: &str, key: String, touch: KeyAccess) -> RedisCommand {
    let requests = vec![vec![name.to_owned(), key.clone()]];
    let touches = vec![(key, touch)];
    RedisCommand { requests, touches }
}

impl Client {
    /// Draws the next pipeline, and the time after which the client abandons it, if at all.
    fn choose_pipeline(&mut self) -> (Vec<RedisCommand>, Option<Duration>) {
        if let Some(key) = self.abandoned.pop() {
            return (vec![single_key_command("GET", key, KeyAccess::Reads)], None);
        }
        let is_hasty = self.number % 100 == *REDIS_CLIENTS.end();
        let gives_up_after =
            is_hasty.then(|| Duration::from_millis(self.rng.random_range(1..ABANDON_AFTER_MS_MAX)));
        if is_hasty && self.rng.random_bool(0.7) {
            // Use new keys, so that they show which commands are executed, and when.
            let name: u32 = self.rng.random();
            let keys = [0, 1, 2].map(|place| key_in(PARTITIONS[place % 2], &format!("{name:x}.{place}")));
            self.abandoned = vec![keys[2].clone(), keys[1].clone()];
            return (
                keys.map(|key| single_key_command("INCR", key, KeyAccess::Adds))
                    .into(),
                gives_up_after,
            );
        }
        // Some pipelines only read, and some only set, because the server has separate code paths for those.
        let kinds = [0..4, 0..4, 4..5, 0..9, 0..9][self.rng.random_range(0..5)].clone();
        let commands = (0..self.rng.random_range(1..6)).map(|_| {
            let kind = self.rng.random_range(kinds.clone());
            self.choose(kind)
        });
        (commands.collect(), gives_up_after)
    }

    /// Sends the `commands`, and records their answers. `first` is the first command's index in the history.
    /// Returns `None` if the connection is no longer usable.
    async fn send_pipeline(
        &mut self,
        connection: &mut BufReader<TcpStream>,
        (first, commands): (usize, &[RedisCommand]),
        gives_up_after: Option<Duration>,
        history: &History,
    ) -> Option<()> {
        let bytes = encode(commands.iter().flat_map(|command| &command.requests));
        let replies: Vec<usize> = commands.iter().map(|command| command.requests.len()).collect();
        timeout(ANSWER_TIMEOUT, connection.get_mut().write_all(bytes.as_bytes()))
            .await
            .ok()?
            .ok()?;
        let answers = async {
            for (number, replies) in (first..).zip(replies) {
                let mut answer = Ok(Vec::new());
                // Only the last reply of a transaction has its results.
                for _ in 0..replies {
                    answer = timeout(ANSWER_TIMEOUT, read_reply(connection)).await.ok()??;
                }
                self.set = self.set.filter(|_| answer.is_ok());
                history.end_command(number, answer);
            }
            Some(())
        };
        let Some(gives_up_after) = gives_up_after else {
            return answers.await;
        };
        let answered = timeout(gives_up_after, answers).await;
        match answered {
            Ok(_) => self.abandoned.clear(),
            Err(_) => history.abandon_pipeline(first),
        }
        answered.ok()?
    }

    fn choose(&mut self, kind: u8) -> RedisCommand {
        let partition = PARTITIONS[self.rng.random_range(0..PARTITIONS.len())];
        let key = |name: &str| key_in(partition, name);
        let [a, b] = if self.rng.random() { ["a", "b"] } else { ["b", "a"] }.map(key);
        let register = key(&format!("set{}", self.number / 100));
        let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        let both = |name| {
            vec![
                words(&["MULTI"]),
                words(&[name, &a]),
                words(&[name, &b]),
                words(&["EXEC"]),
            ]
        };
        let (requests, touches) = match (kind, &mut self.set) {
            (0, _) => (vec![words(&["GET", &a])], vec![(a, KeyAccess::Reads)]),
            (1, _) => {
                // Keys of one partition, or of both.
                let keys = if a < b {
                    [a, b]
                } else {
                    PARTITIONS.map(|it| key_in(it, "a"))
                };
                (
                    vec![words(&["MGET", &keys[0], &keys[1]])],
                    keys.map(|key| (key, KeyAccess::Reads)).into(),
                )
            }
            (2..4, _) => (
                vec![words(&["GET", &register])],
                vec![(register, KeyAccess::Reads)],
            ),
            (4, Some(set)) => {
                *set += 1;
                (
                    vec![words(&["SET", &register, &set.to_string()])],
                    vec![(register, KeyAccess::Sets(*set))],
                )
            }
            (4 | 5, _) => (vec![words(&["INCR", &a])], vec![(a, KeyAccess::Adds)]),
            (6, _) => (both("INCR"), vec![(a, KeyAccess::Adds), (b, KeyAccess::Adds)]),
            (7, _) => (both("GET"), vec![(a, KeyAccess::Reads), (b, KeyAccess::Reads)]),
            _ => (
                vec![words(&["EVAL", SCRIPT, "2", &a, &b])],
                vec![(a, KeyAccess::Adds), (b, KeyAccess::Reads)],
            ),
        };
        RedisCommand { requests, touches }
    }
}

pub fn encode<'a>(requests: impl IntoIterator<Item = &'a Vec<String>>) -> String {
    let mut bytes = String::new();
    for words in requests {
        bytes += &format!("*{}\r\n", words.len());
        bytes.extend(words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())));
    }
    bytes
}

/// The lines of a reply, without the lengths of lists and strings. `None` if the connection has ended.
pub async fn read_lines(connection: &mut (impl AsyncBufRead + Unpin)) -> Option<Vec<String>> {
    let mut lines = Vec::new();
    let mut left = 1;
    while left > 0 {
        let mut line = String::new();
        connection.read_line(&mut line).await.ok()?;
        let line = line.strip_suffix("\r\n")?;
        left -= 1;
        match line.split_at_checked(1)? {
            ("$", length) if length != "-1" => left += 1,
            ("*", count) if count != "-1" => left += count.parse::<i64>().ok()?,
            _ => lines.push(line.to_owned()),
        }
    }
    Some(lines)
}

/// The numbers in a reply, or its error. A key that does not exist is 0. `None` if the connection has ended.
async fn read_reply(connection: &mut (impl AsyncBufRead + Unpin)) -> Option<Result<Vec<i64>, String>> {
    let mut numbers = Vec::new();
    let mut error = None;
    for line in read_lines(connection).await? {
        match line.split_at_checked(1)? {
            ("+", _) => {}
            ("-", why) => error = Some(why.to_owned()),
            ("$", _) => numbers.push(0),
            _ => numbers.push(line.trim_start_matches(':').parse().ok()?),
        }
    }
    Some(error.map_or(Ok(numbers), Err))
}
