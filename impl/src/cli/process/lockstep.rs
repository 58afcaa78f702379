//! `katakv lockstep`.

use crate::cli::exit::{CliError, Code};
use katakv_core::{Input, PARTITIONS, REPLICAS};
use katakv_node::lockstep::{Command, Lockstep, PROTOCOL};
use serde_json::{Value, json};
use std::error::Error;
use std::io::{self, BufRead, Read, Write};
use std::panic::{self, AssertUnwindSafe};

const LINE_BYTES_MAX: u64 = 16 << 20;

/// Be one node of a conformance test, which takes a step for each line of stdin
///
/// It opens no socket, and no directory of a real cluster. Each line is a command as JSON, and gets one line as its
/// answer: see impl/node/src/lockstep.rs. The first error ends the program.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  katakv-conformance replay tiny --binary /usr/local/bin/katakv   starts three of them")]
pub(crate) struct Args {}

pub(crate) fn run(_: &Args) -> Result<Code, CliError> {
    let mut stdin = io::stdin().lock();
    let mut node = None;
    let failed = |error: io::Error| CliError::failed(format!("the other side is gone: {error}"));
    let say = |answer: Value| {
        io::stdout()
            .write_all(format!("{answer}\n").as_bytes())
            .map_err(failed)
    };
    // Silence panics. A step that the model does not allow may fail an assertion, which is reported as an
    // answer.
    panic::set_hook(Box::new(|_| {}));
    say(json!({"ok": {"protocol": PROTOCOL, "version": env!("CARGO_PKG_VERSION")}}))?;
    loop {
        let mut line = Vec::new();
        if (&mut stdin)
            .take(LINE_BYTES_MAX)
            .read_until(b'\n', &mut line)
            .map_err(failed)?
            == 0
        {
            return Ok(Code::Ok);
        }
        let answer = panic::catch_unwind(AssertUnwindSafe(|| execute_line(&mut node, &line)));
        match answer.unwrap_or_else(|_| Err("an assertion of the node fails: is this step possible?".into()))
        {
            Ok(answer) => say(json!({"ok": answer}))?,
            Err(error) => {
                say(json!({"error": error.to_string()}))?;
                return Err(CliError::failed(String::new()));
            }
        }
    }
}

fn execute_line(node: &mut Option<Lockstep>, line: &[u8]) -> Result<Value, Box<dyn Error>> {
    let command =
        serde_json::from_slice(line).map_err(|error| format!("this line is no command: {error}"))?;
    check(&command)?;
    Ok(match (command, node) {
        (Command::Open(setup), node @ None) => {
            let (opened, done) = Lockstep::open(&setup)?;
            *node = Some(opened);
            json!(done)
        }
        (Command::Rebuild(setup, rebuild_id), None) => json!(setup.rebuild(rebuild_id)?),
        (Command::Recover(setup), None) => json!(setup.recover()?),
        (Command::Handle(partition, input), Some(node)) => json!(node.handle(partition, input)?),
        (Command::Refusal(partition, from, message), Some(node)) => {
            json!(node.refusal(partition, from, &message))
        }
        (Command::Stage(partition, pages), Some(node)) => json!(node.stage(partition, &pages)?),
        (Command::Flush(partition), Some(node)) => json!(node.flush(partition)?),
        (Command::State(partition), Some(node)) => json!(node.state(partition)?),
        (Command::Sync, Some(node)) => json!(node.sync()?),
        (_, None) => return Err("no node is open: send `open` first".into()),
        (_, Some(_)) => return Err("the node is open already".into()),
    })
}

/// Makes the checks of a command that the driver leaves to its caller.
fn check(command: &Command) -> Result<(), Box<dyn Error>> {
    match command {
        Command::Open(setup) | Command::Rebuild(setup, _) | Command::Recover(setup) if !matches!(setup.id.0, 0..=2 | 4..=6) => {
            Err(format!("there are {REPLICAS} nodes, counted from 0, and the joining nodes 4 to 6").into())
        }
        Command::Handle(partition, _)
        | Command::Refusal(partition, ..)
        | Command::Stage(partition, _)
        | Command::Flush(partition)
        | Command::State(partition)
            if partition.0 >= PARTITIONS =>
        {
            Err(format!("there are {PARTITIONS} partitions, counted from 0").into())
        }
        Command::Handle(_, Input::Requests(requests)) => {
            let checked = requests
                .iter()
                .try_for_each(|request| request.body.check_limits());
            Ok(checked.map_err(|error| error.to_string())?)
        }
        _ => Ok(()),
    }
}
