//! A value for which tasks wait. `tokio::sync::watch` wakes them in a random order, which no seed of a simulation decides.

use parking_lot::{RecursiveRwLock, RecursiveRwLockReadGuard};
use tokio::sync::Notify;

/// See the module.
#[derive(Debug, Default)]
pub struct Watched<T> {
    value: RecursiveRwLock<T>,
    changed: Notify,
}

impl<T> Watched<T> {
    pub fn new(value: T) -> Watched<T> {
        Watched {
            value: RecursiveRwLock::new(value),
            changed: Notify::new(),
        }
    }

    /// Nobody can change it while the result is kept.
    pub fn now(&self) -> RecursiveRwLockReadGuard<'_, T> {
        self.value.read()
    }

    /// `change` returns whether it has changed anything.
    pub fn change(&self, change: impl FnOnce(&mut T) -> bool) {
        if change(&mut self.value.write()) {
            self.changed.notify_waiters();
        }
    }

    /// Resolves when `holds` is true of the value.
    pub async fn until(&self, mut holds: impl FnMut(&T) -> bool) {
        loop {
            let changed = self.changed.notified();
            if holds(&self.now()) {
                return;
            }
            changed.await;
        }
    }
}
