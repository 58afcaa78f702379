//! A message or a record, which may be any JSON value. The suite forwards its text unchanged, and inspects it
//! only to steer the search and to draw pictures.

use crate::printed::{printable_prefix, top_level_parts};
use katakv_model_actors::world::digest::digest;
use katakv_model_ui::diagram::Caption;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The keys under which a message may name its kind.
const KIND_KEYS: [&str; 4] = ["type", "kind", "msg_type", "t"];

/// How many characters of a payload are drawn on an arrow, and how many beside the picture.
const LABEL_CHARACTERS_MAX: usize = 24;
const TEXT_CHARACTERS_MAX: usize = 240;

/// A message or a record. Two payloads are equal if their JSON values are, however those are formatted.
#[derive(Debug)]
pub struct Payload {
    /// The JSON text, exactly as the node printed it.
    pub text: String,
    pub digest: u64,
    /// Messages that seem to be of one kind share this number.
    pub kind: u64,
}

impl Payload {
    pub fn new(text: &str, value: &Value) -> Payload {
        let kind = match (kind_name(value), value) {
            (Some(name), _) => digest(name),
            (None, Value::Object(fields)) => digest(&Vec::from_iter(fields.keys())),
            (None, _) => 0,
        };
        Payload {
            text: text.to_owned(),
            digest: digest(value),
            kind,
        }
    }

    fn value(&self) -> Value {
        self.text.parse().expect("it was parsed before")
    }

    /// The caption for a picture. The label is the name of the payload's kind, or else the start of its text.
    /// The text is shown without quotes.
    pub fn caption(&self) -> Caption {
        let text = printable_prefix(&unquoted(&self.text), TEXT_CHARACTERS_MAX);
        let label = match kind_name(&self.value()) {
            Some(Value::String(name)) => name.clone(),
            _ => text.clone(),
        };
        Caption {
            label: printable_prefix(&label, LABEL_CHARACTERS_MAX),
            text,
        }
    }

    /// Whether this message is of the kind of a `saved` one, and has all its fields. A fix may add fields.
    pub fn has_form_of(&self, saved: &Payload) -> bool {
        let has_fields = |own: Value, saved: Value| {
            let mut fields = saved.as_object().into_iter().flat_map(Map::keys);
            fields.all(|field| own.get(field).is_some())
        };
        self.kind == saved.kind && has_fields(self.value(), saved.value())
    }

    /// The distance to `other`, or `None` if their kinds differ. It compares first the length of the text
    /// without digits, and then the numbers. When a step is removed, later messages often change only in
    /// their epochs and indexes.
    pub fn distance(&self, other: &Payload) -> Option<(usize, u64)> {
        if self.kind != other.kind {
            return None;
        }
        let [one, other] = [self, other].map(|payload| payload.value().to_string());
        let letters = |text: &str| text.bytes().filter(|byte| !byte.is_ascii_digit()).count();
        let numbers = |text: &str| {
            let digits = text.split(|letter: char| !letter.is_ascii_digit());
            Vec::from_iter(digits.filter_map(|digits| digits.parse::<u32>().ok()))
        };
        let pairs = numbers(&one).into_iter().zip(numbers(&other));
        let apart = pairs.map(|(one, other)| u64::from(one.abs_diff(other))).sum();
        Some((letters(&one).abs_diff(letters(&other)), apart))
    }

    /// The number of fields in which this payload differs from `other`. The size of a difference does not
    /// count.
    pub fn differences(&self, other: &Payload) -> usize {
        differences(&self.value(), &other.value())
    }
}

fn differences(one: &Value, other: &Value) -> usize {
    match (one, other) {
        (Value::Object(fields), Value::Object(others)) => {
            let keys = BTreeSet::from_iter(fields.keys().chain(others.keys()));
            keys.into_iter()
                .map(|key| differences(&one[key], &other[key]))
                .sum()
        }
        (Value::Array(items), Value::Array(others)) => {
            let places = 0..items.len().max(others.len());
            places.map(|place| differences(&one[place], &other[place])).sum()
        }
        _ => usize::from(one != other),
    }
}

/// The `NAME` in `{"type": NAME}` or `[NAME, ...]`.
fn kind_name(value: &Value) -> Option<&Value> {
    let named = KIND_KEYS.iter().find_map(|key| value.get(key));
    named.or(value.get(0).filter(|first| first.is_string()))
}

/// Formats valid JSON for people, as in `{type: vote, epoch: 1}`. The keys keep the node's order.
fn unquoted(text: &str) -> String {
    let inner = || Vec::from_iter(top_level_parts(text).into_iter().map(unquoted));
    match text.as_bytes()[0] {
        b'{' => {
            let fields = Vec::from_iter(inner().chunks(2).map(|pair| pair.join(": ")));
            format!("{{{}}}", fields.join(", "))
        }
        b'[' => format!("[{}]", inner().join(", ")),
        b'"' if text.len() > 2 => text[1..text.len() - 1].replace("\\\"", "\""),
        _ => text.to_owned(),
    }
}

impl PartialEq for Payload {
    fn eq(&self, other: &Payload) -> bool {
        self.digest == other.digest
    }
}

impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.value().serialize(to)
    }
}

impl<'de> Deserialize<'de> for Payload {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Payload, D::Error> {
        let value = Value::deserialize(from)?;
        Ok(Payload::new(&value.to_string(), &value))
    }
}
