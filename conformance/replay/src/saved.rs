//! Reads the extra keys that a saved divergence has beside its trace: server steps, or a setup for whole
//! servers.

use super::interleaved::Schedule;
use super::servers::ServerTrace;
use super::traces::load_with_claims;
use katakv_model_trace::Claimed;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::Path;

/// The traces of a file that have extra keys.
#[derive(Default)]
pub struct Saved {
    pub schedules: Vec<Schedule>,
    pub on_servers: Vec<ServerTrace>,
}

/// Reads a file or folder in one pass. Returns all its traces, and separately those with extra keys.
pub fn read(path: &Path) -> anyhow::Result<(Vec<Claimed>, Saved)> {
    let mut saved = Saved::default();
    let traces = load_with_claims(path, &mut |json| {
        saved.schedules.extend(parse_if_has_key(json, "server_steps")?);
        saved.on_servers.extend(parse_if_has_key(json, "servers")?);
        Ok(())
    })?;
    Ok((traces, saved))
}

fn parse_if_has_key<T: DeserializeOwned>(json: &Value, key: &str) -> Result<Option<T>, String> {
    let trace = json.get(key).map(|_| T::deserialize(json));
    trace
        .transpose()
        .map_err(|error| format!("invalid `{key}`: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_trace::Trace;
    use serde_json::json;

    #[test]
    fn a_walk_whose_snapshot_has_a_client_table_is_read_as_it_was_saved() {
        let mut walks = (0..100).map(crate::interleaved::walk);
        let has_table = |walk: &Trace| json!(walk).to_string().contains(r#""executed":{""#);
        let trace = walks.find(has_table).unwrap();
        let (schedule, on_servers) = (Schedule::of(trace.clone()).unwrap(), ServerTrace::of(trace));
        assert_eq!(
            parse_if_has_key(&json!(schedule), "server_steps"),
            Ok(Some(schedule))
        );
        assert_eq!(
            parse_if_has_key(&json!(on_servers), "servers"),
            Ok(Some(on_servers))
        );
    }

    #[test]
    fn a_key_is_found_behind_a_trace_without_it() {
        let expected = [ServerTrace::of(Trace::new("tiny", None, Vec::new()))];
        let plain = json!(expected[0].trace);
        let keyed = json!(expected[0]);
        let lines = format!("{plain}\n{keyed}\n{plain}\n");
        let file = tempfile::NamedTempFile::new().unwrap();
        for text in [
            format!("\u{feff}{lines}"),
            lines,
            format!("[{plain}, {keyed}, {plain}]"),
        ] {
            std::fs::write(&file, &text).unwrap();
            let (traces, saved) = read(file.path()).unwrap();
            assert_eq!(traces.len(), 3, "{text}");
            assert_eq!(saved.on_servers, expected, "{text}");
        }
    }
}
