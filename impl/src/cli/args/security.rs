//! `--credentials`, and `--insecure` for servers.

use crate::cli::exit::CliError;
use katakv_server::config::ConfigFile;
use katakv_wire::security::{Credentials, SecuritySettings};
use std::path::PathBuf;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct CredentialsArgs {
    /// The directory with this process's credentials, for a cluster that uses TLS. `katakv certs` makes it
    #[arg(long, value_name = "DIR")]
    credentials: Option<PathBuf>,
}

impl CredentialsArgs {
    /// The credentials of a client, if it has any.
    pub(crate) fn open(&self, file: Option<&ConfigFile>) -> Result<Option<Credentials>, CliError> {
        let from_file = || file.and_then(|file| file.security.credentials.clone());
        let dir = self.credentials.clone().or_else(from_file);
        dir.map(Credentials::open).transpose().map_err(CliError::failed)
    }
}

#[derive(Debug, Default, clap::Args)]
pub(crate) struct ServerSecurityArgs {
    #[command(flatten)]
    pub(crate) credentials: CredentialsArgs,
    /// Serve other machines without credentials: anyone who can connect may read and delete everything
    #[arg(long)]
    insecure: bool,
}

impl ServerSecurityArgs {
    /// The settings of the file, unless the options say otherwise.
    pub(crate) fn settings(&self, file: SecuritySettings) -> SecuritySettings {
        SecuritySettings {
            credentials: self.credentials.credentials.clone().or(file.credentials),
            insecure: self.insecure || file.insecure,
            ..file
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_or_the_file_makes_a_server_insecure() {
        for (insecure, file) in [(false, false), (true, false), (false, true)] {
            let args = ServerSecurityArgs {
                insecure,
                ..ServerSecurityArgs::default()
            };
            let file = SecuritySettings {
                insecure: file,
                ..SecuritySettings::default()
            };
            let is_insecure = insecure || file.insecure;
            assert_eq!(args.settings(file).insecure, is_insecure);
        }
    }

    #[test]
    fn a_server_has_the_credentials_of_the_file_unless_an_option_names_others() {
        let dir = |name: &str| Some(PathBuf::from(name));
        for (option, expected) in [(None, dir("file")), (dir("option"), dir("option"))] {
            let args = ServerSecurityArgs {
                credentials: CredentialsArgs { credentials: option },
                insecure: false,
            };
            let file = SecuritySettings {
                credentials: dir("file"),
                ..SecuritySettings::default()
            };
            assert_eq!(args.settings(file).credentials, expected);
        }
    }
}
