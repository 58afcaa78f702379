//! The programs in `examples` run against real processes, and keep their promises.

use crate::long_timeout;
use katakv::client::Client;
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::nodes::{Nodes, put};

#[expect(dead_code, reason = "its `main` is not called here")]
#[path = "../../examples/counter.rs"]
mod counter;
#[expect(dead_code, reason = "its `main` is not called here")]
#[path = "../../examples/job_queue.rs"]
mod job_queue;
#[expect(dead_code, reason = "its `main` is not called here")]
#[path = "../../examples/session_handover.rs"]
mod session_handover;

#[tokio::test]
async fn every_example_keeps_its_promise() {
    let nodes = Nodes::start().await;
    let [address] = unused_addresses().unwrap();
    let _router = nodes.start_router(address);
    let client = || Client::with_router(address.into(), long_timeout());
    put(&client(), "ready", "yes").await;

    counter::run(client()).await.unwrap();
    session_handover::run(client(), client()).await.unwrap();
    job_queue::run(client()).await.unwrap();
}
