//! Oversized input gets a clear refusal, and the limit of memory holds for the whole process.

use crate::reference::explorer;
use crate::{read, run};
use katakv_model::Trace;
use katakv_model::show::explore;
use serde_json::json;
use std::io::{self, Write};
use std::net::TcpStream;
use std::sync::mpsc;

#[test]
fn many_paths_fit_into_little_memory() {
    let printed = run(
        &[
            "find",
            "tiny",
            "acks.size() > 0",
            "--count=150",
            "--memory-mib=200",
        ],
        0,
    );
    assert_eq!(read(printed).unwrap().len(), 150);
}

#[test]
fn what_is_too_large_is_refused_in_words() {
    for [open, close] in [["(", ")"], ["[", "]"], ["1+", ""]] {
        let error = run(
            &[
                "find",
                "base",
                &format!("{}1{}", open.repeat(40), close.repeat(40)),
            ],
            2,
        );
        assert!(
            error.contains("at most 32 levels") && error.lines().count() == 1,
            "{error}"
        );
    }
    let error = |setting| explorer(json!({"ask": "next", "setting": setting}))["error"].to_string();
    assert!(error(json!({"scope": "tiny with writes=9"})).contains("at most 8 writes"));
    let with_shown = |count| {
        error(json!({"scope": "base", "always": ["true"], "only": ["true"], "shown": vec!["1"; count]}))
    };
    assert_eq!(with_shown(62), "null");
    assert!(with_shown(63).contains("at most 64 expressions"));
}

#[test]
fn the_explorer_refuses_an_oversized_request_and_serves_the_next() {
    let (ready, address) = mpsc::channel();
    let trace = Trace::new("base", None, Vec::new());
    std::thread::spawn(move || explore::serve(&trace, false, 0, 1, |it| ready.send(it.to_owned()).unwrap()));
    let address = address.recv().unwrap();
    let start = r#"{"ask":"start"}"#;
    let padded = start.to_owned() + &" ".repeat((16 << 20) - start.len());
    let chunked = |body: &str| {
        format!(
            "Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{body}\r\n0\r\n\r\n",
            body.len()
        )
    };
    for (rest, expected) in [
        (
            "Content-Length: 1099511627776\r\n\r\n{}".to_owned(),
            "at most 16 MiB",
        ),
        (format!("Cookie: {padded}\r\n\r\n"), "413 Content Too Large"),
        (chunked(&padded), "413 Content Too Large"),
        ("Content-Length: many\r\n\r\n".to_owned(), "400 Bad Request"),
        ("Expect: 100-continue\r\n\r\n".to_owned(), "100 Continue"),
        (chunked(start), r#"{"answer":"#),
        (
            format!("content-length: {}\r\n\r\n{padded}", padded.len()),
            r#"{"answer":"#,
        ),
    ] {
        let mut stream = TcpStream::connect(address.split('/').nth(2).unwrap()).unwrap();
        write!(
            stream,
            "POST /.ask HTTP/1.1\r\nContent-Type: application/json\r\n{rest}"
        )
        .unwrap();
        let response = io::read_to_string(stream).unwrap();
        assert!(response.contains(expected), "{expected}: {response}");
    }
}
