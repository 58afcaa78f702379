//! Where a local cluster is: its directory, its addresses and its configuration file.

use crate::cli::config;
use crate::cli::exit::CliError;
use katakv_client::client::{Client, ClientOptions};
use katakv_core::{NodeId, Partition};
use katakv_node::driver::{Driver, OpenError};
use katakv_server::server::ServerConfig;
use katakv_storage::disk::directory;
use katakv_wire::Address;
use katakv_wire::placement::{Nodes, Placement};
use katakv_wire::security::Credentials;
use katakv_wire::security::authority::{self, Wanted};
use katakv_wire::wire::ClusterId;
use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Layout {
    pub(crate) data: PathBuf,
    pub(crate) cluster: ClusterId,
    pub(crate) router: SocketAddr,
    /// Where the router listens for clients of Redis.
    pub(crate) redis: SocketAddr,
    /// Where the router serves its status page.
    pub(crate) http: SocketAddr,
    pub(crate) nodes: Vec<SocketAddr>,
    placement: Placement,
    /// With TLS: the credentials of the client `admin`. Those of the others are beside them.
    pub(crate) admin: Option<Credentials>,
    /// Held while this cluster runs.
    _lock: File,
}

/// In the directory while the nodes are being initialized.
const UNFINISHED: &str = "unfinished";

impl Layout {
    /// Checks that the ports are free, and creates what is missing. The router gets `port`, the nodes the
    /// next ones. The last two are for clients of Redis, and for the status page. With `tls`, all of them get
    /// credentials.
    pub(crate) fn prepare(data: PathBuf, port: u16, nodes: u8, tls: bool) -> Result<Layout, CliError> {
        let placement = Placement::spread(nodes.into()).map_err(CliError::usage)?;
        let count = u16::from(nodes);
        let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let router = address(port);
        let nodes: Vec<SocketAddr> = (1..=count).map(|node| address(port + node)).collect();
        let [redis, http] = [1, 2].map(|after| address(port + count + after));
        for address in nodes.iter().chain([&router, &redis, &http]) {
            // This error is better than a child's, and comes earlier.
            TcpListener::bind(address).map_err(|error| {
                CliError::failed(format!(
                    "cannot listen at {address}: {error}. `dev` needs the ports {port} to {}: stop what uses \
                     them (another `katakv dev`?) or choose another --port",
                    http.port()
                ))
            })?;
        }
        let failed = |error: io::Error| {
            let dir = data.display();
            CliError::failed(format!("cannot use {dir}: {error}. Choose another --data"))
        };
        fs::create_dir_all(data.join("logs")).map_err(failed)?;
        let lock = File::create(data.join("lock")).map_err(failed)?;
        lock.try_lock().map_err(|_| {
            CliError::failed(format!(
                "another `katakv dev` uses {}. Stop it, or choose another --data",
                data.display()
            ))
        })?;
        // The cluster keeps its id for as long as its directory exists: session tokens of another one are
        // rejected.
        let file = data.join("cluster.toml");
        let cluster = if file.exists() {
            let before = config::load(&file)?;
            let (dir, had) = (data.display(), before.nodes().addresses.len());
            if had != nodes.len() {
                let why = format!("{dir} has a cluster of {had} nodes. Choose these, or another --data");
                return Err(CliError::usage(why));
            }
            before.cluster
        } else {
            ClusterId(rand::random())
        };
        let admin = match tls {
            true => Some(make_credentials(
                &fs::canonicalize(&data).map_err(failed)?,
                count as u8,
            )?),
            false => None,
        };
        let credentials = admin.as_ref().map(Credentials::dir).unwrap_or(Path::new(""));
        let text = format!(
            r#"cluster = "{cluster}"
nodes = {:?}
placement = {:?}

[connections]
max = 4096
per_address_max = 2048 # all clients have the same address

[router]
listen = ["{router}"]
redis = "{redis}"
http = "{http}"

[security]
credentials = {credentials:?}
"#,
            nodes.iter().map(SocketAddr::to_string).collect::<Vec<_>>(),
            Partition::all()
                .map(|partition| placement.replicas(partition).map(|node| node.0))
                .collect::<Vec<_>>(),
        );
        fs::write(&file, text).map_err(failed)?;
        let layout = Layout {
            data,
            cluster,
            router,
            redis,
            http,
            nodes,
            placement,
            admin,
            _lock: lock,
        };
        layout.initialize()?;
        Ok(layout)
    }

    /// Initializes the nodes, if none of them has any data, or an earlier attempt has not come to its end. If only some
    /// have none, these have lost it.
    fn initialize(&self) -> Result<(), CliError> {
        let unfinished = self.data.join(UNFINISHED);
        let is_new = |id| directory::is_empty(&self.node_data(id)).unwrap_or(false);
        if !unfinished.exists() && !(0..self.nodes.len()).all(is_new) {
            return Ok(());
        }
        fs::write(&unfinished, "").map_err(CliError::failed)?;
        for id in 0..self.nodes.len() {
            let config = self.server_config(id);
            match Driver::init(&config.data, config.driver()) {
                Ok(()) | Err(OpenError::AlreadyInitialized { .. }) => {}
                Err(error) => return Err(CliError::failed(error)),
            }
        }
        fs::remove_file(&unfinished).map_err(CliError::failed)
    }

    /// What a node's data directory must fit.
    pub(crate) fn server_config(&self, node: usize) -> ServerConfig {
        ServerConfig::new(
            self.cluster,
            NodeId(node as u8),
            self.addresses(),
            self.node_data(node),
        )
    }

    fn addresses(&self) -> Nodes {
        Nodes {
            addresses: self.nodes.iter().copied().map(Address::Ip).collect(),
            placement: self.placement,
        }
    }

    /// A client that asks the nodes without the router. It is patient: one machine runs them all, and may be busy.
    pub(crate) fn client(&self) -> Client {
        let options = ClientOptions {
            timeout: Duration::from_secs(60),
            ..ClientOptions::default()
        };
        Client::with_nodes(self.addresses(), options).with_credentials(self.admin.clone())
    }

    /// With TLS: the directory with the credentials of `name`.
    pub(crate) fn credentials(&self, name: &str) -> Option<PathBuf> {
        Some(self.admin.as_ref()?.dir().with_file_name(name))
    }

    /// The configuration file of the cluster.
    pub(crate) fn file(&self) -> PathBuf {
        self.data.join("cluster.toml")
    }

    pub(crate) fn node_data(&self, node: usize) -> PathBuf {
        self.data.join(format!("node{node}"))
    }
}

/// Makes what is missing, and returns the credentials of the client `admin`.
fn make_credentials(data: &Path, nodes: u8) -> Result<Credentials, CliError> {
    let (dir, wanted) = (
        data.join("credentials"),
        Wanted {
            nodes,
            ..Wanted::default()
        },
    );
    authority::issue(&dir, &wanted).map_err(CliError::failed)?;
    Credentials::open(dir.join("admin")).map_err(CliError::failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_wire::security::Holder;
    use std::collections::BTreeSet;

    #[test]
    fn each_of_five_nodes_has_an_address_data_and_credentials() {
        let dir = tempfile::tempdir().unwrap();
        let prepare = |_| {
            let port = rand::random_range(10_000..32_000);
            Layout::prepare(dir.path().join("data"), port, 5, true).ok()
        };
        let layout = (0..100).find_map(prepare).expect("some ports are free");
        let others = [layout.router, layout.redis, layout.http];
        let addresses: BTreeSet<SocketAddr> = layout.nodes.iter().copied().chain(others).collect();
        assert_eq!(addresses.len(), 8, "{layout:?}");
        let file = config::load(&layout.file()).unwrap();
        for id in 0..5 {
            let config = file.server(NodeId(id), layout.node_data(id.into()));
            Driver::open(&config.data, config.driver(), &mut Vec::new()).unwrap();
            let credentials = layout.credentials(&format!("node{id}")).unwrap();
            let holder = Credentials::open(credentials).unwrap().holder();
            assert_eq!(holder, Holder::Node(NodeId(id)));
        }
    }
}
