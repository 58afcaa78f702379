//! The protocol between a server and its interpreter. The server trusts nothing that it receives, and never
//! waits beyond its deadline.
//!
//! An item is a tag of one byte and an `f64`. After a capital tag, that is the length of the text which
//! follows.
//!
//! | who | says | meaning |
//! |---|---|---|
//! | server | `C` source | compile this |
//! | server | `R` source, `n` instructions, `n` seed, keys, arguments | run this |
//! | interpreter | `c` count, words | execute this command |
//! | interpreter | `H` text | hash this |
//! | server | a value, or `a` | the answer, or: abandon the run |
//! | interpreter | `r` or `f` instructions left, a value | the script has returned, or failed |
//! | interpreter | `X` why | the script cannot be compiled |
//!
//! `values.rs` has the tags of values.

use super::bounds::{AbortReason, INTERPRETER_CRASHED, TOO_LONG};
use super::timer::Timer;
use katakv_core::Bytes;
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::mem;
use std::os::unix::net::UnixStream;
use std::time::Duration;

/// How often a blocked read or write checks the deadline.
const DEADLINE_CHECK_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Channel {
    /// Each direction has its own socket. With only one, a reader would also wake up when the other end has
    /// read.
    from: BufReader<UnixStream>,
    to: UnixStream,
    unsent: Vec<u8>,
    pub(super) timer: Timer,
}

impl Channel {
    /// Opens a channel with `time` until its deadline. Also returns the input and the output of the other
    /// end.
    pub(super) fn open(time: Duration) -> io::Result<(Channel, [UnixStream; 2])> {
        let (to, input) = UnixStream::pair()?;
        let (from, output) = UnixStream::pair()?;
        to.set_write_timeout(Some(DEADLINE_CHECK_INTERVAL))?;
        from.set_read_timeout(Some(DEADLINE_CHECK_INTERVAL))?;
        let channel = Channel {
            from: BufReader::new(from),
            to,
            unsent: Vec::new(),
            timer: Timer::new(time),
        };
        Ok((channel, [input, output]))
    }

    pub(super) fn put(&mut self, tag: u8, number: f64) {
        self.unsent.push(tag);
        self.unsent.extend(number.to_ne_bytes());
    }

    pub(super) fn put_text(&mut self, tag: u8, text: &[u8]) {
        self.put(tag, text.len() as f64);
        self.unsent.extend_from_slice(text);
    }

    /// Sends the buffered items.
    pub(super) fn flush(&mut self) -> Result<(), AbortReason> {
        let bytes = mem::take(&mut self.unsent);
        transfer(bytes.len(), &self.timer, |done| self.to.write(&bytes[done..]))
    }

    /// Reads the tag and the number of the next item, but not its text.
    pub(super) fn take(&mut self) -> Result<(u8, f64), AbortReason> {
        let mut item = [0; 9];
        self.fill(&mut item)?;
        self.timer.note_progress();
        let [tag, number @ ..] = item;
        Ok((tag, f64::from_ne_bytes(number)))
    }

    /// Reads the text of the last item. The caller has checked its length.
    pub(super) fn take_text(&mut self, length: usize) -> Result<Bytes, AbortReason> {
        let mut text = vec![0; length];
        self.fill(&mut text)?;
        Ok(text.into())
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), AbortReason> {
        transfer(bytes.len(), &self.timer, |done| {
            self.from.read(&mut bytes[done..])
        })
    }
}

/// Repeats `step` until it has read or written `bytes` bytes, or the time is up. `step` gets the number of
/// bytes that are done.
fn transfer(
    bytes: usize,
    timer: &Timer,
    mut step: impl FnMut(usize) -> io::Result<usize>,
) -> Result<(), AbortReason> {
    let mut done = 0;
    while done < bytes {
        if timer.left().is_zero() {
            return Err(TOO_LONG);
        }
        match step(done) {
            Ok(more @ 1..) => done += more,
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
            _ => return Err(INTERPRETER_CRASHED),
        }
    }
    Ok(())
}
