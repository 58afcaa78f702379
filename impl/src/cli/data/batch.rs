//! `batch`: several changes of one partition as one transaction.

use super::write::{Expected, WriteArgs, expected, put_op};
use crate::cli::exit::{CliError, Code};
use crate::cli::former;
use katakv_core::{Condition, Op, Transaction};
use std::io::Read;
use std::path::PathBuf;

/// The longest text that is read; every valid batch is shorter.
const TEXT_BYTES_MAX: u64 = 4 << 20;

/// Change several keys of one partition together
///
/// Reads one condition or change per line. If all conditions hold, all changes are made, otherwise none: then
/// the exit code is 8. Prints the same as `put`.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Lines; a value is the rest of its line:
  if KEY VERSION                the key has this version, as `get` prints it
  if KEY absent                 the key has no value
  put KEY VALUE
  put-with-ttl TIME KEY VALUE   the key is deleted after TIME, such as 30s
  delete KEY
  incr KEY [NUMBER]             adds NUMBER, or 1
  extend KEY VALUE              adds VALUE to the end of what the key has
  replace KEY VALUE             as put, but the key is still deleted after its time

Examples:
  printf 'if a absent\\nput a 1\\n' | katakv batch -
  katakv batch changes.txt --session s.txt")]
pub(crate) struct Args {
    /// The file, or - for stdin
    file: PathBuf,
    #[command(flatten)]
    write: WriteArgs,
}

pub(crate) async fn run(args: Args) -> Result<Code, CliError> {
    let mut text = String::new();
    let read = match args.file.to_str() {
        Some("-") => std::io::stdin().take(TEXT_BYTES_MAX).read_to_string(&mut text),
        _ => std::fs::File::open(&args.file)
            .and_then(|file| file.take(TEXT_BYTES_MAX).read_to_string(&mut text)),
    };
    read.map_err(|error| CliError::failed(format!("cannot read {}: {error}", args.file.display())))?;
    let Transaction { conditions, ops } = parse(&text)?;
    args.write.send(conditions, ops).await
}

fn parse(text: &str) -> Result<Transaction, CliError> {
    let mut transaction = Transaction::default();
    for (number, line) in (1..).zip(text.lines()) {
        let wrong = |why| CliError::usage(format!("line {number}: {why}; see `katakv batch --help`"));
        if !line.trim().is_empty() {
            parse_line(line, &mut transaction).map_err(wrong)?;
        }
    }
    match transaction.ops.is_empty() {
        true => Err(CliError::usage("a batch changes at least one key")),
        false => Ok(transaction),
    }
}

fn parse_line(line: &str, transaction: &mut Transaction) -> Result<(), String> {
    let (command, rest) = line.split_once(' ').unwrap_or((line, ""));
    let command = match command {
        "put-for" => {
            former::hint(command, "put-with-ttl");
            "put-with-ttl"
        }
        command => command,
    };
    let (ttl, rest) = match (command, rest.split_once(' ')) {
        ("put-with-ttl", Some((time, rest))) => (Some(time.parse()?), rest),
        _ => (None, rest),
    };
    let (key, value) = match rest.split_once(' ') {
        Some((key, value)) => (key.into(), Some(value)),
        None => (rest.into(), None),
    };
    if rest.is_empty() || rest.starts_with(' ') {
        return Err("it has no key".to_owned());
    }
    match (command, value) {
        ("if", Some(version)) => {
            let Expected(version) = expected(version)?;
            transaction.conditions.push(Condition { key, version });
        }
        ("put" | "put-with-ttl", Some(value)) => transaction.ops.push(put_op(key, value.into(), ttl)),
        ("incr", by) => {
            let by = by.unwrap_or("1").parse().map_err(|_| "what to add is a number")?;
            transaction.ops.push(Op::Increment { key, by });
        }
        ("extend", Some(value)) => transaction.ops.push(Op::Extend {
            key,
            value: value.into(),
        }),
        ("replace", Some(value)) => transaction.ops.push(Op::Replace {
            key,
            value: value.into(),
        }),
        ("delete", None) => transaction.ops.push(Op::Delete { key }),
        _ => return Err("it is neither a condition nor a change".to_owned()),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch, Index};

    #[test]
    fn each_line_is_a_condition_or_a_change() {
        let text = "if a e1:7\nif b absent\n\nput a one two\ndelete b\nput-with-ttl 5s c for a while\nincr d\n\
                    incr d -3\nextend e and so on\nreplace f 1\n";
        let condition = |key: &str, version| Condition {
            key: key.into(),
            version,
        };
        let expected = Transaction {
            conditions: vec![
                condition("a", Some(EntryId::new(Epoch(1), Index(7)))),
                condition("b", None),
            ],
            ops: vec![
                Op::Put {
                    key: "a".into(),
                    value: "one two".into(),
                },
                Op::Delete { key: "b".into() },
                Op::PutWithTtl {
                    key: "c".into(),
                    value: "for a while".into(),
                    ttl_ms: 5000,
                    since_ms: 0,
                },
                Op::Increment {
                    key: "d".into(),
                    by: 1,
                },
                Op::Increment {
                    key: "d".into(),
                    by: -3,
                },
                Op::Extend {
                    key: "e".into(),
                    value: "and so on".into(),
                },
                Op::Replace {
                    key: "f".into(),
                    value: "1".into(),
                },
            ],
        };
        assert_eq!(parse(text).unwrap(), expected);
    }

    #[test]
    fn an_error_names_the_line() {
        let wrong = "get a|if a|if a 7|put a|put  a|delete|delete a b|incr|incr a b|extend a|replace a|put-with-ttl a 1|\
                     put-with-ttl 5s a";
        for wrong in wrong.split('|') {
            let error = parse(&format!("put k v\n{wrong}\n")).unwrap_err();
            assert!(error.message.contains("line 2"), "{wrong}: {}", error.message);
        }
    }
}
