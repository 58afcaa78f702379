//! What a client does when its router says that the outcome of a write is unknown. A fake node plays the router.

use crate::{id, long_timeout};
use katakv::client::{Client, ClientOptions, Error};
use katakv::session::Session;
use katakv_core::{AckLevel, EntryId};
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, written};
use katakv_wire::wire::ClientReply;
use std::assert_matches;
use std::time::Duration;

/// The result of a put whose first attempt is in doubt, and how often it was sent. Without an id, the router never
/// answers the client's registration.
async fn put(has_id: bool, options: ClientOptions) -> (Result<EntryId, Error>, usize) {
    let router = FakeNode::start_as(0, CLUSTER, has_id, |_, before| match before {
        0 => Reaction::Other(ClientReply::Failed(Error::OutcomeUnknown {
            attempts: "no reply".to_owned(),
            at: None,
        })),
        _ => Reaction::Reply(written(1, 5)),
    })
    .await;
    let client = Client::with_router(router.address.into(), options);
    let level = if has_id {
        AckLevel::Quorum
    } else {
        AckLevel::Leader
    };
    let result = client.put(&mut Session::default(), "k", "v", level).await;
    (result.map(|response| response.at), router.requests().len())
}

#[tokio::test]
async fn a_write_with_an_id_is_sent_to_the_router_again() {
    assert_eq!(put(true, long_timeout()).await, (Ok(id(1, 5)), 2));
}

/// A second copy could overwrite what another client has written in between.
#[tokio::test]
async fn a_write_without_an_id_is_sent_to_the_router_once() {
    let put = put(false, long_timeout()).await;
    assert_matches!(put, (Err(Error::OutcomeUnknown { .. }), 1));
}

#[tokio::test]
async fn a_client_that_has_no_time_left_does_not_ask_the_router_again() {
    let options = ClientOptions {
        timeout: Duration::ZERO,
        ..long_timeout()
    };
    let put = put(true, options).await;
    assert_matches!(put, (Err(_), 0 | 1));
}
