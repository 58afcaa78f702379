//! For `#[serde(flatten, deserialize_with)]`, on a trace that has further keys.

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Error};
use serde_json::Value;

/// Reads a flattened field by way of JSON. Serde alone cannot read numbers as map keys there, which snapshots have.
pub fn deserialize<'de, D: Deserializer<'de>, T: DeserializeOwned>(fields: D) -> Result<T, D::Error> {
    T::deserialize(Value::deserialize(fields)?).map_err(D::Error::custom)
}
