//! Seeds: the numbers that decide a run.

use std::fmt;
use std::str::FromStr;

/// The seed of a run. `17` is a plain run, and `17.5` is the same run, continued with the faults of 5. In
/// `L17` the faults stay. `Y17` is an operations run, in which nodes and addresses change. `B17` tests the
/// bootstrap, and `W17` has web applications.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seed(Vec<u64>, &'static str);

const LASTING: &str = "L";
const OPERATIONS: &str = "Y";
const BOOTSTRAP: &str = "B";
const WEB: &str = "W";

/// The text is not a valid seed.
#[derive(Debug, thiserror::Error)]
#[error(
    "a seed is a number, such as 17, or several, such as 17.5. With an L before it, its last faults stay. Y17 is an operations run, B17 is a bootstrap, and W17 has web applications"
)]
pub struct InvalidSeed;

impl Seed {
    pub fn new(number: u64) -> Seed {
        Seed(vec![number], "")
    }

    /// Returns the same seed, except that the faults of its last number stay.
    pub fn lasting(self) -> Seed {
        Seed(self.0, LASTING)
    }

    pub fn is_lasting(&self) -> bool {
        self.1 == LASTING
    }

    /// Returns the seed of an operations run, with only this seed's last number. Such a run continues no
    /// other.
    pub fn operations(self) -> Seed {
        Seed(Vec::from_iter(self.0.last().copied()), OPERATIONS)
    }

    pub fn is_operations(&self) -> bool {
        self.1 == OPERATIONS
    }

    /// Returns the seed of a bootstrap run, with only this seed's last number. Such a run continues no other.
    pub fn bootstrap(self) -> Seed {
        Seed(self.operations().0, BOOTSTRAP)
    }

    pub fn is_bootstrap(&self) -> bool {
        self.1 == BOOTSTRAP
    }

    /// Returns the seed of a run with web applications and repeated failovers, with only this seed's last
    /// number. Such a run continues no other.
    pub fn web(self) -> Seed {
        Seed(self.operations().0, WEB)
    }

    pub fn is_web(&self) -> bool {
        self.1 == WEB
    }

    /// Whether the faults are drawn before the run. Otherwise they depend on how the cluster reacts.
    pub fn is_planned(&self) -> bool {
        !self.is_operations() && !self.is_bootstrap()
    }

    /// Whether the cluster looks as if an older program had bootstrapped it.
    pub fn has_former_bootstrap(&self) -> bool {
        self.first() % 3 == 2 && !self.is_bootstrap()
    }

    /// Returns the seed that continues this run with the faults of `number`. None of its faults are lasting.
    pub fn continued(&self, number: u64) -> Seed {
        Seed([&self.0[..], &[number]].concat(), "")
    }

    /// The seed's first number, which decides everything but the faults of later phases.
    pub fn first(&self) -> u64 {
        self.0[0]
    }

    /// The seed's numbers, one for each phase of the run.
    pub fn numbers(&self) -> &[u64] {
        &self.0
    }
}

impl fmt::Display for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let numbers: Vec<String> = self.0.iter().map(u64::to_string).collect();
        write!(f, "{}{}", self.1, numbers.join("."))
    }
}

impl FromStr for Seed {
    type Err = InvalidSeed;

    fn from_str(text: &str) -> Result<Seed, InvalidSeed> {
        for kind in [OPERATIONS, BOOTSTRAP, WEB] {
            if let Some(number) = text.strip_prefix(kind) {
                return Ok(Seed(vec![number.parse().map_err(|_| InvalidSeed)?], kind));
            }
        }
        let lasting = text.strip_prefix(LASTING);
        let numbers: Result<Vec<u64>, _> = lasting.unwrap_or(text).split('.').map(str::parse).collect();
        numbers
            .map(|numbers| Seed(numbers, lasting.map_or("", |_| LASTING)))
            .map_err(|_| InvalidSeed)
    }
}
