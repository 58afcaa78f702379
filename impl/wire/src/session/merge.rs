//! Merges two sessions, so that one service can pass what it has seen to another one.

use super::{Session, WrongCluster};
use katakv_core::Partition;

/// Why two sessions cannot be merged. Both are unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    /// The sessions belong to different clusters.
    #[error(transparent)]
    WrongCluster(#[from] WrongCluster),
    /// The sessions have seen more than two epochs of a partition, and no read has shown which writes
    /// survived. Use `Client::merge`, which asks a replica.
    #[error(
        "together the sessions have seen more than two epochs of {partition}, and some of it may be lost. Read \
         a key of {partition} under each of them, then merge again"
    )]
    InDoubt {
        /// The partition.
        partition: Partition,
    },
}

impl Session {
    /// Adds what `other` has seen. Reads under this session then include every write that either session saw
    /// acknowledged, or report LOST, and go back in time for neither of them.
    pub fn merge(&mut self, other: &Session) -> Result<(), MergeError> {
        let mut merged = self.clone();
        if let Some(history) = other.history {
            merged.bind_cluster(history)?;
        }
        for partition in Partition::all() {
            let seen = self.token(partition).merge(&other.token(partition));
            *merged.token_mut(partition) = seen.ok_or(MergeError::InDoubt { partition })?;
        }
        *self = merged;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::ClusterId;
    use katakv_core::session::Token;
    use katakv_core::{Entry, EntryId, Epoch, Index, Log, MemLog, Payload, SessionRead, session_read};
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use std::assert_matches;

    const P: Partition = Partition(4);

    fn id(epoch: u64, index: u64) -> EntryId {
        EntryId::new(Epoch(epoch), Index(index))
    }

    fn seen(newest: EntryId, in_doubt: Option<EntryId>) -> Session {
        let mut session = Session::default();
        *session.token_mut(P) = Token::new(newest, in_doubt);
        session
    }

    fn merged(one: &Session, other: &Session) -> Result<Session, MergeError> {
        let mut session = one.clone();
        session.merge(other).map(|()| session)
    }

    #[test]
    fn keeps_the_highest_position_of_each_epoch() {
        let of = |one, other| merged(&seen(one, None), &seen(other, None));
        assert_eq!(of(id(1, 5), id(1, 7)), Ok(seen(id(1, 7), None)));
        assert_eq!(of(id(1, 9), id(2, 6)), Ok(seen(id(2, 6), Some(id(1, 9)))));
        assert_eq!(of(EntryId::ZERO, id(1, 5)), Ok(seen(id(1, 5), None)));
        let doubtful = seen(id(2, 6), Some(id(1, 5)));
        let more = merged(&doubtful, &seen(id(1, 9), None));
        assert_eq!(more, Ok(seen(id(2, 6), Some(id(1, 9)))));
    }

    #[test]
    fn three_epochs_are_an_error_and_change_nothing() {
        let mut session = seen(id(2, 6), Some(id(1, 5)));
        let before = session.clone();
        let refused = session.merge(&seen(id(3, 7), None));
        assert_eq!(refused, Err(MergeError::InDoubt { partition: P }));
        assert_eq!(session, before);
        // A read was answered.
        session.resolve_in_doubt(P);
        assert_eq!(session.merge(&seen(id(3, 7), None)), Ok(()));
    }

    #[test]
    fn sessions_of_different_clusters_are_an_error() {
        let of = |cluster| {
            let mut session = Session::default();
            session.bind_cluster(ClusterId(cluster)).unwrap();
            session
        };
        assert_matches!(merged(&of(1), &of(2)), Err(MergeError::WrongCluster(_)));
        assert_eq!(merged(&Session::default(), &of(2)), Ok(of(2)));
    }

    /// A committed log with entries of several epochs.
    fn log(rng: &mut StdRng) -> MemLog {
        let mut log = MemLog::default();
        let mut epoch = 1;
        for index in 1..=12 {
            epoch = (epoch + u64::from(rng.random_ratio(1, 4))).min(4);
            let payload = Payload::Barrier;
            log.append(Entry {
                id: id(epoch, index),
                payload,
            });
        }
        log
    }

    /// A session and the writes that it saw acknowledged. Before each write, a read resolves what is in
    /// doubt. `None` if that is lost.
    fn random_session(rng: &mut StdRng, log: &MemLog) -> Option<(Session, Vec<EntryId>)> {
        let (mut session, mut writes) = (Session::default(), Vec::new());
        for _ in 0..rng.random_range(0..4) {
            if let Some(in_doubt) = session.in_doubt(P) {
                let answer = session_read(log, log.last(), in_doubt);
                (answer == SessionRead::Answer).then(|| session.resolve_in_doubt(P))?;
            }
            let at = id(rng.random_range(1..4), rng.random_range(1..12));
            // A leader acknowledges entries of its own log. If its epoch is in the committed log, the epoch
            // begins there.
            let first = (1..=12).find(|index| log.epoch_at(Index(*index)) == Some(at.epoch));
            if first.is_some_and(|first| at.index.0 < first) {
                continue;
            }
            session.record_write(P, at);
            writes.push(at);
        }
        Some((session, writes))
    }

    #[test]
    fn reads_under_a_merged_session_include_the_writes_of_both_or_report_lost() {
        let mut rng = StdRng::seed_from_u64(11);
        let (mut answered, mut lost) = (0, 0);
        for _ in 0..20_000 {
            let log = log(&mut rng);
            let (Some((one, writes)), Some((other, other_writes))) =
                (random_session(&mut rng, &log), random_session(&mut rng, &log))
            else {
                continue;
            };
            let both = merged(&one, &other);
            assert_eq!(both, merged(&other, &one), "merging is commutative");
            let Ok(both) = both else { continue };
            assert_eq!(
                merged(&both, &one),
                Ok(both.clone()),
                "merging again changes nothing"
            );
            let positions = both.in_doubt(P).into_iter().chain([both.seen(P)]);
            let answers = |at| session_read(&log, log.last(), at) == SessionRead::Answer;
            if !positions.into_iter().all(answers) {
                lost += 1;
                continue;
            }
            answered += 1;
            for at in writes.into_iter().chain(other_writes) {
                assert_eq!(
                    log.epoch_at(at.index),
                    Some(at.epoch),
                    "{at} is lost, and {both} hides it"
                );
            }
        }
        assert!(answered > 100 && lost > 100, "{answered} answered, {lost} lost");
    }
}
