//! The `katakv` command. See `katakv --help`.

use katakv_allocator as _;
use std::process::ExitCode;

fn main() -> ExitCode {
    katakv::cli::main()
}
