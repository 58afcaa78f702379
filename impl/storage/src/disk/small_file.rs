//! Small text files that a node writes for itself. The first line is a comment with a checksum of the rest.
//!
//! Up to 0.3.0 these files had no such line, and those programs skip it like any comment. So a file without the line opens
//! unchecked. Either of two words marks the line, so that one damaged byte cannot make a file look like such an old one.

use super::directory;
use std::io::{self, ErrorKind};
use std::path::Path;

const CHECKSUM_LINE_WORDS: [&str; 2] = ["checksum", "CRC-32C"];

fn checksum_line(text: &str) -> String {
    let [word, kind] = CHECKSUM_LINE_WORDS;
    let sum = crc32c::crc32c(text.as_bytes());
    format!("# {word} of the following lines, {kind}: {sum:08x}\n")
}

/// Returns the content of a file that holds `text`: the checksum line, and then `text`.
pub fn with_checksum(text: &str) -> String {
    checksum_line(text) + text
}

/// Gives the file a new `text`, durably and atomically.
pub fn write(file: &Path, text: &str) -> io::Result<()> {
    directory::replace_file(file, with_checksum(text).as_bytes())
}

/// Reads the file, and returns its text without the checksum line.
///
/// # Errors
/// The kind is `InvalidData` if the file is damaged.
pub fn read(file: &Path) -> io::Result<String> {
    let content = super::read_text(file)?;
    let beginning = String::from_iter(content.chars().take(checksum_line("").len()));
    if !CHECKSUM_LINE_WORDS.iter().any(|mark| beginning.contains(mark)) {
        return Ok(content);
    }
    match content.split_once('\n') {
        Some((_, text)) if with_checksum(text) == content => Ok(text.to_owned()),
        _ => Err(io::Error::new(ErrorKind::InvalidData, "its checksum is wrong")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const TEXT: &str = "# A comment.\npromised = 12\n";

    #[test]
    fn its_bytes_stay_and_a_file_without_a_checksum_opens() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("file");
        write(&file, "123456789").unwrap();
        let written = fs::read_to_string(&file).unwrap();
        assert_eq!(
            written,
            "# checksum of the following lines, CRC-32C: e3069283\n123456789"
        );
        assert_eq!(read(&file).unwrap(), "123456789");
        fs::write(&file, TEXT).unwrap();
        assert_eq!(read(&file).unwrap(), TEXT);
    }

    #[test]
    fn any_damaged_byte_is_noticed() {
        let dir = tempfile::tempdir().unwrap();
        let (file, whole) = (dir.path().join("file"), with_checksum(TEXT).into_bytes());
        for place in 0..whole.len() {
            // All values from 128 on are no text.
            for value in (0..=128).filter(|value| *value != whole[place]) {
                let mut damaged = whole.clone();
                damaged[place] = value;
                fs::write(&file, damaged).unwrap();
                let kind = read(&file).map_err(|error| error.kind());
                assert_eq!(kind, Err(ErrorKind::InvalidData), "{value} at {place}");
            }
        }
    }
}
