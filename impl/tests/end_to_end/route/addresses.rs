//! A router can listen at a host name and at a Unix socket, and clients find it there.

use crate::unused_address;
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::nodes::{Nodes, Process};
use std::fs;

#[tokio::test]
async fn clients_use_host_names_and_unix_sockets() {
    let nodes = Nodes::start().await;
    let (socket, port) = (
        nodes.file().with_file_name("router.sock"),
        unused_address().port(),
    );
    let command = format!(
        "router --config {} --listen localhost:{port} --listen unix:{}",
        nodes.file().display(),
        socket.display()
    );
    let by_name = Cli::new(&format!("--timeout-ms 60000 --router localhost:{port}"));
    let by_socket = Cli::new(&format!("--timeout-ms 60000 --router unix:{}", socket.display()));
    let killed = Process::start(&command);
    by_name.run("put k one", 0).await;
    by_socket.run("get k --linearizable", 0).await.prints("one");
    drop(killed);
    assert!(socket.exists(), "a killed process leaves its socket behind");
    let _next = Process::start(&command);
    by_socket.run("put k two", 0).await;
    by_name.run("get k --linearizable", 0).await.prints("two");
}

#[tokio::test]
async fn commands_find_the_configuration_in_the_environment_and_options_override_it() {
    let nodes = Nodes::start().await;
    let run = |command: &str| {
        let output = katakv(&words(command))
            .env("KATAKV_CONFIG", nodes.file())
            .output();
        output.unwrap().status.code()
    };
    assert_eq!(run("put k one --timeout-ms 60000"), Some(0));
    assert_eq!(
        run(&format!("get k --timeout-ms 300 --router {}", unused_address())),
        Some(5)
    );
    let file = fs::read_to_string(nodes.file()).unwrap();
    let router = format!("[router]\nlisten = ['{}']\n", unused_address());
    fs::write(nodes.file(), file + &router).unwrap();
    assert_eq!(run("get k --timeout-ms 300"), Some(5));
    let [one, two, three] = nodes.addresses;
    let by_nodes = format!("--node {one} --node {two} --node {three}");
    assert_eq!(
        run(&format!("get k --linearizable --timeout-ms 60000 {by_nodes}")),
        Some(0)
    );
    fs::write(nodes.file(), "nodes = 3").unwrap();
    assert_eq!(run("get k"), Some(2));
}
