//! Why a command failed, as clients of Redis read it: a code in capitals, then a text.

use katakv_client::client::Error;
use katakv_wire::wire::Cause;
use std::fmt::Display;

/// What kind of error a reply is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Code {
    /// The command is wrong, or cannot be executed on this key.
    Error,
    /// The nodes will never execute the command as it is.
    Refused,
    /// The access token does not allow the command.
    Denied,
    /// The session token is not one of this cluster.
    BadToken,
    /// A failover has truncated entries, which the session has forgotten by now.
    Lost,
    /// Nobody has answered in time, and nothing was changed.
    Unavailable,
    /// The command may have been executed.
    Unknown,
    TryAgain,
    CrossSlot,
    ExecAbort,
    Moved,
    NoAuth,
    NoProto,
    NoScript,
    OutOfMemory,
    ReadOnly,
    WrongPass,
}

impl Code {
    /// The text with which a reply of this code begins.
    fn text(self) -> &'static str {
        match self {
            Code::Error => "ERR",
            Code::Refused => "ERR refused:",
            Code::Denied => "NOPERM",
            Code::BadToken => "BADTOKEN the session token is refused:",
            Code::Lost => "LOST",
            Code::Unavailable => "CLUSTERDOWN",
            Code::Unknown => "UNKNOWN",
            Code::TryAgain => "TRYAGAIN",
            Code::CrossSlot => "CROSSSLOT",
            Code::ExecAbort => "EXECABORT",
            Code::Moved => "MOVED",
            Code::NoAuth => "NOAUTH",
            Code::NoProto => "NOPROTO",
            Code::NoScript => "NOSCRIPT",
            Code::OutOfMemory => "OOM",
            Code::ReadOnly => "READONLY",
            Code::WrongPass => "WRONGPASS",
        }
    }
}

/// An error reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    code: Code,
    /// The whole reply, which begins with the code.
    pub(super) text: String,
}

impl Failure {
    pub(super) fn new(code: Code, why: impl Display) -> Failure {
        let text = format!("{} {why}", code.text());
        Failure { code, text }
    }

    pub(super) fn error(why: impl Display) -> Failure {
        Failure::new(Code::Error, why)
    }

    /// The error that a script returns. A script has errors only as text, also those of the commands that it has called. This
    /// recovers the codes that the port acts on.
    pub(super) fn from_script_error(text: String) -> Failure {
        use Code::{BadToken, Denied, Lost, Refused, TryAgain, Unavailable, Unknown};
        let has_code = |code: &Code| text.starts_with(code.text());
        let mut codes = [Refused, Denied, BadToken, Lost, Unavailable, Unknown, TryAgain].into_iter();
        let code = codes.find(has_code).unwrap_or(Code::Error);
        Failure { code, text }
    }

    /// Adds `more` to the end of the failure's text.
    pub(super) fn followed_by(mut self, more: &str) -> Failure {
        self.text += more;
        self
    }

    pub(super) fn is_refused(&self) -> bool {
        self.code == Code::Refused
    }

    pub(super) fn is_denied(&self) -> bool {
        self.code == Code::Denied
    }

    pub(super) fn is_lost(&self) -> bool {
        self.code == Code::Lost
    }

    /// Combines the failures of a command's parts into one error. A loss is reported only once, so the error
    /// lists all losses, followed by the first other failure.
    pub(super) fn combine(failures: Vec<Failure>) -> Option<Failure> {
        let (lost, others): (Vec<_>, Vec<_>) = failures.into_iter().partition(Failure::is_lost);
        let reported = lost.into_iter().chain(others.into_iter().next());
        reported.reduce(|all, next| all.followed_by(". Also: ").followed_by(&next.text))
    }

    /// Whether a timeout can cause this kind of failure.
    pub(super) fn may_be_timeout(&self) -> bool {
        matches!(self.code, Code::Unavailable | Code::Unknown | Code::TryAgain)
    }

    pub(super) fn not_begun() -> Failure {
        Failure::new(
            Code::Unavailable,
            "the time ran out before this command could begin. Nothing was done. Try again",
        )
    }

    pub(super) fn bad_token(why: impl Display) -> Failure {
        Failure::new(
            Code::BadToken,
            format_args!("{why}. Nothing was done. An empty token starts a new session"),
        )
    }

    pub(super) fn is_bad_token(&self) -> bool {
        self.code == Code::BadToken
    }

    pub(super) fn syntax() -> Failure {
        Failure::error("syntax error")
    }

    pub(super) fn not_an_integer() -> Failure {
        Failure::error("value is not an integer or out of range")
    }

    pub(super) fn several_partitions() -> Failure {
        Failure::new(
            Code::CrossSlot,
            "Keys in request don't hash to the same partition. Give them the same {hash tag}",
        )
    }

    /// Adds the advice to set `redis.split_transactions`, for a transaction that does not fit into one entry.
    pub(super) fn with_split_advice(self) -> Failure {
        self.followed_by(
            ", or set `redis.split_transactions = true`: then each partition executes its part atomically",
        )
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        match error {
            Error::Lost { partition, range } => Failure::new(
                Code::Lost,
                format_args!(
                    "a failover has truncated the entries {range} of {partition}, which this session had \
                     seen. Nothing was done now. The session goes on without them: read again"
                ),
            ),
            Error::OutcomeUnknown { .. } => Failure::new(Code::Unknown, error),
            Error::Unavailable { attempts } if attempts.cause == Some(Cause::TooManyTtlKeys) => Failure::new(
                Code::OutOfMemory,
                "the partition has as many keys with a time to live as `limits.ttl_keys_max` allows. Nothing was \
                 changed. Raise that, or wait until some have expired",
            ),
            Error::Unavailable { attempts } if attempts.cause == Some(Cause::NeverWritten) => {
                Failure::bad_token(attempts)
            }
            Error::Unavailable { .. } => Failure::new(Code::Unavailable, error),
            Error::PermissionDenied { needed } => Failure::new(
                Code::Denied,
                format_args!("this needs an access token with the role `{needed}`"),
            ),
            Error::NotANumber { .. } => Failure::not_an_integer(),
            Error::Overflow { .. } => Failure::error("increment or decrement would overflow"),
            Error::Conflict { .. } => Failure::new(Code::TryAgain, error),
            Error::TooLong { .. } => Failure::error("string exceeds maximum allowed size"),
            Error::Invalid(why) => Failure::new(Code::Refused, why),
            Error::NotYet { .. } | Error::WrongCluster(_) => Failure::error(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_can_tell_an_unavailable_cluster_from_a_wrong_command() {
        let attempts = "n0: cannot connect".to_owned().into();
        let failure = Failure::from(Error::Unavailable { attempts });
        assert!(
            !failure.is_refused() && failure.text.starts_with("CLUSTERDOWN "),
            "{failure:?}"
        );
        assert!(Failure::from(Error::Invalid("no".into())).is_refused());
    }

    #[test]
    fn an_error_keeps_its_code_on_the_way_through_a_script() {
        for failure in [
            Failure::not_begun(),
            Failure::bad_token("no"),
            Failure::syntax(),
            Error::Invalid("no".into()).into(),
        ] {
            assert_eq!(Failure::from_script_error(failure.text.clone()), failure);
        }
    }
}
