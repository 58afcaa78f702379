//! Text files, as editors and shells save them.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// What a file is, as far as its beginning tells.
pub struct Beginning {
    /// Whether it begins like JSON.
    pub is_json: bool,
    /// A pipe or a device may never end.
    pub has_an_end: bool,
}

/// Reads UTF-8, or UTF-16 with a byte order mark. The text has no such mark, and only `\n` at the ends of lines.
/// A file that is longer than `bytes_max` says is refused.
pub fn read(path: &Path, bytes_max: impl Fn(Beginning) -> u64) -> io::Result<String> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    (&mut file).take(1 << 10).read_to_end(&mut bytes)?;
    let metadata = file.metadata()?;
    let bytes_max = bytes_max(Beginning {
        is_json: is_json(&String::from_utf8_lossy(&bytes)),
        has_an_end: metadata.is_file(),
    });
    if metadata.len() <= bytes_max {
        file.take(bytes_max).read_to_end(&mut bytes)?;
    }
    if metadata.len().max(bytes.len() as u64) > bytes_max {
        let limit = format!("it is longer than the limit of {} KiB", bytes_max >> 10);
        return Err(io::Error::other(limit));
    }
    let wide = |units: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16(&Vec::from_iter(units.as_chunks().0.iter().copied().map(unit))).ok()
    };
    let text = match &bytes[..] {
        [0xff, 0xfe, units @ ..] => wide(units, u16::from_le_bytes),
        [0xfe, 0xff, units @ ..] => wide(units, u16::from_be_bytes),
        _ => String::from_utf8(bytes).ok(),
    };
    let text = text.ok_or_else(|| io::Error::other("it is no text: save it as UTF-8"))?;
    Ok(match text.contains(['\r', '\u{feff}']) {
        true => plain(&text),
        false => text,
    })
}

/// Without byte order marks, and with `\n` at the ends of lines.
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
