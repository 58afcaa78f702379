//! `--join`: finds the nodes of a running cluster by asking one of them.

use crate::cli::exit::{CliError, Code};
use katakv_client::client::ClientOptions;
use katakv_common::Address;
use katakv_common::placement::Nodes;
use katakv_common::security::Credentials;
use katakv_common::wire::ClusterId;
use katakv_server::config::ConfigFile;
use tokio::runtime::Builder;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct JoinArg {
    /// Any node of a running cluster, which says which others there are; may be repeated
    #[arg(long, value_name = "ADDR")]
    pub(crate) join: Vec<Address>,
}

impl JoinArg {
    /// The same option for another command.
    pub(crate) fn repeated(&self) -> String {
        let options = self.join.iter().map(|address| format!(" --join {address}"));
        options.collect::<Vec<_>>().concat()
    }

    /// The nodes to ask: those of the option, or else those of a file that names no `nodes`.
    pub(crate) fn addresses<'a>(&'a self, file: Option<&'a ConfigFile>) -> Option<&'a [Address]> {
        let of_file = file
            .filter(|file| file.nodes().addresses.is_empty())
            .map(|file| &file.join[..]);
        Some(&self.join[..]).filter(|join| !join.is_empty()).or(of_file)
    }
}

/// Asks the nodes at `addresses`. Commands call it before they begin, whether they have a runtime by then or not.
pub(crate) fn find(
    addresses: &[Address],
    cluster: Option<ClusterId>,
    credentials: Option<Credentials>,
) -> Result<Nodes, CliError> {
    let ask = || {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(CliError::failed)?;
        let found = runtime.block_on(Nodes::find(
            addresses,
            cluster,
            credentials,
            ClientOptions::default(),
        ));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_option_names_whom_to_ask_and_is_repeated_in_advice() {
        let given = JoinArg {
            join: vec!["db:1".parse().unwrap()],
        };
        assert_eq!(given.addresses(None), Some(&given.join[..]));
        assert_eq!(given.repeated(), " --join db:1");
        assert_eq!(JoinArg::default().addresses(None), None);
    }
}
