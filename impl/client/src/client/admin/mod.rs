//! An operator's requests to a cluster, such as for its status, its rolled-back writes or a leadership
//! transfer.

mod layout;
pub(crate) mod quarantine;
mod snapshot_page;
pub(crate) mod status;
pub(crate) mod transfer_leadership;
mod upgrade;
