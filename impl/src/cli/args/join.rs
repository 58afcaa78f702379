//! `--join` and `--cluster`: which cluster is meant, and how to find its nodes by asking one of them.

use crate::cli::exit::{CliError, Code};
use katakv_server::config::ConfigFile;
use katakv_wire::Address;
use katakv_wire::placement::Nodes;
use katakv_wire::security::Credentials;
use katakv_wire::wire::ClusterId;
use std::time::Duration;
use tokio::runtime::Builder;

/// How long a starting node or router tries to fetch the list of nodes from a running node. It is longer than
/// the wait for a name server that is down.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Debug, Default, clap::Args)]
pub(crate) struct JoinArg {
    /// Any node of a running cluster, which says which others there are; may be repeated
    #[arg(long, value_name = "ADDR")]
    pub(crate) join: Vec<Address>,
    /// The cluster's id, in hexadecimal; clusters that could reach each other need different ids [default: that of the file, or
    /// else for a node 0000000000000001]
    #[arg(long, value_name = "HEX")]
    cluster: Option<ClusterId>,
}

impl JoinArg {
    /// The `--join` options as text, to repeat them in a suggested command.
    pub(crate) fn to_command_line(&self) -> String {
        let options = self.join.iter().map(|address| format!(" --join {address}"));
        options.collect::<Vec<_>>().concat()
    }

    pub(crate) fn cluster(&self, file: Option<&ConfigFile>) -> Option<ClusterId> {
        self.cluster.or(file.map(|file| file.cluster))
    }

    /// The addresses of `--join`, followed by those of the file's `join`.
    pub(crate) fn addresses(&self, file: Option<&ConfigFile>) -> Vec<Address> {
        [&self.join[..], file.map_or(&[], |file| &file.join)].concat()
    }

    /// Fetches the cluster's id and nodes, asking the join addresses first and then the file's `nodes`. Uses
    /// its own thread and runtime, because commands call it with or without a runtime.
    pub(crate) fn fetch_cluster(
        &self,
        file: Option<&ConfigFile>,
        cluster: Option<ClusterId>,
        credentials: Option<Credentials>,
        timeout: Duration,
    ) -> Result<(ClusterId, Nodes), CliError> {
        let mut addresses = self.addresses(file);
        addresses.extend(file.into_iter().flat_map(|file| file.nodes().addresses));
        let ask = || {
            let runtime = Builder::new_current_thread()
                .enable_all()
                .build()
                .map_err(CliError::failed)?;
            let found = runtime.block_on(katakv_wire::find::layout(
                &addresses,
                cluster,
                credentials.as_ref(),
                timeout,
            ));
            let found = found.map(|(cluster, layout)| (cluster, layout.to_nodes()));
            found.map_err(|error| match CliError::from(error.clone()) {
                CliError {
                    code: Code::Unavailable,
                    ..
                } => CliError::new(
                    Code::Unavailable,
                    format_args!(
                        "cannot ask for the nodes of the cluster: {error}\nName one that runs with --join."
                    ),
                ),
                other => other,
            })
        };
        std::thread::scope(|scope| {
            let asking = std::thread::Builder::new()
                .spawn_scoped(scope, ask)
                .map_err(CliError::failed)?;
            asking
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_names_whom_to_ask_and_is_repeated_in_advice() {
        let given = JoinArg {
            join: vec!["db:1".parse().unwrap()],
            cluster: Some(ClusterId(7)),
        };
        let file = "cluster = 'a'\njoin = 'db:2'".parse().unwrap();
        assert_eq!(
            given.addresses(Some(&file)),
            ["db:1", "db:2"].map(|text| text.parse().unwrap())
        );
        assert_eq!(given.cluster(Some(&file)), given.cluster);
        assert_eq!(given.to_command_line(), " --join db:1");
        assert_eq!(JoinArg::default().cluster(Some(&file)), Some(ClusterId(0xa)));
    }
}
