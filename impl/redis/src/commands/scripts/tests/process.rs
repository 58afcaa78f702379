//! The child process: what it can reach, and what happens if it crashes, hangs or lies.

use super::super::bounds::{INTERPRETER_CRASHED, TOO_LARGE_ANSWER, TOO_LARGE_COMMAND, TOO_LONG};
use super::super::channel::Channel;
use super::super::interpreter::THREAD_INTERPRETER;
use super::super::process::{Process, StartFailure};
use super::libraries::answer;
use super::*;
use rustix::process::{Pid, Signal, kill_process};
use std::io::Write;

/// The process id of this thread's interpreter.
fn pid() -> Pid {
    assert_eq!(answer("return 1"), Answer::Integer(1));
    let process = THREAD_INTERPRETER.take().unwrap();
    let pid = Pid::from_child(&process.child);
    THREAD_INTERPRETER.set(Some(process));
    pid
}

#[cfg(target_os = "linux")]
#[test]
fn the_interpreter_has_no_environment_no_files_and_a_filter_of_system_calls() {
    for start in [Process::from_memory, Process::from_temporary_file] {
        let mut process = start().unwrap();
        assert_eq!(process.load_lua_sources(), Ok(true));
        let file = |name| format!("/proc/{}/{name}", process.child.id());
        assert_eq!(std::fs::read(file("environ")).unwrap(), b"");
        assert_eq!(std::fs::read_dir(file("fd")).unwrap().count(), 3);
    }
}

/// A child of another thread may have inherited the file.
#[cfg(target_os = "linux")]
#[test]
fn a_program_that_is_still_open_for_writing_starts_once_it_is_closed() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("program");
    std::fs::copy("/bin/true", &program).unwrap();
    let mut open = Some(std::fs::File::options().append(true).open(&program).unwrap());
    // Keep the file open for writing until one start has failed. Then really sleep, because a child that another
    // test has just forked may still hold the file descriptor.
    let close = |pause| {
        open = None;
        std::thread::sleep(pause);
    };
    Process::spawn_with(&program, close).unwrap();
    assert!(open.is_none(), "the first start has failed");
}

#[test]
fn a_lack_of_resources_is_not_taken_for_a_ban() {
    use rustix::io::Errno;
    for (error, failure) in [
        (Errno::AGAIN, StartFailure::Tasks),
        (Errno::MFILE, StartFailure::Files),
        (Errno::NOMEM, StartFailure::Memory),
        (Errno::ACCESS, StartFailure::Forbidden),
    ] {
        assert_eq!(StartFailure::from_io_error(&error.into()), failure);
    }
}

#[test]
fn the_signals_that_stop_a_service_leave_the_interpreter_to_the_server() {
    let before = pid();
    for signal in [Signal::TERM, Signal::INT, Signal::HUP] {
        kill_process(before, signal).unwrap();
        assert_eq!(pid(), before, "{signal:?}");
    }
}

#[test]
fn an_interpreter_that_hangs_is_ended_and_replaced() {
    let stopped = pid();
    kill_process(stopped, Signal::STOP).unwrap();
    assert!(answer("return 1").as_sent().ends_with("it has run for too long"));
    assert!(kill_process(stopped, Signal::CONT).is_err(), "it is gone");
    assert_ne!(pid(), stopped);
}

#[tokio::test(start_paused = true)]
async fn an_interpreter_that_has_died_while_it_was_idle_fails_no_script() {
    let killed = pid();
    let mut process = THREAD_INTERPRETER.take().unwrap();
    process.child.kill().unwrap();
    process.child.wait().unwrap();
    THREAD_INTERPRETER.set(Some(process));
    assert_ne!(pid(), killed);
}

#[tokio::test(start_paused = true)]
async fn only_a_script_that_meets_a_bound_costs_a_new_interpreter() {
    for (source, why) in [
        ("error('no')", None),
        ("return (", None),
        (
            "local t = {} for n = 1, 25 do t[n] = ('x'):rep(1e5 + n) end",
            None,
        ),
        ("return ('x'):rep(2^25)", Some("more than 32 MiB")),
        ("while true do end", Some("too long")),
        // Lua's patterns recurse without a bound, until the process has no stack left.
        (
            "return ('a'):rep(1e6):match(('a?'):rep(1e6))",
            Some("has crashed"),
        ),
    ] {
        let before = pid();
        assert!(
            answer(source).as_sent().ends_with(why.unwrap_or_default()),
            "{source}"
        );
        assert_eq!(pid() == before, why.is_none(), "{source}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_overflows_during_a_command_leaves_no_answer_for_the_next_script() {
    answer(
        "local function f() pcall(redis.call, 'mget', 'k', 'k')
         redis.pcall('mget', 'k', 'k') f() return end f()",
    );
    assert_eq!(
        answer("return {redis.call('exists', 'k'), 7}").as_sent(),
        "*2 :0 :7"
    );
}

#[test]
fn compiling_counts_towards_the_time() {
    let source = format!("local a = 7 return a{}", " or a".repeat(400_000));
    assert_eq!(interpreter::check(source.as_bytes()), Err(TOO_LONG.into()));
    assert_eq!(answer(&source), Answer::Failed(TOO_LONG.into()));
}

#[test]
fn the_server_believes_no_length_and_no_tag() {
    let hearing = |items: &[(u8, f64)]| {
        let (channel, [_, mut output]) = Channel::open(Duration::from_secs(60)).unwrap();
        for (tag, number) in items {
            output
                .write_all(&[&[*tag], &number.to_ne_bytes()[..]].concat())
                .unwrap();
        }
        channel
    };
    for (items, why) in [
        (&[(b'S', f64::INFINITY)][..], TOO_LARGE_ANSWER),
        (&[(b'l', 1.0); 40], TOO_LARGE_ANSWER),
        (&[(b'm', 1e18), (b'z', f64::NAN)], INTERPRETER_CRASHED),
        (&[(b'S', 9.0)], INTERPRETER_CRASHED),
        (&[(b'V', -1.0)], INTERPRETER_CRASHED),
        (&[(b'?', 0.0)], INTERPRETER_CRASHED),
    ] {
        assert_eq!(
            hearing(items).take_answer(0, &mut (4 << 20)),
            Err(why),
            "{items:?}"
        );
    }
    assert_eq!(hearing(&[]).take_words(usize::MAX), Err(TOO_LARGE_COMMAND));
    assert_eq!(hearing(&[(b'S', 1e30)]).take_words(1), Err(TOO_LARGE_COMMAND));
    assert_eq!(hearing(&[(b'l', 0.0)]).take_words(1), Err(INTERPRETER_CRASHED));
}

#[test]
fn commands_without_end_count_towards_the_time_although_each_is_progress() {
    let known = BTreeMap::new();
    let mut view = View::new(&known, false, 0);
    view.allowance.instructions = u64::MAX;
    let ended = interpreter::run(
        &mut view,
        b"while true do redis.call('time') end",
        [&[], &[]],
        true,
    );
    assert_eq!(ended, Err(Stop::Failed(TOO_LONG.into())));
}
