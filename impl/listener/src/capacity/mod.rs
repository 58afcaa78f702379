//! What the connections of one listener share, and its bounds.
//!
//! `budget` gives each connection its share, and closes those that keep others waiting. `counters` counts
//! which bounds are reached. `open_files` says how many connections the process may have.

pub mod budget;
pub mod counters;
mod open_files;

use crate::bounds;
use crate::handle::ConnectionHandle;
use budget::{Budget, Share};
use counters::{Bound, BoundCounters};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The bounds on the client connections of a node or a router: the section `[connections]` of the
/// configuration file. They do not limit active clients. When a bound is reached, the connection that has
/// been idle for longest is closed to make room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ConnectionBounds {
    /// How many clients may be connected. There are fewer if the process may open only few files.
    pub max: usize,
    /// How many connected clients may have the same IP address.
    pub per_address_max: usize,
    /// After how long without a request a connection is closed.
    #[serde(rename = "idle_timeout_ms", deserialize_with = "from_ms")]
    pub idle_timeout: Duration,
    /// The memory for large requests that have arrived in part, of all connections together.
    pub incomplete_requests_bytes_max: usize,
    /// The memory for replies that clients have not read, of all connections together.
    pub unread_replies_bytes_max: usize,
}

/// A bound leaves no room to work. Correct the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{key}` in [connections] is {value}, but must be at least {min}. Correct the configuration")]
pub struct BoundTooSmall {
    /// The bound's key in the configuration file.
    pub key: &'static str,
    /// The configured value.
    pub value: usize,
    /// The smallest value that is allowed.
    pub min: usize,
}

impl ConnectionBounds {
    /// Checks that the bounds leave room for some connections, and for some of the largest requests and
    /// replies.
    pub fn check(&self) -> Result<(), BoundTooSmall> {
        const MEMORY_MIN: usize = 8 * bounds::CLIENT_FRAME_BYTES_MAX;
        for (key, value, min) in [
            ("max", self.max, 1),
            ("per_address_max", self.per_address_max, 1),
            (
                "incomplete_requests_bytes_max",
                self.incomplete_requests_bytes_max,
                MEMORY_MIN,
            ),
            (
                "unread_replies_bytes_max",
                self.unread_replies_bytes_max,
                MEMORY_MIN,
            ),
        ] {
            if value < min {
                return Err(BoundTooSmall { key, value, min });
            }
        }
        Ok(())
    }

    /// Lowers `max` to fit the process's limit on open files. `outgoing` is the number of connections that
    /// the process opens to nodes on behalf of its clients.
    pub fn within_open_files(self, outgoing: usize) -> ConnectionBounds {
        ConnectionBounds {
            max: open_files::connections_max(self.max, outgoing),
            ..self
        }
    }
}

/// Deserializes a time that is written in milliseconds, and is not zero.
fn from_ms<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    std::num::NonZeroU32::deserialize(deserializer).map(|ms| Duration::from_millis(ms.get().into()))
}

impl Default for ConnectionBounds {
    fn default() -> ConnectionBounds {
        ConnectionBounds {
            max: 1024,
            per_address_max: 512,
            idle_timeout: Duration::from_secs(15 * 60),
            incomplete_requests_bytes_max: 128 << 20,
            unread_replies_bytes_max: 256 << 20,
        }
    }
}

/// The slot that an accepted connection has got.
pub enum Place {
    /// The connection has a client slot.
    Taken(Share),
    /// Active clients hold all slots. The connection only gets a last reply, unless it is a peer's.
    Arriving(Share),
}

/// The connection slots of one listener.
#[derive(Clone, Debug)]
pub struct Places {
    taken: Arc<Budget>,
    /// Extra slots for new connections, which may be peers, while all client slots are taken. A connection
    /// that does not send its hello soon makes room for the next, so that clients do not keep out peers.
    arriving: Arc<Budget>,
    /// Connections that are about to be closed. They get a last reply, so that their clients know that nothing was
    /// executed.
    leaving: Arc<Semaphore>,
}

impl Places {
    pub fn new(
        bound: Bound,
        (max, per_address_max): (usize, usize),
        (arriving_max, leaving_max): (usize, usize),
        kept_for: Duration,
        counters: BoundCounters,
    ) -> Places {
        Places {
            taken: Budget::new(bound, (max, per_address_max), kept_for, counters.clone()),
            arriving: Budget::new(
                bound,
                (arriving_max, arriving_max.div_ceil(2)),
                bounds::ARRIVING_KEPT_FOR,
                counters,
            ),
            leaving: Arc::new(Semaphore::new(leaving_max)),
        }
    }

    /// Takes a slot for a new connection. `None` if the connection has to be closed at once.
    pub fn enter(&self, connection: &Arc<ConnectionHandle>) -> Option<Place> {
        let place = self.taken.take(connection, 1).map(Place::Taken);
        place.or_else(|| self.arriving.take(connection, 1).map(Place::Arriving))
    }

    /// Takes a permit to send a last reply before closing a connection. `None` if too many are doing so.
    pub(crate) fn last_reply_permit(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.leaving).try_acquire_owned().ok()
    }
}

/// What the connections of one listener share.
#[derive(Debug)]
pub struct Capacity {
    pub places: Places,
    pub idle_timeout: Duration,
    /// The memory for requests that have arrived in part, in bytes.
    pub incomplete_requests: Arc<Budget>,
    /// The memory for replies that clients have not read, in bytes.
    pub unread_replies: Arc<Budget>,
    pub counters: BoundCounters,
}

impl Capacity {
    pub fn new(config: ConnectionBounds, counters: BoundCounters) -> Capacity {
        let places = (config.max, config.per_address_max.min(config.max.div_ceil(2)));
        let memory = |bound: Bound, max: usize| {
            let kept_for = bounds::MEMORY_KEPT_FOR;
            let budget = Budget::new(bound, (max, max / 2), kept_for, counters.clone());
            let watched = Arc::downgrade(&budget);
            let taken = move || watched.upgrade().map_or(0, |budget| budget.taken());
            katakv_platform::current().watch_budget(bound.name(), Box::new(taken));
            budget
        };
        Capacity {
            places: Places::new(
                Bound::Connections,
                places,
                (bounds::ARRIVING_CONNECTIONS_MAX, bounds::LEAVING_CONNECTIONS_MAX),
                bounds::PLACE_KEPT_FOR,
                counters.clone(),
            ),
            idle_timeout: config.idle_timeout,
            incomplete_requests: memory(Bound::IncompleteRequests, config.incomplete_requests_bytes_max),
            unread_replies: memory(Bound::UnreadReplies, config.unread_replies_bytes_max),
            counters: counters.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn arriving_connections_that_do_not_say_who_they_are_make_room_for_a_peer() {
        let bounds = ConnectionBounds {
            max: 1,
            ..ConnectionBounds::default()
        };
        let places = Capacity::new(bounds, BoundCounters::default()).places;
        let connect = |number| Arc::new(ConnectionHandle::new(([10, 0, 0, number], 1).into()));
        let Some(Place::Taken(working)) = places.enter(&connect(0)) else {
            panic!("there is a place");
        };
        working.keep();
        let arriving: Vec<_> = (1..=bounds::ARRIVING_CONNECTIONS_MAX as u8)
            .map(connect)
            .collect();
        let _places: Vec<_> = arriving.iter().map(|handle| places.enter(handle)).collect();
        let peer = connect(100);
        assert!(places.enter(&peer).is_none());
        tokio::time::advance(bounds::ARRIVING_KEPT_FOR).await;
        assert!(matches!(places.enter(&peer), Some(Place::Arriving(_))));
        assert!(arriving[0].is_closed());
    }

    /// Whatever is configured: the default is more than there are places if the process may open few files.
    #[tokio::test(start_paused = true)]
    async fn one_address_leaves_half_of_the_places_and_of_the_memory_to_others() {
        let bounds = ConnectionBounds {
            max: 10,
            ..ConnectionBounds::default()
        };
        let capacity = Capacity::new(bounds, BoundCounters::default());
        let connect = |host| Arc::new(ConnectionHandle::new(([10, 0, 0, host], 1).into()));
        let greedy: Vec<_> = (0..10).map(|_| capacity.places.enter(&connect(1))).collect();
        let taken = greedy.iter().flatten();
        let taken = taken.filter(|place| matches!(place, Place::Taken(_)));
        assert_eq!(taken.count(), 5);
        for (budget, max) in [
            (
                &capacity.incomplete_requests,
                bounds.incomplete_requests_bytes_max,
            ),
            (&capacity.unread_replies, bounds.unread_replies_bytes_max),
        ] {
            let (greedy, other) = (connect(1), connect(2));
            assert!(budget.take(&greedy, max / 2 + 1).is_none());
            let _half = budget.take(&greedy, max / 2).unwrap();
            assert!(budget.take(&other, max / 2).is_some());
        }
    }

    #[test]
    fn there_is_memory_for_eight_of_the_largest_requests_or_the_configuration_is_wrong() {
        let with = |bytes| ConnectionBounds {
            incomplete_requests_bytes_max: bytes,
            ..ConnectionBounds::default()
        };
        let min = 8 * bounds::CLIENT_FRAME_BYTES_MAX;
        assert_eq!(with(min).check(), Ok(()));
        let error = with(min - 1).check().unwrap_err();
        assert_eq!((error.key, error.min), ("incomplete_requests_bytes_max", min));
    }
}
