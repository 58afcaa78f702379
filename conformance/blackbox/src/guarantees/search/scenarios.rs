//! Decides when the search plays each guided [`Scenario`], and how many steps the scenarios get.

use super::{PathTip, PathWithViolation, Round, Search};
use crate::guarantees::action::Action;
use crate::guarantees::offers::{Offers, Setup};
use crate::guarantees::recovery::{Fault, read_at_deposed_leader};
use crate::guarantees::scripted::{Partition, Scenario, Script, VoterFault, interludes};
use crate::guarantees::settings::Settings;
use crate::guarantees::violation::Violation;
use katakv_model_search::mix::rng::Rng;
use std::sync::Arc;

/// The shares of the search's steps, in percent: of random phases, and of scripted partitions with figure 8.
const PHASES_PERCENT: usize = 35;
const SCRIPTS_PERCENT: usize = 22;

/// One scenario is charged at most this many steps, so that a long wait for a stalled cluster does not use up
/// the budget of all scenarios.
const CHARGED_STEPS_MAX: usize = 5000;

/// The lengths of the sequences of partitions.
const SEQUENCE_LENGTHS: [usize; 4] = [4, 5, 7, 10];

/// How many crash points are tried in an election. Each lies between two consecutive syncs of a voter.
const CRASH_POINTS_MAX: usize = 4;

/// Draws the settings and random choices for random phases and scripted partitions. Each starts a new
/// cluster, so it can give the nodes other settings.
pub struct Sequences {
    settings: Settings,
    rng: Rng,
    /// How many steps the search has spent on random phases.
    phase_steps: usize,
}

impl Sequences {
    pub fn new(offers: &Offers, rng: Rng) -> Sequences {
        Sequences {
            settings: Settings::new(offers),
            rng,
            phase_steps: 0,
        }
    }

    fn next_setup(&mut self, plain: Setup) -> Arc<Setup> {
        // Take the smallest of three random sizes. A small cluster reaches a given assignment of roles more
        // often, and in fewer steps.
        let sizes = [0; 3].map(|_| self.rng.one_of(&plain.offers.replicas));
        Arc::new(Setup {
            seed: self.rng.word() as u32,
            replicas: sizes.into_iter().fold(u8::MAX, u8::min),
            limits: self.settings.next(&mut self.rng, 1),
            ..plain
        })
    }
}

impl Search<'_> {
    /// Plays the scenarios with which each round begins.
    pub(super) fn play_opening_scenarios(&mut self, setup: &Arc<Setup>) -> Result<(), PathWithViolation> {
        self.play_figure_eight(setup)?;
        for interlude in interludes(setup) {
            let mut end = self.start(setup)?;
            let seed = setup.seed.into();
            let duel = |script: &mut Script<'_>| script.duel(&interlude);
            if let Some(has_won) = self.play(&mut Round::default(), &mut end, seed, duel)? {
                self.effort.count(Scenario::Duel, has_won);
            }
        }
        Ok(())
    }

    fn play_figure_eight(&mut self, setup: &Arc<Setup>) -> Result<(), PathWithViolation> {
        let mut round = Round::default();
        let mut end = self.start(setup)?;
        let seed = setup.seed.into();
        let Some(has_reached) = self.play(&mut round, &mut end, seed, |script| script.figure_eight())? else {
            return Ok(());
        };
        self.effort.count(Scenario::FigureEight, has_reached);
        // A follower may refuse to overwrite what it has committed. Then the bug shows as a lack of progress.
        let recovered = self.recover(&round, end, &mut Rng::new([seed]));
        self.continue_after(recovered)
    }

    /// Plays random phases and scripts on new clusters, until both have had their share of the steps.
    pub(super) fn play_sequences(
        &mut self,
        sequences: &mut Sequences,
        offers: &Offers,
    ) -> Result<(), PathWithViolation> {
        while self.goes_on() && !self.nodes.is_cache_full() {
            let before = self.steps();
            let phases_are_due = 100 * sequences.phase_steps < PHASES_PERCENT * before;
            let scripts_are_due =
                100 * (self.sequence_steps - sequences.phase_steps) < SCRIPTS_PERCENT * before;
            if !phases_are_due && !scripts_are_due {
                break;
            }
            let setup = sequences.next_setup(Setup::plain(offers, &self.plan.without));
            let rng = &mut sequences.rng;
            if !scripts_are_due {
                self.play_phases(&setup, rng)?;
            } else if rng.below(3) == 0 {
                self.play_figure_eight(&setup)?;
            } else {
                self.play_partitions(&setup, rng)?;
            }
            let charged = (self.steps() - before).min(CHARGED_STEPS_MAX);
            self.sequence_steps += charged;
            if !scripts_are_due {
                sequences.phase_steps += charged;
            }
        }
        Ok(())
    }

    fn play_phases(&mut self, setup: &Arc<Setup>, rng: &mut Rng) -> Result<(), PathWithViolation> {
        let mut round = Round::default();
        let mut end = self.start(setup)?;
        let Some(side) = self.play(&mut round, &mut end, rng.word(), |script| {
            script.play_random_phases()
        })?
        else {
            return Ok(());
        };
        // If a replica of the last majority stays away, progress needs one that has fallen behind.
        let away = Fault::Away(rng.one_of(&side));
        let lasts =
            rng.below(3) > 0 && end.world.checker.has_acknowledged() && away.allows_progress(&end.world);
        let recovered = self.recover_with(&round, end, lasts.then_some(away), rng);
        self.continue_after(recovered)
    }

    fn play_partitions(&mut self, setup: &Arc<Setup>, rng: &mut Rng) -> Result<(), PathWithViolation> {
        let mut round = Round::default();
        let mut end = self.start(setup)?;
        let mut played: Vec<(PathTip, Partition)> = Vec::new();
        for _ in 0..rng.one_of(&SEQUENCE_LENGTHS) {
            let before = played.last().map(|(_, partition)| partition);
            let next = |script: &mut Script<'_>| script.partition(before);
            let Some(partition) = self.play(&mut round, &mut end, rng.word(), next)? else {
                break;
            };
            self.effort.count(Scenario::Partitions, partition.has_served);
            played.push((end.clone(), partition));
        }
        // Go back and try faults after each partition only now, since a nondeterministic node may fail to
        // return to an earlier state. Skip the first partition, which is much the same in every sequence.
        for (end, partition) in played.iter().skip(1).rev() {
            if self.goes_on() {
                self.try_faults_after_partition(&mut round, end, partition, rng)?;
            }
        }
        Ok(())
    }

    /// Tries several faults after `partition`. Each fault starts from its own copy of the state `end`.
    fn try_faults_after_partition(
        &mut self,
        round: &mut Round,
        end: &PathTip,
        partition: &Partition,
        rng: &mut Rng,
    ) -> Result<(), PathWithViolation> {
        let seed = rng.word();
        let mut upsets = vec![VoterFault::Restart];
        if partition.has_served {
            upsets.push(VoterFault::LateMessages);
            upsets.extend((0..CRASH_POINTS_MAX).map(VoterFault::TornElection));
        }
        // A nondeterministic node may fail to return to `end` after the first fault. Shuffle the faults, so
        // that each is sometimes first.
        if !end.world.setup.offers.deterministic {
            upsets.sort_by_cached_key(|_| rng.word());
        }
        let mut gaps_max = CRASH_POINTS_MAX;
        for upset in upsets {
            if matches!(upset, VoterFault::TornElection(gaps) if gaps > gaps_max) {
                continue;
            }
            let was_possible = self.play(round, &mut end.clone(), seed, |script| {
                script.challenge_leader(partition, upset)
            })?;
            if let (VoterFault::TornElection(gaps), Some(false)) = (upset, was_possible) {
                gaps_max = gaps;
            }
        }
        if rng.below(2) == 0 {
            self.play(round, &mut end.clone(), seed, |script| {
                script.duel_after_partition(partition)
            })?;
        }
        if partition.has_served && end.world.setup.offers.has_fresh_reads() && rng.below(4) == 0 {
            let outcome = self.branch(round, end, |world, nodes, steps| {
                read_at_deposed_leader(world, nodes, partition.leader(), steps)
            });
            self.continue_after(outcome)?;
        }
        if rng.below(12) == 0 {
            let recovered = self.recover(round, end.clone(), rng);
            self.continue_after(recovered)?;
        }
        Ok(())
    }

    /// Runs a script from the state `end`, and advances `end` by its steps. Returns `None` if the script has
    /// found a violation after which the search continues.
    fn play<T>(
        &mut self,
        round: &mut Round,
        end: &mut PathTip,
        seed: u64,
        run: impl FnOnce(&mut Script<'_>) -> Result<T, Violation>,
    ) -> Result<Option<T>, PathWithViolation> {
        let mut steps = Vec::new();
        let mut script = Script::new(
            &mut end.world,
            &mut self.nodes,
            &mut steps,
            seed,
            self.sees_leader,
        );
        let outcome = run(&mut script);
        self.effort.collect(&mut end.world);
        for step in steps {
            self.effort.crashes += usize::from(matches!(step, Action::Crash { .. }));
            round.extend(end, step);
        }
        match outcome {
            Ok(result) => Ok(Some(result)),
            Err(violation) => self
                .continue_after(Err(Box::new((round.path(end), violation))))
                .map(|()| None),
        }
    }
}
