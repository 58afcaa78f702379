//! How Redis 7.4 writes a number of Lua: with the fewest digits that give the same number again.
//! For a few numbers, Redis finds other digits for the same value.

/// Up to here, a whole number is written with all its digits.
const WHOLE_MAX: f64 = (1_u64 << 62) as f64;

/// Formats `number` as a word of a command.
pub(super) fn as_word(number: f64) -> String {
    if number.fract() == 0.0 && number.abs() <= WHOLE_MAX {
        return (number as i64).to_string();
    }
    let sign = if number.is_sign_negative() { "-" } else { "" };
    let scientific = format!("{:e}", number.abs());
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        return format!("{sign}{}", scientific.to_lowercase());
    };
    let exponent: i32 = exponent.parse().expect("it was written as a number");
    let digits = mantissa.bytes().filter(u8::is_ascii_digit).count() as i32;
    // The power of ten of the last digit.
    let last = exponent + 1 - digits;
    let is_plain = if last >= 0 {
        last <= 7
    } else {
        last >= -6 || exponent.abs() <= 3
    };
    if is_plain {
        number.to_string()
    } else {
        format!("{sign}{mantissa}e{exponent:+}")
    }
}

/// Formats `number` as an answer of the type "double".
pub(super) fn as_double(number: f64) -> String {
    if number.is_nan() || number == 0.0 {
        return number.to_string().to_lowercase();
    }
    as_word(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_as_redis_writes_them() {
        for (number, word) in [
            (19.99, "19.99"),
            (0.1 + 0.2, "0.30000000000000004"),
            (-0.0, "0"),
            (1e18, "1000000000000000000"),
            (WHOLE_MAX, "4611686018427387904"),
            (2.0 * WHOLE_MAX, "9223372036854776000"),
            (1e19, "1e+19"),
            (123456789012e7 * 10.0, "1.23456789012e+19"),
            (1234567890123e7, "12345678901230000000"),
            (-1e-6, "-0.000001"),
            (1.5e-6, "1.5e-6"),
            (0.001234567, "0.001234567"),
            (0.0001234567, "1.234567e-4"),
            (9999.1234567, "9999.1234567"),
            (10000.1234567, "1.00001234567e+4"),
            (f64::NEG_INFINITY, "-inf"),
            (-f64::NAN, "-nan"),
        ] {
            assert_eq!(as_word(number), word);
        }
        assert_eq!([-0.0, -f64::NAN, 1e21].map(as_double), ["-0", "nan", "1e+21"]);
    }
}
