//! A time to live as people write it: `30s`.

use katakv_core::limits::TTL_MS_MAX;
use katakv_server::config::typed;
use std::str::FromStr;
use std::time::Duration;

/// A time to live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ttl(u64);

impl Ttl {
    pub(crate) fn duration(self) -> Duration {
        Duration::from_millis(self.0)
    }
}

impl FromStr for Ttl {
    type Err = String;

    fn from_str(text: &str) -> Result<Ttl, String> {
        let time = typed::duration(text).map_err(|why| format!("a time to live looks like 30s. {why}"))?;
        match u64::try_from(time.as_millis()) {
            Ok(ms @ 1..=TTL_MS_MAX) => Ok(Ttl(ms)),
            _ => Err(format!(
                "a time to live is between 1ms and {}d",
                TTL_MS_MAX / 86_400_000
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_whole_milliseconds_within_the_limit() {
        let (minute, day) = (60_000, 86_400_000);
        let right = ["1ms", "30s", "15m", "1h30m", "1.5h", "3660d"].map(|text| text.parse::<Ttl>());
        let ms = [1, 30_000, 15 * minute, 90 * minute, 90 * minute, 3660 * day];
        assert_eq!(right, ms.map(|ms| Ok(Ttl(ms))));
        let wrong = "|30|s|-1s|1500us|15M|0s|3661d|99999999999999999999s";
        for wrong in wrong.split('|') {
            assert!(wrong.parse::<Ttl>().is_err(), "{wrong}");
        }
    }
}
