//! With credentials, the certificate decides who a node or a client is, and the access token what it may do.

use super::connections::peer_hello;
use super::{CLUSTER, Cluster, client_options, closed, framed, guarded};
use crate::ops::backup::{self, BackupError};
use crate::router::{ConnectionBounds, Router, RouterConfig};
use crate::server::ServerConfig;
use katakv_client::client::{self, Error};
use katakv_core::{AckLevel, EntryId, Epoch, EpochHistory, Index, Message, NodeId, Partition};
use katakv_node::driver::version_file;
use katakv_wire::security::authority::{self, Wanted};
use katakv_wire::security::{Credentials, Holder, SecuritySettings};
use katakv_wire::session::Session;
use katakv_wire::stream::{self, Socket};
use katakv_wire::timeout::Timeout;
use katakv_wire::wire::greeting::{FIRST, SPOKEN};
use katakv_wire::wire::{ClientRequest, Hello, NodeFrame, PeerFrame, Role, SnapshotFrame, SnapshotPart};
use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

const KEY: &str = "k";

/// Later than any epoch that the nodes reach by themselves.
const LATER: Epoch = Epoch(1000);

fn make_credentials(dir: &Path) {
    authority::issue(dir, &Wanted::default()).unwrap();
}

async fn start() -> Cluster {
    Cluster::start_with(secure).await
}

fn secure(config: &mut ServerConfig) {
    super::found_as_first_release(config);
    let dir = config.data.with_file_name("credentials");
    make_credentials(&dir);
    config.security.credentials = Some(dir.join(format!("node{}", config.id.0)));
}

fn dir(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.data_dir.path().join("credentials").join(name)
}

/// A client that asks the nodes, with the credentials of `name`.
fn client(cluster: &Cluster, name: &str) -> client::Client {
    let credentials = Credentials::open(dir(cluster, name)).unwrap();
    client::Client::with_nodes(cluster.addrs, client_options()).with_credentials(credentials)
}

async fn put(client: &client::Client) -> Result<(), Error> {
    let mut session = Session::default();
    let put = client.put(&mut session, KEY, "v", AckLevel::Quorum);
    guarded(put).await.map(drop)
}

async fn get(client: &client::Client) -> Result<Option<String>, Error> {
    let got = guarded(client.get_linearizable(&mut Session::default(), KEY)).await?;
    Ok(got.value.map(|value| value.to_string()))
}

/// The heartbeat of a leader in a later epoch.
fn heartbeat(partition: Partition) -> Vec<u8> {
    let message = Message::Append {
        epoch: LATER,
        prev: EntryId::ZERO,
        commit: Index(0),
        entries: Vec::new().into(),
        durable: Index::ZERO,
    };
    framed(&NodeFrame::Message(PeerFrame::new(partition, message)))
}

/// A snapshot from that leader, without any key.
fn empty_snapshot(partition: Partition) -> Vec<u8> {
    let mut epoch_history = EpochHistory::default();
    // More than the node has applied.
    for index in 1..=100 {
        epoch_history.append(EntryId::new(LATER, Index(index)));
    }
    let (number, items, is_last) = (1, Default::default(), true);
    let parts = [
        SnapshotPart::Begin {
            epoch: LATER,
            epoch_history,
        },
        SnapshotPart::Page {
            number,
            items,
            is_last,
        },
    ];
    let parts = parts.map(|part| {
        framed(&NodeFrame::Snapshot(SnapshotFrame {
            partition,
            transfer: 1,
            part,
        }))
    });
    parts.concat()
}

/// The last epoch that node 0 knows.
async fn epoch(client: &client::Client) -> Epoch {
    loop {
        let status = guarded(client.status()).await.unwrap();
        if let Some(node) = &status.nodes[0] {
            return node.partitions.iter().map(|state| state.epoch).max().unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_certificate_of_a_node_speaks_for_it() {
    let cluster = start().await;
    let admin = client(&cluster, "admin");
    put(&admin).await.unwrap();

    // The attacker's authority, beside the real one: so he talks to the node, whatever it shows.
    let attacker = cluster.data_dir.path().join("attacker");
    make_credentials(&attacker);
    let authorities = [attacker.join("node1/ca.pem"), dir(&cluster, "node1/ca.pem")];
    let authorities = authorities.map(|file| fs::read_to_string(file).unwrap()).concat();
    fs::write(attacker.join("node1/ca.pem"), authorities).unwrap();

    let attack: Vec<u8> = Partition::all()
        .flat_map(|partition| [heartbeat(partition), empty_snapshot(partition)].concat())
        .collect();
    let attack = [peer_hello(CLUSTER, 1), attack].concat();
    for credentials in [
        None,
        Some(attacker.join("node1")),
        Some(dir(&cluster, "admin")),
        Some(dir(&cluster, "router")),
        Some(dir(&cluster, "node2")),
    ] {
        let security = credentials.map(|dir| (Credentials::open(dir).unwrap(), Holder::Node(NodeId(0))));
        let stream = TcpStream::connect(cluster.addrs[0]).await.unwrap();
        let (mut reader, mut writer) = stream::connect(
            Socket::Tcp(Box::new(stream)),
            security.as_ref(),
            Timeout::of(Duration::MAX),
        )
        .await
        .unwrap();
        // The node may close before it has read all bytes.
        let _ = writer.write_all(&attack).await;
        let _ = guarded(reader.read_to_end(&mut Vec::new())).await;
        assert!(epoch(&admin).await < LATER, "{security:?}");
        assert_eq!(get(&admin).await, Ok(Some("v".to_owned())), "{security:?}");
    }

    // The same bytes with the certificate of node 1: the node believes them.
    let security = (
        Credentials::open(dir(&cluster, "node1")).unwrap(),
        Holder::Node(NodeId(0)),
    );
    let mut connections = Vec::new();
    while epoch(&admin).await < LATER {
        // The real node 1 connects again and again, which ends this connection.
        let stream = TcpStream::connect(cluster.addrs[0]).await.unwrap();
        let (reader, mut writer) = stream::connect(
            Socket::Tcp(Box::new(stream)),
            Some(&security),
            Timeout::of(Duration::MAX),
        )
        .await
        .unwrap();
        let _ = writer
            .write_all(&[peer_hello(CLUSTER, 1), heartbeat(Partition(0))].concat())
            .await;
        connections.push((reader, writer));
    }
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_role_may_do_what_it_says_at_a_node_and_through_a_router() {
    let cluster = start().await;
    let config = RouterConfig {
        listen: vec!["127.0.0.1:0".parse().unwrap()],
        redis: None,
        http: None,
        nodes: cluster.addrs.into(),
        options: client_options(),
        security: SecuritySettings {
            credentials: Some(dir(&cluster, "router")),
            ..SecuritySettings::default()
        },
        connections: ConnectionBounds::default(),
    };
    let router = Router::bind(config).await.unwrap();
    let address = router.addresses().unwrap().remove(0);
    let _router = tokio::spawn(router.run(std::future::pending()));
    let routed = |name: &str| {
        let credentials = Credentials::open(dir(&cluster, name)).unwrap();
        client::Client::with_router(address.clone(), client_options()).with_credentials(credentials)
    };
    put(&client(&cluster, "admin")).await.unwrap();
    let admin = client(&cluster, "admin");
    assert_matches!(
        admin.quarantine(NodeId(0), Partition(0), EntryId::ZERO).await,
        Ok(_)
    );
    // A revoked client may drop its token, and show only its certificate.
    fs::remove_file(dir(&cluster, "admin").join("token")).unwrap();
    let denied = |needed| Err(Error::PermissionDenied { needed });
    for (name, client, role) in [
        ("read", client(&cluster, "read"), Some(Role::Read)),
        ("write", client(&cluster, "write"), Some(Role::Write)),
        ("admin without its token", client(&cluster, "admin"), None),
        ("router", client(&cluster, "router"), None),
        ("read, routed", routed("read"), Some(Role::Read)),
        ("write, routed", routed("write"), Some(Role::Write)),
        ("admin without its token, routed", routed("admin"), None),
        ("router, routed", routed("router"), None),
    ] {
        let expected = |needed| match role >= Some(needed) {
            true => Ok(()),
            false => denied(needed),
        };
        assert_eq!(get(&client).await.map(drop), expected(Role::Read), "{name}");
        assert_eq!(put(&client).await, expected(Role::Write), "{name}");
        let quarantine = guarded(client.quarantine(NodeId(0), Partition(0), EntryId::ZERO)).await;
        assert_eq!(quarantine.map(drop), expected(Role::Admin), "{name}");
        let status = guarded(client.status()).await.unwrap();
        assert!(status.nodes[0].is_some(), "{name}");
    }

    // A client that may read each key may not copy everything, and learns at once what is missing.
    let credentials = Credentials::open(dir(&cluster, "write")).unwrap();
    let nodes = client::Cluster::new(cluster.addrs, client_options()).with_credentials(credentials);
    let copied = guarded(backup::create(&nodes, &cluster.data_dir.path().join("backup"))).await;
    let Err(BackupError::Unavailable { source, .. }) = copied else {
        panic!("{copied:?}");
    };
    let needed = Role::Admin;
    assert_eq!(source, Error::PermissionDenied { needed });
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_without_credentials_learns_that_it_needs_some() {
    let cluster = start().await;
    let mut stream = BufReader::new(TcpStream::connect(cluster.addrs[0]).await.unwrap());
    stream.get_mut().write_all(&framed(&Hello::Client)).await.unwrap();
    closed(&mut stream).await;
    let connection = client::Connection::open(cluster.addrs[0]).await.unwrap();
    let error = guarded(connection.call(None, ClientRequest::Status, super::NEVER)).await;
    let error = error.unwrap_err().to_string();
    assert!(error.contains("--credentials"), "{error}");
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_admin_finishes_an_upgrade() {
    let mut cluster = Cluster::start_with(|config| {
        secure(config);
        super::isolate(config);
    })
    .await;
    cluster.stop(2).await;
    let denied = super::upgrade::finish(&client(&cluster, "write"), Some(NodeId(2))).await;
    assert_eq!(denied, Err(Error::PermissionDenied { needed: Role::Admin }));
    let promised = || {
        version_file::read(&cluster.data_dir.path().join("0"))
            .unwrap()
            .promised
    };
    assert_eq!(promised(), FIRST);
    super::upgrade::finish(&client(&cluster, "admin"), Some(NodeId(2)))
        .await
        .unwrap();
    assert_eq!(promised(), SPOKEN.newest);
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_client_finds_the_nodes_from_one_and_only_an_admin_changes_them() {
    use katakv_wire::placement::Nodes;
    let cluster = start().await;
    let find = async |id| {
        let credentials = Credentials::open(dir(&cluster, "read")).ok();
        Nodes::find(
            &[cluster.addrs[2].into()],
            Some(id),
            credentials,
            client_options(),
        )
        .await
    };
    assert_eq!(
        find(CLUSTER).await.unwrap().addresses,
        Nodes::from(cluster.addrs).addresses
    );
    assert!(find(client::ClusterId(1)).await.is_err());

    let change = async |name| {
        client(&cluster, name)
            .change_layout(client::LayoutChange::Undo(Partition(3)))
            .await
    };
    assert_eq!(
        change("write").await,
        Err(Error::PermissionDenied { needed: Role::Admin })
    );
    assert_matches!(change("admin").await, Ok(_));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_may_correct_addresses_but_make_no_other_change() {
    use client::LayoutChange::{Correct, Remove};
    let cluster = start().await;
    let change = async |name, change| client(&cluster, name).change_layout(change).await.map(drop);
    let denied = Err(Error::PermissionDenied { needed: Role::Admin });
    assert_eq!(change("node1", Correct(Vec::new())).await, Ok(()));
    assert_eq!(change("node1", Remove(NodeId(2))).await, denied);
    assert_eq!(change("router", Correct(Vec::new())).await, denied);
    assert_eq!(change("write", Correct(Vec::new())).await, denied);
    cluster.stop_all().await;
}

#[tokio::test]
async fn a_replica_forwards_a_request_with_the_token_of_its_caller_and_no_other_rights() {
    let cluster = start().await;
    let without_leader = async |name: &str| {
        let mut session = Session::default();
        let written = guarded(client(&cluster, "write").put(&mut session, KEY, "v", AckLevel::Quorum)).await;
        let leader = written.unwrap().node;
        let mut addrs = cluster.addrs;
        addrs[usize::from(leader.0)].set_port(1);
        let credentials = Credentials::open(dir(&cluster, name)).unwrap();
        client::Client::with_nodes(addrs, client_options()).with_credentials(credentials)
    };
    assert_eq!(put(&without_leader("write").await).await, Ok(()));
    let reader = without_leader("read").await;
    assert_eq!(get(&reader).await, Ok(Some("v".to_owned())));
    let needed = Role::Write;
    assert_eq!(put(&reader).await, Err(Error::PermissionDenied { needed }));
    cluster.stop_all().await;
}
