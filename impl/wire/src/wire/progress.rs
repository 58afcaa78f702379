//! How a server tells a client that its requests make progress, so that the client does not send them again.
//!
//! A *sign of progress* is a [`ServerFrame`] with the id [`SIGN`]. Not every client knows such signs, and a
//! client sends no greeting. So a client asks for signs through the ids of its requests, which then begin at
//! [`FIRST_ID`]. One bit of that id also asks for [`ClientReply::Bootstrap`], which a client of 0.9.0 could
//! not decode.

use super::{ClientReply, Error, ServerFrame};

/// The id of a sign of progress. No request has it.
pub const SIGN: u64 = 0x4b56_7000_0000_0000;

/// The bit that asks for the bootstrap.
const WANTS_BOOTSTRAP: u64 = 1 << 43;

/// The id of the first request on a connection whose client asks for signs, and for the bootstrap.
pub const FIRST_ID: u64 = SIGN + WANTS_BOOTSTRAP + 1;

/// How many bytes such an id takes at the beginning of a request.
pub const ID_BYTES: usize = 9;

/// Whether a client that uses this id asks for signs.
pub fn asks_for_signs(id: u64) -> bool {
    id >> 44 == SIGN >> 44
}

/// Whether a client that uses this id asks for the bootstrap.
pub fn asks_for_bootstrap(id: u64) -> bool {
    asks_for_signs(id) && id & WANTS_BOOTSTRAP != 0
}

/// A sign of progress. Its reply means nothing.
pub fn sign() -> ServerFrame {
    let reply = ClientReply::Failed(Error::Invalid(String::new()));
    ServerFrame { id: SIGN, reply }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_from_the_first_one_on_ask_for_signs() {
        let ids = [0, SIGN - 1, SIGN + 1, FIRST_ID, u64::MAX];
        assert_eq!(ids.map(asks_for_bootstrap), [false, false, false, true, false]);
        assert_eq!(ids.map(asks_for_signs), [false, false, true, true, false]);
        assert_eq!(
            katakv_codec::encode(&FIRST_ID),
            [253, 1, 0, 0, 0, 0, 0x78, 0x56, 0x4b]
        );
    }
}
