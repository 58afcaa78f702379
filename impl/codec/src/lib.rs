//! Encodes values as bytes and decodes them. This is the only module that knows bincode, so another encoder
//! with the same format would change only this file.
//!
//! The format is the standard configuration of bincode 2 with serde: little-endian, integers of variable
//! length. Golden tests of wire frames and log records pin the bytes.

mod items;

pub use items::Items;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The largest encoding of a value. Decoding never allocates more than this for a length that it reads.
pub const VALUE_BYTES_MAX: usize = 8 << 20;

/// The room that is reserved before encoding. Most values fit, so the buffer need not grow for each field.
const INITIAL_BUFFER_BYTES: usize = 512;

/// Why bytes cannot be decoded. They come from a defective peer or client, or from a damaged file: refuse
/// them.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The bytes are not an encoding of the expected type.
    #[error("not a valid encoding: {0}")]
    Malformed(#[from] bincode::error::DecodeError),
    /// There are more bytes after the value.
    #[error("{0} bytes are left over after the value")]
    TrailingBytes(usize),
}

/// Encodes a value.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut buffer = Vec::new();
    encode_into(&mut buffer, value);
    buffer
}

/// Appends the encoding of a value to `buffer`.
pub fn encode_into<T: Serialize>(buffer: &mut Vec<u8>, value: &T) {
    buffer.reserve(INITIAL_BUFFER_BYTES);
    bincode::serde::encode_into_std_write(value, buffer, bincode::config::standard())
        .expect("every value of our types has an encoding");
}

/// Decodes a value that takes all of `bytes`.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let config = bincode::config::standard().with_limit::<VALUE_BYTES_MAX>();
    let (value, read) = bincode::serde::borrow_decode_from_slice(bytes, config)?;
    match bytes.len() - read {
        0 => Ok(value),
        left => Err(DecodeError::TrailingBytes(left)),
    }
}

/// Decodes the value at the beginning of `bytes`, and returns it with its encoded length. No size limit
/// applies: the bytes are in memory already, and their number bounds what decoding allocates.
pub fn decode_prefix<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, usize), DecodeError> {
    let decoded = bincode::serde::borrow_decode_from_slice(bytes, bincode::config::standard());
    Ok(decoded?)
}
