//! Other tests need this, too.

pub use katakv_test_support::fake_node::*;
