//! Other tests need this, too.

pub use katakv_testkit::cli::*;
