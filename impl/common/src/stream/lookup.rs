//! Looks up the addresses of a host name.

use std::io;
use std::net::SocketAddr;
use tokio::sync::Mutex;
use tokio::task::{JoinHandle, spawn_blocking};

/// The lookup of one host name. There is one at a time, because it cannot be cancelled: while no name server answers,
/// each would keep a thread for many seconds. If a caller gives up, the next one waits for the same lookup.
#[derive(Debug, Default)]
pub struct Lookup(Mutex<Option<JoinHandle<io::Result<Vec<SocketAddr>>>>>);

impl Lookup {
    /// The result of the lookup that runs, or else of `look_up`.
    pub(super) async fn addresses(
        &self,
        look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let mut running = self.0.lock().await;
        let found = running.get_or_insert_with(|| spawn_blocking(look_up)).await;
        *running = None;
        found?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use std::time::Duration;
    use tokio::time::timeout;

    #[tokio::test]
    async fn while_no_name_server_answers_there_is_one_lookup() {
        let lookup = Lookup::default();
        let (name_server, answer) = mpsc::channel();
        let first = lookup.addresses(move || answer.recv().map_err(io::Error::other));
        assert!(timeout(Duration::from_millis(1), first).await.is_err());
        let found = vec![SocketAddr::from(([127, 0, 0, 1], 1))];
        name_server.send(found.clone()).unwrap();
        let second = lookup.addresses(|| panic!("the first one has not ended"));
        assert_eq!(second.await.unwrap(), found);
        let third = lookup.addresses(|| Ok(Vec::new()));
        assert!(third.await.unwrap().is_empty(), "it is looked up again");
    }
}
