//! Where a local cluster is: its directory, its addresses and its configuration file.

use super::cluster_file::{Addresses, ClusterFile};
use crate::cli::config;
use crate::cli::exit::CliError;
use katakv_client::client::{Client, ClientOptions};
use katakv_core::NodeId;
use katakv_node::driver::{Driver, InitOptions, OpenError};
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
    /// The credentials of the client `admin`, if TLS is on. The other credentials are in sibling directories.
    pub(crate) admin: Option<Credentials>,
    /// The lock on the directory, held while this cluster runs.
    _lock: File,
}

/// What the command line asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    /// The router gets this port, and the nodes the next ones. The last two are for clients of Redis, and for the status page.
    pub(crate) port: u16,
    pub(crate) nodes: u8,
    /// Whether to turn TLS on. A cluster that already has credentials keeps using them even if this is false.
    pub(crate) tls: bool,
    pub(crate) split_transactions: bool,
}

impl Options {
    fn addresses_from(self, port: u16) -> Addresses {
        let ports = (port..=u16::MAX).take(usize::from(self.nodes) + 3);
        ports.map(|port| (Ipv4Addr::LOCALHOST, port).into()).collect()
    }
}

/// The marker file that is in the directory while the nodes are being initialized.
const UNFINISHED_MARKER_FILE: &str = "unfinished";
/// The file with the last value of `--port`. It distinguishes the addresses that `dev` has written from the
/// user's.
const PORT_FILE: &str = "port";

impl Layout {
    /// Checks that the ports are free, and creates what is missing.
    pub(crate) fn prepare(data: PathBuf, options: Options) -> Result<Layout, CliError> {
        let placement = Placement::spread(options.nodes.into()).map_err(CliError::usage)?;
        let port = options.port;
        let addresses = options.addresses_from(options.port);
        let [router, ref nodes @ .., redis, http] = addresses[..] else {
            unreachable!("the router has three addresses");
        };
        for address in &addresses {
            // Try the port now, which gives an earlier and clearer error than a child would.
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
        let mut credentials = None;
        let mut content = if file.exists() {
            let before = config::load(&file)?;
            let dir = data.display();
            let had = before.nodes().addresses;
            if had.len() != nodes.len() {
                let why = format!(
                    "{dir} has a cluster of {} nodes. Choose these, or another --data",
                    had.len()
                );
                return Err(CliError::usage(why));
            }
            credentials = before.security.credentials;
            let mut content = ClusterFile::load(&file).map_err(failed)?;
            let last_port = fs::read_to_string(data.join(PORT_FILE))
                .ok()
                .and_then(|text| text.parse().ok());
            let last_port = last_port.unwrap_or_else(|| {
                // Without the file `port`, the cluster is from 0.9.0, which wrote the whole configuration
                // from its options.
                content.forget_split_transactions();
                match had[0] {
                    Address::Ip(first) => first.port().saturating_sub(1),
                    _ => port,
                }
            });
            content.replace_addresses(&options.addresses_from(last_port), &addresses);
            content
        } else {
            ClusterFile::new(&data, &addresses, placement)
        };
        let admin = (options.tls || credentials.is_some()).then(|| make_credentials(&data, options.nodes));
        let admin = admin.transpose()?;
        // Set the path of the credentials if it is missing or stale. The directory may have been moved.
        if let Some(admin) = admin
            .as_ref()
            .filter(|_| credentials.is_none_or(|named| !named.exists()))
        {
            content.set_credentials(admin.dir());
        }
        content.split_transactions(options.split_transactions);
        content.store(&file).map_err(failed)?;
        fs::write(data.join(PORT_FILE), port.to_string()).map_err(failed)?;
        let stored = config::load(&file)?;
        if options.split_transactions && !stored.redis.split_transactions {
            let why = format!(
                "{} sets `split_transactions = false`. Remove that, or the option",
                file.display()
            );
            return Err(CliError::usage(why));
        }
        if stored.nodes().addresses != Vec::from_iter(nodes.iter().copied().map(Address::Ip))
            || !stored.router.listen.contains(&router.into())
        {
            return Err(CliError::usage(format!(
                "{} has other addresses in `nodes` or `router.listen` than `dev` uses: {router}, and the next ports. Put these back, \
                 or start the processes with `katakv serve` and `katakv router`",
                file.display()
            )));
        }
        let edited = |address| match address {
            Some(Address::Ip(address)) => Some(address),
            _ => None,
        };
        let redis = edited(stored.router.redis.clone()).unwrap_or(redis);
        let http = edited(stored.router.http.clone()).unwrap_or(http);
        let cluster = stored.cluster;
        let nodes = nodes.to_vec();
        let placement = stored.nodes().placement;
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

    /// Initializes the nodes if none of them has any data, or if an earlier attempt did not finish. If only
    /// some nodes have no data, they have lost it.
    fn initialize(&self) -> Result<(), CliError> {
        let unfinished = self.data.join(UNFINISHED_MARKER_FILE);
        let is_new = |id| directory::is_empty(&self.node_data(id)).unwrap_or(false);
        if !unfinished.exists() && !(0..self.nodes.len()).all(is_new) {
            return Ok(());
        }
        fs::write(&unfinished, "").map_err(CliError::failed)?;
        for id in 0..self.nodes.len() {
            let config = self.server_config(id);
            let options = InitOptions {
                waits_for_all: true,
                skips_epochs: true,
                layout: None,
            };
            match Driver::init_with(&config.data, config.driver(), options) {
                Ok(()) | Err(OpenError::AlreadyInitialized { .. }) => {}
                Err(error) => return Err(CliError::failed(error)),
            }
        }
        fs::remove_file(&unfinished).map_err(CliError::failed)
    }

    /// The configuration that the data directory of `node` must match.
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

    /// A client that talks to the nodes without the router. Its timeout is long, because one machine runs all
    /// nodes and may be busy.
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

/// Creates any missing credentials, and returns those of the client `admin`.
fn make_credentials(data: &Path, nodes: u8) -> Result<Credentials, CliError> {
    let dir = fs::canonicalize(data)
        .map_err(CliError::failed)?
        .join("credentials");
    let wanted = Wanted {
        nodes,
        ..Wanted::default()
    };
    authority::issue(&dir, &wanted).map_err(CliError::failed)?;
    Credentials::open(dir.join("admin")).map_err(CliError::failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_wire::security::Holder;
    use std::collections::BTreeSet;

    /// Prepares a cluster at any free ports.
    fn prepare(dir: &Path, nodes: u8, [tls, split_transactions]: [bool; 2]) -> Layout {
        let attempt = |_| {
            let port = rand::random_range(10_000..32_000);
            Layout::prepare(
                dir.join("data"),
                Options {
                    port,
                    nodes,
                    tls,
                    split_transactions,
                },
            )
            .ok()
        };
        (0..100).find_map(attempt).expect("some ports are free")
    }

    #[test]
    fn a_later_start_keeps_the_credentials_and_what_the_user_has_written() {
        let dir = tempfile::tempdir().unwrap();
        let file = prepare(dir.path(), 3, [true, true]).file();
        assert!(config::load(&file).unwrap().redis.split_transactions);
        let own = "level = 'all' # mine\n";
        let text = fs::read_to_string(&file)
            .unwrap()
            .replace("max = 4096", "max = 5000");
        fs::write(&file, text + own).unwrap();

        let layout = prepare(dir.path(), 3, [false, false]);
        let stored = config::load(&file).unwrap();
        assert_eq!(stored.security.credentials, layout.credentials("admin"));
        assert!(layout.admin.is_some() && !stored.redis.split_transactions);
        assert_eq!(stored.router.redis, Some(layout.redis.into()));
        assert_eq!(layout.redis.port(), layout.router.port() + 4);
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains(own) && text.contains("max = 5000"), "{text}");
    }

    #[test]
    fn an_option_of_0_9_0_does_not_outlive_its_start() {
        let dir = tempfile::tempdir().unwrap();
        let file = prepare(dir.path(), 3, [false, false]).file();
        let text = fs::read_to_string(&file).unwrap() + "\n[redis]\nsplit_transactions = true\n";
        for is_of_user in [true, false] {
            fs::write(&file, &text).unwrap();
            if !is_of_user {
                fs::remove_file(file.with_file_name(PORT_FILE)).unwrap();
            }
            prepare(dir.path(), 3, [false, false]);
            assert_eq!(config::load(&file).unwrap().redis.split_transactions, is_of_user);
        }
    }

    #[test]
    fn each_of_five_nodes_has_an_address_data_and_credentials() {
        let dir = tempfile::tempdir().unwrap();
        let layout = prepare(dir.path(), 5, [true, false]);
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
