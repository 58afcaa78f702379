//! Reads requests: a list of byte strings, or a line of words as people type it into a terminal.
//!
//! Requests are never nested, and this reader accepts nothing but requests. A general decoder of the protocol
//! follows lists within lists, and a few megabytes of these exhaust its stack.

use katakv_core::Bytes;
use katakv_listener::bounds::{CLIENT_FRAME_BYTES_MAX, FRAME_PART_BYTES, FRAME_TIMEOUT};
use katakv_listener::capacity::Capacity;
use katakv_listener::capacity::budget::Share;
use katakv_listener::error::ConnectionError;
use katakv_listener::exchange::{Incoming, READ_BYTES, Reader};
use katakv_listener::handle::ConnectionHandle;
use katakv_platform::wait;
use std::collections::VecDeque;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt};

/// The maximum length of a line, which holds either a length or an inline request.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// The memory that a word takes besides its bytes. It keeps a large number of empty words from being free.
const WORD_OVERHEAD_BYTES: usize = 48;
/// How many words a request may have. The largest request then takes 8 MiB of memory, which one address gets
/// with any configuration.
const WORDS_MAX: usize = 125_000;
/// Memory is reserved for this many words at a time.
const WORDS_PER_RESERVATION: usize = FRAME_PART_BYTES / WORD_OVERHEAD_BYTES;
/// How long a request may be while the client has yet to authenticate.
const UNAUTHENTICATED_BYTES_MAX: usize = 16 << 10;
/// A request of up to this length is within every limit.
const SMALL_REQUEST_BYTES_MAX: usize = 2 << 10;

/// Why no request could be read.
#[derive(Debug)]
pub(super) enum ReadError {
    /// The bytes are not a valid request. The connection ends with this message.
    Protocol(String),
    Connection(ConnectionError),
}

impl ReadError {
    fn protocol(why: &str) -> ReadError {
        ReadError::Protocol(why.to_owned())
    }
}

impl From<ConnectionError> for ReadError {
    fn from(error: ConnectionError) -> ReadError {
        ReadError::Connection(error)
    }
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> ReadError {
        ReadError::Connection(error.into())
    }
}

/// A request.
#[derive(Debug, Default)]
pub(super) struct Request {
    /// The name of a command, and its arguments.
    pub(super) words: Vec<Bytes>,
    /// The memory that the words take, if they are large.
    pub(super) memory: Vec<Share>,
}

/// The memory that these words take.
pub(super) fn words_memory_bytes(words: &[Bytes]) -> usize {
    words.iter().map(|word| word.len() + WORD_OVERHEAD_BYTES).sum()
}

/// Reads a request. `None` at the end of the connection.
pub(super) async fn read(
    reader: &mut Reader,
    must_authenticate: bool,
    connection: &Arc<ConnectionHandle>,
    capacity: &Capacity,
) -> Result<Option<Request>, ReadError> {
    if reader.fill_buf().await?.is_empty() {
        return Ok(None);
    }
    if let Some((words, bytes)) = parse_buffered(reader.buffer()) {
        reader.consume(bytes);
        let memory = Vec::new();
        return Ok(Some(Request { words, memory }));
    }
    let request = wait::timeout(
        FRAME_TIMEOUT,
        pin!(read_started_request(
            reader,
            must_authenticate,
            connection,
            capacity
        )),
    )
    .await;
    request.map_err(|_| ConnectionError::IncompleteFrame)?.map(Some)
}

/// Reads the requests that have arrived together with the `first` one, at most `most` in all. Also returns
/// how the connection has ended, if it has. Together the requests are hardly larger than the read buffer,
/// because a large request must not wait for the memory of those before it. Before the client has
/// authenticated, its requests come one by one.
pub(super) async fn read_together(
    first: Result<Option<Request>, ReadError>,
    most: usize,
    reader: &mut Reader,
    connection: &Arc<ConnectionHandle>,
    capacity: &Capacity,
) -> (VecDeque<Request>, Option<Result<(), ReadError>>) {
    let mut requests = VecDeque::new();
    let mut bytes = 0;
    let mut next = first;
    loop {
        match next {
            Ok(Some(request)) => {
                bytes += words_memory_bytes(&request.words);
                requests.push_back(request);
            }
            Ok(None) => return (requests, Some(Ok(()))),
            Err(error) => return (requests, Some(Err(error))),
        }
        if requests.len() >= most || bytes >= READ_BYTES || reader.buffer().is_empty() {
            return (requests, None);
        }
        next = read(reader, false, connection, capacity).await;
    }
}

/// Returns the words and the length of the first request in `buffer`, if it is small, valid and complete, as
/// most are. Such a request needs no timeout and no budget, which saves a third of a router's instructions
/// for a pipelined `INCR`. [`read_started_request`] reads all others.
fn parse_buffered(buffer: &[u8]) -> Option<(Vec<Bytes>, usize)> {
    let small = &buffer[..buffer.len().min(SMALL_REQUEST_BYTES_MAX)];
    let [b'*', count @ b'1'..=b'9', b'\r', b'\n', rest @ ..] = small else {
        return None;
    };
    let mut rest = rest;
    let count = usize::from(count - b'0');
    let mut words = Vec::with_capacity(count);
    while words.len() < count {
        let [b'$', b'0'..=b'9', ..] = rest else {
            return None;
        };
        rest = &rest[1..];
        let mut length = 0;
        while let [digit @ b'0'..=b'9', after @ ..] = rest
            && length < SMALL_REQUEST_BYTES_MAX
        {
            length = 10 * length + usize::from(digit - b'0');
            rest = after;
        }
        let ([b'\r', b'\n', word @ .., b'\r', b'\n'], after) = rest.split_at_checked(length + 4)? else {
            return None;
        };
        words.push(Bytes::from(word));
        rest = after;
    }
    Some((words, small.len() - rest.len()))
}

async fn read_started_request(
    reader: &mut Reader,
    must_authenticate: bool,
    connection: &Arc<ConnectionHandle>,
    capacity: &Capacity,
) -> Result<Request, ReadError> {
    let mut left = if must_authenticate {
        UNAUTHENTICATED_BYTES_MAX
    } else {
        CLIENT_FRAME_BYTES_MAX
    };
    let mut buffer = Vec::new();
    let line = read_line(reader, &mut buffer).await?;
    let Some(count) = line.strip_prefix(b"*") else {
        // An inline request takes no memory from the budget, so it has to be small.
        return parse_inline(line, left.min(FRAME_PART_BYTES));
    };
    // A negative number of words is as good as none.
    let count = parse_integer(count).map(|count| usize::try_from(count).unwrap_or(0));
    let count = count.ok_or_else(|| ReadError::protocol("invalid multibulk length"))?;
    let too_large = |length: &str| {
        let why = if must_authenticate {
            "before AUTH".to_owned()
        } else {
            let mib = CLIENT_FRAME_BYTES_MAX >> 20;
            format!("with more than {mib} MiB or {WORDS_MAX} words")
        };
        ReadError::Protocol(format!(
            "invalid {length} length: {why}, the request is too large"
        ))
    };
    if count > WORDS_MAX || must_authenticate && count > left / WORD_OVERHEAD_BYTES {
        return Err(too_large("multibulk"));
    }
    let mut words = Vec::new();
    let mut incoming = Incoming::default();
    for place in 0..count {
        if place > 0 && place.is_multiple_of(WORDS_PER_RESERVATION) {
            incoming.take(FRAME_PART_BYTES, connection, capacity).await;
        }
        let line = read_line(reader, &mut buffer).await?;
        let bytes = line.strip_prefix(b"$").ok_or_else(|| {
            let first = line.first().map(|first| first.escape_ascii().to_string());
            ReadError::Protocol(format!("expected '$', got '{}'", first.unwrap_or_default()))
        })?;
        let bytes = parse_integer(bytes).and_then(|bytes| usize::try_from(bytes).ok());
        let bytes = bytes.ok_or_else(|| ReadError::protocol("invalid bulk length"))?;
        left = left.checked_sub(bytes).ok_or_else(|| too_large("bulk"))?;
        let begin = incoming.bytes.len();
        incoming.read(reader, bytes + 2, connection, capacity).await?;
        let word = incoming.bytes[begin..].strip_suffix(b"\r\n");
        words.push(Bytes::from(
            word.ok_or_else(|| ReadError::protocol("a string without its end"))?,
        ));
    }
    let memory = incoming.memory;
    Ok(Request { words, memory })
}

/// Parses an inline request, which is a line that somebody has typed. Its words may take `bytes_max` bytes of
/// memory.
fn parse_inline(line: &[u8], bytes_max: usize) -> Result<Request, ReadError> {
    let words = line
        .split(u8::is_ascii_whitespace)
        .filter(|word| !word.is_empty());
    let words: Vec<Bytes> = words.map(Bytes::from).collect();
    if words_memory_bytes(&words) > bytes_max {
        return Err(ReadError::protocol("too big inline request"));
    }
    // Refuse HTTP, because any web page can make a browser send a request here.
    let is_http = |first: &Bytes| {
        ["POST", "HOST:"]
            .iter()
            .any(|word| first.eq_ignore_ascii_case(word.as_bytes()))
    };
    // A page chooses the HTTP method, so the first word may be a command such as `DEL`.
    let is_request_line =
        matches!(&words[..], [_, path, version] if path.starts_with(b"/") && version.starts_with(b"HTTP/"));
    if is_request_line || words.first().is_some_and(is_http) {
        return Err(ReadError::protocol("this is no web server"));
    }
    // Refuse control characters, because a page can also choose a part of a browser's TLS handshake.
    if line
        .iter()
        .any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace())
    {
        return Err(ReadError::protocol("a typed command has no control characters"));
    }
    if line.iter().any(|byte| b"\"'".contains(byte)) {
        return Err(ReadError::protocol(
            "a typed command has no quotes. redis-cli reads them",
        ));
    }
    let memory = Vec::new();
    Ok(Request { words, memory })
}

/// Reads a line, without its end.
async fn read_line<'a>(reader: &mut Reader, line: &'a mut Vec<u8>) -> Result<&'a [u8], ReadError> {
    line.clear();
    reader.take(LINE_BYTES_MAX).read_until(b'\n', line).await?;
    match line.strip_suffix(b"\n") {
        Some(line) => Ok(line.strip_suffix(b"\r").unwrap_or(line)),
        None if line.len() as u64 == LINE_BYTES_MAX => Err(ReadError::protocol("too big inline request")),
        None => Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
    }
}

fn parse_integer(digits: &[u8]) -> Option<i64> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_listener::capacity::ConnectionBounds;
    use katakv_listener::capacity::counters::BoundCounters;

    async fn read_all(bytes: &[u8]) -> Result<Vec<String>, String> {
        read_all_of(false, bytes).await
    }

    async fn read_all_of(must_authenticate: bool, bytes: &[u8]) -> Result<Vec<String>, String> {
        let handle = Arc::new(ConnectionHandle::new("10.0.0.1:1".parse().unwrap()));
        let capacity = Capacity::new(ConnectionBounds::default(), BoundCounters::default());
        let mut reader = Reader::new(Box::new(io::Cursor::new(bytes.to_vec())));
        let mut requests = Vec::new();
        loop {
            match read(&mut reader, must_authenticate, &handle, &capacity).await {
                Ok(Some(request)) => requests.push(format!("{:?}", request.words)),
                Ok(None) => return Ok(requests),
                Err(ReadError::Protocol(why)) => return Err(why),
                Err(ReadError::Connection(why)) => return Err(why.to_string()),
            }
        }
    }

    #[tokio::test]
    async fn requests_of_programs_and_of_people() {
        let requests = read_all(b"*2\r\n$3\r\nGET\r\n$3\r\na\r\n\r\nset  a 1\n*0\r\n\r\n").await;
        let expected = [r#"["GET", "a\r\n"]"#, r#"["set", "a", "1"]"#, "[]", "[]"];
        assert_eq!(requests.unwrap(), expected);
    }

    #[tokio::test]
    async fn requests_that_come_together_are_hardly_larger_than_the_read_buffer() {
        let handle = Arc::new(ConnectionHandle::new("10.0.0.1:1".parse().unwrap()));
        let capacity = Capacity::new(ConnectionBounds::default(), BoundCounters::default());
        let word = vec![b'a'; READ_BYTES / 2 - 100];
        let large = [format!("*1\r\n${}\r\n", word.len()).as_bytes(), &word, b"\r\n"].concat();
        let bytes = [b"PING\r\n".repeat(10), large.repeat(9)].concat();
        let mut reader = Reader::with_capacity(READ_BYTES, Box::new(io::Cursor::new(bytes)));
        let mut counts = Vec::new();
        loop {
            let first = read(&mut reader, false, &handle, &capacity).await;
            let (requests, end) = read_together(first, 8, &mut reader, &handle, &capacity).await;
            counts.push(requests.len());
            if end.is_some() {
                break;
            }
        }
        assert_eq!(counts.iter().sum::<usize>(), 19);
        assert!(
            counts[0] == 8 && counts[2..].iter().all(|count| *count <= 3),
            "{counts:?}"
        );
    }

    #[tokio::test]
    async fn many_short_words_take_memory_from_the_budget() {
        let handle = Arc::new(ConnectionHandle::new("10.0.0.1:1".parse().unwrap()));
        let capacity = Capacity::new(ConnectionBounds::default(), BoundCounters::default());
        for (words, are_many) in [(1_000, false), (2_000, true)] {
            let bytes = [format!("*{words}\r\n").into_bytes(), b"$1\r\na\r\n".repeat(words)].concat();
            let mut reader = Reader::new(Box::new(io::Cursor::new(bytes)));
            let request = read(&mut reader, false, &handle, &capacity).await.unwrap();
            assert_eq!(!request.unwrap().memory.is_empty(), are_many, "{words}");
        }
    }

    #[tokio::test]
    async fn who_has_shown_no_access_token_can_send_little() {
        let request = |bytes: usize| {
            [
                format!("*1\r\n${bytes}\r\n").into_bytes(),
                vec![b'a'; bytes],
                b"\r\n".to_vec(),
            ]
            .concat()
        };
        assert!(read_all_of(true, &request(200)).await.is_ok());
        assert!(read_all_of(true, &request(20_000)).await.is_err());
        assert!(read_all_of(true, b"*400\r\n").await.is_err());
        assert!(read_all_of(false, &request(20_000)).await.is_ok());
        let typed = |words: usize| [b"a ".repeat(words), b"\r\n".to_vec()].concat();
        assert!(read_all_of(true, &typed(300)).await.is_ok());
        assert!(read_all_of(true, &typed(400)).await.is_err());
        assert!(read_all_of(false, &typed(400)).await.is_ok());
        // A short line may have so many words that they take much memory.
        assert!(read_all_of(false, &typed(30_000)).await.is_err());
    }

    #[tokio::test]
    async fn what_is_no_request_is_an_error_at_once() {
        let nested = b"*1\r\n".repeat(500_000);
        for (bytes, expected) in [
            (&nested[..], "expected '$', got '*'"),
            (b"*1\r\n\r\n", "expected '$', got ''"),
            (b"*x\r\n", "invalid multibulk length"),
            (b"*2000000000\r\n", "invalid multibulk length"),
            (b"*1\r\n$-1\r\n", "invalid bulk length"),
            (b"*1\r\n$99999999999\r\n", "the request is too large"),
            (b"*1\r\n$9223372036854775807\r\n", "the request is too large"),
            (b"*1\r\n$18446744073709551615\r\n", "invalid bulk length"),
            (b"*1\r\n$1\r\nabc", "a string without its end"),
            (b"*2\r\n$1\r\n", "connection lost"),
            (b"PIN", "connection lost"),
            (&[b'a'; 1 << 17], "too big inline request"),
            (b"POST / HTTP/1.1\r\nSET a 1\r\n", "no web server"),
            (b"PUT / HTTP/1.1\r\nhost: a\r\n\r\nSET a 1\r\n", "no web server"),
            (b"DEL /cached/page HTTP/1.1\r\n", "no web server"),
            (b"SET a \"two words\"\r\n", "no quotes"),
            (b"\x16\x03\x01\x02\0\r\nSET a 1\r\n", "no control characters"),
        ] {
            let error = read_all(bytes).await.unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_largest_request_is_read_with_the_least_memory_that_can_be_configured() {
        let handle = Arc::new(ConnectionHandle::new("10.0.0.1:1".parse().unwrap()));
        let bounds = ConnectionBounds {
            incomplete_requests_bytes_max: 8 * CLIENT_FRAME_BYTES_MAX,
            ..ConnectionBounds::default()
        };
        let capacity = Capacity::new(bounds, BoundCounters::default());
        for (words, bytes, fits) in [
            (WORDS_MAX, CLIENT_FRAME_BYTES_MAX, true),
            (WORDS_MAX, CLIENT_FRAME_BYTES_MAX + 1, false),
            (WORDS_MAX + 1, CLIENT_FRAME_BYTES_MAX, false),
        ] {
            let short = "$1\r\na\r\n".repeat(words - 1);
            let long = "a".repeat(bytes - (words - 1));
            let text = format!("*{words}\r\n{short}${}\r\n{long}\r\n", long.len());
            let mut reader = Reader::new(Box::new(io::Cursor::new(text.into_bytes())));
            match read(&mut reader, false, &handle, &capacity).await {
                Ok(request) => assert!(fits && request.unwrap().words.len() == words),
                Err(error) => assert!(!fits && format!("{error:?}").contains("2 MiB or 125000 words")),
            }
        }
    }
}
