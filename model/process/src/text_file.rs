//! Reads text files, in the encodings and with the line endings that editors and shells produce.

use encoding_rs::UTF_8;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// What is known of a file after reading its beginning.
pub struct Beginning {
    /// Whether the file begins like JSON.
    pub is_json: bool,
    /// Whether the file is a regular file. A pipe or a device may never end.
    pub has_an_end: bool,
}

/// Reads a file in UTF-8, or in UTF-16 with a byte order mark. The result has no such mark, and its lines end
/// in `\n`. Fails if the file is longer than the limit that `bytes_max` returns for its beginning.
pub fn read(path: &Path, bytes_max: impl Fn(Beginning) -> u64) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    (&mut file).take(1 << 10).read_to_end(&mut bytes)?;
    let metadata = file.metadata()?;
    let bytes_max = bytes_max(Beginning {
        is_json: is_json(&UTF_8.decode(&bytes).0),
        has_an_end: metadata.is_file(),
    });
    if metadata.len() <= bytes_max {
        file.take(bytes_max).read_to_end(&mut bytes)?;
    }
    if metadata.len().max(bytes.len() as u64) > bytes_max {
        let limit = format!("it is longer than the limit of {} KiB", bytes_max >> 10);
        return Err(io::Error::other(limit));
    }
    let (text, _, is_malformed) = UTF_8.decode(&bytes);
    if is_malformed {
        return Err(io::Error::other("it is no text: save it as UTF-8"));
    }
    Ok(plain(&text))
}

/// Removes the byte order marks from `text`, and converts its line endings to `\n`.
pub fn plain(text: &str) -> String {
    text.replace('\u{feff}', "")
        .replace("\r\n", "\n")
        .replace('\r', "\n")
}

/// Whether `text` begins like JSON.
pub fn is_json(text: &str) -> bool {
    text.trim_start_matches('\u{feff}')
        .trim_start()
        .starts_with(['{', '['])
}
