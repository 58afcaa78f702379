//! The operations of clients and their replies, for Stateright's linearizability tester.
//!
//! An operation begins when it reaches the leader and ends when its reply leaves. A real client's operation
//! takes longer at both ends, and a history stays linearizable when operations take longer: this is the
//! strictest reading. Each operation has a client of its own, because the operations of one client are
//! already ordered in time. A write stays open if it is not answered, or if its level is `leader`, which
//! promises no majority: it may have happened or not.

use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};

/// Readers are numbered from here. A writer has the number of its write.
const READERS: u8 = 100;

/// One register's history. 0 is the value of a key that was never written.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct History {
    tester: LinearizabilityTester<u8, Register<u8>>,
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

    pub(crate) fn write_begins(&mut self, write: u8) {
        let begun = self.tester.on_invoke(write, RegisterOp::Write(write + 1));
        begun.expect("each write begins once");
    }

    pub(crate) fn write_ends(&mut self, write: u8) {
        self.end(write, RegisterRet::WriteOk);
    }

    pub(crate) fn read_begins(&mut self) {
        let begun = self.tester.on_invoke(READERS + self.reads, RegisterOp::Read);
        begun.expect("each read begins once");
        self.reads += 1;
    }

    /// Read number `read` got the value of `write`, or none.
    pub(crate) fn read_ends(&mut self, read: u8, write: Option<u8>) {
        self.answered += 1;
        let value = write.map_or(0, |write| write + 1);
        self.end(READERS + read, RegisterRet::ReadOk(value));
    }

    /// Only a reply can contradict the history, so only here is it checked.
    fn end(&mut self, client: u8, reply: RegisterRet<u8>) {
        let ended = self.tester.on_return(client, reply);
        ended.expect("each operation is answered once");
        self.linearizable = self.tester.is_consistent();
    }
}
