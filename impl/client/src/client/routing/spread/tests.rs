use super::*;

const ALL: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];
const NEAR: Duration = Duration::from_micros(500);
const FAR: Duration = Duration::from_millis(100);

/// A client that makes one read after the other, on a clock of its own.
struct Reader {
    spread: ReadBalancer,
    leader: Option<NodeId>,
    now: Instant,
}

impl Reader {
    fn new(leader: Option<u8>) -> Reader {
        Reader {
            spread: ReadBalancer::default(),
            leader: leader.map(NodeId),
            now: Instant::now(),
        }
    }

    /// How many of `count` reads each node gets. `takes` is given a node, and how many it has had so far.
    fn read(&mut self, count: usize, takes: impl Fn(usize, usize) -> Duration) -> [usize; REPLICAS] {
        let mut shares = [0; REPLICAS];
        for _ in 0..count {
            let began = self.now;
            let [node, ..] = self.spread.order(ALL, self.leader, true, began);
            let place = usize::from(node.0);
            self.now += takes(place, shares[place]);
            shares[place] += 1;
            self.spread.record(node, began, self.now);
        }
        shares
    }
}

#[test]
fn equal_followers_get_equal_shares_in_long_turns() {
    assert_eq!(Reader::new(None).read(600, |_, _| NEAR), [200; 3]);
    assert_eq!(Reader::new(Some(1)).read(600, |_, _| NEAR), [300, 0, 300]);
    let mut reader = Reader::new(Some(0));
    assert_eq!(reader.read(21, |_, _| NEAR), [0, 20, 1]);
    assert_eq!(reader.spread.order(ALL, None, false, reader.now), ALL);
}

#[test]
fn a_follower_is_slow_beyond_twice_the_latency_of_the_best_one_and_some_noise() {
    for (micros, shares) in [(11_900, [0, 40, 40]), (12_100, [0, 78, 2])] {
        let takes = |node: usize, _| Duration::from_micros([0, 5000, micros][node]);
        assert_eq!(Reader::new(Some(0)).read(80, takes), shares);
    }
}

#[test]
fn a_distant_or_stalling_follower_gets_few_reads_wherever_it_is_placed() {
    for stalls_every in [1, 20, 300] {
        for (leader, bad) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
            let stalls = |node, before| node == bad && (before + 1) % stalls_every == 0;
            let takes = |node, before| if stalls(node, before) { FAR } else { NEAR };
            let shares = Reader::new(Some(leader)).read(15_000, takes);
            assert!(shares[bad] <= 300, "{stalls_every}: {shares:?}");
            assert_eq!(shares[usize::from(leader)], 0);
        }
    }
}

#[test]
fn the_leader_serves_reads_only_if_it_is_much_faster_than_both_followers() {
    for (of_leader, shares) in [(NEAR, [96, 2, 2]), (FAR, [2, 50, 48])] {
        let takes = |node: usize, _| [of_leader, FAR, FAR][node];
        assert_eq!(Reader::new(Some(0)).read(100, takes), shares);
    }
}

#[test]
fn a_slow_follower_gets_another_trial_after_enough_reads_and_time() {
    for (reads, pause, has_trial) in [
        (127, PAUSE_MAX / 2, false),
        (128, 65 * FAR, true),
        (128, 63 * FAR, false),
        (0, PAUSE_MAX, true),
    ] {
        let mut reader = Reader::new(Some(2));
        let takes = |node: usize, _| [FAR, NEAR, NEAR][node];
        assert_eq!(reader.read(2 + reads, takes), [2, reads, 0]);
        let [first, ..] = reader.spread.order(ALL, reader.leader, false, reader.now + pause);
        assert_eq!(first == NodeId(0), has_trial, "{reads}, {pause:?}");
    }
}

#[test]
fn neither_connecting_nor_one_hiccup_makes_a_follower_slow() {
    let takes = |node, before| match (node, before) {
        (1, 0) => FAR,
        (1, 600) => FAR / 4,
        _ => NEAR,
    };
    let [_, first, second] = Reader::new(Some(0)).read(2000, takes);
    assert!(first.abs_diff(second) < 100, "{first}, {second}");
}
