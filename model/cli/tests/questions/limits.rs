//! Oversized input gets a clear refusal, and the limits of time and memory hold for the whole process.

use crate::explorer::explorer;
use crate::{read, run};
use katakv_core::Correct;
use katakv_model::expression::Cel;
use katakv_model_actors::Cluster;
use katakv_model_trace::Trace;
use katakv_model_ui::explore::Setting;
use katakv_model_ui::explore::server::Server;
use serde_json::{Value, json};
use stateright::{Checker, Model};
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

/// A `katakv-model explore` process, which is killed on drop.
struct Served {
    process: Child,
    address: String,
}

impl Served {
    fn start(args: &[&str]) -> io::Result<Served> {
        Served::start_in(Path::new("."), args)
    }

    fn start_in(folder: &Path, args: &[&str]) -> io::Result<Served> {
        let mut process = Command::new(env!("CARGO_BIN_EXE_katakv-model"))
            .args(["explore", "--port=0"])
            .args(args)
            .current_dir(folder)
            .stdout(Stdio::piped())
            .spawn()?;
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().expect("stdout is piped")).read_line(&mut line)?;
        let address = line.split('/').nth(2).expect("the line has a URL").to_owned();
        Ok(Served { process, address })
    }

    /// Sends a request such as `GET /.status`, and returns the response.
    fn response(&self, request: &str, body: &str) -> io::Result<String> {
        let mut stream = TcpStream::connect(&self.address)?;
        let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
        write!(stream, "{request} HTTP/1.1\r\n{headers}\r\n\r\n{body}")?;
        io::read_to_string(stream)
    }

    /// The last JSON value of that response.
    fn request(&self, request: &str, body: &str) -> io::Result<Value> {
        let response = self.response(request, body)?;
        let last = response.lines().rfind(|line| line.starts_with(['{', '[']));
        Ok(serde_json::from_str(last.unwrap_or("null"))?)
    }

    /// The status at the end of the search.
    fn run_to_completion(&self) -> io::Result<Value> {
        self.request("POST /.runtocompletion", "")?;
        while self.request("GET /.status", "")?["done"] == false {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.request("GET /.status", "")
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The properties of this kind for which a search has found a path, and the steps of each path.
fn discoveries(status: &Value, kind: &str) -> Value {
    let properties = status["properties"]
        .as_array()
        .expect("the status has this field")
        .iter()
        .filter(|it| it[0] == kind);
    Value::from_iter(
        properties.filter_map(|it| Some((it[1].as_str()?, it[2].as_str()?.matches('/').count()))),
    )
}

#[test]
fn run_to_completion_ends_at_the_shortest_counterexample() -> io::Result<()> {
    let found =
        |args: &[&str]| io::Result::Ok(discoveries(&Served::start(args)?.run_to_completion()?, "Always"));
    let with_bug = found(&[
        "replication",
        "--mutant=append-acknowledged-before-sync",
        "--states=20000",
    ])?;
    assert_eq!(with_bug["quorum acknowledgements durable"], 4);
    assert_eq!(
        found(&["tiny", "--always=n1.epoch == 0"])?,
        json!({"your own properties": 1})
    );
    assert_eq!(found(&["tiny"])?, json!({}));
    // By itself, Stateright's checker finds a path of 21 steps here.
    assert_eq!(found(&["--mutant=reads-unapplied"])?, json!({"linearizable": 10}));
    Ok(())
}

#[test]
fn an_expression_without_a_value_is_no_violation() -> io::Result<()> {
    for (always, steps) in [
        ("--always=1 / n1.epoch == 1", 0),
        ("--always=1 / (1 - n1.epoch) == 1", 1),
    ] {
        let status = Served::start(&["tiny", always])?.run_to_completion()?;
        assert_eq!(
            discoveries(&status, "Always"),
            json!({"the search can go on": steps})
        );
    }
    Ok(())
}

#[test]
fn stateright_finds_the_witnesses_of_a_scope_as_examples() -> io::Result<()> {
    let status = Served::start(&["tiny"])?.run_to_completion()?;
    assert!(
        discoveries(&status, "Sometimes")["a leader serves"].is_number(),
        "{status}"
    );
    Ok(())
}

#[test]
fn the_page_is_not_taken_from_a_folder_called_ui() -> io::Result<()> {
    let folder = tempfile::tempdir()?;
    std::fs::create_dir(folder.path().join("ui"))?;
    std::fs::write(folder.path().join("ui/app.js"), "of another project")?;
    let script = Served::start_in(folder.path(), &[])?.response("GET /app.js", "")?;
    assert!(script.contains("function App()"), "{script}");
    Ok(())
}

#[test]
fn the_routes_of_stateright_count_as_its_checker_does() -> io::Result<()> {
    let checker = Cluster::new(crate::scope("tiny"), &Correct)
        .checker()
        .spawn_bfs()
        .join();
    let status = Served::start(&["tiny"])?.run_to_completion()?;
    assert_eq!(status["state_count"], checker.state_count());
    assert_eq!(status["unique_state_count"], checker.unique_state_count());
    assert_eq!(status["max_depth"], checker.max_depth());
    assert!(status["recent_path"].is_string());

    let cut_off = Served::start(&["tiny", "--states=100"])?.run_to_completion()?;
    assert_eq!(cut_off["state_count"], 100);
    assert!(cut_off["unique_state_count"].as_u64() < Some(100));
    assert_eq!(discoveries(&cut_off, "Always"), json!({}));

    let served = Served::start(&["tiny", "--always=n1.epoch == 0"])?;
    let violated = served.run_to_completion()?;
    assert!(violated["unique_state_count"].as_u64() > Some(1));
    assert_eq!(
        served.request("GET /.states/0", "")?[0]["properties"],
        violated["properties"]
    );
    Ok(())
}

#[test]
fn both_searches_of_the_explorer_stop_at_each_limit() -> io::Result<()> {
    let scope = "tiny with writes=2";
    for limit in ["--seconds=0", "--memory-mib=1"] {
        let status = Served::start(&[scope, limit])?.run_to_completion()?;
        assert_eq!(discoveries(&status, "Always"), json!({"the search can go on": 0}));

        let find =
            json!({"ask": "find", "text": "", "renews": false, "setting": {"scope": scope}, "path": [0]});
        let found = Served::start(&[limit])?.request("POST /.ask", &find.to_string())?;
        assert_eq!(found["answer"]["end"], "cut off", "{limit}: {found}");
    }
    Ok(())
}

#[test]
fn every_request_about_a_game_stops_at_each_limit() -> io::Result<()> {
    for (limit, words) in [("--seconds=0", "time limit"), ("--memory-mib=1", "memory limit")] {
        let served = Served::start(&[limit])?;
        for want in ["board", "futures", "harm", "trace", "steps"] {
            let request = crate::games::request(want, None, "wait");
            let answer = served.request("POST /.ask", &request.to_string())?;
            assert!(answer["error"].to_string().contains(words), "{want}: {answer}");
        }
    }
    Ok(())
}

#[test]
fn a_search_that_reaches_the_memory_limit_leaves_room_for_the_next() -> io::Result<()> {
    let served = Served::start(&["--memory-mib=150"])?;
    for (scope, end) in [("storm", "cut off"), ("tiny", "exhausted")] {
        let find = json!({"ask": "find", "text": "false", "renews": false, "setting": {"scope": scope}, "path": [0]});
        assert_eq!(
            served.request("POST /.ask", &find.to_string())?["answer"]["end"],
            end
        );
    }
    Ok(())
}

#[test]
fn the_page_reads_only_the_first_trace_of_a_file() {
    let open = |text: &str| explorer(json!({"ask": "read", "name": "a", "text": text}));
    let json = json!(Trace::new("base", None, Vec::new()));
    for text in [
        "scope: base\nscope: tiny\nscope: nonsense\n",
        &format!("{json}\n{{"),
    ] {
        assert_eq!(open(text), open("scope: base"));
    }
    let huge = json!({"scope": vec![0; 400_000]}).to_string();
    assert!(open(&huge)["error"].to_string().contains("too large"));
}

#[test]
fn explaining_the_paths_stops_at_the_time_limit() {
    let printed = run(&["find", "tiny", "n0.epoch > 0", "--count=2", "--seconds=0"], 0);
    assert!(printed.starts_with("Only 1 of 2 paths"), "{printed}");
    assert_eq!(read(printed).unwrap().len(), 1);
}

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
fn the_explorer_refuses_an_oversized_or_foreign_request_and_serves_the_next() {
    let (ready, address) = mpsc::channel();
    let trace = Trace::new("base", None, Vec::new());
    std::thread::spawn(move || {
        let server = Server {
            port: 0,
            states_max: 1,
            ready: |it: &str| ready.send(it.to_owned()).unwrap(),
        };
        server.of_protocol(Some((&trace.into(), Setting::default())), &Cel(&[]))
    });
    let address = address.recv().unwrap();
    let start = r#"{"ask":"start"}"#;
    let padded = start.to_owned() + &" ".repeat((16 << 20) - start.len());
    let chunked = |body: &str| {
        format!(
            "Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{body}\r\n0\r\n\r\n",
            body.len()
        )
    };
    let with_values =
        |count: usize| json!({"ask": "start", "text": "\",,", "x": vec![0; count - 3]}).to_string();
    for (rest, expected) in [
        (chunked(&with_values(100_000)), r#"{"answer":"#),
        (chunked(&with_values(100_001)), "100,000 JSON values"),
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
            format!("Host: localhost:1\r\n{}", chunked(start)),
            r#"{"answer":"#,
        ),
        (
            format!("Host: other.example\r\n{}", chunked(start)),
            "403 Forbidden",
        ),
        (format!("Origin: null\r\n{}", chunked(start)), "403 Forbidden"),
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
