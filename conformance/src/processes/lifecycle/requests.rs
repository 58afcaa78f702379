//! Every request that a client can send, on a healthy cluster.

use super::{keys, with_long_timeout};
use crate::processes::{HANG_TIMEOUT, Processes, node_ids};
use anyhow::{Context, bail, ensure};
use katakv_client::client::{Client, Error, ReadPreference};
use katakv_core::{AckLevel, Fate, Partition};
use katakv_wire::session::Session;
use std::time::{Duration, Instant};

const SHORT_TTL: Duration = Duration::from_millis(20);

pub async fn exercise_all(processes: &Processes) -> anyhow::Result<()> {
    let client = processes.client(with_long_timeout(ReadPreference::Follower));
    let mut session = Session::default();
    for key in keys() {
        write(&client, &mut session, &key).await?;
        write_with_ttl(&client, &mut session, &format!("{key}, with a TTL")).await?;
        for node in node_ids() {
            let near = processes.client(with_long_timeout(ReadPreference::Node(node)));
            near.get_stale(key.as_str()).await.context("a stale read")?;
            near.get(&mut session, key.as_str()).await.context("a read")?;
        }
        let read = client.get_linearizable(&mut session, key.as_str()).await;
        read.context("a linearizable read")?;
    }
    scan(&client, &mut session).await
}

async fn write(client: &Client, session: &mut Session, key: &str) -> anyhow::Result<()> {
    let partition = Partition::of_key(key.as_bytes());
    for level in [AckLevel::Leader, AckLevel::Quorum, AckLevel::All] {
        let written = client.put(session, key, level.to_string().as_str(), level).await;
        let at = written.with_context(|| format!("a write at level {level}"))?.at;
        let reached = client.await_level(partition, at, AckLevel::All).await;
        let reached = reached.context("waiting for a level")?.at;
        ensure!(reached == at, "waiting for the level of {at} returned {reached}");
        let fate = client.fate(partition, at).await.context("a fate")?.fate;
        ensure!(
            fate == Fate::Committed,
            "{at} is on three disks, but its fate is “{fate}”"
        );
    }
    let version = client.get(session, key).await.context("a read")?.version;
    let swapped = client
        .compare_and_set(session, key, version, "swapped", AckLevel::Quorum)
        .await;
    let at = swapped.context("a write with a true condition")?.at;
    match client
        .compare_and_set(session, key, version, "never", AckLevel::Quorum)
        .await
    {
        Err(Error::Conflict { version, .. }) if version == Some(at) => {}
        Err(error) => bail!("a write with a false condition does not conflict with {at}: {error}"),
        Ok(written) => bail!("a write with a false condition is executed as {}", written.at),
    }
    let counter = format!("{key}, a counter");
    for expected in [1, 2] {
        let sum = client.increment(session, counter.as_str(), 1).await;
        let sum = sum.context("an increment")?;
        ensure!(
            sum == expected,
            "an increment of {counter:?}: expected {expected}, got {sum}"
        );
    }
    let deleted = format!("{key}, deleted");
    client
        .delete(session, deleted.as_str(), AckLevel::Quorum)
        .await
        .context("a delete")?;
    Ok(())
}

async fn write_with_ttl(client: &Client, session: &mut Session, key: &str) -> anyhow::Result<()> {
    let started = Instant::now();
    let written = client
        .put_with_ttl(session, key, "here", SHORT_TTL, AckLevel::Quorum)
        .await;
    written.context("a write with a TTL")?;
    while client.get(session, key).await.context("a read")?.value.is_some() {
        ensure!(started.elapsed() < HANG_TIMEOUT, "{key} does not expire");
        tokio::time::sleep(SHORT_TTL).await;
    }
    Ok(())
}

/// Scans the keys of all partitions, two a page.
async fn scan(client: &Client, session: &mut Session) -> anyhow::Result<()> {
    let mut cursor = None;
    let mut found = Vec::new();
    loop {
        let page = client
            .scan(session, "key ", cursor.as_ref(), 2)
            .await
            .context("a page of a scan")?;
        found.extend(page.items.into_iter().map(|(key, _)| key));
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    let is_found = |key: &String| found.iter().any(|other| **other == *key.as_bytes());
    if let Some(key) = keys().iter().find(|key| !is_found(key)) {
        bail!("a scan misses the key {key:?}");
    }
    Ok(())
}
