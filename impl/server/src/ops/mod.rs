//! For operators: metrics, health checks and the status page over HTTP (`http`), the state of a cluster
//! (`status.rs`), and backups (`backup`).

pub mod backup;
pub(crate) mod http;
#[doc(hidden)]
pub mod status;

/// Tells systemd, if it started this process, that it is ready.
pub(crate) fn report_ready() {
    // Without systemd there is nobody to hear it.
    let _ = sd_notify::notify(&[sd_notify::NotifyState::Ready]);
}
