//! Commands for operators of a cluster: its state, its leaders, its nodes, its rolled-back writes, its backups, its disks and
//! its version.

pub(crate) mod backup;
pub(crate) mod check_data;
pub(crate) mod layout;
pub(crate) mod quarantine;
pub(crate) mod status;
pub(crate) mod transfer_leadership;
pub(crate) mod upgrade;
