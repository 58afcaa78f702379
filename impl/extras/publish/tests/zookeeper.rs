//! Against Debian's ZooKeeper. Without it the test says so and passes, unless `KATAKV_ZOOKEEPER` is `required`.

#![allow(clippy::unwrap_used, clippy::print_stderr)]

use katakv_core::{NodeId, Partition};
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::samples::{CLUSTER, Nodes, Samples};
use serde_json::{Value, json};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use zookeeper_client::Client;

const JAR: &str = "/usr/share/java/zookeeper.jar";
const PUBLISH: &str = env!("CARGO_BIN_EXE_katakv-publish");

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A server with an empty disk.
fn zookeeper(dir: &Path, address: SocketAddr) -> Running {
    let (host, port, file) = (address.ip(), address.port(), dir.with_extension("cfg"));
    let settings = format!(
        "dataDir={}\nclientPortAddress={host}\nclientPort={port}\nadmin.enableServer=false\n",
        dir.display()
    );
    fs::write(&file, settings).unwrap();
    let mut java = Command::new("java");
    java.args(["-cp", JAR, "org.apache.zookeeper.server.ZooKeeperServerMain"])
        .arg(file);
    Running(java.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
}

fn path(partition: u8) -> String {
    format!("/services/kv/{CLUSTER}/p{partition}")
}

/// Waits until the entry of a partition is as expected, and returns it.
async fn until(server: &str, partition: u8, is_it: impl Fn(&Value) -> bool) -> Value {
    let read = async || {
        let (entry, _) = Client::connect(server)
            .await
            .ok()?
            .get_data(&path(partition))
            .await
            .ok()?;
        serde_json::from_slice(&entry).ok().filter(&is_it)
    };
    let waited = timeout(Duration::from_secs(120), async {
        loop {
            match read().await {
                Some(entry) => return entry,
                None => sleep(Duration::from_millis(100)).await,
            }
        }
    });
    waited
        .await
        .unwrap_or_else(|_| panic!("p{partition} is never as expected"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_are_published_fenced_and_written_again() {
    if !Path::new(JAR).exists() {
        assert_ne!(
            std::env::var("KATAKV_ZOOKEEPER").as_deref(),
            Ok("required"),
            "there is no {JAR}"
        );
        return eprintln!("SKIPPED: there is no {JAR}");
    }
    let samples = Samples::of("8eb902ca");
    let nodes = Nodes::serve(samples.dir.path(), CLUSTER, |config| config.balance_after = None);
    let [address] = unused_addresses().unwrap();
    let (server, file) = (address.to_string(), samples.path("published.toml"));
    fs::write(
        &file,
        format!("cluster = \"{CLUSTER}\"\nnodes = {}\n", json!(nodes.addresses)),
    )
    .unwrap();
    let mut publish = Command::new(PUBLISH);
    publish
        .args(["--zookeeper", &server, "--root", "/services/kv/", "--config"])
        .arg(file)
        .stderr(fs::File::create(samples.path("said")).unwrap());
    // Two of them, and before ZooKeeper is there.
    let _publishers = [(); 2].map(|()| Running(publish.spawn().unwrap()));
    let first = zookeeper(&samples.path("first"), address);
    // Each transfer is to another node than the published one.
    let transfer = async |partition: u8, entry: &Value| {
        let to = (entry["leader"].as_u64().unwrap() as u8 + 1) % 3;
        nodes
            .client()
            .transfer_leadership(Partition(partition), NodeId(to))
            .await
            .unwrap();
    };
    let is_later = |old: &Value| {
        let epoch = old["epoch"].as_u64();
        move |new: &Value| new["epoch"].as_u64() > epoch
    };
    let mut entries = Vec::new();
    for partition in 0..10 {
        let entry = until(&server, partition, |_| true).await;
        assert_eq!(
            entry["address"],
            json!(nodes.addresses[entry["leader"].as_u64().unwrap() as usize])
        );
        entries.push(entry);
    }

    // A later epoch stays, and what is no entry is replaced. Once p2 has moved, both have been compared.
    let (client, later) = (
        Client::connect(&server).await.unwrap(),
        json!({"epoch": 1_000_000}),
    );
    client
        .set_data(&path(0), later.to_string().as_bytes(), None)
        .await
        .unwrap();
    client.set_data(&path(1), b"rubbish", None).await.unwrap();
    transfer(0, &entries[0]).await;
    transfer(2, &entries[2]).await;
    until(&server, 2, is_later(&entries[2])).await;
    until(&server, 1, |entry| entry["leader"].is_u64()).await;
    assert_eq!(until(&server, 0, |_| true).await, later);
    assert!(
        fs::read_to_string(samples.path("said"))
            .unwrap()
            .contains("p0 is not written")
    );

    // It needs no rights above its own folder.
    let read_only = zookeeper_client::Acls::anyone_read();
    client.set_acl("/services/kv", &read_only, None).await.unwrap();
    client.delete(&path(0), None).await.unwrap();
    until(&server, 0, |entry| entry["leader"].is_u64()).await;

    // The cluster elects and serves without ZooKeeper, which comes back empty.
    drop(first);
    transfer(3, &entries[3]).await;
    nodes.assert_keys(&samples.expected["data"]).await;
    let _second = zookeeper(&samples.path("second"), address);
    until(&server, 3, is_later(&entries[3])).await;
    until(&server, 9, |entry| entry["leader"].is_u64()).await;
}

#[test]
fn wrong_usage_says_what_is_wrong() {
    for (arguments, says) in [
        ("--zookeeper localhost", "HOST:PORT"),
        ("--zookeeper localhost:2181/kv", "--root"),
        ("--zookeeper localhost:2181 --root kv", "absolute path"),
        ("--zookeeper localhost:2181 --root /a//b", "absolute path"),
        ("--zookeeper localhost:2181", "missing.toml"),
    ] {
        let output = Command::new(PUBLISH)
            .args(["--config", "missing.toml"])
            .args(arguments.split(' '))
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(2) && said.contains(says),
            "{arguments}: {said}"
        );
    }
}
