//! `katakv-conformance`; see the library for what it does.

use katakv_allocator as _;
use std::process::ExitCode;

fn main() -> ExitCode {
    katakv_conformance::cli::main()
}
