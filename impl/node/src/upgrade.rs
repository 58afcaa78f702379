//! The version that this node uses. [`UpgradeState`] decides; this makes it durable, and asks the other nodes.
//!
//! A directory may have an earlier version than this program speaks. `Upgrade::negotiate` migrates it.

use super::dir_lock::DirWriter;
use super::driver::version_file;
use katakv_client::client::Cluster;
use katakv_listener::error::ConnectionError;
use katakv_platform::Watched;
use katakv_policy::upgrade::{UpgradeState, WireVersion};
use katakv_storage::wal::Identity;
use katakv_wire::wire::greeting::{Greeting, SPOKEN};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The first pause between two rounds of questions to all nodes. It doubles each time.
const ASK_PAUSE_MIN: Duration = Duration::from_millis(20);
/// The longest pause between two rounds of questions.
const ASK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// How far this node is in an upgrade.
#[derive(Debug)]
pub struct Upgrade {
    dir: DirWriter,
    identity: Identity,
    /// The state as it is on disk.
    state: Watched<UpgradeState>,
}

impl Upgrade {
    /// Creates the upgrade state of the node in `dir`, whose disk has `state`.
    pub fn new(dir: DirWriter, identity: Identity, state: UpgradeState) -> Arc<Upgrade> {
        Arc::new(Upgrade {
            dir,
            identity,
            state: Watched::new(state),
        })
    }

    pub(crate) fn state(&self) -> UpgradeState {
        *self.state.now()
    }

    /// What this node offers its peers.
    pub(crate) fn greeting(&self) -> Greeting {
        let speaks = self.state().adopt(SPOKEN.oldest).for_peers(SPOKEN);
        Greeting {
            speaks: speaks.expect("the node starts with a state that it speaks, and promises no other"),
            ..Greeting::OWN
        }
    }

    /// Agrees on a version with a peer that has greeted as `peer`. Call this before any other traffic.
    ///
    /// If the directory has an earlier version than this program speaks, the version is raised here, and not at the start.
    /// So a node that finds only older programs can still go back. Raising needs no promises, because the peer speaks the
    /// version, and adopts it from this node's greeting as it would after `katakv upgrade finish`.
    pub(crate) async fn negotiate(self: &Arc<Self>, peer: Greeting) -> Result<WireVersion, ConnectionError> {
        let version = self.greeting().agree(peer)?;
        self.change(|state| state.adopt(SPOKEN.oldest)).await?;
        Ok(version)
    }

    /// Resolves when the node uses a later version. Then a connection to a peer in `version` has to end.
    pub async fn wait_for_later_version(&self, version: WireVersion) {
        self.state.until(|state| state.active > version).await;
    }

    /// Applies `next` to the state, syncs the result, and then publishes it. An error changes nothing.
    pub(crate) async fn change(
        self: &Arc<Self>,
        next: impl Fn(UpgradeState) -> UpgradeState + Send + 'static,
    ) -> io::Result<()> {
        if next(self.state()) == self.state() {
            return Ok(());
        }
        let upgrade = Arc::clone(self);
        // Writes run one at a time, so no other change comes between reading the state and replacing it.
        let write = move |dir: &Path| {
            let state @ UpgradeState { promised, active } = next(upgrade.state());
            if state == upgrade.state() {
                return Ok(());
            }
            version_file::write(dir, upgrade.identity, state).map_err(io::Error::other)?;
            upgrade
                .state
                .change(|known| std::mem::replace(known, state) != state);
            tracing::info!(%promised, %active, "the node's version has changed");
            Ok(())
        };
        self.dir.write(write).await
    }

    /// Runs for ever. After each promise, it asks all nodes until the version is active.
    pub async fn run(self: Arc<Self>, cluster: Cluster) {
        let is_waiting = |state: &UpgradeState| state.promised > state.active;
        loop {
            self.state.until(is_waiting).await;
            let mut pause = ASK_PAUSE_MIN;
            while is_waiting(&self.state()) {
                let versions = cluster.versions().await;
                let nodes: Vec<_> = versions
                    .asked()
                    .map(|(_, node)| Some(node.as_ref().ok()?.state))
                    .collect();
                if let Err(error) = self.change(move |state| state.hear(&nodes)).await {
                    tracing::warn!(%error, "cannot use the new version yet");
                }
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(ASK_PAUSE_MAX);
            }
        }
    }
}

#[cfg(any(test, feature = "test-support"))]
impl Upgrade {
    /// A node at `version` that cannot change it.
    pub fn fixed_at(version: WireVersion) -> Arc<Upgrade> {
        Upgrade::new(DirWriter::default(), Identity([0; 16]), UpgradeState::at(version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dir_lock::DirLock;
    use katakv_core::NodeId;
    use katakv_wire::wire::greeting::{FIRST, Release, UPGRADES};
    use katakv_wire::wire::{ClusterId, NodeVersions, UpgradeReply, frame};
    use std::net::SocketAddr;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    #[tokio::test(start_paused = true)]
    async fn a_promise_is_known_only_when_it_is_on_the_disk_and_keeps_the_first_release_out() {
        let (dir, first) = (tempfile::tempdir().unwrap(), UpgradeState::at(FIRST));
        let lock = DirLock::of(dir.path());
        let upgrade = Upgrade::new(lock.writer(), Identity([0; 16]), first);
        let promise = |state: UpgradeState| state.promise(SPOKEN.newest);
        let states = || [upgrade.state(), version_file::read(dir.path()).unwrap()];
        assert!(upgrade.change(promise).await.is_err(), "there is no log to fence");
        assert_eq!(states(), [first; 2]);

        std::fs::create_dir(dir.path().join("wal")).unwrap();
        upgrade.change(promise).await.unwrap();
        assert_eq!(states(), [promise(first); 2]);
        assert!(dir.path().join("wal/wal-00000000.seg").exists());

        let ends = async |version| {
            tokio::time::timeout(ASK_PAUSE_MAX, upgrade.wait_for_later_version(version))
                .await
                .is_ok()
        };
        assert!(!ends(FIRST).await);
        let adopt = upgrade.change(|state| state.adopt(SPOKEN.newest));
        let began = tokio::time::Instant::now();
        tokio::join!(biased; ends(FIRST), adopt).1.unwrap();
        assert!(began.elapsed() < ASK_PAUSE_MAX, "who waits is woken");
        assert!(ends(FIRST).await && !ends(SPOKEN.newest).await);
    }

    /// A node that says that it has `state`.
    async fn answer_versions(listener: TcpListener, node: NodeId, state: UpgradeState) {
        let versions = NodeVersions::own(ClusterId(1), node, state, None, Default::default());
        let mut bytes = Vec::new();
        frame::encode_as(UPGRADES, &mut bytes, &Greeting::OWN);
        frame::encode_as(UPGRADES, &mut bytes, &UpgradeReply::Node(versions));
        let mut open = Vec::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(&bytes).await.unwrap();
            open.push(stream);
        }
    }

    #[tokio::test]
    async fn an_interrupted_upgrade_goes_on_by_itself_once_every_node_has_promised() {
        let promised = UpgradeState::at(FIRST).promise(SPOKEN.newest);
        let mut addresses = [SocketAddr::from(([127, 0, 0, 1], 0)); 3];
        for (node, address) in (0..).zip(&mut addresses) {
            let listener = TcpListener::bind(*address).await.unwrap();
            *address = listener.local_addr().unwrap();
            tokio::spawn(answer_versions(listener, NodeId(node), promised));
        }
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("wal")).unwrap();
        let lock = DirLock::of(dir.path());
        let upgrade = Upgrade::new(lock.writer(), Identity([0; 16]), promised);
        tokio::spawn(Arc::clone(&upgrade).run(Cluster::new(addresses, Default::default())));
        let finished = tokio::time::timeout(Duration::from_secs(60), upgrade.wait_for_later_version(FIRST));
        finished.await.unwrap();
        assert_eq!(
            version_file::read(dir.path()).unwrap(),
            UpgradeState::at(SPOKEN.newest)
        );
    }

    #[tokio::test]
    async fn an_earlier_version_is_raised_on_the_disk_only_for_a_peer_that_this_program_talks_to() {
        let (dir, first) = (tempfile::tempdir().unwrap(), UpgradeState::at(FIRST));
        let lock = DirLock::of(dir.path());
        let upgrade = Upgrade::new(lock.writer(), Identity([0; 16]), first);
        let stored = || version_file::read(dir.path()).unwrap();
        assert_eq!(upgrade.greeting(), Greeting::OWN);
        assert!(
            upgrade.negotiate(Greeting::OWN).await.is_err(),
            "there is no log to fence"
        );

        std::fs::create_dir(dir.path().join("wal")).unwrap();
        let older = Greeting {
            release: Release([0, 8, 0]),
            ..Greeting::OWN
        };
        assert!(upgrade.negotiate(older).await.is_err());
        assert_eq!(stored(), first);
        assert_eq!(upgrade.negotiate(Greeting::OWN).await.unwrap(), SPOKEN.newest);
        assert_eq!(stored(), UpgradeState::at(SPOKEN.oldest));
    }
}
