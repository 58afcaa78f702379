//! Looks up the addresses of host names.
//!
//! A lookup cannot be cancelled, and takes five seconds for each name server that is down. So a process runs
//! only one lookup of a name at a time, on a thread that does not hold up its exit. A caller that gives up
//! loses nothing: the next one waits for the same lookup. While lookups are slow or fail, callers get the
//! addresses that were found last. The system does not say reliably whether a failure is temporary, so every
//! failure is treated as temporary.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// How long a caller waits for fresh addresses before it falls back on earlier ones, if there are any.
const SLOW_AFTER: Duration = Duration::from_millis(100);

/// The result of a lookup. The error is a string, because it is cloned for several callers.
type LookupResult = Result<Vec<SocketAddr>, String>;

#[derive(Debug, Default)]
struct LookupState {
    /// The channel that will receive the result of the running lookup.
    running: Option<watch::Receiver<Option<LookupResult>>>,
    earlier: Option<Vec<SocketAddr>>,
}

/// The addresses of the host `name`, with `port`.
pub(super) async fn addresses(name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    /// The state of each host and port. No entry is removed: each name is from a configuration or from the
    /// list of nodes, so there are few.
    type LookupsByHostAndPort = BTreeMap<(String, u16), Arc<Mutex<LookupState>>>;
    static LOOKUPS: Mutex<LookupsByHostAndPort> = Mutex::new(BTreeMap::new());
    let server = (name.to_owned(), port);
    let known = Arc::clone(LOOKUPS.lock().entry(server.clone()).or_default());
    let look_up = move || server.to_socket_addrs().map(Vec::from_iter);
    join_or_start_lookup(&known, look_up).await
}

/// Waits for the running lookup of `name`, or starts `look_up` if there is none. Falls back on earlier
/// addresses if the lookup is slow or fails.
async fn join_or_start_lookup(
    name: &Arc<Mutex<LookupState>>,
    look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<Vec<SocketAddr>> {
    let earlier = name.lock().earlier.clone();
    let fresh = async {
        let mut running = {
            let mut known = name.lock();
            match known.running.clone() {
                Some(running) => running,
                None => known
                    .running
                    .insert(start_lookup(Arc::clone(name), look_up)?)
                    .clone(),
            }
        };
        let found = running
            .wait_for(Option::is_some)
            .await
            .map_err(io::Error::other)?;
        found
            .clone()
            .expect("it was waited for")
            .map_err(io::Error::other)
    };
    let Some(earlier) = earlier else {
        return fresh.await;
    };
    match timeout(SLOW_AFTER, fresh).await {
        Ok(Ok(fresh)) => Ok(fresh),
        Ok(Err(_)) | Err(_) => Ok(earlier),
    }
}

fn start_lookup(
    name: Arc<Mutex<LookupState>>,
    look_up: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> io::Result<watch::Receiver<Option<LookupResult>>> {
    let (result, running) = watch::channel(None);
    thread::Builder::new().name("lookup".into()).spawn(move || {
        let found = look_up().map_err(|error| error.to_string());
        let mut name = name.lock();
        name.running = None;
        name.earlier = found.clone().ok().or(name.earlier.take());
        result.send_replace(Some(found));
    })?;
    Ok(running)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[tokio::test]
    async fn while_no_name_server_answers_there_is_one_lookup_and_the_earlier_addresses_serve() {
        let name = Arc::default();
        let [old, new] = [1, 2].map(|port| vec![SocketAddr::from(([127, 0, 0, 1], port))]);
        let slow = || {
            let (name_server, answer) = mpsc::channel();
            (name_server, move || answer.recv().map_err(io::Error::other))
        };
        let (name_server, look_up) = slow();
        assert!(
            timeout(2 * SLOW_AFTER, join_or_start_lookup(&name, look_up))
                .await
                .is_err()
        );
        let second = join_or_start_lookup(&name, || panic!("the first lookup has not ended"));
        let (found, _) = tokio::join!(biased; second, async { name_server.send(old.clone()) });
        assert_eq!(found.unwrap(), old);

        let (name_server, look_up) = slow();
        assert_eq!(join_or_start_lookup(&name, look_up).await.unwrap(), old);
        let mut running = name.lock().running.clone().unwrap();
        name_server.send(new.clone()).unwrap();
        running.changed().await.unwrap();
        let (name_server, look_up) = slow();
        assert_eq!(join_or_start_lookup(&name, look_up).await.unwrap(), new);

        let mut running = name.lock().running.clone().unwrap();
        drop(name_server);
        running.changed().await.unwrap();
        assert_eq!(name.lock().earlier, Some(new), "a failure forgets nothing");
    }

    #[tokio::test]
    async fn a_lookup_that_fails_at_once_is_an_error_only_without_earlier_addresses() {
        let name = Arc::default();
        let refused = || Err(io::ErrorKind::ConnectionRefused.into());
        assert!(join_or_start_lookup(&name, refused).await.is_err());
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        join_or_start_lookup(&name, move || Ok(vec![address]))
            .await
            .unwrap();
        assert_eq!(join_or_start_lookup(&name, refused).await.unwrap(), [address]);
    }
}
