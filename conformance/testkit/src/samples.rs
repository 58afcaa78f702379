//! The samples of a release, unpacked, and a cluster that serves data directories.

use katakv::client::{Client, ClientOptions, ClusterId, NodeId, Partition, Session};
use katakv_node::driver::Driver;
use katakv_platform::loopback::unused_addresses;
use katakv_server::config::ConfigFile;
use katakv_server::server;
use katakv_server::server::ServerConfig;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tempfile::TempDir;
use tokio::task::JoinSet;

/// The commits that are released, the oldest first.
pub const RELEASES: [&str; 10] = [
    "03a69246", "8eb902ca", "41acab82", "d16d5332", "2f9d5708", "291321a3", "22d6922f", "b1df8152",
    "a95fba8e", "53879693",
];

/// The cluster that has written the samples.
pub const CLUSTER: ClusterId = ClusterId(0xa7);

/// Where the samples of all releases are.
pub fn folder() -> PathBuf {
    let mut above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let folder = above.find_map(|dir| dir.join("conformance/releases").canonicalize().ok());
    folder.expect("the sources are here")
}

pub struct Samples {
    pub dir: TempDir,
    /// What the release itself has read from them.
    pub expected: Value,
}

impl Samples {
    pub fn of(release: &str) -> Samples {
        let (dir, folder) = (tempfile::tempdir().unwrap(), folder().join(release));
        let mut tar = Command::new("tar");
        tar.args(["-xf", "-"]).current_dir(dir.path());
        let mut tar = tar.stdin(Stdio::piped()).spawn().unwrap();
        tar.stdin
            .take()
            .unwrap()
            .write_all(sparse_archive(release))
            .unwrap();
        assert!(tar.wait().unwrap().success());
        let expected = std::fs::read(folder.join("expected.json")).unwrap();
        let expected = serde_json::from_slice(&expected).unwrap();
        Samples { dir, expected }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

/// The samples as an uncompressed archive with holes. They are about 150 MB, mostly zeros, so they are decompressed only once.
fn sparse_archive(release: &str) -> &'static [u8] {
    const REPACK: &str = r#"mkdir full; tar -xJf "$0" -C full
        cp -a --sparse=always full sparse; tar -b1 -cSf - -C sparse ."#;
    static ARCHIVES: [OnceLock<Vec<u8>>; RELEASES.len()] = [const { OnceLock::new() }; _];
    let position = RELEASES.iter().position(|known| *known == release).unwrap();
    ARCHIVES[position].get_or_init(|| {
        let dir = tempfile::tempdir().unwrap();
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", REPACK])
            .arg(folder().join(release).join("samples.tar.xz"));
        let output = shell.current_dir(&dir).stderr(Stdio::inherit()).output().unwrap();
        assert!(output.status.success(), "GNU tar, cp and xz are needed");
        output.stdout
    })
}

/// The content of every file in `dir` and below.
pub fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = std::fs::read_dir(dir).unwrap().map(|file| file.unwrap().path());
    let contents = paths.flat_map(|path| match path.is_dir() {
        true => files(&path),
        false => [(path.clone(), std::fs::read(path).unwrap())].into(),
    });
    contents.collect()
}

/// Nodes in this process. They end when it is dropped.
pub struct Nodes {
    /// Of the bootstrap members.
    pub addresses: [SocketAddr; 3],
    _tasks: JoinSet<()>,
}

impl Nodes {
    /// Serves `node0`, `node1` and `node2` in `dir`.
    pub fn serve(dir: &Path, cluster: ClusterId, configure: impl Fn(&mut ServerConfig)) -> Nodes {
        let (addresses, mut tasks) = (unused_addresses().unwrap(), JoinSet::new());
        for id in 0..3 {
            let mut config = ServerConfig::new(cluster, NodeId(id), addresses, dir.join(format!("node{id}")));
            configure(&mut config);
            tasks.spawn(async { server::serve(config, std::future::pending()).await.unwrap() });
        }
        Nodes {
            addresses,
            _tasks: tasks,
        }
    }

    /// Serves the first `count` nodes in `dir`, at the addresses that they know: those of its `cluster.toml`, and of their layout.
    pub fn serve_where_they_were(dir: &Path, count: u8) -> Nodes {
        let text = std::fs::read_to_string(dir.join("cluster.toml")).unwrap();
        let (file, mut tasks) = (text.parse::<ConfigFile>().unwrap(), JoinSet::new());
        for id in 0..count {
            let data = dir.join(format!("node{id}"));
            Driver::accept_moved(&data).unwrap();
            let config = file.server(NodeId(id), data);
            tasks.spawn(async { server::serve(config, std::future::pending()).await.unwrap() });
        }
        let addresses = Vec::from_iter(text.split('"').filter_map(|word| word.parse().ok()));
        Nodes {
            addresses: addresses.try_into().unwrap(),
            _tasks: tasks,
        }
    }

    pub fn client(&self) -> Client {
        let options = ClientOptions {
            timeout: Duration::from_secs(60),
            ..ClientOptions::default()
        };
        Client::with_nodes(self.addresses, options)
    }

    /// Compares every key, with its value, version and deadline.
    pub async fn assert_keys(&self, expected: &Value) {
        let (client, mut session) = (self.client(), Session::default());
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
        let mut keys = Vec::new();
        for of in expected.as_array().unwrap() {
            let key = of["key"].as_str().unwrap();
            let bounds = serde_json::from_value::<Option<[u64; 2]>>(of["deadline_ms"].clone()).unwrap();
            if bounds.is_some_and(|[earliest, _]| earliest <= now_ms) {
                continue;
            }
            let found = client.get_linearizable(&mut session, key).await.unwrap();
            let value = found.value.map(|value| value.to_string());
            let version = found.version.map(|version| version.to_string());
            assert_eq!(
                (value.as_deref(), version.as_deref()),
                (of["value"].as_str(), of["version"].as_str()),
                "{key}"
            );
            match (found.expires_ms, bounds) {
                (Some(deadline), Some([earliest, latest])) => {
                    assert!((earliest..=latest).contains(&deadline), "{key}")
                }
                other => assert_eq!(other, (None, None), "{key}"),
            }
            keys.push(key.to_owned());
        }
        let (mut found, mut cursor) = (Vec::new(), None);
        loop {
            let page = client
                .scan(&mut session, "", cursor.as_ref(), 1000)
                .await
                .unwrap();
            found.extend(page.items.iter().map(|(key, _)| key.to_string()));
            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }
        keys.sort();
        found.sort();
        assert!(keys.len() > 40);
        assert_eq!(found, keys);
    }

    /// The one write that a failover has rolled back is in the quarantine of a node, as the release has exported it.
    pub async fn assert_quarantine(&self, samples: &Samples) {
        let exported = std::fs::read(samples.path("quarantine.jsonl")).unwrap();
        let exported: Value = serde_json::from_slice(&exported).unwrap();
        let node = NodeId(exported["node"].as_u64().unwrap() as u8);
        let (client, partition) = (self.client(), Partition::of_key(b"first"));
        // Only what a node has applied tells it that the write is lost.
        let page = async {
            loop {
                let mut page = client
                    .quarantine(node, partition, Default::default())
                    .await
                    .unwrap();
                // The registration of its client is not exported.
                page.entries.retain(|entry| !entry.payload.ops().is_empty());
                if !page.entries.is_empty() {
                    return page;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let page = tokio::time::timeout(Duration::from_secs(60), page).await.unwrap();
        assert_eq!(
            serde_json::json!(page.entries),
            serde_json::json!([exported["entry"]])
        );
    }
}
