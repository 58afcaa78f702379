//! Other tests need this, too.

pub use katakv_testkit::nodes::*;
