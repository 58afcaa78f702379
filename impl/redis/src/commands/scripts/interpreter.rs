//! Runs a script. Each run has an interpreter of its own, so no script can leave anything for another.

use super::bounds::{Bounds, CHECKED_AFTER, MEMORY_BYTES_MAX, TOO_MUCH_MEMORY};
use super::cache::sha1;
use super::values::{ANSWER_BYTES_MAX, to_answer, to_lua};
use crate::answer::Answer;
use crate::commands::keyspace::{Stop, View};
use crate::commands::{self, Run};
use crate::failure::Failure;
use katakv_core::Bytes;
use katakv_net::bounds::CLIENT_FRAME_BYTES_MAX;
use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use std::rc::Rc;

/// Whether a script can be compiled.
pub(super) fn check(source: &[u8]) -> Result<(), Failure> {
    interpreter()
        .and_then(|lua| compile(&lua, source).map(drop))
        .map_err(failure)
}

/// As in Redis, a script that fails keeps what it has changed until then. One that meets a bound changes nothing.
pub(super) fn run(
    view: &mut View<'_>,
    source: &[u8],
    keys: &[Bytes],
    arguments: &[Bytes],
) -> Result<Answer, Stop> {
    let (bounds, before, mut missing) = (Rc::new(Bounds::new()), view.changes(), None);
    let call = |words: &[Bytes]| match call(view, words) {
        Ok(_) if !view.fits() => Err(bounds.end("it changes or reads more than a transaction can")),
        Ok(answer) => Ok(answer),
        Err(Stop::Failed(failure)) => Ok(Answer::Failed(failure)),
        Err(Stop::Missing(keys)) => {
            missing = Some(keys);
            Err(bounds.end("it begins again"))
        }
    };
    let answer = execute(source, [keys, arguments], &bounds, call);
    if let Some(keys) = missing {
        return Err(Stop::Missing(keys));
    }
    let has_no_memory = matches!(answer, Err(mlua::Error::MemoryError(_)));
    if let Some(why) = bounds.ended.get().or(has_no_memory.then_some(TOO_MUCH_MEMORY)) {
        view.go_back(before);
        return Err(Failure::error(format_args!(
            "the script was ended, and has changed nothing: {why}"
        ))
        .into());
    }
    Ok(answer.map_err(failure)?)
}

/// A command of a script.
fn call(view: &mut View<'_>, words: &[Bytes]) -> Result<Answer, Stop> {
    if words.is_empty() {
        return Err(Failure::error("Please specify at least one argument for this redis lib call").into());
    }
    let command = commands::find(words)?;
    match command.run {
        Run::Keys(run) | Run::EachKey(run, _) if !command.is_script() => run(view, words),
        _ if command.name == "TIME" => {
            let parts = [view.now_ms / 1000, view.now_ms % 1000 * 1000];
            Ok(Answer::List(
                parts.map(|part| Answer::text(part.to_string())).into(),
            ))
        }
        _ => Err(Failure::error("This Redis command is not allowed from script").into()),
    }
}

fn interpreter() -> mlua::Result<Lua> {
    let lua = Lua::new_with(
        StdLib::STRING | StdLib::TABLE | StdLib::MATH,
        LuaOptions::default(),
    )?;
    lua.set_memory_limit(MEMORY_BYTES_MAX)?;
    Ok(lua)
}

/// Lua does not check compiled code, so only text is taken.
fn compile(lua: &Lua, source: &[u8]) -> mlua::Result<Function> {
    lua.load(source)
        .set_name("@user_script")
        .set_mode(ChunkMode::Text)
        .into_function()
}

fn execute(
    source: &[u8],
    lists: [&[Bytes]; 2],
    bounds: &Rc<Bounds>,
    mut call: impl FnMut(&[Bytes]) -> mlua::Result<Answer>,
) -> mlua::Result<Answer> {
    let lua = interpreter()?;
    let script = compile(&lua, source)?;
    let [keys, arguments] = lists.map(|words| {
        to_lua(
            &lua,
            Answer::List(words.iter().cloned().map(Answer::Bytes).collect()),
        )
    });
    let (counted, every) = (
        Rc::clone(bounds),
        HookTriggers::new().every_nth_instruction(CHECKED_AFTER),
    );
    lua.set_hook(every, move |_, _| {
        counted.check(CHECKED_AFTER).map(|()| VmState::Continue)
    })?;
    let (is_ok, value): (bool, Value) = lua.scope(|scope| {
        let call = |lua: &Lua, words: Table| {
            bounds.check(0)?;
            let value = to_lua(lua, call(&words_of(&words, bounds)?)?);
            value.map_err(|_| bounds.end(TOO_MUCH_MEMORY))
        };
        let search = |_: &Lua, (bytes, pattern, has_anchors): (f64, LuaString, Option<bool>)| {
            bounds.check_search(bytes, &pattern.as_bytes(), has_anchors)
        };
        let host = lua.create_table_from([
            ("call", scope.create_function_mut(call)?),
            ("search", scope.create_function(search)?),
            ("check", scope.create_function(|_, ()| bounds.check(0))?),
            (
                "too_large",
                scope.create_function(|_, ()| Err::<(), _>(bounds.end(TOO_MUCH_MEMORY)))?,
            ),
            (
                "sha1",
                scope
                    .create_function(|_, text: LuaString| bounds.check(0).map(|()| sha1(&text.as_bytes())))?,
            ),
        ])?;
        lua.load(include_str!("sandbox.lua"))
            .set_name("@sandbox")
            .call((script, keys?, arguments?, host))
    })?;
    if let (false, Value::Error(error)) = (is_ok, &value) {
        return Err((**error).clone());
    }
    match (is_ok, to_answer(value, 0, &mut { ANSWER_BYTES_MAX }, bounds)?) {
        (true, answer) | (false, answer @ Answer::Failed(_)) => Ok(answer),
        (false, Answer::Bytes(why)) if *why == *b"not enough memory" => Err(bounds.end(TOO_MUCH_MEMORY)),
        (false, Answer::Bytes(why)) => Err(mlua::Error::runtime(String::from_utf8_lossy(&why))),
        (false, _) => Err(mlua::Error::runtime(
            "the script has failed, and does not say why",
        )),
    }
}

/// The words of a command, which is no larger than one of a client.
fn words_of(table: &Table, bounds: &Bounds) -> mlua::Result<Vec<Bytes>> {
    let mut bytes = 0;
    let word = |word: mlua::Result<LuaString>| {
        let word = word?;
        bytes += word.as_bytes().len();
        match bytes > CLIENT_FRAME_BYTES_MAX {
            true => Err(bounds.end("a command is too large")),
            false => Ok(word.as_bytes()[..].into()),
        }
    };
    table.sequence_values().map(word).collect()
}

fn failure(error: mlua::Error) -> Failure {
    match error {
        mlua::Error::SyntaxError { message, .. } => {
            Failure::error(format_args!("Error compiling script (new function): {message}"))
        }
        mlua::Error::RuntimeError(message) => Failure::error(message),
        error => Failure::error(error.to_string().lines().next().unwrap_or_default()),
    }
}
