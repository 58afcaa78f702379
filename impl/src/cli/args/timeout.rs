//! `--timeout-ms`: how long a command tries to get an answer.

use crate::cli::args::typed;
use std::time::Duration;

#[derive(Debug, clap::Args)]
pub(crate) struct TimeoutArg {
    /// How long to try each request, in milliseconds. Some commands send several: `scan` sends one for each page
    #[arg(long, value_name = "MS", value_parser = typed::ms, default_value_t = 5000)]
    timeout_ms: u32,
}

impl TimeoutArg {
    pub(crate) fn get(&self) -> Duration {
        Duration::from_millis(self.timeout_ms.into())
    }
}
