//! A differential test of `KATAKV WITH`: a Redis program gets the same replies with tokens as without.

use super::{ask, run_against};
use katakv_client::client::Session;
use katakv_simulation::SharedConnection;
use katakv_simulation::plan::FaultKind;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::net::SocketAddr;

/// `A` and `B` stand for two keys of one partition, `C` for a key of another one, and `#` for a number. A command with
/// `+` is queued, so it takes no token. One with `!` is sent by a rival on another connection, and the program then
/// reads at the leader, so that its replies do not depend on any follower's lag.
const FRAGMENTS: [&str; 16] = [
    "SET A #",
    "SET A #; GET A",
    "GET A; GET B; GET C",
    "INCR A; INCR B",
    "GETSET A #",
    "SET B # NX",
    "DEL A C; EXISTS A B C",
    "MSET A # B #; SET C #; MGET A B C",
    "DEL A; KEYS A; SET A #; KEYS A",
    "EVAL return(redis.call('incr',KEYS[1])) 1 A",
    "EVAL_RO return(redis.call('mget',KEYS[1],KEYS[2])) 2 A B",
    "MULTI; +INCR A; +GET B; EXEC",
    "MULTI; +GET A; EXEC",
    "MULTI; +SET A #; DISCARD",
    "!SET A #; WATCH A; GET A; MULTI; +INCR A; EXEC",
    "WATCH A; !SET A #; MULTI; +SET B #; EXEC; GET A",
];

/// A program on keys that end with `name`.
fn program(seed: u64, name: &str) -> Vec<String> {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut commands = Vec::new();
    for _ in 0..25 {
        let [own, other] = if rng.random() { ["a", "b"] } else { ["b", "a"] };
        for command in FRAGMENTS.choose(&mut rng).unwrap().split("; ") {
            let words = command.split(' ').map(|word| match word {
                "A" => format!("{{{own}}}1{name}"),
                "B" => format!("{{{own}}}2{name}"),
                "C" => format!("{{{other}}}1{name}"),
                "#" => rng.random_range(0..1000).to_string(),
                word => word.to_owned(),
            });
            commands.push(Vec::from_iter(words).join(" "));
        }
    }
    commands
}

/// Runs a program in pipelines of random lengths. A command gets one of three users' tokens with the probability
/// `token_share`. Returns each command with its reply, without the tokens and the names of the keys.
async fn replies(router: SocketAddr, settings: &str, seed: u64, token_share: f64) -> Vec<String> {
    let name = format!("/{seed}/{token_share}/");
    let mut rng = StdRng::seed_from_u64(!seed);
    let [connection, rival] = [router; 2].map(SharedConnection::open);
    ask(&connection, settings).await;
    let mut cookies = vec![Session::default().to_string(); 3];
    let mut replies = Vec::new();
    let mut pipeline = Vec::new();
    let mut commands = program(seed, &name).into_iter().peekable();
    while let Some(command) = commands.next() {
        if let Some(command) = command.strip_prefix('!') {
            assert_eq!(ask(&rival, command).await, "+OK");
            continue;
        }
        let has_token = !command.starts_with('+') && rng.random_bool(token_share);
        let user = has_token.then(|| rng.random_range(0..cookies.len()));
        let reply = match user {
            Some(user) => connection.send(&format!("KATAKV WITH {} {command}", cookies[user])),
            None => connection.send(command.trim_start_matches('+')),
        };
        pipeline.push((command, user, reply));
        if commands.peek().is_none_or(|next| next.starts_with('!')) || rng.random_bool(0.2) {
            for (command, user, reply) in pipeline.drain(..) {
                let mut lines = reply.await.unwrap();
                if let Some((user, cookie)) = user.zip(lines.pop_if(|last| last.starts_with("kv1:"))) {
                    cookies[user] = cookie;
                }
                replies.push(format!("{command}: {lines:?}").replace(&name, ""));
            }
        }
    }
    replies
}

#[test]
fn tokens_change_no_reply_of_a_random_program_while_a_follower_lags() {
    run_against(3, &[(FaultKind::SlowDisk, 2)], async |router| {
        let mut comparisons = tokio::task::JoinSet::new();
        for seed in 0..24_u64 {
            let choose = |bit: u64, values: [&'static str; 2]| values[(seed >> bit & 1) as usize];
            let reads = choose(0, ["session", "leader"]);
            let level = choose(1, ["quorum", "leader"]);
            let pipelines = choose(2, ["ordered", "split"]);
            let settings =
                format!("KATAKV READS {reads}; KATAKV LEVEL {level}; KATAKV PIPELINES {pipelines}");
            comparisons.spawn(async move {
                let expected = replies(router, &settings, seed, 0.0).await;
                assert!(!expected.concat().contains("\"-"), "{expected:?}");
                for token_share in [0.5, 1.0] {
                    let found = replies(router, &settings, seed, token_share).await;
                    for (found, expected) in found.iter().zip(&expected) {
                        assert_eq!(
                            found, expected,
                            "seed {seed}, token share {token_share}, {settings}"
                        );
                    }
                }
            });
        }
        comparisons.join_all().await;
    });
}
