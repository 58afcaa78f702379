//! `batch`: several changes of one partition as one transaction.

use super::write::{Expected, WriteArgs, parse_expected_version, put_op};
use crate::cli::args::input;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_core::{Bytes, Condition, Op, Transaction};
use katakv_wire::text;
use serde::Deserialize;
use serde::de::value::{Error as ValueError, StrDeserializer};
use std::path::PathBuf;

/// The longest text that is read; every valid batch is shorter.
const TEXT_BYTES_MAX: usize = 4 << 20;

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

Spaces or tabs separate the words. Blank lines, and those that begin with #, are skipped. Write a \
key with spaces in quotes. In quotes, \\t, \\n, \\\" and \\xff stand for bytes, as `scan` prints them. \
After such a key, the value may be in quotes, too:
  put \"my key\" \"two\\nlines\"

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
    let text =
        text::read(input::open(&args.file)?, TEXT_BYTES_MAX).map_err(input::map_read_error(&args.file))?;
    let Transaction { conditions, ops } = parse(&text)?;
    args.write.send(conditions, ops).await
}

fn parse(text: &str) -> Result<Transaction, CliError> {
    let mut transaction = Transaction::default();
    for (number, line) in (1..).zip(text.lines()) {
        let wrong = |why| CliError::usage(format!("line {number}: {why}; see `katakv batch --help`"));
        if let Some(line) = text::content(line)
            && let Some(doubt) = parse_line(line, &mut transaction).map_err(wrong)?
        {
            print::note(format_args!(
                "katakv: line {number}: {doubt}: a value is the rest of its line"
            ));
        }
    }
    match transaction.ops.is_empty() {
        true => Err(CliError::usage("a batch changes at least one key")),
        false => Ok(transaction),
    }
}

const BLANKS: [char; 2] = [' ', '\t'];
const QUOTES: [char; 2] = ['"', '\''];

/// Adds the condition or change in `line` to `transaction`. Returns a warning if the line may not mean what
/// its author expects.
fn parse_line(line: &str, transaction: &mut Transaction) -> Result<Option<&'static str>, String> {
    let (command, mut rest) = split_first_word(line);
    let command = command.to_ascii_lowercase();
    let mut ttl = None;
    if command == "put-with-ttl" {
        let time;
        (time, rest) = split_first_word(rest);
        ttl = Some(time.parse()?);
    }
    let is_quoted = rest.trim_start_matches(BLANKS).starts_with(QUOTES);
    let (key, rest) = split_key(rest)?;
    // An argument other than a value may be followed by a comment.
    let argument = text::entries(rest).next().map(|(_, argument)| argument);
    let mut doubt = None;
    let mut value = || {
        let value;
        (value, doubt) = self::parse_value(rest, is_quoted)?;
        Ok::<_, String>(value)
    };
    match (command.as_str(), argument) {
        ("if", Some(version)) => {
            let Expected(version) = parse_expected_version(version)?;
            transaction.conditions.push(Condition { key, version });
        }
        ("put" | "put-with-ttl", _) => transaction.ops.push(put_op(key, value()?, ttl)),
        ("incr", by) => {
            let by = by.unwrap_or("1").parse().map_err(|_| "what to add is a number")?;
            transaction.ops.push(Op::Increment { key, by });
        }
        ("extend", _) => transaction.ops.push(Op::Extend { key, value: value()? }),
        ("replace", _) => transaction.ops.push(Op::Replace { key, value: value()? }),
        ("delete", None) => transaction.ops.push(Op::Delete { key }),
        ("delete", Some(_)) => {
            return Err("`delete` takes one key: write a key with spaces in quotes".to_owned());
        }
        _ => return Err("it is neither a condition nor a change".to_owned()),
    }
    Ok(doubt)
}

/// The first word, and all that follows it.
fn split_first_word(text: &str) -> (&str, &str) {
    let text = text.trim_start_matches(BLANKS);
    text.split_at(text.find(BLANKS).unwrap_or(text.len()))
}

/// The key with which a text begins, and all that follows it.
fn split_key(text: &str) -> Result<(Bytes, &str), String> {
    let (key, rest) = split_first_word(text);
    if key.starts_with(QUOTES) {
        let (key, rest) = split_quoted(text.trim_start_matches(BLANKS))?;
        return match rest.is_empty() || rest.starts_with(BLANKS) {
            true => Ok((key, rest)),
            false => Err("a space is missing after the quotes of its key".to_owned()),
        };
    }
    match key {
        "" => Err("it has no key".to_owned()),
        _ if key.starts_with(['\u{201c}', '\u{201e}', '\u{2018}']) => {
            Err("its key begins with a curly quote: write straight ones around it".to_owned())
        }
        _ if key.contains(char::is_whitespace) => Err(
            "its key has a blank that is neither space nor tab: replace that, or write the key in quotes"
                .to_owned(),
        ),
        _ => Ok((key.into(), rest)),
    }
}

/// Splits a text that begins with a quote into the quoted bytes and the rest.
fn split_quoted(text: &str) -> Result<(Bytes, &str), String> {
    let (quote, text) = text.split_at(1);
    let mut is_escaped = false;
    let end = text.find(|letter: char| {
        let is_end = !is_escaped && quote.starts_with(letter);
        is_escaped = !is_escaped && letter == '\\';
        is_end
    });
    let end = end.ok_or("a quote is not closed")?;
    let bytes = Bytes::deserialize(StrDeserializer::<ValueError>::new(&text[..end]));
    let bytes = bytes.map_err(|_| "in quotes, a backslash is written twice")?;
    Ok((bytes, &text[end + 1..]))
}

/// Parses the value in the `rest` of a line after its key, and may return a warning about it. After one
/// space, everything belongs to the value. Tabs may be used to align it.
fn parse_value(rest: &str, has_quoted_key: bool) -> Result<(Bytes, Option<&'static str>), String> {
    let value = match rest.strip_prefix(' ') {
        _ if rest.is_empty() => return Err("it has no value".to_owned()),
        Some(value) if !has_quoted_key => value,
        _ => rest.trim_start_matches(BLANKS),
    };
    if has_quoted_key && value.starts_with(QUOTES) {
        return match split_quoted(value)? {
            (value, after) if text::content(after).is_none() => Ok((value, None)),
            _ => Err("something follows the quotes of its value".to_owned()),
        };
    }
    let doubt = match value {
        _ if value.trim() != value => Some("the spaces around the value are stored"),
        _ if QUOTES
            .iter()
            .any(|quote| value.starts_with(*quote) && value[1..].ends_with(*quote)) =>
        {
            Some("the quotes around the value are stored")
        }
        _ => None,
    };
    Ok((value.into(), doubt))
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
    fn a_line_may_be_typed_in_several_ways() {
        for (typed, key, value, is_doubted) in [
            ("put a\tAnna Smith", "a", "Anna Smith", false),
            ("PUT   a\t\t1", "a", "1", false),
            ("put \"my key\" v", "my key", "v", false),
            (
                r#"put 'it\'s'  "Zo\xc3\xab \"\\" # why"#,
                "it's",
                "Zo\u{eb} \"\\",
                false,
            ),
            ("put a ", "a", "", false),
            ("put a #1", "a", "#1", false),
            ("put a  1 ", "a", " 1 ", true),
            ("put a \"1\"", "a", "\"1\"", true),
        ] {
            let mut transaction = Transaction::default();
            assert_eq!(
                parse_line(typed, &mut transaction).unwrap().is_some(),
                is_doubted,
                "{typed}"
            );
            assert_eq!(
                transaction.ops,
                [put_op(key.into(), value.into(), None)],
                "{typed}"
            );
        }
        let typed = parse("# note\n  if a\te1:7 \n\tincr b  5 # why\ndelete c \nincr d \n").unwrap();
        assert_eq!(typed, parse("if a e1:7\nincr b 5\ndelete c\nincr d").unwrap());
    }

    #[test]
    fn an_error_names_the_line() {
        let wrong = "get a|if a|if a 7|put a|put  a|delete|delete a b|incr|incr a b|extend a|replace a|put-with-ttl a 1|\
                     put-with-ttl 5s a|put \"a 1|put \"a\"b 1|put \"a\" \"b\" c|put \"\\q\" 1|put a\u{a0}b c|put \u{201c}a b\u{201d} c";
        for wrong in wrong.split('|') {
            let error = parse(&format!("put k v\n{wrong}\n")).unwrap_err();
            assert!(error.message.contains("line 2"), "{wrong}: {}", error.message);
        }
    }
}
