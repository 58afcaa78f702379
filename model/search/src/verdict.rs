//! What a check concludes, and the exit code that follows from it. Both programs decide it here.

use std::process::ExitCode;

/// The result of one obligation, such as a scope that must be searched or a test that must pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The obligation was exercised, and is met.
    Holds,
    /// Nothing wrong was found, but a search has stopped early, or a property has never applied.
    NotExhausted,
    /// The obligation is not met: for example, a property is violated, or a witness is missing.
    Fails,
}

impl Verdict {
    /// `Holds` or `Fails`, for an obligation that cannot stay undecided.
    pub fn of(is_met: bool) -> Verdict {
        if is_met { Verdict::Holds } else { Verdict::Fails }
    }

    /// The worst verdict of all `obligations`. An empty list gives `NotExhausted`, because nothing was shown.
    pub fn worst(obligations: impl IntoIterator<Item = Verdict>) -> Verdict {
        obligations.into_iter().max().unwrap_or(Verdict::NotExhausted)
    }
}

/// 0 if every obligation was exercised and is met, 1 if one has failed, and otherwise 3.
pub fn exit_code(obligations: impl IntoIterator<Item = Verdict>) -> ExitCode {
    ExitCode::from(match Verdict::worst(obligations) {
        Verdict::Holds => 0,
        Verdict::Fails => 1,
        Verdict::NotExhausted => 3,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Fails, Holds, NotExhausted};

    #[test]
    fn only_obligations_that_are_all_met_give_success() {
        for (obligations, code) in [
            (&[Holds, Holds][..], 0),
            (&[Holds, NotExhausted], 3),
            (&[Fails, NotExhausted, Holds], 1),
            (&[], 3),
        ] {
            assert_eq!(
                exit_code(obligations.to_vec()),
                ExitCode::from(code),
                "{obligations:?}"
            );
        }
    }
}
