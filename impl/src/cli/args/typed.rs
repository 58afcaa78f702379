//! Parses options as people type them: times and sizes with units, and a `~` that the shell has not expanded.

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Arg, Command};
use katakv_server::config::typed;
use std::any::TypeId;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// Lets every path of the command and its subcommands begin with `~`.
pub(crate) fn with_tilde_expansion(command: Command) -> Command {
    let path = |arg: Arg| {
        // Skip `--config`, which has its own parser.
        match arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() && arg.get_id() != "config" {
            true => arg.value_parser(PathBufValueParser::new().try_map(typed::path)),
            false => arg,
        }
    };
    command.mut_args(path).mut_subcommands(with_tilde_expansion)
}

fn check_range<T: TryFrom<u64>>(number: u64, range: RangeInclusive<u64>) -> Result<T, String> {
    let fitting = T::try_from(number).ok().filter(|_| range.contains(&number));
    fitting.ok_or_else(|| format!("{number} is not in {}..={}", range.start(), range.end()))
}

pub(crate) fn ms(text: &str) -> Result<u32, String> {
    check_range(
        typed::time_in(Duration::from_millis(1), text)?,
        0..=u32::MAX.into(),
    )
}

pub(crate) fn seconds<const MIN: u64, const MAX: u64>(text: &str) -> Result<u16, String> {
    check_range(typed::time_in(Duration::from_secs(1), text)?, MIN..=MAX)
}

pub(crate) fn days(text: &str) -> Result<u32, String> {
    check_range(typed::time_in(Duration::from_secs(24 * 60 * 60), text)?, 1..=3650)
}

pub(crate) fn bytes<const MAX: u64>(text: &str) -> Result<u32, String> {
    check_range(typed::size_in(1, text)?, 1..=MAX)
}

pub(crate) fn size(text: &str) -> Result<u64, String> {
    typed::size_in(1, text)
}

pub(crate) fn mib(text: &str) -> Result<u32, String> {
    check_range(typed::size_in(1 << 20, text)?, 0..=u32::MAX.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_in_the_unit_of_its_option_and_within_its_range() {
        let found = [
            ms("1.5s"),
            days("48h"),
            mib("2GiB"),
            mib("3"),
            bytes::<1024>("1KiB"),
            seconds::<1, 99>("1m").map(u32::from),
        ];
        assert_eq!(found, [1500, 2, 2048, 3, 1024, 60].map(Ok));
        assert!(
            [ms("50days"), days("0"), bytes::<1023>("1KiB")]
                .iter()
                .all(Result::is_err)
        );
    }
}
