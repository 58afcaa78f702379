//! What a script finds in its sandbox, and what it cannot leave there.

use super::*;
use crate::answer::Protocol;

/// On this thread, so that all runs of a test have the same interpreter.
pub(super) fn answer(source: &str) -> Answer {
    let known = BTreeMap::from([("k".into(), KnownKey::default())]);
    match interpreter::run(
        &mut View::new(&known, false, 0),
        source.as_bytes(),
        [&[], &[]],
        true,
    ) {
        Ok(answer) => answer,
        Err(Stop::Failed(failure)) => Answer::Failed(failure),
        Err(missing) => panic!("{missing:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn tables_stand_for_the_types_of_both_protocols() {
    for (result, old, new) in [
        ("{map = {a = 1}}", "*2 $1 a :1", "%1 $1 a :1"),
        ("{set = {a = true}}", "*1 $1 a", "~1 $1 a"),
        ("{{double = 1.5}, {double = 2}}", "*2 $3 1.5 $1 2", "*2 ,1.5 ,2"),
        ("{big_number = '1\\n2'}", "$3 1 2", "(1 2"),
        (
            "{verbatim_string = {format = 'md', string = 'a'}}",
            "$1 a",
            "=5 md :a",
        ),
        (
            "redis.setresp(3) or {true, false, redis.call('get', 'k')}",
            "*2 :1 :0",
            "*2 #t #f",
        ),
        (
            "{true, false, redis.call('mget', 'k')}",
            "*3 :1 $-1 *1 $-1",
            "*3 :1 _ *1 _",
        ),
    ] {
        let answer = answer(&format!("return {result}"));
        assert_eq!([answer.as_sent(), answer.as_sent_in(Protocol::Resp3)], [old, new]);
    }
    assert_eq!(
        answer("return {map = {a = 'bc'}}").memory_bytes(),
        3 * size_of::<Answer>() + 3
    );
}

#[tokio::test(start_paused = true)]
async fn the_libraries_give_what_those_of_redis_do() {
    for (results, expected) in [
        (
            "bit.band(6, 3), bit.bor(6, 3, 8), bit.bxor(6, 3), bit.bnot(0), bit.tobit(2^32 + 2.5)",
            "2 15 5 -1 2",
        ),
        (
            "bit.lshift(1, 33), bit.rshift(-1, 28), bit.arshift(-16, 2), bit.rol(2^31, 1), bit.ror(2, 1)",
            "2 15 -4 1 1",
        ),
        (
            "bit.tohex(bit.bswap(171)), bit.tohex(171, -3), bit.tohex(1, -2^31)",
            "ab000000 0AB 00000001",
        ),
        (
            "bit.tobit(2^53 + 2^20), bit.tobit(2^70 + 2^30), bit.tobit(-2^60 - 2^12), bit.tobit(1/0)",
            "524288 4096 32 0",
        ),
        (
            "math.randomseed(0) or math.random(1e6), math.random(1e6)",
            "170829 749902",
        ),
        (
            r#"cjson.encode(cjson.decode(' [1.5, null, {"a": "\\u00e9/"}, []]'))"#,
            r#"[1.5,null,{"a":"é\/"},{}]"#,
        ),
        (
            "select(2, pcall(cjson.decode, '[1'))",
            "Expected comma or array end but found T_END at character 3",
        ),
        ("select(2, pcall(bit.bnot)):sub(1, 12)", "bad argument"),
        ("#(' ' .. ('x'):rep(9999) .. ' '):match('^%s*(.-)%s*$')", "9999"),
        (
            "redis.call('set', 'k', 'abc').ok, redis.call('memory', 'usage', 'k', 'samples', 0)",
            "OK 4",
        ),
        ("tostring(redis.call('memory', 'usage', 'k'))", "false"),
        (
            "redis.pcall('memory', 'usage', 'k', 'samples', -1).err",
            "ERR syntax error",
        ),
        (
            "redis.pcall('memory', 'usage', 'k', 'all', 1).err",
            "ERR syntax error",
        ),
    ] {
        assert_eq!(
            answer(&format!("return table.concat({{{results}}}, ' ')")),
            Answer::text(expected),
            "{results}"
        );
    }
}

/// The clock stands still, so only instructions and memory could end these scripts.
#[tokio::test(start_paused = true)]
async fn cjson_decodes_and_encodes_the_largest_values_and_the_deepest() {
    for text in [
        "'[' .. ('1,'):rep(2^19 - 2) .. '1]'",
        r#"'[' .. ('{"a":[1]},'):rep(1e5) .. '1]'"#,
        r#"'"' .. ('\\n'):rep(2^19 - 1) .. '"'"#,
        "('['):rep(1000) .. '1' .. (']'):rep(1000)",
    ] {
        let source = format!("local text = {text} return cjson.encode(cjson.decode(text)) == text");
        assert_eq!(answer(&source), Answer::Integer(1), "{text}");
    }
    for (source, error) in [
        (
            "cjson.decode(('['):rep(1e6))",
            "structures (1001) at character 1001",
        ),
        ("local t = {} t.t = t cjson.encode(t)", "excessive nesting (1001)"),
    ] {
        assert!(answer(source).as_sent().ends_with(error), "{source}");
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_of_one_run_reaches_the_next() {
    for (first, second) in [
        ("left = 1", "not pcall(function() return left end)"),
        ("type = 1", "type ~= 1"),
        (
            "rawset(redis, 'left', 1) cjson.left, bit.left = 1, 1",
            "not (redis.left or cjson.left or bit.left)",
        ),
        (
            "string.left = 1 assert(('').left)",
            "not (('').left or string.left)",
        ),
        (
            "pcall(function() getmetatable('').__index.left = 1 end)",
            "not ('').left",
        ),
        (
            "math.randomseed(0)",
            "math.random(1e6) ~= 170829 or math.random(1e6) ~= 749902",
        ),
        ("redis.setresp(3)", "redis.call('get', 'k') == false"),
        (
            "local t = {} for n = 1, 14 do t[n] = ('x'):rep(2^20 + n) end",
            "#('y'):rep(2^23) > 0",
        ),
    ] {
        assert_eq!(answer(first), Answer::Null, "{first}");
        assert_eq!(answer(&format!("return {second}")), Answer::Integer(1), "{first}");
    }
}
