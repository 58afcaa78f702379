//! What an operator does: status, on a page too, leadership transfer, truncated writes, rebuilding a node.

mod addresses;
mod bench;
mod export;
mod files;
mod histories;
mod kubernetes;
mod layout;
mod probes;
mod processes;
pub(crate) mod quarantine;
mod ready;
mod rebuild;
mod recover;
mod restored;
mod signals;
mod status_and_transfer;
mod status_page;
