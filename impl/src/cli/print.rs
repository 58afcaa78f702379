//! What a command prints: results to stdout, notes to stderr.
//!
//! `println!` panics when the reader is gone (`katakv status | head -1`). Here a result that nobody reads ends
//! the command without a message, and a note that nobody reads is dropped.

use super::exit::{CliError, Code};
use super::stderr::Stderr;
use std::fmt::Display;
use std::io::{ErrorKind, Write};

/// Prints a result and a newline. A command that succeeds can end with it.
pub(crate) fn result(text: impl Display) -> Result<Code, CliError> {
    bytes(printable(&text.to_string()).as_bytes())
}

/// Prints JSON. The control characters that JSON allows in a string are escaped too, so a parser gets them back.
pub(crate) fn json(value: &serde_json::Value) -> Result<Code, CliError> {
    let mut text = String::new();
    for char in value.to_string().chars() {
        if char.is_control() {
            text += &format!("\\u{:04x}", u32::from(char));
        } else {
            text.push(char);
        }
    }
    bytes(text.as_bytes())
}

/// Prints bytes as they are, and a newline.
pub(crate) fn bytes(bytes: &[u8]) -> Result<Code, CliError> {
    let mut stdout = std::io::stdout().lock();
    let written = stdout.write_all(&[bytes, b"\n"].concat());
    match written.and_then(|()| stdout.flush()) {
        Ok(()) => Ok(Code::Ok),
        // The reader has closed the pipe because it has read enough. End the command without a message.
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Err(CliError::new(Code::NotReported, "")),
        Err(error) => Err(CliError::new(
            Code::NotReported,
            format_args!("cannot print the result: {error}. If it was a write, it was applied."),
        )),
    }
}

/// Prints a line for people; scripts can ignore it.
pub(crate) fn note(line: impl Display) {
    let _ = Stderr.write_all((printable(&line.to_string()) + "\n").as_bytes());
}

/// Replaces control characters other than newlines and tabs. A part of `text` may come from a server, and
/// must not control the terminal.
fn printable(text: &str) -> String {
    text.replace(|char: char| char.is_control() && !"\n\t".contains(char), "?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_server_says_does_not_control_the_terminal() {
        let text = printable("down:\tn1\n\x1b[2J\r\u{9b}2J\u{e9}");
        assert_eq!(text, "down:\tn1\n?[2J??2J\u{e9}");
    }
}
