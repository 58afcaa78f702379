//! The operations of clients and their replies, for Stateright's linearizability tester.
//!
//! An operation begins when it reaches the leader, and ends when its reply leaves. This is the strictest
//! interpretation: a real client's operation takes longer at both ends, and a history stays linearizable when
//! operations take longer. Each operation has a client of its own, because the operations of one client are
//! already ordered in time.
//!
//! An operation that stays open may or may not have happened. A write stays open if it is not answered, or if
//! its level is `leader`, which promises no majority. An expiry and a transaction in conflict also stay open.
//!
//! The register holds the number of the write that has changed the key last. Other properties check the value
//! that this write has left.

use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};
use std::collections::BTreeMap;

/// The first request id of linearizable reads. A read's request id is also its client id in the history. The
/// client id of a write is the write's number.
pub(crate) const LINEARIZABLE_READ_ID_BASE: u64 = 500;
/// The first client id of expiries: each expiry counts as a client, too.
const EXPIRY_ID_BASE: u64 = 100;

/// One register's history. 0 is the value of an absent key.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct ClientHistory {
    /// The operations, by client id.
    operations: BTreeMap<u64, Operation>,
    /// How many reads have begun.
    pub reads: u8,
    /// How many reads were answered.
    pub answered: u8,
    /// Whether some order of the operations explains the replies and respects real time.
    pub linearizable: bool,
}

impl Eq for ClientHistory {}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Operation {
    op: RegisterOp<u8>,
    /// The clients whose operations had ended when this one began.
    after: Vec<u64>,
    reply: Option<RegisterRet<u8>>,
}

/// A read that no order of the operations explains. All numbers in the fields are numbers of writes.
pub(crate) struct ImpossibleRead {
    pub(crate) got: Option<u8>,
    /// The writes that had ended when the read began.
    pub(crate) writes_before: Vec<u8>,
    /// The results of the reads that had ended when this read began, where they differ from `got`.
    pub(crate) reads_before: Vec<Option<u8>>,
}

impl ClientHistory {
    pub(crate) fn new() -> ClientHistory {
        ClientHistory {
            operations: BTreeMap::new(),
            reads: 0,
            answered: 0,
            linearizable: true,
        }
    }

    pub(crate) fn write_begins(&mut self, write: u8, deletes: bool) {
        let value = if deletes { 0 } else { write + 1 };
        self.begin(write.into(), RegisterOp::Write(value));
    }

    pub(crate) fn write_ends(&mut self, write: u8) {
        self.end(write.into(), RegisterRet::WriteOk);
    }

    pub(crate) fn expiry_begins(&mut self, expiry: u8) {
        self.begin(EXPIRY_ID_BASE + u64::from(expiry), RegisterOp::Write(0));
    }

    pub(crate) fn read_begins(&mut self) {
        self.begin(
            LINEARIZABLE_READ_ID_BASE + u64::from(self.reads),
            RegisterOp::Read,
        );
        self.reads += 1;
    }

    /// Records that `reader` got the value of `write`, or no value.
    pub(crate) fn read_ends(&mut self, reader: u64, write: Option<u8>) {
        self.answered += 1;
        let value = write.map_or(0, |write| write + 1);
        self.end(reader, RegisterRet::ReadOk(value));
    }

    /// The last read without whose reply the history would be linearizable.
    pub(crate) fn impossible_read(&self) -> Option<ImpossibleRead> {
        let got = |client: &u64| match self.operations[client].reply {
            Some(RegisterRet::ReadOk(value)) => Some(value.checked_sub(1)),
            _ => None,
        };
        let is_to_blame = |reader: &&u64| {
            let mut without = self.clone();
            without.operations.remove(reader);
            got(reader).is_some() && without.tester().is_ok_and(|tester| tester.is_consistent())
        };
        let reader = self.operations.keys().rfind(is_to_blame)?;
        let before = &self.operations[reader].after;
        Some(ImpossibleRead {
            got: got(reader)?,
            writes_before: before
                .iter()
                .filter(|it| **it < EXPIRY_ID_BASE)
                .map(|it| *it as u8)
                .collect(),
            reads_before: before
                .iter()
                .filter_map(got)
                .filter(|it| Some(*it) != got(reader))
                .collect(),
        })
    }

    fn begin(&mut self, client: u64, op: RegisterOp<u8>) {
        let after = self.replies().into_keys().collect();
        let reply = None;
        let earlier = self.operations.insert(client, Operation { op, after, reply });
        assert!(earlier.is_none(), "each operation begins once");
    }

    /// Ends the operation of `client`, and checks linearizability. Only a reply can contradict the history,
    /// so no other method checks it.
    fn end(&mut self, client: u64, reply: RegisterRet<u8>) {
        let operation = self.operations.get_mut(&client).expect("it has begun");
        assert!(
            operation.reply.replace(reply).is_none(),
            "each operation is answered once"
        );
        self.linearizable = self
            .tester()
            .expect("each reply follows its request")
            .is_consistent();
    }

    fn replies(&self) -> BTreeMap<u64, RegisterRet<u8>> {
        let operations = self.operations.iter();
        operations
            .filter_map(|(client, it)| Some((*client, it.reply.clone()?)))
            .collect()
    }

    /// Builds a tester from the history. Of the open operations it gets only those that can explain a reply,
    /// because it tries every order of them. The others may never have happened.
    fn tester(&self) -> Result<LinearizabilityTester<u64, Register<u8>>, String> {
        let mut tester = LinearizabilityTester::new(Register(0));
        let mut replies = self.replies();
        let was_read = |value| replies.values().any(|reply| *reply == RegisterRet::ReadOk(value));
        let mut operations = Vec::from_iter(&self.operations);
        operations.retain(|(_, it)| {
            it.reply.is_some() || matches!(it.op, RegisterOp::Write(value) if was_read(value))
        });
        operations.sort_by_key(|(_, it)| it.after.len());
        for (client, operation) in operations {
            for (earlier, reply) in operation
                .after
                .iter()
                .filter_map(|earlier| replies.remove_entry(earlier))
            {
                tester.on_return(earlier, reply)?;
            }
            tester.on_invoke(*client, operation.op.clone())?;
        }
        for (client, reply) in replies {
            tester.on_return(client, reply)?;
        }
        Ok(tester)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With all twenty open writes, the tester would never end.
    #[test]
    fn only_open_writes_that_were_read_are_ordered() {
        for (reads, is_linearizable) in [
            ([0, 7, 7], true),
            ([9, 7, 3], true),
            ([7, 0, 0], false),
            ([7, 9, 7], false),
        ] {
            let mut history = ClientHistory::new();
            history.write_begins(0, false);
            history.write_ends(0);
            (1..=20).for_each(|write| history.write_begins(write, false));
            for (reader, write) in (LINEARIZABLE_READ_ID_BASE..).zip(reads) {
                history.read_begins();
                history.read_ends(reader, Some(write));
            }
            assert_eq!(history.linearizable, is_linearizable, "{reads:?}");
        }
    }
}
