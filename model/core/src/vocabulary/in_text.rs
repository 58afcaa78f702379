//! For `#[serde(with)]`: a field that is serialized only in text formats. Binary formats omit the field, so
//! that their layout stays that of earlier releases.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    match to.is_human_readable() {
        true => value.serialize(to),
        false => to.serialize_unit(),
    }
}

pub(crate) fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
    from: D,
) -> Result<T, D::Error> {
    match from.is_human_readable() {
        true => T::deserialize(from),
        false => <()>::deserialize(from).map(|()| T::default()),
    }
}
