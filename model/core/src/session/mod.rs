//! The client's half of read-your-writes, as a pure state machine. [`session_read`](crate::session_read) is
//! the replica's half.
//!
//! A session has a [`Token`] for each partition: the newest log position that the session has written or
//! read. A *position* is an entry's epoch (Raft's term) and index, written as in `e1:5`. A *session read*
//! carries that position in its request, and may go to any replica. The replica returns a value only if it
//! has applied that very entry, and answers LOST if a failover has truncated the entry. Only the client
//! stores the token, so nodes and routers keep no state for a session.
//!
//! | decision | made by |
//! |---|---|
//! | which position a request carries | [`Read::request`], [`Token::position`] |
//! | whether a reply counts, or the next replica is asked | [`is_final`] |
//! | how a reply changes the token, and whether the read is over | [`Read::receive`], [`Token::record_write`] |
//! | how two sessions are combined | [`Token::merge`], [`Merge`] |
//! | where a session continues after LOST | [`Token::forget`] |
//!
//! The Rust client, the router, the Redis port and the model's client actor all call this code. The caller
//! supplies the IO, the timeouts, and the order in which replicas are asked. The model tries every order.
//!
//! ```
//! use katakv_core::session::{Next, Read, Token};
//! use katakv_core::{EntryId, Epoch, Index, LostRange, Reply};
//!
//! // A leader acknowledges a write, and fails before it has replicated the entry.
//! let written = EntryId::new(Epoch(1), Index(5));
//! let mut token = Token::default();
//! token.record_write(written);
//!
//! // The next read names that entry, so a replica can report the loss.
//! let mut read = Read::session();
//! assert_eq!(read.request(&token, "key".into()).seen(), Some(written));
//! let lost = LostRange { epoch: Epoch(1), first: Index(5), last: Index(5) };
//! assert_eq!(read.receive(&mut token, &Reply::Lost(lost)), Next::Lost(lost));
//!
//! // The application accepts the loss. Its reads still include the entries that survived.
//! token.forget(&lost);
//! assert_eq!(token.position(), EntryId::new(Epoch(1), Index(4)));
//! ```

mod merge;
mod read;
mod replies;
#[cfg(test)]
mod tests;
mod token;

pub use merge::Merge;
pub use read::{Next, Read};
pub use replies::is_final;
pub use replies::{answers, may_include};
pub use token::Token;
