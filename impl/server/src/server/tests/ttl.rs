use super::{Cluster, P, delete, keys_of, write};
use katakv_client::client::put_with_ttl;
use katakv_core::{AckLevel, Refusal, Reply};
use std::assert_matches;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_limited_number_of_keys_can_have_a_ttl() {
    let cluster = Cluster::start_with(|config| config.ttl_keys_max = 2).await;
    let leader = cluster.leader(P).await;
    let mut client = cluster.client(leader).await;
    let keys: Vec<String> = keys_of(P).take(3).collect();
    let with_ttl = |key: &String| {
        let op = put_with_ttl(key.as_str().into(), "v".into(), super::NEVER);
        write(op, AckLevel::Quorum)
    };
    // A key that has a TTL may get another one.
    for key in [&keys[0], &keys[1], &keys[0]] {
        let reply = client.protocol(with_ttl(key)).await;
        assert_matches!(reply, Reply::Written { .. });
    }
    let reply = client.protocol(with_ttl(&keys[2])).await;
    assert_eq!(reply, Refusal::TooManyTtlKeys.into());
    for request in [write(delete(&keys[0]), AckLevel::All), with_ttl(&keys[2])] {
        let reply = client.protocol(request).await;
        assert_matches!(reply, Reply::Written { .. });
    }
    cluster.stop_all().await;
}

/// Writes in flight are not counted, so there may be a few more than allowed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_too_many_ttl_keys_all_other_writes_go_on() {
    let mut cluster = Cluster::start().await;
    let keys: Vec<String> = keys_of(P).take(2).collect();
    let op = put_with_ttl(keys[0].as_str().into(), "v".into(), super::NEVER);
    let leader = cluster.leader(P).await;
    let with_ttl = write(op, AckLevel::All);
    let reply = cluster.client(leader).await.protocol(with_ttl).await;
    assert_matches!(reply, Reply::Written { .. });
    cluster.configure = |config| config.ttl_keys_max = 0;
    cluster.restart_all().await;
    let leader = cluster.leader(P).await;
    let mut client = cluster.client(leader).await;
    let reply = client.put(&keys[1], "v", AckLevel::Quorum).await;
    assert_matches!(reply, Reply::Written { .. });
    cluster.stop_all().await;
}
