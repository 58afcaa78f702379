//! A file that a command reads, or `-` for stdin.

use crate::cli::exit::CliError;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

pub(crate) fn open(file: &Path) -> Result<Box<dyn Read>, CliError> {
    Ok(match file == Path::new("-") {
        true => Box::new(io::stdin()),
        false => Box::new(File::open(file).map_err(map_read_error(file))?),
    })
}

pub(crate) fn name(file: &Path) -> String {
    match file == Path::new("-") {
        true => "stdin".to_owned(),
        false => file.display().to_string(),
    }
}

/// Returns a function for `map_err` that says that `file` cannot be read.
pub(crate) fn map_read_error(file: &Path) -> impl Fn(io::Error) -> CliError {
    move |error| CliError::failed(format!("cannot read {}: {error}", name(file)))
}
