//! What an operator asks of a cluster: status, rolled-back writes, leadership transfer.

mod layout;
pub(crate) mod quarantine;
mod snapshot_page;
pub(crate) mod status;
pub(crate) mod transfer_leadership;
mod upgrade;
