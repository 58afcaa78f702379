//! The faults that Redis and Valkey have mended in their Lua, each with what keeps it harmless here. The
//! tests try those that a script could reach.
//!
//! - CVE-2025-46817: `unpack` overflows an integer. It applies here, but the sandbox refuses such a range.
//! - Long strings whose hashes collide. It applies here, but the script ends with its second.
//! - CVE-2025-49844: the collector frees the name of a chunk under the parser. Lua has it, but a script
//!   cannot compile, and the name is a constant that stays alive.
//! - CVE-2025-46819: the lexer overflows on a long bracket. Lua has it, but a script is far too short for it.
//! - CVE-2014-5461: a call with `...` overruns the stack. The sources that we build have the fix.
//! - CVE-2024-46981: finalizers run after their state is freed. A script has no finalizers, and cannot call
//!   the collector.
//! - CVE-2022-24735, CVE-2022-24736, CVE-2025-46818: globals and metatables reach another user's script. Each
//!   run has its own globals, and cannot reach the metatables of basic types.
//! - CVE-2015-4335: compiled code is loaded. The interpreter takes only text.
//! - CVE-2021-32626: a deep answer overruns the stack. An answer has at most 32 levels.
//! - CVE-2026-23631: a full sync frees a script that yields. No script yields, and replication does not touch
//!   the interpreter.
//! - CVE-2025-67733: an error with a line break forges an answer. Line breaks become spaces.
//! - CVE-2024-31449 in `bit.tohex`, CVE-2022-24834 in `cjson`. These libraries are our own.
//! - CVE-2015-8080, CVE-2018-11218, CVE-2018-11219, CVE-2020-14147 in `struct` and `cmsgpack`. A script has
//!   neither.

use super::libraries::answer;
use super::*;

/// CVE-2025-46817.
#[test]
fn unpack_refuses_a_range_whose_length_overflows() {
    for range in [
        "0, 2147483647",
        "-2147483648, 2147483647",
        "0, 2^32 + 2147483647",
        "0, 1/0",
    ] {
        let (answer, _) = run(&format!("return {{unpack({{1, 2, 3}}, {range})}}"));
        assert!(answer.contains("too many results to unpack"), "{range}: {answer}");
    }
    assert_eq!(run("return {unpack({1, 2, 3}, 2)}").0, "*2 :2 :3");
    assert_eq!(run("return unpack({[2^31 - 1] = 5}, 2^31 - 1, 2^31 - 1)").0, ":5");
}

/// CVE-2014-5461: the parameters are copied to the end of the stack, wherever that is.
#[tokio::test(start_paused = true)]
async fn a_function_with_many_parameters_and_varargs_has_room_at_every_depth() {
    let parameters = String::from_iter((0..190).map(|number| format!("p{number}, ")));
    let source = format!(
        "local function wide({parameters}...) return p0 + select('#', ...) end
         local function at(depth) if depth == 0 then return (wide(1)) end return (at(depth - 1)) end
         local sum = 0 for depth = 1, 600 do sum = sum + at(depth) end return sum"
    );
    assert_eq!(answer(&source), Answer::Integer(600));
}

/// CVE-2025-49844, and CVE-2025-46819 as far as a request can go.
#[tokio::test(start_paused = true)]
async fn the_compiler_takes_much_garbage_and_the_longest_brackets() {
    let functions =
        String::from_iter((0..20_000).map(|number| format!("f = function() return 'x{number}' end ")));
    for _ in 0..3 {
        assert!(
            answer(&format!("{functions} ("))
                .as_sent()
                .contains(": user_script:1: ")
        );
    }
    let signs = "=".repeat(1 << 20);
    assert_eq!(answer(&format!("return [{signs}[a]{signs}]")), Answer::text("a"));
    assert!(
        answer(&format!("return [{signs}[a]=]"))
            .as_sent()
            .contains("unfinished long string")
    );
}

/// CVE-2021-32626, and the call with many arguments that Redis has mended after it.
#[tokio::test(start_paused = true)]
async fn deep_answers_and_long_commands_do_not_overflow_a_stack() {
    for nested in ["{t}", "{map = {t}}", "{set = {[t] = true}}"] {
        let answer = answer(&format!(
            "local t = 1 for _ = 1, 1e5 do t = {nested} end return t"
        ));
        assert!(answer.as_sent().ends_with("or 32 levels"), "{nested}");
    }
    let many = "local t = {} for n = 1, 7900 do t[n] = 'k' end return #redis.call('mget', unpack(t))";
    assert_eq!(answer(many), Answer::Integer(7900));
}

/// CVE-2022-24735, CVE-2024-46981 and CVE-2025-46818 need these to reach the collector, or what other scripts
/// use.
#[tokio::test(start_paused = true)]
async fn a_script_has_no_finalizers_and_no_shared_metatables() {
    for name in [
        "collectgarbage",
        "gcinfo",
        "newproxy",
        "getfenv",
        "setfenv",
        "package",
        "host",
        "struct",
        "cmsgpack",
    ] {
        assert!(
            answer(&format!("return {name}"))
                .as_sent()
                .contains("nonexistent global"),
            "{name}"
        );
    }
    for value in ["''", "1", "nil", "true", "type", "cjson.null"] {
        let reaches = format!("return getmetatable({value}) or pcall(setmetatable, {value}, {{}})");
        assert_eq!(answer(&reaches), Answer::Null, "{value}");
    }
}

/// Lua hashes only every so many bytes of a long string, so all of these collide. Comparing them is one
/// instruction.
#[test]
fn strings_with_the_same_hash_end_with_the_time_of_the_script() {
    let source = "local t, same = {}, ('x'):rep(21)
                  for n = 1, 2e5 do t[n] = ('%06d'):format(n):gsub('.', '.%0') .. same end";
    assert!(run(source).0.ends_with("it has run for too long"));
}

/// CVE-2025-67733.
#[test]
fn an_error_of_a_script_is_one_line() {
    for source in [
        "return redis.error_reply('A b\\r\\n+OK')",
        "error({err = 'A b\\r\\n+OK'})",
    ] {
        assert_eq!(run(source).0, "-A b  +OK");
    }
}
