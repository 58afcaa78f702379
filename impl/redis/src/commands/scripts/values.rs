//! Answers as values of Lua, and back, as Redis converts them.

use super::bounds::Bounds;
use crate::answer::Answer;
use crate::failure::Failure;
use mlua::{Lua, Value};

/// A table may contain itself, or the same long text very often.
const DEPTH_MAX: usize = 32;
pub(super) const ANSWER_BYTES_MAX: usize = 4 << 20;

pub(super) fn to_lua(lua: &Lua, answer: Answer) -> mlua::Result<Value> {
    let field = |name: &str, text: &str| lua.create_table_from([(name, text)]).map(Value::Table);
    let list = |items: Vec<Answer>| {
        let items = items.into_iter().map(|item| to_lua(lua, item));
        lua.create_sequence_from(items.collect::<mlua::Result<Vec<_>>>()?)
            .map(Value::Table)
    };
    match answer {
        Answer::Status(word) => field("ok", word),
        Answer::Line(line) => field("ok", &line),
        Answer::Failed(Failure(why)) => field("err", &why),
        Answer::Bytes(bytes) => lua.create_string(&*bytes).map(Value::String),
        Answer::Part(bytes, part) => lua.create_string(&bytes[part]).map(Value::String),
        Answer::Integer(number) => Ok(Value::Number(number as f64)),
        Answer::Null | Answer::NullList => Ok(Value::Boolean(false)),
        Answer::List(items) => list(items),
        Answer::Map(pairs) => list(pairs.into_iter().flat_map(<[Answer; 2]>::from).collect()),
    }
}

/// `left` is how many more bytes the answer may take.
pub(super) fn to_answer(
    value: Value,
    depth: usize,
    left: &mut usize,
    bounds: &Bounds,
) -> mlua::Result<Answer> {
    let mut take = |bytes: usize| {
        let rest = left
            .checked_sub(bytes + size_of::<Answer>())
            .filter(|_| depth <= DEPTH_MAX);
        rest.map(|rest| *left = rest)
            .ok_or_else(|| bounds.end("its answer has more than 4 MiB, or 32 levels"))
    };
    take(value.as_string().map_or(0, |text| text.as_bytes().len()))?;
    Ok(match value {
        Value::String(text) => Answer::Bytes(text.as_bytes()[..].into()),
        Value::Integer(number) => Answer::Integer(number),
        Value::Number(number) => Answer::Integer(number as i64),
        Value::Boolean(true) => Answer::Integer(1),
        Value::Table(table) => {
            let mut text = |name| match table.raw_get(name)? {
                Value::String(text) => take(text.as_bytes().len()).map(|()| Some(text.to_string_lossy())),
                _ => Ok(None),
            };
            if let Some(why) = text("err")? {
                return Ok(Answer::Failed(Failure(why)));
            }
            if let Some(line) = text("ok")? {
                return Ok(Answer::Line(line));
            }
            let items = table
                .sequence_values()
                .map(|item| to_answer(item?, depth + 1, left, bounds));
            Answer::List(items.collect::<mlua::Result<_>>()?)
        }
        _ => Answer::Null,
    })
}
