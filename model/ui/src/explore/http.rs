//! HTTP for the Explorer: one request on each connection, of bounded size.
//!
//! Stateright's `tiny_http` has no such bounds. Even to refuse a body, it allocates the announced length.

use super::json_size::count_nested_values;
use katakv_policy::web::Headers;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

/// The size limit of the request line and headers: enough for the URL of the longest trace.
const HEAD_BYTES_MAX: u64 = 256 << 10;
const BODY_BYTES_MAX: u64 = 16 << 20;
/// The most JSON values in a body. Parsing takes over a hundred bytes for each value, so the size limit alone
/// would allow too much memory.
const JSON_VALUES_MAX: usize = 100_000;

/// How long a client may stay silent before its connection is closed.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Request {
    pub(super) method: String,
    pub(super) url: String,
    pub(super) is_json: bool,
    pub(super) body: String,
}

/// The status of a response, and a sentence for the user.
type Refusal = (&'static str, &'static str);

const MALFORMED: Refusal = ("400 Bad Request", "the request is incomplete, or is not HTTP");
const FOREIGN_ORIGIN: Refusal = (
    "403 Forbidden",
    "the request is for another host, or from another site. Open the Explorer at localhost or 127.0.0.1",
);
const TOO_LARGE: Refusal = (
    "413 Content Too Large",
    "a request has at most 16 MiB and 100,000 JSON values, and its head 256 KiB",
);

pub(super) fn read(mut stream: &TcpStream) -> Result<Request, Refusal> {
    stream.set_read_timeout(Some(READ_TIMEOUT)).or(Err(MALFORMED))?;
    let mut reader = BufReader::new(stream).take(HEAD_BYTES_MAX);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if reader.read_line(&mut head).or(Err(MALFORMED))? == 0 {
            return Err(if reader.limit() == 0 { TOO_LARGE } else { MALFORMED });
        }
    }
    let header = |name: &str| {
        let mut fields = head.lines().filter_map(|line| line.split_once(':'));
        Some(
            fields
                .find(|(field, _)| field.eq_ignore_ascii_case(name))?
                .1
                .trim(),
        )
    };
    let host = header("Host");
    let origin = header("Origin");
    if (Headers { host, origin }).are_foreign(|_| false) {
        return Err(FOREIGN_ORIGIN);
    }
    let length = header("Content-Length")
        .map_or(Ok(0), str::parse)
        .or(Err(MALFORMED))?;
    if length > BODY_BYTES_MAX {
        return Err(TOO_LARGE);
    }
    if header("Expect").is_some() {
        stream
            .write_all(b"HTTP/1.1 100 Continue\r\n\r\n")
            .or(Err(MALFORMED))?;
    }
    reader.set_limit(BODY_BYTES_MAX + 1);
    let body = match header("Transfer-Encoding") {
        Some(_) => io::read_to_string(chunked_transfer::Decoder::new(&mut reader)),
        None => io::read_to_string(reader.by_ref().take(length)),
    };
    if reader.limit() == 0 {
        return Err(TOO_LARGE);
    }
    let body = body.or(Err(MALFORMED))?;
    if count_nested_values(&body) > JSON_VALUES_MAX {
        return Err(TOO_LARGE);
    }
    let mut words = head.split_whitespace().map(str::to_owned);
    Ok(Request {
        method: words.next().ok_or(MALFORMED)?,
        url: words.next().ok_or(MALFORMED)?,
        is_json: header("Content-Type") == Some("application/json"),
        body,
    })
}

/// Writes an HTTP response. `status` is a code and its reason, as in `200 OK`.
pub(super) fn respond(mut stream: &TcpStream, status: &str, body: &str) -> io::Result<()> {
    let length = body.len();
    let response =
        format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}");
    stream.write_all(response.as_bytes())
}

/// Responds, and discards what the client still sends: unread bytes would reset the connection, and the
/// client would not see the response.
pub(super) fn refuse(stream: &TcpStream, (status, why): Refusal) -> io::Result<()> {
    respond(stream, status, why)?;
    stream.shutdown(Shutdown::Write)?;
    io::copy(&mut stream.take(64 * BODY_BYTES_MAX), &mut io::sink()).map(drop)
}
