//! What one of the processes runs: the server that `katakv serve` starts, without the command line around it.

use katakv_core::{NodeId, REPLICAS};
use katakv_node::event_log::EventLogConfig;
use katakv_server::server::{self, ServerConfig};
use katakv_wire::wire::ClusterId;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::path::PathBuf;

const CLUSTER: ClusterId = ClusterId(1);

/// Every node has several workers, even on a small machine, so that their iterations interleave in the event
/// log.
const WORKERS: NonZeroUsize = NonZeroUsize::new(3).unwrap();

/// The settings of a node's process, which it gets as JSON in its one argument.
#[derive(Debug, Serialize, Deserialize)]
pub struct NodeProcess {
    pub id: NodeId,
    pub addresses: [SocketAddr; REPLICAS],
    pub data: PathBuf,
    /// The directory of the event logs.
    pub record: PathBuf,
    pub checkpoint_bytes: u64,
}

impl NodeProcess {
    pub fn config(&self) -> ServerConfig {
        let mut config = ServerConfig::new(CLUSTER, self.id, self.addresses, self.data.clone());
        config.checkpoint_bytes = self.checkpoint_bytes;
        // Reserve no space. The node writes little, and must run on a small disk too.
        config.disk_reserve_bytes = 0;
        config.workers = WORKERS;
        config.record = Some(EventLogConfig {
            dir: self.record.clone(),
            bytes_max: 1 << 30,
        });
        config
    }

    /// Serves until the parent process stops this one, or exits.
    pub fn run(&self) -> anyhow::Result<()> {
        tracing_subscriber::fmt()
            .with_writer(io::stderr)
            .with_ansi(false)
            .init();
        let stop = katakv_server::child::parent_gone();
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(WORKERS.get()).enable_all().build()?;
        Ok(runtime.block_on(server::serve(self.config(), stop))?)
    }
}
