//! A value whose changes tasks can wait for. `tokio::sync::watch` is not used, because it wakes tasks in a
//! random order that a simulation's seed does not control.

use parking_lot::{RecursiveRwLock, RecursiveRwLockReadGuard};
use tokio::sync::Notify;

/// A shared value that wakes the waiting tasks when it changes.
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

    /// Returns a read guard for the value. Nobody can change the value while the guard is held.
    pub fn now(&self) -> RecursiveRwLockReadGuard<'_, T> {
        self.value.read()
    }

    /// Applies `change` to the value. Wakes the waiting tasks if `change` returns `true`.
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
