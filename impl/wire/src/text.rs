//! Reads text files in the forms that editors and shells save. Every file that people write for the store is
//! read here.
//!
//! A file is UTF-8, with or without a byte order mark, or UTF-16 with one. Its lines end with LF, CRLF or CR.

use encoding_rs::{Decoder, DecoderResult, UTF_8};
use std::io::{self, BufRead, BufReader, ErrorKind, Read};

/// How much of a file is read at once.
const BUFFER_BYTES: usize = 1 << 16;

/// The lines of a file with their numbers, in bounded memory. An error names its line.
pub struct Lines<R> {
    source: BufReader<R>,
    decoder: Decoder,
    /// The text that was decoded last. The lines so far have consumed `taken` bytes of it.
    text: String,
    taken: usize,
    rest: Rest,
    line_bytes_max: usize,
    number: u64,
    /// Whether the last line ended with CR, so that a following LF belongs to the same line ending.
    is_after_cr: bool,
}

/// What follows the decoded text in the file.
enum Rest {
    Unread,
    Nothing,
    Malformed,
}

impl<R: Read> Lines<R> {
    /// Creates a reader of the lines in `source`. A line of more than `line_bytes_max` bytes in UTF-8 is an
    /// error.
    pub fn new(source: R, line_bytes_max: usize) -> Lines<R> {
        Lines {
            source: BufReader::with_capacity(BUFFER_BYTES, source),
            decoder: UTF_8.new_decoder(),
            text: String::with_capacity(BUFFER_BYTES),
            taken: 0,
            rest: Rest::Unread,
            line_bytes_max,
            number: 0,
            is_after_cr: false,
        }
    }

    fn line_error(&self, why: impl std::fmt::Display) -> io::Error {
        io::Error::new(ErrorKind::InvalidData, format!("line {} {why}", self.number))
    }

    /// Replaces the text by the next part of the file.
    fn decode_next_chunk(&mut self) -> io::Result<()> {
        let bytes = self.source.fill_buf()?;
        let is_last = bytes.is_empty();
        self.text.clear();
        self.taken = 0;
        let decoder = &mut self.decoder;
        let (result, read) = decoder.decode_to_string_without_replacement(bytes, &mut self.text, is_last);
        self.source.consume(read);
        self.rest = match result {
            DecoderResult::Malformed(..) => Rest::Malformed,
            DecoderResult::InputEmpty if is_last => Rest::Nothing,
            DecoderResult::InputEmpty | DecoderResult::OutputFull => Rest::Unread,
        };
        Ok(())
    }

    fn read_line(&mut self) -> io::Result<Option<String>> {
        self.number += 1;
        let mut line = String::new();
        loop {
            let text = &self.text[self.taken..];
            if !text.is_empty() && std::mem::take(&mut self.is_after_cr) && text.starts_with('\n') {
                self.taken += 1;
                continue;
            }
            let end = text.bytes().position(|byte| matches!(byte, b'\r' | b'\n'));
            line += &text[..end.unwrap_or(text.len())];
            if line.len() > self.line_bytes_max {
                return Err(self.line_error(format_args!("is longer than {} bytes", self.line_bytes_max)));
            }
            if let Some(end) = end {
                self.is_after_cr = text[end..].starts_with('\r');
                self.taken += end + 1;
                break;
            }
            self.taken = self.text.len();
            match self.rest {
                Rest::Unread => self.decode_next_chunk()?,
                Rest::Nothing if line.is_empty() => return Ok(None),
                Rest::Nothing => break,
                Rest::Malformed => {
                    let encoding = self.decoder.encoding().name();
                    return Err(self.line_error(format_args!(
                        "is not {encoding}, or is cut off: save the whole file as UTF-8"
                    )));
                }
            }
        }
        // Files that were concatenated may have a byte order mark in the middle.
        Ok(Some(
            line.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(line),
        ))
    }
}

impl<R: Read> Iterator for Lines<R> {
    type Item = io::Result<(u64, String)>;

    fn next(&mut self) -> Option<io::Result<(u64, String)>> {
        let line = self.read_line().transpose()?;
        Some(line.map(|line| (self.number, line)))
    }
}

/// Reads a whole file, and ends each line with LF. Fails with [`ErrorKind::FileTooLarge`] if the file has
/// more than `bytes_max` bytes.
pub fn read(source: impl Read, bytes_max: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        let why = format!("it is longer than {bytes_max} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, why));
    }
    let lines = Lines::new(&bytes[..], usize::MAX);
    lines.map(|line| Ok(line?.1 + "\n")).collect()
}

/// Returns `line` without its indentation, or `None` if it is blank or a comment. Trailing spaces are kept.
pub fn content(line: &str) -> Option<&str> {
    Some(line.trim_start()).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Returns the entries of a list, one for each line, with their line numbers. Strips comments and surrounding
/// spaces, and skips blank lines.
pub fn entries(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines()).filter_map(|(number, line)| {
        let entry = content(line)?.split('#').next()?;
        Some((number, entry.trim_end()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives one byte at a time, as a pipe may.
    struct Trickle<'a>(&'a [u8]);

    impl Read for Trickle<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let length = buffer.len().min(1);
            self.0.read(&mut buffer[..length])
        }
    }

    #[test]
    fn every_way_to_save_a_file_gives_the_same_lines() {
        // In UTF-16, U+0A0D has the bytes of CR and LF.
        let clean = "a\n\nZo\u{eb} \u{a0d}\u{1f600}\n";
        for end in ["\n", "\r\n", "\r"] {
            let text = clean.replace('\n', end);
            for text in [&text[..], &text[..text.len() - end.len()]] {
                let marked = format!("\u{feff}{text}");
                let wide = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
                let forms: [Vec<u8>; 4] = [
                    text.into(),
                    marked.clone().into(),
                    wide(u16::to_le_bytes),
                    wide(u16::to_be_bytes),
                ];
                for form in forms {
                    assert_eq!(read(&form[..], 100).unwrap(), clean, "{form:?}");
                    let lines = Lines::new(Trickle(&form), 100).map(Result::unwrap);
                    assert_eq!(
                        Vec::from_iter(lines),
                        Vec::from_iter((1..).zip(clean.lines().map(String::from)))
                    );
                }
            }
        }
    }

    #[test]
    fn lines_may_be_longer_than_the_buffer_and_grow_when_they_are_decoded() {
        let clean = format!("{}\n", "\u{20ac}".repeat(BUFFER_BYTES + 1)).repeat(2);
        let saved = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
        let wide = Vec::from_iter(saved.encode_utf16().flat_map(u16::to_le_bytes));
        for form in [saved.as_bytes(), &wide] {
            assert!(read(form, form.len()).unwrap() == clean);
        }
    }

    #[test]
    fn an_error_names_line_and_cause() {
        let error = |bytes: &[u8]| Lines::new(bytes, 4).find_map(Result::err).unwrap().to_string();
        assert!(error(b"a\r\nZo\xeb\n").starts_with("line 2 is not UTF-8"));
        assert_eq!(error(b"1234\n12345\n"), "line 2 is longer than 4 bytes");
        assert!(error(b"\xff\xfea").starts_with("line 1 is not UTF-16"));
        assert_eq!(
            read(io::repeat(b'\n'), 9).unwrap_err().kind(),
            ErrorKind::FileTooLarge
        );
    }

    #[test]
    fn a_list_may_have_comments_and_spaces() {
        let found = Vec::from_iter(entries("# title\n\n\t a b  \n  # note\nc # why\n"));
        assert_eq!(found, [(3, "a b"), (5, "c")]);
    }
}
