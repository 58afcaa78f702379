//! Frames: `length: u32 LE | version: u8 | value`, where `length` counts version and value.
//!
//! The length is checked before memory is allocated, the version before anything is decoded. An invalid frame
//! ends its connection and nothing else.

use super::greeting::{FIRST, Release, SPOKEN};
use katakv_codec::{self as codec, DecodeError};
use katakv_policy::upgrade::WireVersion;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader};

/// The version tag of most frames. The encoding of these frames never changes: anything new gets a frame of
/// its own, with a later version. See [`greeting`](super::greeting).
pub const VERSION: u8 = 12;

/// How long a frame may be, including the version.
pub const FRAME_BYTES_MAX: usize = codec::VALUE_BYTES_MAX + 1;

/// How much memory is allocated for a frame before its bytes arrive.
const PREALLOCATED_BYTES_MAX: usize = 4 << 10;

/// How much memory a client's connection keeps between two writes.
const BUFFER_KEPT_BYTES: usize = 16 << 10;

/// Why no frame could be read. Close the connection: the other end is broken or speaks another protocol.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// A greeting was due, and the connection ended or carried something else. 0.1.0 knows no greetings.
    #[error(
        "the other end did not greet: it is stopping, or runs katakv 0.1.0 and must first be upgraded as \
         specs/running/upgrades.md says"
    )]
    NoGreeting,
    /// The connection failed or ended in the middle of a frame.
    #[error("connection lost: {0}")]
    Io(#[from] std::io::Error),
    /// A frame without room for its version.
    #[error("an empty frame")]
    Empty,
    /// A frame that is too long.
    #[error("a frame of {bytes} bytes, where at most {max} are allowed")]
    TooLarge {
        /// The length of the frame.
        bytes: usize,
        /// The maximum length that is allowed.
        max: usize,
    },
    /// The other end speaks TLS, and this one does not. Give this one credentials.
    #[error("the other end speaks TLS: this one needs credentials (--credentials)")]
    Tls,
    /// A version that this build does not speak.
    #[error("wire version {found}, where katakv {} speaks {SPOKEN}", Release::OWN)]
    UnknownVersion {
        /// The version found.
        found: u8,
    },
    /// A value that does not decode.
    #[error("{0}")]
    Decode(#[from] DecodeError),
}

/// Appends the frame of `value` to `buffer`.
pub fn encode<T: Serialize>(buffer: &mut Vec<u8>, value: &T) {
    encode_as(FIRST, buffer, value);
}

/// As [`encode`], for a value that `version` has introduced.
pub fn encode_as<T: Serialize>(version: WireVersion, buffer: &mut Vec<u8>, value: &T) {
    // The length is filled in when the value is encoded.
    let begin = buffer.len();
    let counted = begin + size_of::<u32>();
    buffer.extend_from_slice(&[0; size_of::<u32>()]);
    buffer.push(version.0);
    codec::encode_into(buffer, value);
    let length = u32::try_from(buffer.len() - counted).expect("values are bounded before they are sent");
    buffer[begin..counted].copy_from_slice(&length.to_le_bytes());
}

/// Empties a buffer whose frames have been written. Frees the memory that large frames took, because there
/// may be many idle connections.
pub fn clear(buffer: &mut Vec<u8>) {
    buffer.clear();
    buffer.shrink_to(BUFFER_KEPT_BYTES);
}

/// Reads the value of the next frame. `None` if the connection ends between two frames.
pub async fn read<T: DeserializeOwned>(from: &mut (impl AsyncRead + Unpin)) -> Result<Option<T>, FrameError> {
    read_bounded(from, FRAME_BYTES_MAX).await
}

/// As [`read`], for a frame of at most `bytes_max` bytes.
pub async fn read_bounded<T: DeserializeOwned>(
    from: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> Result<Option<T>, FrameError> {
    let Some(length) = read_length(from, bytes_max).await? else {
        return Ok(None);
    };
    Ok(Some(codec::decode(&read_value(from, length).await?)?))
}

/// A frame of any version.
pub struct AnyFrame {
    /// The version that the frame names.
    pub version: WireVersion,
    value: Vec<u8>,
}

impl AnyFrame {
    /// Decodes the frame's value, whose type `version` has introduced. Fails if the frame has another
    /// version.
    pub fn decode_as<T: DeserializeOwned>(&self, version: WireVersion) -> Result<T, FrameError> {
        match self.version == version {
            true => Ok(codec::decode(&self.value)?),
            false => Err(FrameError::UnknownVersion {
                found: self.version.0,
            }),
        }
    }
}

/// Like [`read_bounded`], but accepts a frame of any version, and does not decode it.
pub async fn read_any(
    from: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> Result<Option<AnyFrame>, FrameError> {
    let Some((version, length)) = read_header(from, bytes_max).await? else {
        return Ok(None);
    };
    let value = read_value(from, length).await?;
    Ok(Some(AnyFrame { version, value }))
}

async fn read_value(from: &mut (impl AsyncRead + Unpin), length: usize) -> Result<Vec<u8>, FrameError> {
    let mut value = Vec::with_capacity(length.min(PREALLOCATED_BYTES_MAX));
    read_part(from, &mut value, length).await?;
    Ok(value)
}

/// Like [`read`], but through a buffer. The buffer usually holds the whole frame, which is then decoded in
/// place.
pub(crate) async fn read_buffered<T: DeserializeOwned>(
    from: &mut BufReader<impl AsyncRead + Unpin>,
) -> Result<Option<T>, FrameError> {
    from.fill_buf().await?;
    match decode_buffered(from, FRAME_BYTES_MAX) {
        Some(value) => Ok(Some(value?)),
        None => read(from).await,
    }
}

/// Decodes the next frame in the buffer. `None` if a part of it is missing, or if its length or version is wrong: then
/// [`read`] says why.
pub fn decode_buffered<T: DeserializeOwned>(
    from: &mut BufReader<impl AsyncRead + Unpin>,
    bytes_max: usize,
) -> Option<Result<T, DecodeError>> {
    let ([length @ .., VERSION], rest) = from.buffer().split_first_chunk::<5>()? else {
        return None;
    };
    let length = u32::from_le_bytes(*length) as usize;
    if length > bytes_max {
        return None;
    }
    let value = codec::decode(rest.get(..length.checked_sub(1)?)?);
    from.consume(size_of::<u32>() + length);
    Some(value)
}

/// The first half of [`read_bounded`]: reads the frame's header, and returns the length of its value. This
/// lets a reader reserve memory before it reads the value.
pub async fn read_length(
    from: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> Result<Option<usize>, FrameError> {
    match read_header(from, bytes_max).await? {
        None => Ok(None),
        Some((FIRST, length)) => Ok(Some(length)),
        Some((WireVersion(found), _)) => Err(FrameError::UnknownVersion { found }),
    }
}

/// The version of the next frame, and the length of its value.
async fn read_header(
    from: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> Result<Option<(WireVersion, usize)>, FrameError> {
    let mut length = [0; 4];
    if from.read(&mut length[..1]).await? == 0 {
        return Ok(None);
    }
    from.read_exact(&mut length[1..]).await?;
    let length = u32::from_le_bytes(length) as usize;
    if length == 0 {
        return Err(FrameError::Empty);
    }
    if length > bytes_max && is_tls(length) {
        return Err(FrameError::Tls);
    }
    if length > bytes_max {
        return Err(FrameError::TooLarge {
            bytes: length,
            max: bytes_max,
        });
    }
    let version = WireVersion(from.read_u8().await?);
    // A TLS record has the low byte of its length where a frame has its version.
    match is_tls(length) && !(FIRST..=SPOKEN.newest).contains(&version) {
        true => Err(FrameError::Tls),
        false => Ok(Some((version, length - 1))),
    }
}

/// Whether the bytes that were read as `length` begin a TLS record: an alert or a handshake, of version 3.
fn is_tls(length: usize) -> bool {
    matches!(length & 0xffff, 0x0315 | 0x0316)
}

/// Reads the next `bytes` bytes of a value. `value` grows with the bytes that arrive, so that a length alone
/// takes no memory.
pub async fn read_part(
    from: &mut (impl AsyncRead + Unpin),
    value: &mut Vec<u8>,
    bytes: usize,
) -> Result<(), FrameError> {
    match from.take(bytes as u64).read_to_end(value).await? {
        read if read < bytes => Err(FrameError::Io(std::io::ErrorKind::UnexpectedEof.into())),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[tokio::test]
    async fn the_largest_frame_is_read_and_a_larger_one_is_not() {
        let value = "value".to_owned();
        let mut frame = Vec::new();
        encode(&mut frame, &value);
        let bytes = frame.len() - size_of::<u32>();
        let read = read_bounded::<String>(&mut &frame[..], bytes).await;
        assert_eq!(read.unwrap(), Some(value));
        let mut buffered = BufReader::new(&frame[..]);
        buffered.fill_buf().await.unwrap();
        assert!(decode_buffered::<String>(&mut buffered, bytes - 1).is_none());
        let error = read_bounded::<String>(&mut &frame[..], bytes - 1)
            .await
            .unwrap_err();
        assert_matches!(error, FrameError::TooLarge { .. });
    }

    /// Some lengths begin like a record of TLS.
    #[tokio::test]
    async fn a_frame_of_any_length_is_read_in_every_version() {
        for version in (FIRST.0..=SPOKEN.newest.0).map(WireVersion) {
            for bytes in (0..0x400).chain(0x3_0300..0x3_0320) {
                let (value, mut frame) = ("v".repeat(bytes), Vec::new());
                encode_as(version, &mut frame, &value);
                let read = read_any(&mut &frame[..], FRAME_BYTES_MAX).await.unwrap().unwrap();
                assert_eq!(read.decode_as::<String>(version).unwrap(), value);
            }
        }
    }

    #[tokio::test]
    async fn a_buffer_may_have_several_frames_or_a_part_of_one() {
        let (mut frames, values) = (Vec::new(), ["one", "two", "three"]);
        values.iter().for_each(|value| encode(&mut frames, value));
        for capacity in 1..=frames.len() {
            let mut from = BufReader::with_capacity(capacity, &frames[..]);
            for value in values {
                let read: Option<String> = read_buffered(&mut from).await.unwrap();
                assert_eq!(read.as_deref(), Some(value));
            }
            assert_eq!(read_buffered::<String>(&mut from).await.unwrap(), None);
        }
    }

    #[test]
    fn a_buffer_keeps_little_memory_of_a_large_frame() {
        let mut buffer = Vec::new();
        for bytes in [1 << 20, 1] {
            encode(&mut buffer, &"a".repeat(bytes));
            clear(&mut buffer);
            let kept = buffer.capacity();
            assert!(buffer.is_empty() && kept <= 16 << 10, "{kept}");
        }
    }

    #[tokio::test]
    async fn a_frame_that_is_cut_off_and_a_tls_client_are_no_frames() {
        let mut frame = Vec::new();
        encode(&mut frame, &"value".to_owned());
        for length in 1..frame.len() {
            let error = read::<String>(&mut &frame[..length]).await.unwrap_err();
            assert_matches!(error, FrameError::Io(_), "{length}: {error}");
        }
        // How a client begins that wants TLS.
        let error = read::<String>(&mut &b"\x16\x03\x01\x02\x00\x01\x00\x01"[..]).await;
        assert_matches!(error, Err(FrameError::Tls));
    }
}
