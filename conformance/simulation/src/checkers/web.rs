//! Each user of a web application reads their own writes or gets their own `LOST`, and no request fails once the faults
//! are over. The oracle sees no token. Keys are written once, so a write is lost if its user's last read misses the key.

use crate::history::{WebAction, WebAnswer, WebRequest};
use katakv_client::client::Partition;
use std::time::Duration;

/// Returns the violations. A request that begins at `calm_from` or later must not fail.
pub fn check(requests: &[WebRequest], calm_from: Duration) -> Vec<String> {
    let violation = |request: &WebRequest| {
        let own = || Vec::from_iter(requests.iter().filter(|other| other.user == request.user));
        let guarantee = match (&request.action, &request.answer) {
            (_, WebAnswer::Failed(_)) if request.began.time >= calm_from => {
                "no user gets errors after the faults"
            }
            (_, WebAnswer::Failed(error)) if error.starts_with("BADTOKEN") => "no genuine token is refused",
            (WebAction::Get(key), WebAnswer::Missing) if !was_loss_reported(&own(), key, request) => {
                "a user reads their own writes, or gets LOST"
            }
            (_, WebAnswer::Lost(partitions))
                if !partitions.iter().all(|it| has_lost_write(&own(), *it, request)) =>
            {
                "a user gets only their own LOST"
            }
            _ => return None,
        };
        Some(format!("broken: {guarantee}\n  {request}"))
    };
    requests.iter().filter_map(violation).collect()
}

/// The lost writes among the requests of one user, each with its key.
fn lost_writes<'a>(own: &[&'a WebRequest]) -> impl Iterator<Item = (&'a str, &'a WebRequest)> {
    own.iter().filter_map(|write| {
        let WebAction::Set(key) = &write.action else {
            return None;
        };
        let last_read = own
            .iter()
            .rfind(|it| matches!(&it.action, WebAction::Get(read) if read == key))?;
        (last_read.answer == WebAnswer::Missing).then_some((key.as_str(), *write))
    })
}

/// Whether the write of `key` is lost, and its user got `LOST` for that partition between the write and `read`.
fn was_loss_reported(own: &[&WebRequest], key: &str, read: &WebRequest) -> bool {
    let Some((_, write)) = lost_writes(own).find(|(lost, _)| *lost == key) else {
        return false;
    };
    let partition = Partition::of_key(key.as_bytes());
    let mut between = own
        .iter()
        .filter(|it| write.ended < it.began && it.ended < read.began);
    between.any(|it| matches!(&it.answer, WebAnswer::Lost(partitions) if partitions.contains(&partition)))
}

/// Whether this user has lost a write to `partition` that was acknowledged before `report`.
fn has_lost_write(own: &[&WebRequest], partition: Partition, report: &WebRequest) -> bool {
    lost_writes(own)
        .any(|(key, write)| Partition::of_key(key.as_bytes()) == partition && write.ended < report.began)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::History;

    /// The violations if Ann writes a key, and these users then get these answers to their reads.
    fn violations(reads: &[(&str, WebAnswer)]) -> String {
        let history = History::default();
        let request = |user: &str, action, answer| WebRequest {
            user: user.to_owned(),
            began: history.now(),
            ended: history.now(),
            action,
            answer,
        };
        let mut requests = vec![request("ann", WebAction::Set("k".into()), WebAnswer::Done)];
        for (user, answer) in reads {
            requests.push(request(user, WebAction::Get("k".into()), answer.clone()));
        }
        check(&requests, Duration::ZERO).concat()
    }

    #[test]
    fn only_a_users_own_lost_excuses_a_missing_key() {
        use WebAnswer::{Done, Failed, Missing};
        let lost = || WebAnswer::Lost(vec![Partition::of_key(b"k")]);
        assert_eq!(violations(&[("ann", lost()), ("ann", Missing)]), "");
        let misdirected = violations(&[("bob", lost()), ("ann", Missing)]);
        assert!(misdirected.contains("own LOST") && misdirected.contains("own writes"));
        assert!(violations(&[("ann", lost()), ("ann", Missing), ("ann", Done)]).contains("own writes"));
        assert!(violations(&[("ann", Failed("ERR".into()))]).contains("errors"));
    }
}
