use super::*;
use crate::commands::keyspace::Known;
use katakv_core::Transaction;
use std::collections::BTreeMap;

/// Runs a script with the key `k`, which does not exist. Returns its answer as it is sent, and what it changes.
fn run(source: &str) -> (String, Transaction) {
    let words = ["EVAL", source, "1", "k", "7"].map(Bytes::from);
    let run = move || {
        let known = BTreeMap::from([("k".into(), Known::Read(None))]);
        let mut view = View::new(&known, false, 1_500);
        let answer = evaluate(&mut view, &words).unwrap_or_else(|stop| match stop {
            Stop::Failed(failure) => Answer::Failed(failure),
            Stop::Missing(keys) => Answer::Line(format!("needs {}", keys[0])),
        });
        let (mut parts, mut sent) = (answer.parts(), Vec::new());
        while parts.encode_next(Default::default(), &mut sent) {}
        (
            String::from_utf8_lossy(&sent).trim_end().replace("\r\n", " "),
            view.into_transaction(),
        )
    };
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(Scripts::default().apart(run)).unwrap()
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
        "return ('a'):rep(1e5):match(('a?'):rep(1e5))",
        "table.insert({}, -2^30, 1)",
        "local t = {} t[1] = t return t",
        "local t = {1} for _ = 1, 30 do t = {t, t} end return t",
        "for n = 1, 2000 do redis.call('set', 'k', n) end",
        "for n = 1, 9 do redis.call('set', 'k', ('x'):rep(2^19)) end",
    ] {
        let (answer, transaction) = run(&format!("redis.call('set', 'k', 1) {source}"));
        assert!(
            answer.starts_with("-ERR the script was ended"),
            "{source}: {answer:.200}"
        );
        assert_eq!(transaction.ops, [], "{source}");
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
        .map(|byte| scripts.keep(&vec![byte; 1 << 20].into()))
        .collect();
    assert!(scripts.get(names[0].as_bytes()).is_none());
    assert!(scripts.get(names[19].to_uppercase().as_bytes()).is_some());
}
