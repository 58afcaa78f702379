//! When systemd hears that a node is ready.

use crate::TEST_TIMEOUT;
use katakv_core::NodeId;
use katakv_testkit::cli::{katakv, words};
use katakv_testkit::nodes::Nodes;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};

/// Otherwise whatever comes after the node would start, although it cannot serve.
#[tokio::test]
async fn a_node_is_ready_when_it_has_read_its_data() {
    let (mut nodes, node) = (Nodes::start().await, NodeId(2));
    nodes.kill(node);
    let path = nodes.file().with_file_name("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    let serve = |options: &str| -> Command {
        let mut command = katakv(&words(&format!("{} {options}", nodes.command("serve", node))));
        command.env("NOTIFY_SOCKET", &path).stdin(Stdio::null());
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command
    };
    let mut message = [0; 64];
    // The data belongs to another cluster.
    assert!(!serve("--cluster 2").status().unwrap().success());
    socket.set_nonblocking(true).unwrap();
    assert!(socket.recv(&mut message).is_err(), "it has never served");

    socket.set_nonblocking(false).unwrap();
    socket.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let mut process = serve("").spawn().unwrap();
    let received = socket.recv(&mut message);
    process.kill().unwrap();
    process.wait().unwrap();
    assert_eq!(&message[..received.unwrap()], b"READY=1\n");
}
