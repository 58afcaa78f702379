//! Why a command failed, as clients of Redis read it: a code in capitals, then a text.

use katakv_client::client::{Error, NEVER_WRITTEN};
use katakv_core::Refusal;
use std::fmt::Display;

/// An error reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure(pub(super) String);

const UNAVAILABLE: &str = "CLUSTERDOWN";
const DENIED: &str = "NOPERM";
const BAD_TOKEN: &str = "BADTOKEN the session token is refused";

impl Failure {
    pub(super) fn new(code: &str, why: impl Display) -> Failure {
        Failure(format!("{code} {why}"))
    }

    /// The command is wrong, or cannot be executed on this key.
    pub(super) fn error(why: impl Display) -> Failure {
        Failure::new("ERR", why)
    }

    /// Whether the nodes will never execute it as it is.
    pub(super) fn is_refused(&self) -> bool {
        self.0.starts_with("ERR refused: ")
    }

    /// Whether the access token does not allow the command.
    pub(super) fn is_denied(&self) -> bool {
        self.0.starts_with(DENIED)
    }

    /// Whether it reports lost entries, which the session has forgotten by now.
    pub(super) fn is_lost(&self) -> bool {
        self.0.starts_with("LOST ")
    }

    /// One error for the failures of a command's parts. A loss is reported only once, so all losses are in it, first.
    pub(super) fn of_parts(failures: Vec<Failure>) -> Option<Failure> {
        let (lost, others): (Vec<_>, Vec<_>) = failures.into_iter().partition(Failure::is_lost);
        let reported = lost.into_iter().chain(others.into_iter().next());
        reported.reduce(|all, next| Failure(format!("{}. Also: {}", all.0, next.0)))
    }

    /// Whether a command fails like this when its time is up.
    pub(super) fn may_be_timeout(&self) -> bool {
        [UNAVAILABLE, "UNKNOWN", "TRYAGAIN"]
            .iter()
            .any(|code| self.0.starts_with(code))
    }

    pub(super) fn not_begun() -> Failure {
        Failure::new(
            UNAVAILABLE,
            "the time ran out before this command could begin. Nothing was done. Try again",
        )
    }

    pub(super) fn bad_token(why: impl Display) -> Failure {
        Failure(format!(
            "{BAD_TOKEN}: {why}. Nothing was done. An empty token starts a new session"
        ))
    }

    pub(super) fn is_bad_token(&self) -> bool {
        self.0.starts_with(BAD_TOKEN)
    }

    pub(super) fn syntax() -> Failure {
        Failure::error("syntax error")
    }

    pub(super) fn not_an_integer() -> Failure {
        Failure::error("value is not an integer or out of range")
    }

    pub(super) fn several_partitions() -> Failure {
        Failure::new(
            "CROSSSLOT",
            "Keys in request don't hash to the same partition. Give them the same {hash tag}",
        )
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        match error {
            Error::Lost { partition, range } => Failure::new(
                "LOST",
                format_args!(
                    "a failover has truncated the entries {range} of {partition}, which this session had \
                     seen. Nothing was done now. The session goes on without them: read again"
                ),
            ),
            Error::OutcomeUnknown { .. } => Failure::new("UNKNOWN", error),
            // The wire has no error for it, and the client names what each node has said.
            Error::Unavailable { attempts } if attempts.contains(&Refusal::TooManyTtlKeys.to_string()) => {
                Failure::new(
                    "OOM",
                    "the partition has as many keys with a time to live as `limits.ttl_keys_max` allows. Nothing was \
                 changed. Raise that, or wait until some have expired",
                )
            }
            Error::Unavailable { .. } => Failure::new(UNAVAILABLE, error),
            Error::PermissionDenied { needed } => Failure::new(
                DENIED,
                format_args!("this needs an access token with the role `{needed}`"),
            ),
            Error::NotANumber { .. } => Failure::not_an_integer(),
            Error::Overflow { .. } => Failure::error("increment or decrement would overflow"),
            Error::Conflict { .. } => Failure::new("TRYAGAIN", error),
            Error::TooLong { .. } => Failure::error("string exceeds maximum allowed size"),
            Error::Invalid(why) if why == NEVER_WRITTEN => Failure::bad_token(why),
            Error::NotYet { .. } | Error::Invalid(_) | Error::WrongCluster(_) => Failure::error(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_can_tell_an_unavailable_cluster_from_a_wrong_command() {
        let attempts = "n0: cannot connect".to_owned();
        let failure = Failure::from(Error::Unavailable { attempts });
        assert!(
            !failure.is_refused() && failure.0.starts_with("CLUSTERDOWN "),
            "{failure:?}"
        );
        assert!(Failure::from(Error::Invalid("no".into())).is_refused());
    }
}
