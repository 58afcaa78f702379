//! Certificates and access tokens change while a client is at work.

use crate::{TEST_TIMEOUT, long_timeout};
use katakv::client::{Client, Error};
use katakv::security::Credentials;
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId};
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::{Nodes, put};
use katakv_testkit::redis_client::RedisClient;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

#[expect(deprecated, reason = "`security/files.rs` says why")]
fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// A connection to the server at `address`, which must be `name`. The client shows no certificate.
async fn connect(address: SocketAddr, ca: &Path, name: &str) -> TlsStream<TcpStream> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca).unwrap()).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, stream);
    connecting.await.unwrap()
}

/// The certificate that the server at `address` shows to a new connection.
async fn shown_certificate(address: SocketAddr, ca: &Path, name: &str) -> CertificateDer<'static> {
    let stream = connect(address, ca, name).await;
    let shown = stream.get_ref().1.peer_certificates();
    shown.unwrap()[0].clone().into_owned()
}

#[tokio::test]
async fn a_client_works_on_while_certificates_are_renewed_and_until_its_token_is_revoked() {
    let mut nodes = Nodes::start_secure().await;
    let [address, redis, http] = unused_addresses().unwrap();
    nodes.restart_with(NodeId(0), &format!("--redis {redis} --http {http}"));
    let _router = nodes.start_router(address);
    let credentials = Credentials::open(nodes.credentials("write")).unwrap();
    let client = Client::with_router(address.into(), long_timeout()).with_credentials(credentials);
    let later = client.clone();
    timeout(TEST_TIMEOUT, put(&client, "k", "v")).await.unwrap();
    let writer = tokio::spawn(async move {
        loop {
            let written = client
                .put(&mut Session::default(), "k", "v", AckLevel::Quorum)
                .await;
            if let Err(error) = written {
                return error;
            }
        }
    });

    nodes
        .certs("--renew node0 --renew node1 --renew node2 --renew router --renew write")
        .await;
    let servers = [
        ("node0", "node-0.katakv", nodes.addresses[0]),
        ("node1", "node-1.katakv", nodes.addresses[1]),
        ("node2", "node-2.katakv", nodes.addresses[2]),
        ("router", "router.katakv", address),
        ("node0", "localhost", redis),
        ("node0", "localhost", http),
    ];
    let renewed = async {
        for (dir, name, address) in servers {
            let dir = nodes.credentials(dir);
            let own = CertificateDer::from_pem_file(dir.join("cert.pem")).unwrap();
            while shown_certificate(address, &dir.join("ca.pem"), name).await != own {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    };
    timeout(TEST_TIMEOUT, renewed)
        .await
        .expect("new connections get the new certificates");
    assert!(!writer.is_finished(), "{:?}", writer.await);

    let token = fs::read_to_string(nodes.credentials("write/token")).unwrap();
    let ca = nodes.credentials("write/ca.pem");
    let mut redis_client = RedisClient::on(connect(redis, &ca, "localhost").await);
    assert_eq!(redis_client.ask(&format!("AUTH {token}")).await, "OK");
    let tokens = fs::read_to_string(nodes.credentials("tokens")).unwrap();
    let others: String = tokens
        .lines()
        .filter(|line| !line.starts_with("write "))
        .map(|line| format!("{line}\n"))
        .collect();
    fs::write(nodes.credentials("tokens"), others).unwrap();
    nodes.certs("").await;
    let error = timeout(TEST_TIMEOUT, writer)
        .await
        .expect("an open connection loses its rights")
        .unwrap();
    // If the revocation comes between an unanswered attempt and its retry, the write may have been executed.
    match error {
        Error::PermissionDenied { .. } => {}
        Error::OutcomeUnknown { attempts, .. } if attempts.contains("permission denied") => {}
        error => panic!("{error}"),
    }
    let closed = async { while redis_client.is_open().await {} };
    timeout(TEST_TIMEOUT, closed)
        .await
        .expect("a connection of Redis ends");
    let cli = |name: &str| {
        let credentials = nodes.credentials(name);
        Cli::new(&format!(
            "--router {address} --credentials {}",
            credentials.display()
        ))
    };
    cli("write").run("put k v", 9).await.notes("role `write`");
    assert_eq!(cli("read").run("get k", 0).await.stdout, "v\n");
    let transfer = "transfer-leadership p3 --to 1 --timeout-ms 60000";
    cli("read").run(transfer, 9).await.notes("role `admin`");

    // A client that runs takes a new token.
    fs::remove_file(nodes.credentials("write/token")).unwrap();
    nodes.certs("").await;
    let allowed = async {
        let mut session = Session::default();
        while later.put(&mut session, "k", "v", AckLevel::Quorum).await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TEST_TIMEOUT, allowed)
        .await
        .expect("it uses the new token");

    for (name, ..) in servers {
        let log = fs::read_to_string(nodes.log(name.replace("node", "n"))).unwrap();
        let key = fs::read_to_string(nodes.credentials(name).join("key.pem")).unwrap();
        assert!(log.contains("read new credentials"), "{name}: {log}");
        let secrets = key
            .lines()
            .filter(|line| !line.starts_with('-'))
            .chain([token.trim()]);
        for secret in secrets {
            assert!(!log.contains(secret), "{name} logs a secret");
        }
    }
}

#[tokio::test]
async fn a_client_of_redis_may_do_what_its_access_token_allows() {
    let mut nodes = Nodes::start_secure().await;
    let [address] = unused_addresses().unwrap();
    nodes.restart_with(NodeId(0), &format!("--redis {address}"));
    while TcpStream::connect(address).await.is_err() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let token = |name: &str| fs::read_to_string(nodes.credentials(name).join("token")).unwrap();
    let (reads, writes, unknown) = (token("read"), token("write"), "7".repeat(64));
    let ca = nodes.credentials("write").join("ca.pem");
    let mut client = RedisClient::on(connect(address, &ca, "localhost").await);
    let large = format!("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$20000\r\n{}", "x".repeat(20_000));
    for (command, expected) in [
        ("GET a", "NOAUTH"),
        ("HELLO 2", "NOAUTH"),
        (&format!("AUTH {unknown}"), "WRONGPASS"),
        ("GET a", "NOAUTH"),
        (&format!("AUTH {reads}"), "OK"),
        ("HELLO 2", "[server katakv"),
        ("GET a", "nil"),
        ("MGET {a}1 {a}2", "[nil nil]"),
        ("SET a 1", "NOPERM"),
        (&format!("AUTH anybody {writes}"), "OK"),
        (&large, "OK"),
        ("RESET", "RESET"),
        (&format!("HELLO 2 AUTH anybody {reads}"), "[server katakv"),
        ("RESET", "RESET"),
        ("GET a", "NOAUTH"),
        ("GET a", "NOAUTH"),
        ("GET a", "NOAUTH"),
    ] {
        let answer = client.ask(command).await;
        assert!(answer.starts_with(expected), "{command:.60}: {answer}");
    }
    // Who has shown no token can send little, also behind another request.
    let answers = client.ask_together(&["GET a".to_owned(), large]).await;
    assert!(answers[1].starts_with("ERR Protocol error"), "{answers:?}");
}
