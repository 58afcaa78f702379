//! The types of expressions. The type of a text may list its possible values, and the type of a list has an
//! estimate of its length.

use katakv_model_process::suggest;
use std::fmt;

/// The error for an unknown `name` of the kind `what`. The message lists all `known` names, because a user of
/// the Explorer has no `--help`.
pub(super) fn unknown_name_error(what: &str, name: &str, known: &[&str]) -> String {
    suggest::unknown_with(what, name, known, &format!("there are: {}", known.join(", ")))
}

#[derive(Clone, PartialEq)]
pub(super) enum Type {
    /// The type of the items of `[]`.
    Nothing,
    Bool,
    Number,
    /// Any text, of about this length.
    Text(usize),
    /// One of the texts that the user has written.
    Quoted(Vec<String>),
    /// A field with a fixed set of values: what such a value is called, and the possible values.
    Word(&'static str, Vec<String>),
    List(Box<Type>, usize),
    /// A list of different types, such as `[n0.role, n0.epoch]`. It can only be compared.
    Tuple(Vec<Type>),
    /// The type of the list of keys, and the type of a value.
    Map(Box<Type>, Box<Type>),
    Record(&'static str, Vec<(&'static str, Type)>),
}

use Type::{Bool, List, Map, Nothing, Number, Quoted, Record, Text, Tuple, Word};

impl Type {
    pub(super) fn list(self, length: usize) -> Type {
        List(Box::new(self), length)
    }

    pub(super) fn is_text(&self) -> bool {
        matches!(self, Text(_) | Quoted(_) | Word(..))
    }

    /// Whether the type is a node or a state, or contains one.
    pub(super) fn has_node(&self) -> bool {
        match self {
            Record(what, _) => ["node", "state"].contains(what),
            List(item, _) | Map(_, item) => item.has_node(),
            Tuple(items) => items.iter().any(Type::has_node),
            _ => false,
        }
    }

    /// Estimates how many scalars and characters a value of this type consists of.
    pub(super) fn size(&self) -> usize {
        match self {
            Nothing | Bool | Number | Word(..) => 1,
            Text(length) => *length,
            Quoted(texts) => texts.iter().map(String::len).fold(1, usize::max),
            List(item, length) => item.size().saturating_mul(*length).max(1),
            Tuple(items) => items.iter().map(Type::size).sum(),
            Map(keys, value) => keys.size().saturating_mul(value.size()),
            Record(_, fields) => fields.iter().map(|(_, field)| field.size()).sum(),
        }
    }

    pub(super) fn field(&self, name: &str) -> Result<Type, String> {
        match self {
            Record(_, fields) => lookup_type("field", name, fields),
            Map(_, value) => Ok((**value).clone()),
            other => Err(format!("{other} has no field {name:?}")),
        }
    }

    /// The type and the number of the items that a loop or `in` iterates over.
    pub(super) fn items(&self) -> Result<(&Type, usize), String> {
        match self {
            List(item, length) => Ok((item, *length)),
            Map(keys, _) => keys.items(),
            other => Err(format!("{other} is no list")),
        }
    }

    /// The type of a value that has either this type or `other`.
    pub(super) fn or(&self, other: &Type) -> Result<Type, String> {
        let both = |one: &[String], other: &[String]| {
            Vec::from_iter(
                one.iter()
                    .chain(other.iter().filter(|it| !one.contains(it)))
                    .cloned(),
            )
        };
        Ok(match (self, other) {
            (Nothing, any) | (any, Nothing) => any.clone(),
            (Quoted(one), Quoted(other)) => Quoted(both(one, other)),
            (Word(what, one), Word(_, other) | Quoted(other)) | (Quoted(other), Word(what, one)) => {
                Word(what, both(one, other))
            }
            (List(one, length), List(other, other_length)) => one.or(other)?.list(*length.max(other_length)),
            (Map(keys, value), Map(other_keys, other)) => {
                Map(keys.or(other_keys)?.into(), value.or(other)?.into())
            }
            (Tuple(one), Tuple(other)) if one.len() == other.len() => Tuple(
                one.iter()
                    .zip(other)
                    .map(|(one, other)| one.or(other))
                    .collect::<Result<_, _>>()?,
            ),
            _ if self.is_text() && other.is_text() => Text(self.size().max(other.size())),
            _ if self == other => self.clone(),
            _ => return Err(format!("it mixes {self} with {other}")),
        })
    }

    /// Fails if a comparison with `other` would have the same result in every state.
    pub(super) fn check_comparable(&self, other: &Type) -> Result<(), String> {
        match (self, other) {
            (Word(what, words), Quoted(texts)) | (Quoted(texts), Word(what, words)) => {
                let known = Vec::from_iter(words.iter().map(|word| (word.as_str(), Nothing)));
                texts
                    .iter()
                    .try_for_each(|text| lookup_type(what, text, &known).map(drop))
            }
            (Word(one, _), Word(other, _)) if one != other => {
                Err(format!("no {one} is equal to any {other}"))
            }
            (List(one, _), List(other, _)) => one.check_comparable(other),
            (Tuple(one), Tuple(other)) if one.len() == other.len() => one
                .iter()
                .zip(other)
                .try_for_each(|(one, other)| one.check_comparable(other)),
            _ if self.or(other).is_ok() => Ok(()),
            (Word(..) | Quoted(_), Record("node", _)) | (Record("node", _), Word(..) | Quoted(_)) => {
                Err("it compares a text with a whole node; did you mean its `.id`?".to_owned())
            }
            (Word(what, words), other) | (other, Word(what, words)) => Err(format!(
                "it compares a text with {other}; each {what} is one of {words:?}"
            )),
            _ => Err(format!("it compares {self} with {other}")),
        }
    }
}

/// Returns the type of the last item of `known` with this name, or an error that suggests what was probably
/// meant.
pub(super) fn lookup_type(what: &str, name: &str, known: &[(impl AsRef<str>, Type)]) -> Result<Type, String> {
    let names = known
        .iter()
        .map(|(name, _)| name.as_ref())
        .filter(|name| name.starts_with(char::is_alphabetic));
    let found = known.iter().rfind(|(known, _)| known.as_ref() == name);
    found
        .map(|(_, found)| found.clone())
        .ok_or_else(|| unknown_name_error(what, name, &Vec::from_iter(names)))
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Nothing => "an item of an empty list",
            Bool => "a boolean",
            Number => "a number",
            Text(_) | Quoted(_) | Word(..) => "a text",
            List(..) => "a list",
            Tuple(_) => "a tuple that mixes types",
            Map(..) => "a map",
            Record(what, _) => return write!(f, "a {what}"),
        })
    }
}
