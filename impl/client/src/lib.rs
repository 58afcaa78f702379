//! The client of KataKV: [`client`] sends operations to the right nodes, and retries them. Applications use it through the
//! crate `katakv`.

pub mod client;
