//! Adds decimal numbers as Redis does on x86: as `long double`, printed with 17 decimal places.
//! Unlike Redis, this module takes no hexadecimal numbers.

use crate::failure::Failure;
use rustc_apfloat::ieee::X87DoubleExtended as LongDouble;
use rustc_apfloat::{Float, Round, Status};

/// The length of the longest number that Redis parses. Every finite number has fewer digits before its point.
const DIGITS_MAX: usize = 5 * 1024 - 1;

/// One, in units of the last decimal place that is printed.
const DECIMAL_SCALE: u128 = 10_u128.pow(17);

pub(super) fn sum(one: &[u8], other: &[u8]) -> Result<String, Failure> {
    let number = |text| parse(text).ok_or_else(|| Failure::error("value is not a valid float"));
    let sum = (number(one)? + number(other)?).value;
    if !sum.is_finite() {
        return Err(Failure::error("increment would produce NaN or Infinity"));
    }
    let digits = format_decimal(sum.abs());
    let sign = if sum.is_negative() && digits != "0" {
        "-"
    } else {
        ""
    };
    Ok(format!("{sign}{digits}"))
}

fn parse(text: &[u8]) -> Option<LongDouble> {
    let text = str::from_utf8(text)
        .ok()
        .filter(|text| text.len() <= DIGITS_MAX)?;
    text.parse::<f64>().ok().filter(|number| !number.is_nan())?;
    if !text.contains(|char: char| char.is_ascii_digit()) {
        return Some(LongDouble::INFINITY);
    }
    let parsed = LongDouble::from_str_r(text, Round::NearestTiesToEven).ok()?;
    let has_vanished = parsed.status.contains(Status::UNDERFLOW) && parsed.value.is_zero();
    (parsed.value.is_finite() && !has_vanished).then_some(parsed.value)
}

/// Formats a non-negative number as C does with `%.17Lf`, but without trailing zeros in its decimal places.
fn format_decimal(number: LongDouble) -> String {
    // The number is its 64-bit significand, divided by two to the power of `shift`.
    let bits = number.to_bits();
    let Some(shift) = (16383 + 63_u32).checked_sub((bits >> 64) as u32) else {
        return format!("{number:DIGITS_MAX$.DIGITS_MAX$}");
    };
    let scaled = u128::from(bits as u64) * DECIMAL_SCALE;
    let Some(unit) = 1_u128.checked_shl(shift) else {
        return "0".to_owned();
    };
    let places = scaled / unit;
    let rest = scaled % unit;
    let rounds_up = rest > unit - rest || rest == unit - rest && places % 2 == 1;
    let places = places + u128::from(rounds_up);
    let text = format!("{}.{:017}", places / DECIMAL_SCALE, places % DECIMAL_SCALE);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
