//! Parses a node's answer. Besides the keys of the exact mode, an answer may say who leads, which timers run,
//! and what the node offers.

use super::offers::{Offers, REPLICAS_MAX};
use super::payload::Payload;
use crate::lines::EntryId;
use crate::printed::{self, element_texts, field_text};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A node's outputs for one input. Replies are sorted by id and messages by receiver, so the order in which
/// the node printed them is lost.
#[derive(Debug, PartialEq)]
pub struct Answer {
    pub records: Vec<Payload>,
    /// The messages to send, each with its receiver.
    pub messages: Vec<(u8, Arc<Payload>)>,
    pub replies: Vec<Reply>,
    /// A timer to start, which replaces all running timers.
    pub timer: Option<String>,
    pub stop_timers: Vec<String>,
    pub start_timers: Vec<String>,
    /// The epoch in which the replica leads now.
    pub leads: Option<u64>,
    /// The voting members, as far as the replica knows.
    pub members: Option<BTreeSet<u8>>,
    pub offers: Option<Offers>,
}

#[derive(Debug, PartialEq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "PromisesReply"))]
pub struct Reply {
    /// The id of the request. The suite never uses an id twice in a run.
    pub id: u64,
    #[serde(rename = "type")]
    pub outcome: Outcome,
    /// `written` and `value` have it. The suite compares only indexes, and the writes of one batch may share
    /// one.
    pub at: Option<EntryId>,
    pub value: Option<String>,
    /// `lost` may name its entries: those of `epoch` from `first` to `last`.
    pub epoch: Option<u64>,
    pub first: Option<u64>,
    pub last: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash, Deserialize, serde::Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Outcome {
    Written,
    Unknown,
    NotLeader,
    NotServing,
    Busy,
    Value,
    NotCaughtUp,
    Lost,
}

impl Answer {
    /// Parses `line` as the answer to the input `seq`, or says why it is invalid. The order of the messages
    /// to one receiver is kept only if the links `keep_order`.
    pub fn parse(line: &[u8], seq: usize, keep_order: bool) -> Result<Answer, String> {
        let (line, mut object) = printed::parse_object(line)?;
        printed::check_seq(take_field(&mut object, "seq")?.ok_or("it has no `seq`")?, seq)?;
        let records = elements_with_text(line, &object, "records")?;
        let records = Vec::from_iter(records.map(|(text, record)| Payload::new(text, record)));
        let messages =
            elements_with_text(line, &object, "messages")?.map(|(text, value)| parse_envelope(text, value));
        let mut messages = messages.collect::<Result<Vec<_>, _>>()?;
        messages.sort_by_key(|(to, message)| (*to, if keep_order { 0 } else { message.digest }));
        let mut replies: Vec<Reply> = take_field(&mut object, "replies")?.unwrap_or_default();
        replies.iter().try_for_each(Reply::check)?;
        replies.sort_by_key(|reply| reply.id);
        let offers: Option<Offers> = take_field(&mut object, "offers")?;
        offers.iter().try_for_each(Offers::check)?;
        let mut names = |key| {
            let mut names: Vec<String> = take_field(&mut object, key)?.unwrap_or_default();
            names.sort();
            Ok::<_, String>(names)
        };
        Ok(Answer {
            records,
            messages,
            replies,
            stop_timers: names("stop_timers")?,
            start_timers: names("start_timers")?,
            timer: take_field(&mut object, "timer")?,
            leads: take_field(&mut object, "leads")?,
            // A node that offers no membership changes may use this key for something else.
            members: take_field(&mut object, "members").unwrap_or_default(),
            offers,
        })
    }
}

impl Reply {
    fn check(&self) -> Result<(), String> {
        match (self.outcome, self.at) {
            (Outcome::Written | Outcome::Value, None) => {
                Err(format!("the reply to request {} has no `at`", self.id))
            }
            (Outcome::Written, Some(EntryId { index: 0, .. })) => Err(format!(
                "request {} is written at index 0, which stands for the empty log",
                self.id
            )),
            _ => Ok(()),
        }
    }
}

/// Takes the value of `key` out of `object` and parses it. Null counts as a missing key.
fn take_field<T: DeserializeOwned>(object: &mut Value, key: &str) -> Result<Option<T>, String> {
    let Some(mut value) = object.get_mut(key).map(Value::take) else {
        return Ok(None);
    };
    printed::normalize_integers(&mut value);
    serde_json::from_value(value).map_err(|error| format!("in `{key}`, {error}"))
}

/// The elements of the list `key`, each with its text in `line`.
fn elements_with_text<'a>(
    line: &'a str,
    object: &'a Value,
    key: &str,
) -> Result<impl Iterator<Item = (&'a str, &'a Value)>, String> {
    let values = match &object[key] {
        Value::Null => &[][..],
        Value::Array(values) => values,
        _ => return Err(format!("`{key}` is no list")),
    };
    let texts = if values.is_empty() {
        Vec::new()
    } else {
        element_texts(line, key)
    };
    Ok(texts.into_iter().zip(values))
}

fn parse_envelope(text: &str, value: &Value) -> Result<(u8, Arc<Payload>), String> {
    let to = (0..REPLICAS_MAX as u8).find(|id| value["to"].as_f64() == Some(f64::from(*id)));
    let to = to.ok_or("the `to` of a message must be the id of a replica")?;
    let message = field_text(text, "message").ok_or("an element of `messages` has no `message`")?;
    Ok((to, Arc::new(Payload::new(message, &value["message"]))))
}
