//! Begins the event log of a node that has recovered.

use crate::driver::{Driver, DriverConfig};
use crate::error::ServeError;
use crate::event_log::shared::SharedLog;
use crate::event_log::{Event, EventLogConfig, EventLogError, EventLogWriter, Recorder, files};
use katakv_core::{EntryId, Log, MemStore, SnapshotData, Store};
use katakv_storage::store::StoreError;
use std::fs;
use std::sync::Arc;

/// Reserved for the file's header and the last event.
const HEADER_AND_END_BYTES: u64 = 64;

impl Recorder {
    /// Starts an event log whose first events are the node's replicas after recovery.
    ///
    /// # Errors
    /// [`ServeError::Record`] or [`ServeError::Store`].
    pub fn start(
        config: &EventLogConfig,
        node: &DriverConfig,
        driver: &Driver,
    ) -> Result<Recorder, ServeError> {
        let mut used = HEADER_AND_END_BYTES;
        if config.dir.exists() {
            for file in files(&config.dir, node.id)? {
                used += fs::metadata(&file).map_err(EventLogError::io(&file))?.len();
            }
        }
        let writer = EventLogWriter::create(&config.dir, node.id)?;
        let shared = SharedLog::new(writer, config.bytes_max.saturating_sub(used));
        let shared = shared.map_err(EventLogError::io(&config.dir))?;
        let mut recorder = Recorder::new(Some(Arc::new(shared)));
        recorder.put(&Event::Started {
            cluster: node.cluster,
            node: node.id,
        });
        for partition in driver.partitions() {
            let replica = driver.node(partition);
            let applied = replica.applied();
            let data = match replica.log().compacted() {
                EntryId::ZERO => Default::default(),
                _ => driver.stores().dump(partition).map_err(ServeError::Store)?,
            };
            let quarantine = replica.store().quarantined(EntryId::ZERO, usize::MAX, usize::MAX);
            // A failed read looks like an empty quarantine.
            if driver.stores().damage().has_failed_read(partition) {
                let dir = "store".into();
                return Err(ServeError::Store(StoreError::Damaged { dir, partition }.into()));
            }
            let store = MemStore::new(applied, data, quarantine);
            let replica = Box::new(replica.to_mem(store, SnapshotData::clone));
            recorder.put(&Event::Recovered { partition, replica });
        }
        Ok(recorder)
    }
}
