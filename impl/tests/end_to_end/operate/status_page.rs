//! The status page, in a real browser.

use crate::support::browser::Browser;
use crate::unused_address;
use katakv_core::NodeId;
use katakv_testkit::nodes::{Nodes, Process};
use serde_json::json;
use tokio::task::spawn_blocking;

#[tokio::test]
async fn the_status_page_shows_who_leads_and_a_node_that_is_down() {
    let Some(browser) = spawn_blocking(Browser::start).await.unwrap() else {
        return;
    };
    let mut nodes = Nodes::start().await;
    nodes.put("k", "one").await;
    let (listen, http) = (unused_address(), unused_address());
    let file = nodes.file();
    let command = format!(
        "router --config {} --listen {listen} --http {http}",
        file.display()
    );
    let _router = Process::start(&command);
    nodes.cli_with("--timeout-ms 60000").run("status", 0).await;
    let browser = spawn_blocking(move || {
        while std::net::TcpStream::connect(http).is_err() {}
        browser.open(&format!("http://{http}/"));
        browser.wait_for("document.getElementById('summary').textContent.startsWith('All nodes answer')");
        assert_eq!(
            browser.value("document.querySelectorAll('#partitions tr').length"),
            json!(10)
        );
        assert_eq!(
            browser.value("document.querySelectorAll('.node .good').length"),
            json!(3)
        );
        browser.look(1000, 900, false);
        browser.keep("status-page");
        browser
    });
    let browser = browser.await.unwrap();
    nodes.kill(NodeId(2));
    let shown = spawn_blocking(move || {
        browser.wait_for("document.querySelectorAll('.node .bad').length === 1");
        browser.wait_for("document.getElementById('summary').textContent.startsWith('Every partition')");
        // On a telephone, too, everything fits.
        browser.look(360, 740, true);
        browser.keep("status-page-small");
        assert_eq!(
            browser.value("document.documentElement.scrollWidth <= 360"),
            json!(true)
        );
    });
    shown.await.unwrap();
}
