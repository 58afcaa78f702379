//! Runs a script. A thread keeps its interpreter, because a new one takes longer than most scripts. `sandbox.lua` gives
//! each run its own globals and libraries, so no script can leave anything for another.

use super::bounds::{Bounds, CHECKED_AFTER, MEMORY_BYTES_MAX, TOO_MUCH_MEMORY};
use super::cache::sha1;
use super::values::{to_answer, to_lua};
use super::{numbers, search};
use crate::answer::{Answer, Protocol};
use crate::commands::keyspace::{Stop, View};
use crate::commands::server::REDIS_VERSION;
use crate::commands::{self, Access, Run};
use crate::failure::Failure;
use katakv_core::Bytes;
use katakv_net::bounds::CLIENT_FRAME_BYTES_MAX;
use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use std::cell::Cell;
use std::rc::Rc;

/// An interpreter with more compiled scripts and garbage than this is not used again.
const KEPT_BYTES_MAX: usize = 2 << 20;

struct Interpreter {
    /// What `sandbox.lua` returns.
    sandbox: Function,
    /// Functions by their source.
    compiled: Table,
    bounds: Rc<Bounds>,
    lua: Lua,
}

thread_local! {
    static KEPT: Cell<Option<Interpreter>> = const { Cell::new(None) };
}

/// Whether a script can be compiled.
pub(super) fn check(source: &[u8]) -> Result<(), Failure> {
    let interpreter = Interpreter::take()?;
    let compiled = interpreter.compile(source).map(drop);
    interpreter.keep();
    compiled.map_err(failure)
}

/// Runs a script with its keys and arguments. As in Redis, one that fails keeps what it has changed until then. One that
/// meets a bound changes nothing.
pub(super) fn run(
    view: &mut View<'_>,
    source: &[u8],
    lists: [&[Bytes]; 2],
    may_write: bool,
) -> Result<Answer, Stop> {
    let (interpreter, mut missing) = (Interpreter::take()?, None);
    let bounds = Rc::clone(&interpreter.bounds);
    bounds.begin(view.allowance);
    view.save();
    let call = |words: &[Bytes]| match call(view, words, may_write) {
        Ok(_) if !view.fits() => Err(bounds.end("it changes or reads more than a transaction can")),
        Ok(answer) => Ok(answer),
        Err(Stop::Failed(failure)) => Ok(Answer::Failed(failure)),
        Err(Stop::Missing(keys)) => {
            missing = Some(keys);
            Err(bounds.end("it begins again"))
        }
    };
    let answer = interpreter.execute(source, lists, call);
    interpreter.keep();
    view.allowance = bounds.left();
    if let Some(keys) = missing {
        return Err(Stop::Missing(keys));
    }
    let has_no_memory = answer
        .as_ref()
        .is_err_and(|error| matches!(cause(error), mlua::Error::MemoryError(_)));
    if let Some(why) = bounds.ended.get().or(has_no_memory.then_some(TOO_MUCH_MEMORY)) {
        view.go_back();
        return Err(Failure::error(format_args!(
            "the script was ended, and has changed nothing: {why}"
        ))
        .into());
    }
    Ok(answer.map_err(failure)?)
}

/// A command of a script.
fn call(view: &mut View<'_>, words: &[Bytes], may_write: bool) -> Result<Answer, Stop> {
    if words.is_empty() {
        return Err(Failure::error("Please specify at least one argument for this redis lib call").into());
    }
    let command = commands::find(words)?;
    match command.run {
        _ if command.access == Access::Writes && !may_write => {
            Err(Failure::error("Write commands are not allowed from read-only scripts.").into())
        }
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

impl Interpreter {
    fn take() -> Result<Interpreter, Failure> {
        KEPT.take().map_or_else(Interpreter::new, Ok).map_err(failure)
    }

    fn keep(self) {
        if self.lua.used_memory() <= KEPT_BYTES_MAX {
            KEPT.set(Some(self));
        }
    }

    fn new() -> mlua::Result<Interpreter> {
        let lua = Lua::new_with(
            StdLib::STRING | StdLib::TABLE | StdLib::MATH,
            LuaOptions::default(),
        )?;
        let bounds = Rc::new(Bounds::new());
        let host = host(&lua, &bounds)?;
        let cjson: Table = lua
            .load(include_str!("../../../lua/cjson.lua"))
            .set_name("@cjson")
            .call(Value::NULL)?;
        let sandbox = lua
            .load(include_str!("../../../lua/sandbox.lua"))
            .set_name("@sandbox")
            .call((host, cjson))?;
        let (counted, every) = (
            Rc::clone(&bounds),
            HookTriggers::new().every_nth_instruction(CHECKED_AFTER),
        );
        lua.set_hook(every, move |_, _| {
            counted.check(CHECKED_AFTER.into()).map(|()| VmState::Continue)
        })?;
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        let compiled = lua.create_table()?;
        Ok(Interpreter {
            sandbox,
            compiled,
            bounds,
            lua,
        })
    }

    /// Lua does not check compiled code, so only text is taken.
    fn compile(&self, source: &[u8]) -> mlua::Result<Function> {
        let text = self.lua.create_string(source)?;
        if let Some(script) = self.compiled.raw_get(&text)? {
            return Ok(script);
        }
        let chunk = self.lua.load(source).set_name("@user_script");
        let script = chunk.set_mode(ChunkMode::Text).into_function()?;
        self.compiled.raw_set(text, &script)?;
        Ok(script)
    }

    fn execute(
        &self,
        source: &[u8],
        lists: [&[Bytes]; 2],
        mut call: impl FnMut(&[Bytes]) -> mlua::Result<Answer>,
    ) -> mlua::Result<Answer> {
        let Interpreter { lua, bounds, .. } = self;
        bounds.check(0)?;
        let script = self.compile(source)?;
        let [keys, arguments] =
            lists.map(|words| lua.create_sequence_from(words.iter().map(|word| LuaString::wrap(&word[..]))));
        let protocol = |is_new| if is_new { Protocol::Resp3 } else { Protocol::Resp2 };
        let (is_ok, value, is_new): (bool, Value, bool) = lua.scope(|scope| {
            let call = scope.create_function_mut(|lua, (words, is_new): (Table, bool)| {
                bounds.check(0)?;
                let value = to_lua(lua, call(&words_of(&words, bounds)?)?, protocol(is_new));
                value.map_err(|_| bounds.end(TOO_MUCH_MEMORY))
            })?;
            self.sandbox.call((script, keys?, arguments?, call))
        })?;
        if let (false, Value::Error(error)) = (is_ok, &value) {
            return Err((**error).clone());
        }
        match (is_ok, to_answer(value, 0, protocol(is_new), bounds)?) {
            (true, answer) | (false, answer @ Answer::Failed(_)) => Ok(answer),
            (false, Answer::Bytes(why)) if *why == *b"not enough memory" => Err(bounds.end(TOO_MUCH_MEMORY)),
            (false, Answer::Bytes(why)) => Err(mlua::Error::runtime(String::from_utf8_lossy(&why))),
            (false, _) => Err(mlua::Error::runtime(
                "the script has failed, and does not say why",
            )),
        }
    }
}

/// What the sandbox needs of this program.
fn host(lua: &Lua, bounds: &Rc<Bounds>) -> mlua::Result<Table> {
    let [checked, ended, hashed, found, replaced] = [(); 5].map(|()| Rc::clone(bounds));
    let find =
        move |_: &Lua, (text, pattern, from, is_plain): (LuaString, LuaString, usize, Option<bool>)| {
            search::find(&text.as_bytes(), &pattern.as_bytes(), from, is_plain, &found)
        };
    let replace = move |_: &Lua, (text, pattern, bytes, most): (LuaString, LuaString, usize, usize)| {
        search::replace(&text.as_bytes(), &pattern.as_bytes(), bytes, most, &replaced)
    };
    let hash = move |_: &Lua, text: LuaString| hashed.check(0).map(|()| sha1(&text.as_bytes()));
    let host = lua.create_table_from([
        ("check", lua.create_function(move |_, ()| checked.check(0))?),
        (
            "too_large",
            lua.create_function(move |_, ()| Err::<(), _>(ended.end(TOO_MUCH_MEMORY)))?,
        ),
        (
            "message",
            lua.create_function(|_, error: mlua::Error| Ok(message(&error)))?,
        ),
        ("sha1", lua.create_function(hash)?),
        ("find", lua.create_function(find)?),
        ("replace", lua.create_function(replace)?),
        (
            "random",
            lua.create_function(|_, state| Ok(numbers::next_random(state)))?,
        ),
    ])?;
    host.raw_set("bit", numbers::bit(lua)?)?;
    host.raw_set("version", REDIS_VERSION)?;
    Ok(host)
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

fn cause(error: &mlua::Error) -> &mlua::Error {
    match error {
        mlua::Error::CallbackError { cause: inner, .. } => cause(inner),
        error => error,
    }
}

fn message(error: &mlua::Error) -> String {
    match cause(error) {
        mlua::Error::SyntaxError { message, .. } => {
            format!("Error compiling script (new function): {message:.1000}")
        }
        mlua::Error::RuntimeError(message) | mlua::Error::MemoryError(message) => message.clone(),
        error => error.to_string().lines().next().unwrap_or_default().to_owned(),
    }
}

fn failure(error: mlua::Error) -> Failure {
    Failure::error(message(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_small_interpreter_is_kept_for_the_next_script() {
        for (bytes, is_kept) in [(1, true), (KEPT_BYTES_MAX, false)] {
            let interpreter = Interpreter::new().unwrap();
            drop(interpreter.lua.create_string(vec![0; bytes]).unwrap());
            interpreter.keep();
            assert_eq!(KEPT.take().is_some(), is_kept);
        }
    }
}
