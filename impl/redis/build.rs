//! Builds the interpreter of scripts: Lua 5.1 and the C in `lua/`, as a program of its own. The crate carries
//! that program as bytes, so scripts run apart in every executable that links the crate, and none of them
//! links Lua.

#![allow(clippy::print_stdout, reason = "Cargo reads it")]

use std::env;
use std::error::Error;
use std::path::PathBuf;

const SOURCES: [&str; 5] = [
    "lua/main.c",
    "lua/confine.c",
    "lua/numbers.c",
    "lua/json_encode.c",
    "lua/json_decode.c",
];

fn main() -> Result<(), Box<dyn Error>> {
    // Without optimisation, a script would not get through its instructions within its second.
    let level = if env::var("OPT_LEVEL")? == "0" { "1" } else { "2" };
    let lua = lua_src::Build::new()
        .opt_level(level)
        .debug(false)
        .try_build(lua_src::Lua51)?;
    let program = PathBuf::from(env::var("OUT_DIR")?).join("katakv-lua");
    let compiler = cc::Build::new()
        .opt_level_str(level)
        .debug(false)
        .include(lua.include_dir())
        .try_get_compiler()?;
    let mut command = compiler.to_command();
    command.args(SOURCES).arg("-o").arg(&program);
    command.arg("-L").arg(lua.lib_dir());
    command.args(lua.libs().iter().map(|name| format!("-l{name}")));
    command.arg("-lm");
    if env::var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|features| features.contains("crt-static")) {
        command.arg("-static");
    }
    if !command.status()?.success() {
        return Err(format!("cannot build the interpreter of scripts: {command:?}").into());
    }
    for source in SOURCES.into_iter().chain(["lua/json.h"]) {
        println!("cargo::rerun-if-changed={source}");
    }
    println!("cargo::rustc-env=KATAKV_LUA={}", program.display());
    Ok(())
}
