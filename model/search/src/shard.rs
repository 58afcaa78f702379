//! Divides work among machines.

use anyhow::ensure;
use std::str::FromStr;

/// One of several shares of some work, from `1/4` to `4/4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    share: usize,
    of: usize,
}

impl Shard {
    /// The first of `of` shares.
    pub const fn first(of: usize) -> Shard {
        Shard { share: 1, of }
    }

    /// The number of this shard's first random walk, if all shards are told to begin at `from`. The shards'
    /// numbers are so far apart that no search reaches those of the next shard.
    pub fn first_walk(self, from: u64) -> u64 {
        from.wrapping_add((self.share as u64 - 1) << 40)
    }

    /// This shard's items: every N-th of `all`, so that each shard has about the same amount of work.
    ///
    /// # Errors
    /// If the share is empty: its check would pass, and check nothing.
    pub fn of<T>(self, all: Vec<T>) -> anyhow::Result<Vec<T>> {
        let Shard { share, of } = self;
        ensure!(
            share <= all.len(),
            "share {share}/{of} is empty, since there are only {} in all: nothing would be checked",
            all.len()
        );
        Ok(all.into_iter().skip(share - 1).step_by(of).collect())
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let (share, of) = text.split_once('/').unwrap_or_default();
        match (share.parse(), of.parse()) {
            (Ok(share), Ok(of)) if 1 <= share && share <= of => Ok(Shard { share, of }),
            _ => Err(format!("{text:?} is not K/N with K from 1 to N")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_have_all_of_the_work_and_none_is_empty() {
        let share = |text: &str| text.parse::<Shard>().unwrap().of(vec![1, 2, 3]);
        assert_eq!(share("1/2").unwrap(), [1, 3]);
        assert_eq!(share("3/3").unwrap(), [3]);
        assert!(share("4/4").is_err());
    }

    #[test]
    fn all_shares_together_are_everything_once() {
        for of in 1..=7 {
            let share = |share| Shard { share, of }.of((0..23).collect()).unwrap();
            let mut all: Vec<u32> = (1..=of).flat_map(share).collect();
            all.sort_unstable();
            assert_eq!(all, (0..23).collect::<Vec<u32>>(), "{of} shares");
        }
    }
}
