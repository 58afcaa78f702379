//! Writes records to a cluster: the partitions side by side, and the records of each in their order.

use super::Progress;
use super::record::Record;
use crate::cli::exit::CliError;
use futures_util::future::try_join_all;
use katakv_client::client::{AckLevel, Client, Error, put_with_ttl};
use katakv_common::session::Session;
use katakv_core::{Op, PARTITIONS, Partition, Transaction};
use katakv_platform::unix_ms;
use std::mem;
use std::time::Duration;

/// How many records wait at most, and how many bytes of them.
const WAITING_MAX: (usize, usize) = (10_000, 16 << 20);
/// The same for a transaction. Every release takes 64 changes. A larger record goes alone.
const TRANSACTION_MAX: (usize, usize) = (64, 512 << 10);

pub(super) struct Writer {
    client: Client,
    waiting: [Vec<Record>; PARTITIONS as usize],
    /// How many wait, and how many bytes they have.
    size: (usize, usize),
    progress: Progress,
    /// How many records were left out, because their deadlines had passed.
    expired: usize,
}

fn bytes(record: &Record) -> usize {
    record.key.len() + record.value.len()
}

impl Writer {
    pub(super) fn new(client: Client) -> Writer {
        Writer {
            client,
            waiting: Default::default(),
            size: (0, 0),
            progress: Progress::new("imported"),
            expired: 0,
        }
    }

    /// Takes a record that is within the limits. It may be written only with later ones.
    pub(super) async fn add(&mut self, record: Record) -> Result<(), CliError> {
        self.size = (self.size.0 + 1, self.size.1 + bytes(&record));
        self.waiting[usize::from(Partition::of_key(&record.key).0)].push(record);
        match self.size.0 < WAITING_MAX.0 && self.size.1 < WAITING_MAX.1 {
            true => Ok(()),
            false => self.flush().await,
        }
    }

    /// Writes all that wait, at level `quorum`.
    pub(super) async fn flush(&mut self) -> Result<(), CliError> {
        let (waiting, (count, _)) = (mem::take(&mut self.waiting), mem::take(&mut self.size));
        let written = try_join_all(waiting.map(|records| write(&self.client, records))).await;
        let written = written.map_err(|error| {
            let why = format!("{error}\nThe import is not complete. It is safe to run it again");
            CliError::new(CliError::from(error).code, why)
        })?;
        let written: usize = written.into_iter().sum();
        self.expired += count - written;
        self.progress.add(written);
        Ok(())
    }

    /// What it has done.
    pub(super) fn summary(&self) -> String {
        match self.expired {
            0 => self.progress.text(),
            expired => format!("{}; left out {expired} that had expired", self.progress.text()),
        }
    }
}

/// Writes the records of one partition. Returns how many of them had not expired.
async fn write(client: &Client, records: Vec<Record>) -> Result<usize, Error> {
    let (mut records, mut written) = (records.into_iter().peekable(), 0);
    while records.peek().is_some() {
        let (mut ops, mut size, now_ms) = (Vec::new(), 0, unix_ms());
        while ops.len() < TRANSACTION_MAX.0
            && let Some(record) =
                records.next_if(|next| ops.is_empty() || size + bytes(next) <= TRANSACTION_MAX.1)
        {
            size += bytes(&record);
            let Record {
                key,
                value,
                expires_ms,
            } = record;
            ops.extend(match expires_ms.map(|deadline| deadline.saturating_sub(now_ms)) {
                None => Some(Op::Put { key, value }),
                Some(0) => None,
                Some(left) => Some(put_with_ttl(key, value, Duration::from_millis(left))),
            });
        }
        if !ops.is_empty() {
            written += ops.len();
            let transaction = Transaction {
                conditions: Vec::new(),
                ops,
            };
            client
                .transact(&mut Session::default(), transaction, AckLevel::Quorum)
                .await?;
        }
    }
    Ok(written)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All have expired, so no node is asked.
    #[tokio::test]
    async fn records_wait_only_up_to_a_number_and_a_size() {
        for (value_bytes, count) in [(0, 10_000), ((1 << 20) - 3, 16)] {
            let nodes = [std::net::SocketAddr::from(([127, 0, 0, 1], 1)); 3];
            let mut writer = Writer::new(Client::with_nodes(nodes, Default::default()));
            let (key, value, expires_ms) = ("key".into(), vec![0; value_bytes].into(), Some(1));
            for record in vec![
                Record {
                    key,
                    value,
                    expires_ms
                };
                count
            ] {
                assert_eq!(writer.expired, 0);
                writer.add(record).await.unwrap();
            }
            let summary = writer.summary();
            assert!(
                summary.starts_with("imported 0 keys") && summary.contains(&format!("left out {count} ")),
                "{summary}"
            );
        }
    }
}
