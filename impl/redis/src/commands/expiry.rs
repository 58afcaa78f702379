//! Commands on times to live.

use super::{Command, Run, printable_word, uppercase};
use crate::answer::Answer;
use crate::commands::keyspace::{Stop, Value, View};
use crate::failure::Failure;
use katakv_core::limits::TTL_MS_MAX;
use katakv_core::{Bytes, decimal};

/// A command that changes when a key expires.
const SETS_EXPIRY: Command = Command {
    arity: -3,
    ..Command::WRITES
};

/// A command that says when a key expires.
const READS_EXPIRY: Command = Command {
    arity: 2,
    syntax: "key",
    ..Command::READS
};

pub(super) const COMMANDS: &[Command] = &[
    Command {
        name: "EXPIRE",
        syntax: "key seconds [NX | XX | GT | LT]",
        summary: "gives a key a time to live; returns whether it did. If the key has none (NX), has one (XX), or \
                  the new one is longer (GT) or shorter (LT)",
        run: Run::Keys(|view, words| expire(view, words, "EX")),
        ..SETS_EXPIRY
    },
    Command {
        name: "PEXPIRE",
        syntax: "key milliseconds [NX | XX | GT | LT]",
        summary: "the same in milliseconds",
        run: Run::Keys(|view, words| expire(view, words, "PX")),
        ..SETS_EXPIRY
    },
    Command {
        name: "EXPIREAT",
        syntax: "key time [NX | XX | GT | LT]",
        summary: "the same, at a time in seconds since the Unix epoch",
        run: Run::Keys(|view, words| expire(view, words, "EXAT")),
        ..SETS_EXPIRY
    },
    Command {
        name: "PEXPIREAT",
        syntax: "key time [NX | XX | GT | LT]",
        summary: "the same, at a time in milliseconds",
        run: Run::Keys(|view, words| expire(view, words, "PXAT")),
        ..SETS_EXPIRY
    },
    Command {
        name: "PERSIST",
        syntax: "key",
        summary: "removes the time to live; returns whether there was one",
        arity: 2,
        run: Run::Keys(persist),
        ..SETS_EXPIRY
    },
    Command {
        name: "TTL",
        summary: "the seconds that a key has left; -1 if it does not expire, -2 if it does not exist",
        run: Run::Keys(|view, words| {
            get_expiry(view, words, |at, now| (at.saturating_sub(now) + 500) / 1000)
        }),
        ..READS_EXPIRY
    },
    Command {
        name: "PTTL",
        summary: "the same in milliseconds",
        run: Run::Keys(|view, words| get_expiry(view, words, |at, now| at.saturating_sub(now))),
        ..READS_EXPIRY
    },
    Command {
        name: "EXPIRETIME",
        summary: "when a key expires, in seconds since the Unix epoch; -1 and -2 as above",
        run: Run::Keys(|view, words| get_expiry(view, words, |at, _| at.saturating_add(500) / 1000)),
        ..READS_EXPIRY
    },
    Command {
        name: "PEXPIRETIME",
        summary: "the same in milliseconds",
        run: Run::Keys(|view, words| get_expiry(view, words, |at, _| at)),
        ..READS_EXPIRY
    },
];

/// Returns the deadline, in milliseconds since the Unix epoch, that `command` sets with `amount` in `unit`.
/// Fails unless `amount` is a positive integer.
pub(super) fn deadline(unit: &str, amount: &Bytes, now_ms: u64, command: &str) -> Result<u64, Failure> {
    let amount = decimal(amount).ok_or_else(Failure::not_an_integer)?;
    let time = unix_time_ms(unit, amount, now_ms, command)?;
    if amount > 0 {
        Ok(time)
    } else {
        Err(invalid_time(command, ""))
    }
}

/// Converts `amount` in `unit`, such as `EX` or `PXAT`, to milliseconds since the Unix epoch.
fn unix_time_ms(unit: &str, amount: i64, now_ms: u64, command: &str) -> Result<u64, Failure> {
    let now_ms = i64::try_from(now_ms).unwrap_or(i64::MAX);
    let time = match unit {
        "EX" => amount.checked_mul(1000).and_then(|ms| now_ms.checked_add(ms)),
        "PX" => now_ms.checked_add(amount),
        "EXAT" => amount.checked_mul(1000),
        "PXAT" => Some(amount),
        _ => return Err(Failure::syntax()),
    };
    let time = time.ok_or_else(|| invalid_time(command, ""))?;
    // Refuse a later time here, because the store would refuse the whole transaction that contains it.
    if time > now_ms.saturating_add(TTL_MS_MAX as i64) {
        let days = TTL_MS_MAX / (24 * 60 * 60 * 1000);
        return Err(invalid_time(
            command,
            &format!(": a time to live is at most {days} days"),
        ));
    }
    Ok(u64::try_from(time).unwrap_or(0))
}

/// Builds Redis's error for an invalid time. `cause` adds an explanation if Redis would have accepted the
/// time.
fn invalid_time(command: &str, cause: &str) -> Failure {
    Failure::error(format_args!("invalid expire time in '{command}' command{cause}"))
}

/// A condition under which `EXPIRE` changes a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExpireCondition {
    WithoutExpiry,
    WithExpiry,
    Later,
    Sooner,
}

fn parse_conditions(options: &[Bytes]) -> Result<Vec<ExpireCondition>, Failure> {
    let condition = |option: &Bytes| match uppercase(option).as_str() {
        "NX" => Ok(ExpireCondition::WithoutExpiry),
        "XX" => Ok(ExpireCondition::WithExpiry),
        "GT" => Ok(ExpireCondition::Later),
        "LT" => Ok(ExpireCondition::Sooner),
        _ => Err(Failure::error(format_args!(
            "Unsupported option {}",
            printable_word(option)
        ))),
    };
    let conditions: Vec<ExpireCondition> = options.iter().map(condition).collect::<Result<_, _>>()?;
    let has = |condition| conditions.contains(&condition);
    let incompatible = |options| {
        let why = format_args!("{options} options at the same time are not compatible");
        Err(Failure::error(why))
    };
    if has(ExpireCondition::WithoutExpiry)
        && conditions
            .iter()
            .any(|other| *other != ExpireCondition::WithoutExpiry)
    {
        return incompatible("NX and XX, GT or LT");
    }
    if has(ExpireCondition::Later) && has(ExpireCondition::Sooner) {
        return incompatible("GT and LT");
    }
    Ok(conditions)
}

fn expire(view: &mut View<'_>, words: &[Bytes], unit: &str) -> Result<Answer, Stop> {
    let options = parse_conditions(&words[3..])?;
    let amount = decimal(&words[2]).ok_or_else(Failure::not_an_integer)?;
    let at = unix_time_ms(unit, amount, view.now_ms, &uppercase(&words[0]).to_lowercase())?;
    let Some(value) = view.get(&words[1])? else {
        return Ok(Answer::flag(false));
    };
    // A key that does not expire lives longer than all others.
    let before = value.expires_ms.unwrap_or(u64::MAX);
    let may_change = options.iter().all(|option| match option {
        ExpireCondition::WithoutExpiry => value.expires_ms.is_none(),
        ExpireCondition::WithExpiry => value.expires_ms.is_some(),
        ExpireCondition::Later => at > before,
        ExpireCondition::Sooner => at < before,
    });
    if may_change {
        let bytes = value.bytes;
        let expires_ms = Some(at);
        view.put_expiring(&words[1], Value { bytes, expires_ms }, unit);
    }
    Ok(Answer::flag(may_change))
}

fn persist(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    let value = view.get(&words[1])?.filter(|value| value.expires_ms.is_some());
    let expires = value.is_some();
    if let Some(value) = value {
        let expires_ms = None;
        view.put(&words[1], Value { expires_ms, ..value });
    }
    Ok(Answer::flag(expires))
}

fn get_expiry(view: &mut View<'_>, words: &[Bytes], shown: fn(u64, u64) -> u64) -> Result<Answer, Stop> {
    let now_ms = view.now_ms;
    let expires_ms = view.outline(&words[1])?.map(|value| value.expires_ms);
    Ok(Answer::Integer(match expires_ms {
        None => -2,
        Some(None) => -1,
        Some(Some(at)) => i64::try_from(shown(at, now_ms)).unwrap_or(i64::MAX),
    }))
}
