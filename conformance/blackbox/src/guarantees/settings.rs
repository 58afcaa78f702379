//! Chooses the limits of each round, and its number of replicas.
//!
//! A search has few rounds, so chance alone would leave out values, and most pairs of values. Each limit
//! therefore gets a value that no round has had, or else one that lags far behind in steps, or else one that
//! makes new pairs with the other limits. Otherwise chance decides, so no larger combination is ruled out.

use super::offers::Offers;
use katakv_model_search::mix::rng::Rng;
use serde_json::{Map, Value};
use std::collections::{HashMap, HashSet};

/// The weight of a limit that the node has declared. Other limits have the weight 1, since the node may
/// ignore them.
const DECLARED_WEIGHT: usize = 8;

/// Two values count as equally tried if their steps round up to the same multiple of this.
const STEPS_UNIT: usize = 12_000;

/// The index of a limit, and the index of one of its values. A value that is listed twice gets twice the
/// steps.
type Choice = (usize, usize);

struct Limit {
    name: String,
    values: Vec<Value>,
    weight: usize,
}

pub struct Settings {
    limits: Vec<Limit>,
    /// For each offered cluster size: the steps spent on it, and the size.
    sizes: Vec<(usize, u8)>,
    steps: HashMap<Choice, usize>,
    /// The pairs of choices that have occurred together in a round.
    pairs: HashSet<[Choice; 2]>,
}

impl Settings {
    pub fn new(offers: &Offers) -> Settings {
        let limit = |(name, values): (String, Vec<Value>)| {
            let is_declared = offers.limits.contains_key(&name);
            let weight = if is_declared { DECLARED_WEIGHT } else { 1 };
            Limit { name, values, weight }
        };
        Settings {
            limits: offers.all_limits().into_iter().map(limit).collect(),
            sizes: offers.replicas.iter().map(|size| (0, *size)).collect(),
            steps: HashMap::new(),
            pairs: HashSet::new(),
        }
    }

    /// Chooses the node's settings for a search round of this many `steps`. Prefers the values that were
    /// tried least, and breaks ties at random.
    pub fn next(&mut self, rng: &mut Rng, steps: usize) -> Map<String, Value> {
        let drawn = self.limits.iter().map(|limit| rng.below(limit.values.len()));
        let mut setting = Vec::from_iter(drawn.enumerate());
        for (place, limit) in self.limits.iter().enumerate() {
            let count = limit.values.len();
            let choices = (0..count).map(|offset| (place, (setting[place].1 + offset) % count));
            let most_due = choices.min_by_key(|choice| self.coverage(*choice, &setting));
            setting[place] = most_due.expect("the offers are checked");
        }
        for one in &setting {
            *self.steps.entry(*one).or_default() += steps;
            self.pairs.extend(setting.iter().map(|other| [*one, *other]));
        }
        let named = |(place, value): Choice| {
            let limit = &self.limits[place];
            (limit.name.clone(), limit.values[value].clone())
        };
        setting.into_iter().map(named).collect()
    }

    /// Chooses the number of replicas for a round of this many `steps`.
    pub fn next_size(&mut self, steps: usize) -> u8 {
        let (had, size) = self.sizes.iter_mut().min().expect("the offers are checked");
        *had += steps;
        *size
    }

    /// How much `choice` has been tried: first by itself, and then together with the other choices of
    /// `setting`.
    fn coverage(&self, choice: Choice, setting: &[Choice]) -> (usize, usize) {
        let steps = self.steps.get(&choice).copied().unwrap_or(0);
        let is_old_pair = |other: &&Choice| other.0 != choice.0 && self.pairs.contains(&[choice, **other]);
        let old_pairs = setting.iter().filter(is_old_pair);
        let weights = old_pairs.map(|other| self.limits[other.0].weight);
        (steps.div_ceil(STEPS_UNIT), weights.sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_first_rounds_have_each_value_and_soon_each_pair() {
        let values = Vec::from_iter((0..3).map(Value::from));
        let offers = Offers {
            limits: ["a", "b", "c"]
                .map(|name| (name.to_owned(), values.clone()))
                .into(),
            ..Offers::default()
        };
        for seed in 0..20 {
            let mut settings = Settings::new(&offers);
            let mut rng = Rng::new([seed]);
            let rounds = Vec::from_iter((0..16).map(|_| settings.next(&mut rng, 1500)));
            let different = |rounds: &[Map<String, Value>], names: [&str; 2]| {
                let pairs = rounds
                    .iter()
                    .map(|limits| names.map(|name| limits[name].as_u64()));
                BTreeSet::from_iter(pairs).len()
            };
            for [one, other] in [["a", "b"], ["b", "c"], ["c", "a"]] {
                assert_eq!(different(&rounds[..3], [one, one]), 3, "seed {seed}");
                assert_eq!(different(&rounds, [one, other]), 9, "seed {seed}");
            }
        }
    }
}
