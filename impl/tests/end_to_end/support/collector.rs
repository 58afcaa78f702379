//! An OpenTelemetry collector that keeps what it gets.

use crate::TEST_TIMEOUT;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

pub struct Collector {
    pub address: SocketAddr,
    spans: Arc<Mutex<Vec<Span>>>,
    _tasks: JoinSet<()>,
}

impl Collector {
    pub async fn start() -> Collector {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let spans = Arc::<Mutex<Vec<Span>>>::default();
        let (mut tasks, found) = (JoinSet::new(), Arc::clone(&spans));
        tasks.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(collect(stream, Arc::clone(&found)));
            }
        });
        Collector {
            address,
            spans,
            _tasks: tasks,
        }
    }

    /// Repeats a write until one has these spans, each so often, and perhaps others. A span is named with those
    /// around it, the outermost first. A follower that has not been connected for long gets its first entries
    /// without spans.
    pub async fn repeat_until_reported(&self, expected: &[(&str, usize)], write: impl AsyncFn()) {
        let reported = async {
            while !self.has_request(expected) {
                write().await;
            }
        };
        let reported = timeout(TEST_TIMEOUT, reported).await;
        assert!(
            reported.is_ok(),
            "{expected:?} was not reported: {:?}",
            self.requests()
        );
    }

    fn has_request(&self, expected: &[(&str, usize)]) -> bool {
        let has = |found: &Vec<String>, (name, count): &(&str, usize)| {
            found.iter().filter(|found| found == name).count() >= *count
        };
        let is_whole = |found: &Vec<String>| expected.iter().all(|expected| has(found, expected));
        self.requests().iter().any(is_whole)
    }

    /// The spans of each request.
    fn requests(&self) -> Vec<Vec<String>> {
        let spans = self.spans.lock().unwrap();
        let by_id: BTreeMap<&[u8], &Span> = spans.iter().map(|span| (&span.span_id[..], span)).collect();
        let mut requests: BTreeMap<&[u8], Vec<String>> = BTreeMap::new();
        for span in spans.iter() {
            let mut names = vec![span.name.as_str()];
            let mut outer = span;
            while let Some(parent) = by_id.get(&outer.parent_span_id[..]) {
                names.insert(0, &parent.name);
                outer = parent;
            }
            requests.entry(&span.trace_id).or_default().push(names.join(" "));
        }
        requests.into_values().collect()
    }
}

/// Reads one report after the other.
async fn collect(stream: TcpStream, spans: Arc<Mutex<Vec<Span>>>) {
    let mut stream = BufReader::new(stream);
    loop {
        let (mut length, mut line) = (0, String::new());
        while stream.read_line(&mut line).await.is_ok_and(|read| read > 2) {
            if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().unwrap();
            }
            line.clear();
        }
        let mut body = vec![0; length];
        if length == 0 || stream.read_exact(&mut body).await.is_err() {
            return;
        }
        let report = ExportTraceServiceRequest::decode(&body[..]).unwrap();
        let resources = report.resource_spans.into_iter();
        let scopes = resources.flat_map(|resource| resource.scope_spans);
        spans.lock().unwrap().extend(scopes.flat_map(|scope| scope.spans));
        let reply = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
        stream.get_mut().write_all(reply).await.unwrap();
    }
}
