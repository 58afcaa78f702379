mod faults;
mod libraries;
mod process;

use super::*;
use crate::commands::keyspace::KnownKey;
use katakv_core::Transaction;
use std::collections::BTreeMap;
use std::time::Duration;

/// Runs a script with the key `k`, which does not exist. Returns its answer as it is sent, and what it changes.
fn run(source: &str) -> (String, Transaction) {
    let words = ["EVAL", source, "1", "k", "7"].map(Bytes::from);
    let run = move || {
        let known = BTreeMap::from([("k".into(), KnownKey::default())]);
        let mut view = View::new(&known, false, 1_500);
        let answer = evaluate(&mut view, &words).unwrap_or_else(|stop| match stop {
            Stop::Failed(failure) => Answer::Failed(failure),
            Stop::Missing(keys) => Answer::Line(format!("needs {}", keys[0].0)),
        });
        (answer.as_sent(), view.into_transaction())
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .build()
        .unwrap();
    runtime
        .block_on(Threads::default().run(None, Duration::MAX, run))
        .unwrap()
}

#[test]
fn values_are_converted_as_in_redis() {
    for (source, answer) in [
        (
            "return {1, 2.9, 'a', true, false, nil, 5}",
            "*5 :1 :2 $1 a :1 $-1",
        ),
        ("return {KEYS[1], ARGV[1], 10 / 2 .. ''}", "*3 $1 k $1 7 $1 5"),
        ("return redis.call('set', KEYS[1], 1)", "+OK"),
        ("return redis.call('get', KEYS[1]) == false", ":1"),
        (
            "redis.call('set', 'k', 2^53) return redis.call('get', 'k')",
            "$16 9007199254740992",
        ),
        (
            "redis.call('set', 'k', 'abc') return redis.call('getrange', 'k', 1, 1)",
            "$1 b",
        ),
        ("return redis.status_reply('a\\r\\n+b')", "+a  +b"),
        ("return redis.error_reply('MINE no')", "-MINE no"),
        (
            "return redis.pcall('incrby', 'k', 'x').err",
            "$43 ERR value is not an integer or out of range",
        ),
        (
            "redis.call('incrby', 'k', 'x')",
            "-ERR value is not an integer or out of range",
        ),
        ("return redis.call('time')", "*2 $1 1 $6 500000"),
        (
            "return redis.sha1hex('')",
            "$40 da39a3ee5e6b4b0d3255bfef95601890afd80709",
        ),
        ("return {('a:12'):match('^(%a+):([0-9]+)$')}", "*2 $1 a $2 12"),
        (
            "local n = 0 for _ in ('ab,'):rep(1e4):gmatch('[^,]+') do n = n + 1 end return n",
            ":10000",
        ),
        (
            "local t = {3, 1} table.insert(t, 2) table.insert(t, 1, 4) table.sort(t) return t",
            "*4 :1 :2 :3 :4",
        ),
        ("return {xpcall(error, function() return 5 end)}", "*2 $-1 :5"),
        ("pcall(redis.call, 'get', 'other') return 1", "+needs other"),
        ("return #('a'):rep(600):match(('a?'):rep(512))", ":512"),
        (
            "redis.call('set', 'k', 19.99) return redis.call('get', 'k')",
            "$5 19.99",
        ),
        (
            "return {xpcall(function() redis.call('incrby', 'k', 'x') end,
                            function(why) return why.err:sub(1, 9) end)}",
            "*2 $-1 $9 ERR value",
        ),
        (
            "repeat until xpcall(function() redis.call('get', 'other') end, type)",
            "+needs other",
        ),
        ("error('no')", "-ERR user_script:1: no"),
    ] {
        assert_eq!(run(source).0, answer, "{source}");
    }
}

#[test]
fn a_script_has_no_files_no_modules_and_no_other_commands() {
    for name in [
        "io",
        "os",
        "require",
        "load",
        "loadstring",
        "dofile",
        "debug",
        "coroutine",
        "getfenv",
        "_G",
    ] {
        let (answer, _) = run(&format!("return {name}"));
        assert!(answer.contains("nonexistent global"), "{answer}");
    }
    for source in [
        "\x1bLua",
        "return (",
        "redis.call('flushall')",
        "redis.call('eval', '', 0)",
        "redis.call()",
        "redis.call({})",
    ] {
        assert!(run(source).0.starts_with("-ERR "), "{source}");
    }
}

#[test]
fn past_a_bound_a_script_changes_nothing_and_cannot_go_on() {
    for source in [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "xpcall(function() while true do end end, function() while true do end end)",
        "local s = 'x' while true do s = s .. s end",
        "pcall(string.rep, 'x', 2^30) return 1",
        "local s = ('x'):rep(2^22) while true do local t = s .. 'y' end",
        "while true do string.rep('', 2^30) end",
        "return ('a'):rep(99):find(('a*'):rep(20) .. 'b')",
        "return ('a'):rep(2^20):find(('a'):rep(2^19) .. 'b', 1, true)",
        "return ('a'):rep(1e6):match(('a?'):rep(1e6))",
        "redis.call('set', 'k', ('x'):rep(2^20))
         redis.call('mget', 'k', ('k'):rep(32):match(('(.)'):rep(32)))",
        "for _ in ('^' .. ('a'):rep(99)):gmatch('^' .. ('a*'):rep(20) .. 'b') do end",
        "return ('a'):rep(2^20):gsub('', ('%0'):rep(2^19))",
        "local t = {1} for _ = 1, 40 do t = {t, t} end return cjson.encode(t)",
        "table.insert({}, -2^30, 1)",
        "local t = {} t[1] = t return t",
        "local t = {1} for _ = 1, 30 do t = {t, t} end return t",
        "for n = 1, 2000 do redis.call('set', n, n) end",
        "for n = 1, 9 do redis.call('set', n, ('x'):rep(2^19)) end",
    ] {
        let (answer, transaction) = run(&format!("redis.call('set', 'k', 1) {source}"));
        assert!(
            answer.starts_with("-ERR the script was ended"),
            "{source}: {answer:.200}"
        );
        assert_eq!(transaction.ops, [], "{source}");
    }
}

/// The clock stands still, so only instructions end them.
#[tokio::test(start_paused = true)]
async fn a_request_gets_twenty_million_instructions() {
    let known = BTreeMap::new();
    for (parts, most) in [(0, 20_000_000), (4, 5_000_000)] {
        let fits = |instructions: u64| {
            let mut view = View::new(&known, false, 0);
            view.allowance = Allowance::per_part(parts);
            let source = format!("for _ = 1, {instructions} do end");
            interpreter::run(&mut view, source.as_bytes(), [&[], &[]], true).is_ok()
        };
        assert_eq!([fits(most - 200), fits(most + 200)], [true, false]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_script_that_keeps_needing_keys_looks_ahead_but_only_in_its_partition() {
    for names in ["'{a}' .. n", "n % 20 == 0 and 'b' or '{a}' .. n"] {
        let source = format!("for n = 1, 1000 do redis.call('incr', {names}) end");
        let (mut known, mut runs) = (BTreeMap::new(), 1);
        while let Err(Stop::Missing(keys)) = interpreter::run(
            &mut View::new(&known, false, 0),
            source.as_bytes(),
            [&[], &[]],
            true,
        ) {
            assert!(keys.len() == 1 || keys.iter().all(|(key, _)| key.starts_with(b"{a}")));
            known.extend(keys.into_iter().map(|(key, _)| (key, KnownKey::default())));
            runs += 1;
        }
        assert!(runs < 30, "{runs}");
    }
}

#[test]
fn calls_that_nest_without_end_are_an_error() {
    for source in [
        "local function f() return 1 + f() end f()",
        "local function f() ('x'):gsub('x', f) end f()",
    ] {
        assert!(run(source).0.starts_with("-ERR "), "{source}");
    }
}

#[test]
fn what_a_script_has_read_is_a_condition_of_its_changes() {
    let (_, transaction) =
        run("if not redis.call('get', 'k') then redis.call('set', 'k', 1) end error('late')");
    assert_eq!((transaction.conditions.len(), transaction.ops.len()), (1, 1));
}

#[test]
fn the_oldest_scripts_make_room() {
    let scripts = Scripts::default();
    let names: Vec<String> = (0..20)
        .map(|byte| scripts.insert(&vec![byte; 1 << 20].into()))
        .collect();
    assert!(scripts.get(names[0].as_bytes()).is_none());
    assert!(scripts.get(names[19].to_uppercase().as_bytes()).is_some());
}

#[test]
fn a_known_script_takes_its_room_once_and_only_as_many_leave_as_have_to() {
    let scripts = Scripts::default();
    // Four of them fill the room exactly.
    let keep = |byte| scripts.insert(&vec![byte; (4 << 20) - 200].into());
    let names = [0, 1, 2, 3, 3, 4].map(keep);
    let known = || {
        names
            .iter()
            .filter(|name| scripts.get(name.as_bytes()).is_some())
            .count()
    };
    assert_eq!(known(), 5);
    scripts.insert(&"".into());
    assert_eq!(known(), 4);
}

#[test]
fn a_script_that_is_ended_leaves_the_changes_of_earlier_commands() {
    let known = BTreeMap::new();
    let mut view = View::new(&known, false, 0);
    view.delete(&"k".into());
    let source = b"redis.call('set', 'k', 1) return ('x'):rep(2^30)";
    assert!(interpreter::run(&mut view, source, [&[], &[]], true).is_err());
    assert_eq!(
        view.into_transaction().ops,
        [katakv_core::Op::Delete { key: "k".into() }]
    );
}

#[test]
fn a_key_is_set_or_removed_only_if_its_value_compares_as_wanted() {
    for (command, expected) in [
        ("set k b ifeq a", "$1 b"),
        ("set k b ifeq c", "$1 a"),
        ("set k b ifne a", "$1 a"),
        ("set k b ifne c", "$1 b"),
        ("set k b nx", "$1 a"),
        ("set k b xx keepttl", "$1 b"),
        ("set k b ifeq a nx", "-ERR syntax error"),
        ("set k b ifeq a xx", "-ERR syntax error"),
        ("set k b xx ifeq a", "-ERR syntax error"),
        ("set k b ifeq a ifne c", "-ERR syntax error"),
        ("delex k", "$-1"),
        ("delex k ifeq a", "$-1"),
        ("delex k ifeq c", "$1 a"),
        ("delex k ifne a", "$1 a"),
        ("delex k ifne c", "$-1"),
        ("delex k ifgt c", "-ERR syntax error"),
    ] {
        let words = command.replace(' ', "', '");
        let source =
            format!("redis.call('set', 'k', 'a') redis.call('{words}') return redis.call('get', 'k')");
        assert_eq!(run(&source).0, expected, "{command}");
    }
}

/// The clock stands still, so time ends none of them.
#[tokio::test(start_paused = true)]
async fn each_bound_of_a_size_is_where_it_is_said_to_be() {
    let known = BTreeMap::from([("k".into(), KnownKey::default())]);
    let command = katakv_listener::bounds::CLIENT_FRAME_BYTES_MAX - "time".len();
    for (source, most) in [
        ("redis.pcall('time', ('x'):rep(N))", command),
        ("return ('x'):rep(N)", (4 << 20) - size_of::<Answer>()),
        ("local t = 1 for _ = 1, N do t = {t} end return t", 32),
        ("for n = 1, N do redis.call('set', n, 1) end", 1000),
        ("for n = 1, N do redis.call('set', n, ('x'):rep(4e5)) end", 2),
        (
            "for _ = 1, 3 do redis.call('set', 'k', ('x'):rep(N), 'keepttl') end",
            1 << 20,
        ),
    ] {
        let fits = |size: usize| {
            let source = source.replace('N', &size.to_string());
            interpreter::run(
                &mut View::new(&known, false, 0),
                source.as_bytes(),
                [&[], &[]],
                true,
            )
            .is_ok()
        };
        assert_eq!([fits(most), fits(most + 1)], [true, false], "{source}");
    }
}
