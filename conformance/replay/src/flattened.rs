//! A helper for `#[serde(flatten, deserialize_with)]`, to read a trace whose JSON object has extra keys.

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error};
use serde_json::Value;

/// Reads a flattened field by way of a JSON value. Snapshots have maps with numeric keys, which Serde alone
/// cannot read in a flattened field.
pub fn deserialize<'de, D: Deserializer<'de>, T: DeserializeOwned>(fields: D) -> Result<T, D::Error> {
    T::deserialize(Value::deserialize(fields)?).map_err(D::Error::custom)
}
