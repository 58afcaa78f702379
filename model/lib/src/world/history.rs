//! The operations of clients and their replies, for Stateright's linearizability tester.
//!
//! An operation begins when it reaches the leader and ends when its reply leaves. A real client's operation
//! takes longer at both ends, and a history stays linearizable when operations take longer: this is the
//! strictest reading. Each operation has a client of its own, because the operations of one client are
//! already ordered in time. A write stays open if it is not answered, or if its level is `leader`, which
//! promises no majority: it may have happened or not. So does an expiry, and a transaction in conflict.
//!
//! The register holds the number of the write that has changed the key last. Other properties check what that write made of it.

use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};

/// The requests of linearizable reads are numbered from here, and so are their readers. A writer has the number of its write.
pub(crate) const READERS: u64 = 500;
/// Each expiry counts as a client, too.
const EXPIRIES: u64 = 100;

/// One register's history. 0 is the value of an absent key.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct History {
    tester: LinearizabilityTester<u64, Register<u8>>,
    /// How many reads have begun.
    pub reads: u8,
    /// How many reads were answered.
    pub answered: u8,
    /// Whether some order of the operations explains the replies and respects real time.
    pub linearizable: bool,
}

impl Eq for History {}

impl History {
    pub(crate) fn new() -> History {
        History {
            tester: LinearizabilityTester::new(Register(0)),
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
        self.begin(EXPIRIES + u64::from(expiry), RegisterOp::Write(0));
    }

    pub(crate) fn read_begins(&mut self) {
        self.begin(READERS + u64::from(self.reads), RegisterOp::Read);
        self.reads += 1;
    }

    /// A reader got the value of `write`, or none.
    pub(crate) fn read_ends(&mut self, reader: u64, write: Option<u8>) {
        self.answered += 1;
        let value = write.map_or(0, |write| write + 1);
        self.end(reader, RegisterRet::ReadOk(value));
    }

    fn begin(&mut self, client: u64, op: RegisterOp<u8>) {
        let begun = self.tester.on_invoke(client, op);
        begun.expect("each operation begins once");
    }

    /// Only a reply can contradict the history, so only here is it checked.
    fn end(&mut self, client: u64, reply: RegisterRet<u8>) {
        let ended = self.tester.on_return(client, reply);
        ended.expect("each operation is answered once");
        self.linearizable = self.tester.is_consistent();
    }
}
