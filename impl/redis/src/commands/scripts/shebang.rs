//! The first line of a script, such as `#!lua flags=no-writes`.

use crate::commands::printable_word;
use crate::failure::Failure;

/// Parses the shebang line. Returns whether it lets the script write, or `None` without such a line, and the
/// script's code. The code keeps its line numbers.
pub(super) fn read(source: &[u8]) -> Result<(Option<bool>, &[u8]), Failure> {
    if !source.starts_with(b"#!") {
        return Ok((None, source));
    }
    let end = source.iter().position(|byte| *byte == b'\n');
    let (line, code) = source.split_at(end.ok_or_else(|| Failure::error("Invalid script shebang"))?);
    let wrong = |what, word| Failure::error(format_args!("{what}: {}", printable_word(word)));
    let mut words = line
        .split(u8::is_ascii_whitespace)
        .filter(|word| !word.is_empty());
    if let Some(engine) = words.next().filter(|engine| *engine != b"#!lua") {
        return Err(wrong("Unexpected engine in script shebang", engine));
    }
    let mut may_write = true;
    for option in words {
        let flags = option
            .strip_prefix(b"flags=")
            .ok_or_else(|| wrong("Unknown lua shebang option", option))?;
        for flag in flags.split(|byte| *byte == b',') {
            match flag {
                b"no-writes" => may_write = false,
                // These are about states and modes that only Redis has.
                b"" | b"allow-oom" | b"allow-stale" | b"no-cluster" | b"allow-cross-slot-keys" => {}
                _ => return Err(wrong("Unexpected flag in script shebang", flag)),
            }
        }
    }
    Ok((Some(may_write), code))
}
