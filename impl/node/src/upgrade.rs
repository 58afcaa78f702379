//! The version that this node uses. [`UpgradeState`] decides; this makes it durable, and asks the other nodes.

use super::dir_lock::DirWriter;
use super::driver::version_file;
use katakv_client::client::Cluster;
use katakv_common::wire::greeting::{Greeting, SPOKEN};
use katakv_core::{UpgradeState, WireVersion};
use katakv_platform::Watched;
use katakv_storage::wal::Identity;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The first pause between two rounds of questions to all nodes. It doubles each time.
const ASK_PAUSE_MIN: Duration = Duration::from_millis(20);
/// The longest such pause.
const ASK_PAUSE_MAX: Duration = Duration::from_secs(1);

/// How far this node is in an upgrade.
#[derive(Debug)]
pub struct Upgrade {
    dir: DirWriter,
    identity: Identity,
    /// What the disk has.
    state: Watched<UpgradeState>,
}

impl Upgrade {
    /// Of the node in `dir`, whose disk has `state`.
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
        let speaks = self.state().for_peers(SPOKEN);
        Greeting {
            speaks: speaks.expect("the node starts with a state that it speaks, and promises no other"),
            ..Greeting::OWN
        }
    }

    /// Resolves when the node uses a later version. Then a connection to a peer in `version` has to end.
    pub async fn outgrows(&self, version: WireVersion) {
        self.state.until(|state| state.active > version).await;
    }

    /// Makes the next state durable, and then known. After an error the state is as it was.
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
    use katakv_common::wire::greeting::FIRST;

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
            tokio::time::timeout(ASK_PAUSE_MAX, upgrade.outgrows(version))
                .await
                .is_ok()
        };
        assert!(!ends(FIRST).await && upgrade.greeting().speaks.oldest == FIRST);
        let adopt = upgrade.change(|state| state.adopt(SPOKEN.newest));
        let began = tokio::time::Instant::now();
        tokio::join!(biased; ends(FIRST), adopt).1.unwrap();
        assert!(began.elapsed() < ASK_PAUSE_MAX, "who waits is woken");
        assert!(ends(FIRST).await && !ends(SPOKEN.newest).await);
        assert_eq!(upgrade.greeting().speaks.oldest, SPOKEN.newest);
    }
}
