//! Parses times, sizes and paths as people type them, in the file and on the command line.

use bytesize::ByteSize;
use std::env;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Parses a time with its unit, such as `1.5s`, `2H` or `1h 30min`. The time must be a whole number of
/// milliseconds.
pub fn duration(text: &str) -> Result<Duration, String> {
    let mut units = text.split(|letter: char| !letter.is_alphabetic());
    if units.any(|unit| unit == "M") {
        return Err(format!(
            "`{text}` may be minutes or months: write `m` for minutes, or `30d` for a month"
        ));
    }
    let time = humantime::parse_duration(&text.trim().to_lowercase()).ok();
    let time = time.filter(|time| time.subsec_nanos().is_multiple_of(1_000_000));
    time.ok_or_else(|| format!("`{text}` is no time: write it as 500ms, 1.5s, 15m, 12h or 7d"))
}

/// Parses a number of `unit`s. The text is a plain number, or a time that is a whole multiple of `unit`.
pub fn time_in(unit: Duration, text: &str) -> Result<u64, String> {
    if let Ok(number) = text.trim().parse() {
        return Ok(number);
    }
    let ms = duration(text)?.as_millis();
    let unit_ms = unit.as_millis();
    let number = u64::try_from(ms / unit_ms)
        .ok()
        .filter(|_| ms.is_multiple_of(unit_ms));
    number.ok_or_else(|| {
        format!(
            "`{text}` is not a multiple of {}",
            humantime::format_duration(unit)
        )
    })
}

/// Parses a number of units of `unit` bytes. The text is a plain number, or a size such as `64MiB` or
/// `1.5 GB`, which is rounded up to a whole unit.
pub fn size_in(unit: u64, text: &str) -> Result<u64, String> {
    let text = text.trim();
    if let Ok(number) = text.parse() {
        return Ok(number);
    }
    let size = text
        .parse::<ByteSize>()
        .ok()
        .filter(|_| text.ends_with(char::is_alphabetic));
    let size = size.map(|size| size.as_u64().div_ceil(unit));
    size.ok_or_else(|| format!("`{text}` is no size: write it as 65536, 64KiB, 64MiB or 1.5GB"))
}

/// Expands `~` at the beginning of a path to the home directory, as a shell does.
pub fn path(path: PathBuf) -> Result<PathBuf, String> {
    expand_home(env::home_dir(), path)
}

fn expand_home(home: Option<PathBuf>, path: PathBuf) -> Result<PathBuf, String> {
    let first = path.iter().next().and_then(|first| first.to_str());
    // Keep a path that exists as written: 0.1.0 created a folder with that literal name, and the data is
    // there.
    if !first.is_some_and(|first| first.starts_with('~')) || path.exists() {
        return Ok(path);
    }
    match (path.strip_prefix("~"), home) {
        (Ok(below), Some(home)) => Ok(home.join(below)),
        (Err(_), _) if path.parent() == Some(Path::new("")) => Ok(path),
        _ => Err(format!(
            "`{}` begins with a home directory that is not known: write the whole path",
            path.display()
        )),
    }
}

/// Rewrites a configuration's text so that each time and size is the plain number that its key expects.
/// Rewriting the text keeps the line numbers in the parser's errors right. A time or size may lack its
/// quotes.
pub(super) fn rewrite_units_as_numbers(text: &str) -> Result<String, String> {
    let mut plain = String::new();
    for (number, line) in (1..).zip(text.lines()) {
        let (code, comment) = line.split_at(line.find('#').unwrap_or(line.len()));
        // An inline table has several settings on one line.
        for setting in code.split_inclusive([',', '{', '}']) {
            let converted =
                rewrite_setting_as_number(setting).map_err(|why| format!("line {number}: {why}"))?;
            plain += converted.as_deref().unwrap_or(setting);
        }
        plain += comment;
        plain += "\n";
    }
    Ok(plain)
}

/// Rewrites `key = value` with a plain number as its value, if the key expects a time or size and the value
/// has a unit or quotes. Otherwise returns `None`.
fn rewrite_setting_as_number(setting: &str) -> Result<Option<String>, String> {
    let Some((key, rest)) = setting.split_once('=') else {
        return Ok(None);
    };
    let (value, end) = rest.split_at(rest.find([',', '}']).unwrap_or(rest.len()));
    let name = key.trim();
    let value = value.trim();
    let is_key = name
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "_.".contains(letter));
    if !is_key || value.parse::<toml::Value>().is_ok_and(|value| !value.is_str()) {
        return Ok(None);
    }
    let value = value.trim_matches(['"', '\'']);
    let number = match name {
        _ if name.ends_with("_ms") => time_in(Duration::from_millis(1), value),
        _ if name.contains("_bytes") => size_in(1, value),
        _ => return Ok(None),
    };
    let number = number.map_err(|why| format!("{name}: {why}"))?;
    Ok(Some(format!("{key}= {number}{end}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_sizes_have_units_or_are_numbers() {
        let ms = |text| time_in(Duration::from_millis(1), text);
        let right = ["1500", "1.5s", "2H", " 1h 30min ", "500MS", "5 Minutes"].map(ms);
        assert_eq!(right, [1500, 1500, 7_200_000, 5_400_000, 500, 300_000].map(Ok));
        for wrong in ["", "1.5", "-1s", "15M", "1500us", "soon"] {
            assert!(ms(wrong).is_err(), "{wrong}");
        }
        assert!(time_in(Duration::from_secs(1), "1.5s").is_err());
        let right = ["64", "64MiB", "64 mib", "1.5GiB", "1MB"].map(|text| size_in(1 << 20, text));
        assert_eq!(right, [64, 64, 64, 1536, 1].map(Ok));
        for wrong in ["", "1.5", "-1MiB", "64 apples"] {
            assert!(size_in(1, wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_tilde_is_the_home_directory_or_an_error() {
        let with = |home: Option<&str>, path: &str| expand_home(home.map(PathBuf::from), path.into()).ok();
        assert_eq!(with(Some("/h"), "~/kv"), Some("/h/kv".into()));
        for same in ["kv/~", "./~/kv", "~notes", ""] {
            assert_eq!(with(Some("/h"), same), Some(same.into()));
        }
        assert_eq!((with(None, "~/kv"), with(Some("/h"), "~anna/kv")), (None, None));
    }

    #[test]
    fn only_times_and_sizes_change_in_a_configuration() {
        let text = "a_ms = '1.5s' # b_ms = x\nwal = { c_bytes = 1KiB, d_bytes_max = \"2 KiB\" }\ne_ms = 1_000\nf = '1s'\n";
        let expected =
            "a_ms = 1500# b_ms = x\nwal = { c_bytes = 1024, d_bytes_max = 2048}\ne_ms = 1_000\nf = '1s'\n";
        assert_eq!(rewrite_units_as_numbers(text).as_deref(), Ok(expected));
        assert!(
            rewrite_units_as_numbers("\na_ms = 'often'")
                .unwrap_err()
                .starts_with("line 2: a_ms: `often` is no time")
        );
    }
}
