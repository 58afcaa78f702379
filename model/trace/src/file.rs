//! Files of traces, in every form. Every command reads them here.

use crate::{Claimed, ReplayError, Trace, itf, text};
use katakv_model_process::text_file::{self, Beginning};
use serde_json::Value;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub use crate::unreadable::{STEPS_MAX, Unreadable};

fn bytes_max(file: Beginning) -> u64 {
    match (file.is_json, file.has_an_end) {
        (false, _) => 4 << 20,
        (true, false) => 64 << 20,
        // Enough for traces that cover all edges of a large scope.
        (true, true) => 4 << 30,
    }
}

/// Why a file gives no traces.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file cannot be read, is not text, or is too long.
    #[error("cannot read {}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
    /// A line cannot be understood.
    #[error("{}:{}: not a trace: {}", .0.display(), .1.line, .1.why)]
    Line(PathBuf, Unreadable),
}

impl Trace {
    /// The traces of a file, as text, JSON or ITF; or those of every `.trace`, `.json` and `.jsonl` in a
    /// folder.
    pub fn read(path: &Path) -> Result<Vec<Trace>, ReadError> {
        let traces = Claimed::read(path)?.into_iter();
        Ok(traces.map(|claimed| claimed.trace).collect())
    }
}

impl Claimed {
    /// As [`Trace::read`], each with its claim.
    pub fn read(path: &Path) -> Result<Vec<Claimed>, ReadError> {
        read_visiting(path, &mut |_| Ok(()))
    }

    /// The traces in the text of a file.
    pub fn parse(text: &str) -> Result<Vec<Claimed>, Unreadable> {
        parse(text, &mut |_| Ok(()))
    }
}

/// Reads further keys from the JSON of a trace. An error makes the trace unreadable.
pub type Visitor<'a> = dyn FnMut(&Value) -> Result<(), String> + 'a;

/// As [`Claimed::read`], and calls `visit` for each trace that is stored as JSON.
pub fn read_visiting(path: &Path, visit: &mut Visitor<'_>) -> Result<Vec<Claimed>, ReadError> {
    let cannot_read = |error| ReadError::Io(path.to_owned(), error);
    if path.is_dir() {
        let files = files(path).map_err(cannot_read)?;
        let traces: Result<Vec<_>, _> = files.iter().map(|file| read_visiting(file, visit)).collect();
        return Ok(traces?.concat());
    }
    let text = text_file::read(path, bytes_max).map_err(cannot_read)?;
    parse(&text, visit).map_err(|unreadable| ReadError::Line(path.to_owned(), unreadable))
}

fn parse(text: &str, visit: &mut Visitor<'_>) -> Result<Vec<Claimed>, Unreadable> {
    match text_file::is_json(text) {
        true => parse_json(text, visit).map(crate::json::assign_release_mutants),
        false if text.trim().is_empty() => Ok(Vec::new()),
        false => text::parse(text),
    }
}

/// The trace files in a folder, sorted by name.
pub fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut files = entries.collect::<io::Result<Vec<_>>>()?;
    let has_traces =
        |ending: &std::ffi::OsStr| ["trace", "json", "jsonl"].iter().any(|known| ending == *known);
    files.retain(|file| file.is_file() && file.extension().is_some_and(has_traces));
    files.sort();
    Ok(files)
}

/// The traces in `json`, which is one trace, a list of traces, or the output of a command with `--json`.
fn traces_in(json: &Value) -> Vec<&Value> {
    if let Value::Array(list) = json {
        return list.iter().collect();
    }
    if let Value::Array(several) = &json["traces"] {
        return several.iter().collect();
    }
    let lists = ["scopes", "always", "eventually", "findings"].map(|key| json[key].as_array());
    if lists.iter().all(Option::is_none) && json.get("answer").is_none() {
        return vec![json];
    }
    let results = lists.into_iter().flatten().flatten().chain([json]);
    let found = results.flat_map(|result| [&result["counterexample"], &result["trace"]]);
    found.filter(|found| !found.is_null()).collect()
}

/// Parses the traces in a sequence of any number of JSON values.
fn parse_json(text: &str, visit: &mut Visitor<'_>) -> Result<Vec<Claimed>, Unreadable> {
    let mut stream = serde_json::Deserializer::from_str(text).into_iter();
    let mut traces = Vec::new();
    loop {
        let after = text[stream.byte_offset()..].trim_start();
        let line = || text[..text.len() - after.len()].matches('\n').count() + 1;
        let wrong = |line, why: &dyn Display| Unreadable::with_message(line, ReplayError::NoTrace, why);
        let Some(json): Option<serde_json::Result<Value>> = stream.next() else {
            return Ok(traces);
        };
        let json = json.map_err(|error| wrong(error.line(), &error))?;
        if itf::is_itf(&json) {
            traces.push(Claimed::from_itf(&json).map_err(|why| wrong(line(), &why))?);
            continue;
        }
        for json in traces_in(&json) {
            if json["steps"]
                .as_array()
                .is_some_and(|steps| steps.len() > STEPS_MAX)
            {
                return Err(Unreadable::too_long(line()));
            }
            let mut keys = json.as_object().into_iter().flat_map(|fields| fields.keys());
            if let Some(key) = keys.find(|key| *key != "mutant" && strsim::osa_distance(key, "mutant") <= 2) {
                return Err(wrong(line(), &format_args!("write \"mutant\" for {key:?}")));
            }
            traces.push(Claimed::from_json(json).map_err(|error| wrong(line(), &error))?);
            visit(json).map_err(|why| wrong(line(), &why))?;
        }
    }
}
