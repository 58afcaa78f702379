//! Writes an export so that no reader mistakes a part of it for the whole. The reader of a stream may not see
//! the exit code.
//!
//! Until the export ends, its last record lacks the closing brace. So if the process is killed, the last line is no JSON.

use super::record::{INCOMPLETE_MARKER, Record};
use std::io::{self, BufWriter, Write};

/// The size of the buffer. On Linux, a write of up to this many bytes to a pipe is atomic, so a kill cannot
/// cut one short at the end of a line.
const WRITE_BYTES: usize = 4096;

pub(super) struct Output<W: Write> {
    to: BufWriter<W>,
    /// The end of the last line, which is not written yet.
    withheld: &'static str,
}

impl<W: Write> Output<W> {
    pub(super) fn new(to: W) -> Output<W> {
        Output {
            to: BufWriter::with_capacity(WRITE_BYTES, to),
            withheld: "",
        }
    }

    pub(super) fn add(&mut self, record: &Record) -> io::Result<()> {
        let mut text = record.to_line();
        text.pop();
        text.insert_str(0, self.withheld);
        self.withheld = "}\n";
        self.to.write_all(text.as_bytes())
    }

    /// Closes the last record. Unless the export `is_whole`, a line follows that says so.
    pub(super) fn end(mut self, is_whole: bool) -> io::Result<()> {
        let last_line = if is_whole {
            String::new()
        } else {
            format!("{INCOMPLETE_MARKER}\n")
        };
        self.to
            .write_all(format!("{}{last_line}", self.withheld).as_bytes())?;
        self.to.flush()
    }
}
