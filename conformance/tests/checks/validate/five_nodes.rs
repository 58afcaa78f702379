//! A cluster of five nodes, each with some of the partitions: the recording is validated group by group.

use katakv::Address;
use katakv::client::{Client, ClientOptions};
use katakv::placement::{Nodes, Placement};
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId, Partition};
use katakv_node::event_log::EventLogConfig;
use katakv_server::server::{ServeError, ServerConfig, serve_on};
use katakv_validate::validate;
use katakv_wire::wire::ClusterId;
use std::path::Path;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

const COUNT: usize = 5;

struct Running {
    stop: oneshot::Sender<()>,
    ended: JoinHandle<Result<(), ServeError>>,
}

impl Running {
    fn start(data_dir: &Path, nodes: &Nodes, id: usize, listener: TcpListener) -> Running {
        let data = data_dir.join(id.to_string());
        let mut config = ServerConfig::new(ClusterId(7), NodeId(id as u8), nodes.clone(), data);
        config.record = Some(EventLogConfig {
            dir: data_dir.join("record"),
            bytes_max: 64 << 20,
        });
        let (stop, stopped) = oneshot::channel();
        let stopped = async { drop(stopped.await) };
        let ended = tokio::spawn(serve_on(config, listener, stopped));
        Running { stop, ended }
    }

    async fn stop(self) {
        let _ = self.stop.send(());
        self.ended.await.unwrap().unwrap();
    }
}

/// Writes, reads and scans in every partition.
async fn use_all_partitions(client: &Client, session: &mut Session) {
    for partition in Partition::all() {
        let mut keys = (0..).map(|number| format!("key{number}"));
        let key = keys
            .find(|key| Partition::of_key(key.as_bytes()) == partition)
            .unwrap();
        let key = key.as_str();
        while client.put(session, key, "value", AckLevel::Quorum).await.is_err() {}
        client.get(session, key).await.unwrap();
        client.scan(session, "key", None, 100).await.unwrap();
    }
}

#[tokio::test]
async fn the_recording_of_five_nodes_is_valid() {
    let data_dir = tempfile::tempdir().unwrap();
    let (mut listeners, mut addresses) = (Vec::new(), Vec::new());
    for _ in 0..COUNT {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        addresses.push(listener.local_addr().unwrap());
        listeners.push(listener);
    }
    let placement = Placement::spread(COUNT).unwrap();
    let last = addresses[COUNT - 1];
    let addresses = addresses.into_iter().map(Address::Ip).collect();
    let nodes = Nodes { addresses, placement };
    let start = |(id, listener)| Running::start(data_dir.path(), &nodes, id, listener);
    let mut running: Vec<Running> = listeners.into_iter().enumerate().map(start).collect();
    let options = ClientOptions {
        timeout: Duration::from_secs(60),
        ..ClientOptions::default()
    };
    let (client, mut session) = (Client::with_nodes(nodes.clone(), options), Session::default());
    use_all_partitions(&client, &mut session).await;
    running.pop().unwrap().stop().await;
    use_all_partitions(&client, &mut session).await;
    running.push(start((COUNT - 1, TcpListener::bind(last).await.unwrap())));
    use_all_partitions(&client, &mut session).await;
    for node in running {
        node.stop().await;
    }
    let report = validate(&data_dir.path().join("record")).unwrap();
    let found = (report.starts, report.skipped, report.unrecorded);
    assert_eq!(found, (COUNT + 1, 0, 0), "{report}");
    assert!(
        report.refined() >= report.inputs as u64,
        "nothing has moved: {report}"
    );
}
