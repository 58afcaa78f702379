//! Text files, as editors and shells save them. Every file that people write for the store is read here.
//!
//! A file is UTF-8, with or without a byte order mark, or UTF-16 with one. Its lines end with LF, CRLF or CR.

use std::io::{self, BufRead, BufReader, Chain, Cursor, ErrorKind, Read};

/// The lines of a file with their numbers, in bounded memory. An error names its line.
#[derive(Debug)]
pub struct Lines<R> {
    source: BufReader<Chain<Cursor<Vec<u8>>, R>>,
    /// How two bytes become a unit, if it is UTF-16.
    wide: Option<fn([u8; 2]) -> u16>,
    line_bytes_max: usize,
    number: u64,
    /// The last line ended with CR, so an LF that follows belongs to that.
    is_after_cr: bool,
}

impl<R: Read> Lines<R> {
    pub fn new(mut source: R, line_bytes_max: usize) -> io::Result<Lines<R>> {
        let mut first = Vec::new();
        (&mut source).take(2).read_to_end(&mut first)?;
        let wide: Option<fn([u8; 2]) -> u16> = match first[..] {
            [0xff, 0xfe] => Some(u16::from_le_bytes),
            [0xfe, 0xff] => Some(u16::from_be_bytes),
            _ => None,
        };
        Ok(Lines {
            source: BufReader::with_capacity(1 << 16, Cursor::new(first).chain(source)),
            wide,
            line_bytes_max,
            number: 0,
            is_after_cr: false,
        })
    }

    fn wrong(&self, why: impl std::fmt::Display) -> io::Error {
        io::Error::new(ErrorKind::InvalidData, format!("line {} {why}", self.number))
    }

    /// The bytes up to the next CR or LF, and which of them it is. `None` at the end of the file.
    fn until_line_end(&mut self) -> io::Result<(Vec<u8>, Option<u8>)> {
        let mut line = Vec::new();
        while line.len() <= self.line_bytes_max {
            let buffer = self.source.fill_buf()?;
            if buffer.is_empty() {
                return Ok((line, None));
            }
            if let Some(unit) = self.wide {
                let mut pair = [0; 2];
                let read = self.source.read_exact(&mut pair);
                read.map_err(|_| self.wrong("ends in the middle of a character"))?;
                match u8::try_from(unit(pair)) {
                    Ok(end @ (b'\r' | b'\n')) => return Ok((line, Some(end))),
                    _ => line.extend(pair),
                }
                continue;
            }
            let end = buffer.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
            let (length, found) = (end.unwrap_or(buffer.len()), end.map(|end| buffer[end]));
            line.extend(&buffer[..length]);
            self.source.consume(length + usize::from(found.is_some()));
            if found.is_some() && line.len() <= self.line_bytes_max {
                return Ok((line, found));
            }
        }
        Err(self.wrong(format_args!("is longer than {} bytes", self.line_bytes_max)))
    }

    fn read_line(&mut self) -> io::Result<Option<String>> {
        self.number += 1;
        let (mut bytes, mut end) = self.until_line_end()?;
        if self.is_after_cr && bytes.is_empty() && end == Some(b'\n') {
            (bytes, end) = self.until_line_end()?;
        }
        self.is_after_cr = end == Some(b'\r');
        if bytes.is_empty() && end.is_none() {
            return Ok(None);
        }
        let line = match self.wide {
            Some(unit) => {
                String::from_utf16(&Vec::from_iter(bytes.as_chunks().0.iter().copied().map(unit))).ok()
            }
            None => String::from_utf8(bytes).ok(),
        };
        let line = line.ok_or_else(|| self.wrong("is not UTF-8: save the file as that"))?;
        // Files that were joined have a mark in the middle.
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

/// A whole file, with LF after each line. One of more than `bytes_max` is [`ErrorKind::FileTooLarge`].
pub fn read(source: impl Read, bytes_max: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        let why = format!("it is longer than {bytes_max} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, why));
    }
    let lines = Lines::new(&bytes[..], bytes_max)?;
    lines.map(|line| Ok(line?.1 + "\n")).collect()
}

/// What a line says, without its indentation. `None` if it is blank or a comment. Spaces at its end stay.
pub fn content(line: &str) -> Option<&str> {
    Some(line.trim_start()).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// What the lines of a list say, with their numbers: without spaces around it, and without a comment after it.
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
                    let lines = Lines::new(Trickle(&form), 100).unwrap().map(Result::unwrap);
                    assert_eq!(
                        Vec::from_iter(lines),
                        Vec::from_iter((1..).zip(clean.lines().map(String::from)))
                    );
                }
            }
        }
    }

    #[test]
    fn an_error_names_line_and_cause() {
        let error = |bytes: &[u8]| {
            Lines::new(bytes, 4)
                .unwrap()
                .find_map(Result::err)
                .unwrap()
                .to_string()
        };
        assert!(error(b"a\r\nZo\xeb\n").starts_with("line 2 is not UTF-8"));
        assert_eq!(error(b"1234\n12345\n"), "line 2 is longer than 4 bytes");
        assert_eq!(error(b"\xff\xfea"), "line 1 ends in the middle of a character");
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
