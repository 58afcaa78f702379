//! `--config`, for every command that reads the configuration file.

use crate::cli::config;
use crate::cli::exit::CliError;
use clap::builder::{OsStringValueParser, TypedValueParser};
use katakv_server::config::{ConfigFile, typed};
use std::ffi::OsString;
use std::path::{self, Path, PathBuf};

#[derive(Debug, Default, clap::Args)]
pub(crate) struct ConfigFileArg {
    /// Read the configuration from this file; other options override it
    #[arg(long, value_name = "FILE", env = "KATAKV_CONFIG")]
    #[arg(value_parser = OsStringValueParser::new().try_map(parse_path))]
    config: Option<PathBuf>,
}

/// Parses the path of `--config`. Clap's own message about an empty path would not name the environment
/// variable.
fn parse_path(path: OsString) -> Result<PathBuf, String> {
    match path.is_empty() {
        true => Err("name a file, or unset the variable KATAKV_CONFIG if it is empty".to_owned()),
        false => typed::path(path.into()),
    }
}

impl ConfigFileArg {
    /// This option as text, to repeat it in a suggested command. Empty if it was not given.
    pub(crate) fn to_command_line(&self) -> String {
        let option = |file: &PathBuf| format!(" --config {}", file.display());
        self.config.as_ref().map_or_else(String::new, option)
    }

    /// Resolves `data` relative to the configuration file instead of the working directory. Returns that path
    /// if it is a different directory and holds a node's data.
    pub(crate) fn data_dir_beside_config(&self, data: &Path) -> Option<PathBuf> {
        let beside = path::absolute(self.config.as_ref()?.parent()?.join(data)).ok()?;
        let is_elsewhere = beside.canonicalize().ok() != data.canonicalize().ok();
        (is_elsewhere && beside.join("wal").is_dir()).then_some(beside)
    }

    pub(crate) fn load(&self) -> Result<Option<ConfigFile>, CliError> {
        self.config.as_deref().map(config::load).transpose()
    }
}
