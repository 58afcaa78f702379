//! The library `bit`, and random numbers.

use mlua::{Lua, Table, Variadic};
use rand::Rng;

/// The next state of `drand48`, which Redis uses. Lua's own generator has one state for the whole process.
pub(super) fn next_random(state: Option<u64>) -> u64 {
    let state = state.unwrap_or_else(|| katakv_platform::rng().random());
    state.wrapping_mul(0x5_DEEC_E66D).wrapping_add(11) % (1 << 48)
}

/// The lowest 32 bits of the nearest whole number.
fn bits(number: f64) -> i32 {
    number.round_ties_even() as i64 as i32
}

/// The functions of LuaBitOp.
pub(super) fn bit(lua: &Lua) -> mlua::Result<Table> {
    let of_one = |work: fn(i32) -> i32| lua.create_function(move |_, number| Ok(work(bits(number))));
    let of_all = |work: fn(i32, i32) -> i32| {
        lua.create_function(move |_, (first, rest): (f64, Variadic<f64>)| {
            Ok(rest.iter().copied().map(bits).fold(bits(first), work))
        })
    };
    let shift = |work: fn(i32, u32) -> i32| {
        lua.create_function(move |_, (number, by)| Ok(work(bits(number), bits(by).cast_unsigned())))
    };
    let to_hex = |_: &Lua, (number, digits): (f64, Option<f64>)| {
        let (all, digits) = (format!("{:08x}", bits(number)), digits.map_or(8, bits));
        let last = &all[8 - digits.unsigned_abs().min(8) as usize..];
        Ok(if digits.is_negative() {
            last.to_uppercase()
        } else {
            last.to_owned()
        })
    };
    lua.create_table_from([
        ("tobit", of_one(|number| number)?),
        ("bnot", of_one(|number| !number)?),
        ("bswap", of_one(i32::swap_bytes)?),
        ("band", of_all(|one, other| one & other)?),
        ("bor", of_all(|one, other| one | other)?),
        ("bxor", of_all(|one, other| one ^ other)?),
        ("lshift", shift(i32::wrapping_shl)?),
        (
            "rshift",
            shift(|number, by| number.cast_unsigned().wrapping_shr(by).cast_signed())?,
        ),
        ("arshift", shift(i32::wrapping_shr)?),
        ("rol", shift(i32::rotate_left)?),
        ("ror", shift(i32::rotate_right)?),
        ("tohex", lua.create_function(to_hex)?),
    ])
}
