//! Answers as values of Lua, and back, as Redis converts them. The protocol is the one that the script has chosen.

use super::bounds::{Bounds, TOO_LARGE_ANSWER};
use crate::answer::{Answer, Protocol};
use crate::failure::Failure;
use mlua::{Lua, LuaString, Table, Value};

/// A table may contain itself.
const DEPTH_MAX: usize = 32;

pub(super) fn to_lua(lua: &Lua, answer: Answer, protocol: Protocol) -> mlua::Result<Value> {
    let field = |name: &str, text: &str| lua.create_table_from([(name, text)]).map(Value::Table);
    match answer {
        Answer::Status(word) => field("ok", word),
        Answer::Failed(Failure(why)) => field("err", &why),
        Answer::Bytes(bytes) => lua.create_string(&*bytes).map(Value::String),
        Answer::Part(bytes, part) => lua.create_string(&bytes[part]).map(Value::String),
        Answer::Integer(number) => Ok(Value::Number(number as f64)),
        Answer::List(items) => {
            let list = lua.create_table()?;
            for (place, item) in (1..).zip(items) {
                list.raw_set(place, to_lua(lua, item, protocol)?)?;
            }
            Ok(Value::Table(list))
        }
        // Of the others, commands on keys have only the null.
        _ if protocol == Protocol::Resp3 => Ok(Value::Nil),
        _ => Ok(Value::Boolean(false)),
    }
}

pub(super) fn to_answer(
    value: Value,
    depth: usize,
    protocol: Protocol,
    bounds: &Bounds,
) -> mlua::Result<Answer> {
    if depth > DEPTH_MAX {
        return Err(bounds.end(TOO_LARGE_ANSWER));
    }
    bounds.answer_with(size_of::<Answer>() + value.as_string().map_or(0, |text| text.as_bytes().len()))?;
    Ok(match value {
        Value::String(text) => Answer::Bytes(text.as_bytes()[..].into()),
        Value::Integer(number) => Answer::Integer(number),
        Value::Number(number) => Answer::Integer(number as i64),
        Value::Boolean(flag) if protocol == Protocol::Resp3 => Answer::Boolean(flag),
        Value::Boolean(true) => Answer::Integer(1),
        Value::Table(table) => of_table(&table, bounds, &|item| {
            to_answer(item, depth + 1, protocol, bounds)
        })?,
        _ => Answer::Null,
    })
}

/// A table is a list, unless it has a field that names another type.
fn of_table(
    table: &Table,
    bounds: &Bounds,
    inner: &dyn Fn(Value) -> mlua::Result<Answer>,
) -> mlua::Result<Answer> {
    // To walk a table that was emptied takes time, and adds nothing to the answer.
    bounds.check(0)?;
    let text = |table: &Table, name: &str| -> mlua::Result<Option<LuaString>> {
        match table.raw_get(name)? {
            Value::String(text) => bounds.answer_with(text.as_bytes().len()).map(|()| Some(text)),
            _ => Ok(None),
        }
    };
    if let Some(why) = text(table, "err")? {
        return Ok(Answer::Failed(Failure(why.to_string_lossy())));
    }
    if let Some(line) = text(table, "ok")? {
        return Ok(Answer::Line(line.to_string_lossy()));
    }
    match table.raw_get("double")? {
        Value::Integer(number) => return Ok(Answer::Double(number.to_string())),
        Value::Number(number) => return Ok(Answer::Double(format!("{number:?}").to_lowercase())),
        _ => {}
    }
    if let Some(number) = text(table, "big_number")? {
        return Ok(Answer::BigNumber(
            number.to_string_lossy().replace(['\r', '\n'], " "),
        ));
    }
    if let Value::Table(verbatim) = table.raw_get("verbatim_string")?
        && let Some((format, content)) = text(&verbatim, "format")?.zip(text(&verbatim, "string")?)
    {
        let format = [0, 1, 2].map(|place| *format.as_bytes().get(place).unwrap_or(&b' '));
        return Ok(Answer::Verbatim(format, content.as_bytes()[..].into()));
    }
    if let Value::Table(map) = table.raw_get("map")? {
        let pairs = map
            .pairs()
            .map(|pair| pair.and_then(|(key, value)| Ok((inner(key)?, inner(value)?))));
        return pairs.collect::<mlua::Result<_>>().map(Answer::Map);
    }
    if let Value::Table(set) = table.raw_get("set")? {
        let members = set.pairs::<Value, Value>().map(|pair| inner(pair?.0));
        return members.collect::<mlua::Result<_>>().map(Answer::Set);
    }
    let items = table.sequence_values().map(|item| inner(item?));
    items.collect::<mlua::Result<_>>().map(Answer::List)
}
