//! Checks the guarantees for Redis clients. Every command, transaction and script takes effect once, at one
//! moment between its request and its answer. The commands of a pipeline take effect in order. The rest of a
//! pipeline does not begin long after its client has left.
//!
//! Redis answers name no log position. But each key holds a number that only grows, so the answers show which
//! command comes before which. One order explains them all, unless these constraints form a cycle.

use super::Excuses;
use crate::history::{KeyAccess, RedisOperation};
use crate::plan::{Fault, FaultKind};
use katakv_client::client::Partition;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub fn check(operations: &[RedisOperation], excuses: Excuses<'_>) -> Vec<String> {
    let broken = |guarantee: &str, why: String| format!("broken: for clients of Redis, {guarantee}\n{why}");
    let cycle = find_order_cycle(operations).map(|cycle| {
        let lines: Vec<String> = cycle
            .iter()
            .map(|number| operations[*number].to_string())
            .collect();
        let why = format!(
            "each must come before the next, and the last before the first:\n  {}",
            lines.join("\n  ")
        );
        broken("commands happen in one order", why)
    });
    let twice = find_double_execution(operations).map(|why| broken("a command is executed once", why));
    let refused = operations.iter().filter(|operation| match &operation.answer {
        Some((_, Err(why))) if why.starts_with("ERR") => true,
        Some((_, Err(_))) => excuses
            .lasting
            .is_some_and(|(from, _)| operation.began.time >= from),
        _ => false,
    });
    let refused = refused.map(|operation| broken("a healthy majority serves", format!("  {operation}")));
    let late = find_late_increment(operations, |from, to| may_look_late(excuses, from, to));
    let late = late.map(|why| broken("an abandoned pipeline ends", why));
    cycle
        .into_iter()
        .chain(twice)
        .chain(late)
        .chain(refused)
        .collect()
}

/// Whether a fault between `from` and `to` may make a command look late. The network may have kept the server
/// from noticing that its client had left.
fn may_look_late(excuses: Excuses<'_>, from: Duration, to: Duration) -> bool {
    use FaultKind::{ConnectionReset, CutLink, Isolation, PacketLoss, Pause, SlowNetwork};
    let kinds = [
        ConnectionReset,
        CutLink,
        Isolation,
        PacketLoss,
        Pause,
        SlowNetwork,
    ];
    let misleads = |fault: &&Fault| kinds.contains(&fault.kind);
    let faults = excuses
        .faults
        .iter()
        .chain(excuses.lasting.into_iter().flat_map(|(_, faults)| faults));
    let faults = &Vec::from_iter(faults.filter(misleads).cloned());
    let late = Duration::ZERO;
    let lasting = None;
    !Excuses {
        late,
        faults,
        lasting,
        ..excuses
    }
    .leader_delay_max(from, to)
    .is_zero()
}

/// Finds an increment of an abandoned pipeline that began too late. Such an increment was executed although
/// the previous one, in another partition, was still missing long after the client had left.
///
/// As the manual says, the one write of an abandoned pipeline that is under way may take effect. A previous
/// increment that a full disk has refused is excused, because it is missing without being under way.
fn find_late_increment(
    operations: &[RedisOperation],
    is_excused: impl Fn(Duration, Duration) -> bool,
) -> Option<String> {
    let reads = |key: &str, number| {
        let finds =
            |read: &&RedisOperation| observed_numbers(read).any(|found| found == (key, number, false));
        Vec::from_iter(operations.iter().filter(finds))
    };
    operations.windows(2).find_map(|pair| {
        let left = pair[1]
            .abandoned
            .filter(|_| pair[0].pipeline == pair[1].pipeline && !pair[0].lacks_space)?;
        let [before, key] = [0, 1].map(|place| {
            let touch = pair[place].command.touches.first()?;
            let adders = operations
                .iter()
                .filter(|other| other.command.touches.contains(touch));
            (touch.1 == KeyAccess::Adds && adders.count() == 1).then_some(touch.0.as_str())
        });
        let (before, key) = before.zip(key).filter(|(one, other)| {
            Partition::of_key(one.as_bytes()) != Partition::of_key(other.as_bytes())
        })?;
        let missing = reads(before, 0).pop()?;
        let found = *reads(key, 1).first()?;
        let is_late = missing.began.time >= left.time + RedisOperation::NOTICED_WITHIN;
        (is_late && !is_excused(pair[0].began.time, found.answer.as_ref()?.0.time))
            .then(|| format!("  {}\n  {}\n  {missing}\n  {found}", pair[0], pair[1]))
    })
}

/// For each key of an answered operation: the key, the number that the operation has read or written, and
/// whether it has written that number.
fn observed_numbers(operation: &RedisOperation) -> impl Iterator<Item = (&str, i64, bool)> {
    let answer = operation
        .answer
        .as_ref()
        .and_then(|(_, answer)| answer.as_ref().ok());
    let touches = operation.command.touches.iter().enumerate();
    touches.filter_map(move |(place, (key, touch))| {
        let number = match touch {
            KeyAccess::Sets(number) => answer.and(Some(number)),
            KeyAccess::Reads | KeyAccess::Adds => answer?.get(place),
        };
        Some((key.as_str(), *number?, *touch != KeyAccess::Reads))
    })
}

/// Finds a number that two operations have written, or that exceeds the count of the increments that may have
/// happened.
fn find_double_execution(operations: &[RedisOperation]) -> Option<String> {
    let mut additions: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for operation in operations {
        let is_refused = matches!(&operation.answer, Some((_, Err(why))) if !why.starts_with("UNKNOWN"));
        for (key, _) in operation
            .command
            .touches
            .iter()
            .filter(|(_, touch)| *touch == KeyAccess::Adds)
        {
            additions
                .entry(key)
                .or_default()
                .extend((!is_refused).then_some(operation.began.order));
        }
    }
    let mut makers = BTreeMap::new();
    for operation in operations {
        let Some((ended, _)) = operation.answer else {
            continue;
        };
        for (key, number, has_made) in observed_numbers(operation) {
            if has_made && let Some(other) = makers.insert((key, number), operation) {
                return Some(format!(
                    "both have made {key} {number}:\n  {other}\n  {operation}"
                ));
            }
            let begun = additions
                .get(key)
                .map(|began| began.partition_point(|began| *began < ended.order));
            if let Some(begun) = begun.filter(|begun| number > *begun as i64) {
                return Some(format!(
                    "only {begun} commands may have added to {key}:\n  {operation}"
                ));
            }
        }
    }
    None
}

/// Finds a cycle: operations of which each must come before the next one, and the last one before the first.
fn find_order_cycle(operations: &[RedisOperation]) -> Option<Vec<usize>> {
    // In each of these orders, an operation has a start and an end position. It comes before every operation
    // whose start is higher than its end.
    let mut orders: BTreeMap<_, Vec<(usize, [i64; 2])>> = BTreeMap::new();
    for (number, operation) in operations.iter().enumerate() {
        let Some((ended, Ok(_))) = operation.answer else {
            continue;
        };
        let mut add = |order, places| orders.entry(order).or_default().push((number, places));
        add(("time", 0), [operation.began.order as i64, ended.order as i64]);
        add(("pipeline", operation.pipeline), [number as i64; 2]);
        for (key, value, has_made) in observed_numbers(operation) {
            add((key, 0), [2 * value + i64::from(!has_made); 2]);
        }
    }
    // Link the operations through a chain of extra nodes for each order, so that the graph has few edges.
    let mut next: Vec<Vec<usize>> = vec![Vec::new(); operations.len()];
    for order in orders.values() {
        let mut places: Vec<i64> = order.iter().map(|(_, [_, leaves])| *leaves).collect();
        places.sort_unstable();
        places.dedup();
        let first = next.len();
        next.extend(
            (1..=places.len()).map(|after| Vec::from_iter((after < places.len()).then_some(first + after))),
        );
        for (number, [takes, leaves]) in order {
            next[*number].push(first + places.partition_point(|place| place < leaves));
            if let Some(before) = places.partition_point(|place| place < takes).checked_sub(1) {
                next[first + before].push(*number);
            }
        }
    }
    let mut waits_for = vec![0; next.len()];
    next.iter().flatten().for_each(|node| waits_for[*node] += 1);
    let mut free: Vec<usize> = (0..next.len()).filter(|node| waits_for[*node] == 0).collect();
    while let Some(node) = free.pop() {
        for after in &next[node] {
            waits_for[*after] -= 1;
            free.extend((waits_for[*after] == 0).then_some(*after));
        }
    }
    // After the topological sort, a node that still waits is on a cycle, or comes after one.
    let mut left = (0..operations.len()).filter(|number| waits_for[*number] > 0);
    left.find_map(|start| shortest_cycle(&next, start, operations.len()))
}

/// Finds the cycle through `start` that has the fewest operations. The first `operations` nodes of the graph
/// are operations.
fn shortest_cycle(next: &[Vec<usize>], start: usize, operations: usize) -> Option<Vec<usize>> {
    let mut came_from = BTreeMap::new();
    let mut queue = VecDeque::from([start]);
    while !came_from.contains_key(&start) {
        let node = queue.pop_front()?;
        for after in next[node].iter().copied() {
            if *came_from.entry(after).or_insert(node) == node && after != start {
                match after < operations {
                    true => queue.push_back(after),
                    false => queue.push_front(after),
                }
            }
        }
    }
    let before = |node: &usize| Some(came_from[node]).filter(|node| *node != start);
    let mut way: Vec<usize> = std::iter::successors(Some(start), before)
        .filter(|node| *node < operations)
        .collect();
    way.reverse();
    Some(way)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, RedisCommand};

    fn command(key: &str, touch: KeyAccess) -> RedisCommand {
        let (requests, touches) = (Vec::new(), vec![(key.to_owned(), touch)]);
        RedisCommand { requests, touches }
    }

    /// A reader's pipeline gets these answers for a, b and a, while another one sets a and then b to 1.
    fn pipeline(answers: [i64; 3]) -> Vec<RedisOperation> {
        let history = History::default();
        history.begin_pipeline(
            1,
            ["a", "b", "a"].map(|key| command(key, KeyAccess::Reads)).into(),
        );
        history.begin_pipeline(2, ["a", "b"].map(|key| command(key, KeyAccess::Sets(1))).into());
        for (number, answer) in answers.into_iter().chain([0, 0]).enumerate() {
            history.end_command(number, Ok(vec![answer]));
        }
        history.redis_operations()
    }

    #[test]
    fn a_pipeline_that_goes_back_in_time_is_a_circle() {
        for answers in [[0, 0, 0], [0, 0, 1], [0, 1, 1], [1, 0, 1]] {
            assert_eq!(find_order_cycle(&pipeline(answers)), None, "{answers:?}");
        }
        assert_eq!(find_order_cycle(&pipeline([0, 1, 0])), Some(vec![2, 3, 4, 1]));
    }

    #[test]
    fn a_circle_is_reported_as_a_broken_guarantee() {
        let excuses = Excuses {
            drift: Duration::ZERO,
            late: Duration::ZERO,
            faults: &[],
            lasting: None,
        };
        assert_eq!(check(&pipeline([0, 1, 1]), excuses), [""; 0]);
        let broken = check(&pipeline([0, 1, 0]), excuses).concat();
        assert!(broken.contains("commands happen in one order"), "{broken}");
    }

    #[test]
    fn only_the_command_that_was_under_way_may_follow_long_after_its_client_has_left() {
        for (second, answers, after_ms, is_excused, is_late) in [
            ("b", [0, 1], 700, false, true),
            ("b", [0, 1], 699, false, false),
            ("b", [0, 1], 700, true, false),
            ("b", [1, 1], 700, false, false),
            ("b", [0, 0], 700, false, false),
            ("{a}b", [0, 1], 700, false, false),
        ] {
            let history = History::default();
            for touch in [KeyAccess::Adds, KeyAccess::Reads] {
                history.begin_pipeline(1, ["a", second].map(|key| command(key, touch)).into());
            }
            history.abandon_pipeline(0);
            (2..)
                .zip(answers)
                .for_each(|(number, answer)| history.end_command(number, Ok(vec![answer])));
            let mut operations = history.redis_operations();
            operations[2].began.time =
                operations[0].abandoned.unwrap().time + Duration::from_millis(after_ms);
            let found = find_late_increment(&operations, |_, _| is_excused);
            assert_eq!(found.is_some(), is_late, "{second} {answers:?} {after_ms}");
            for (refused, is_late) in [(1, is_late), (0, false)] {
                operations[refused].lacks_space = true;
                assert_eq!(
                    find_late_increment(&operations, |_, _| is_excused).is_some(),
                    is_late
                );
            }
        }
    }

    #[test]
    fn an_outage_of_nodes_is_no_excuse_for_missing_that_a_client_has_left() {
        let [begins, ends] = [1, 2].map(Duration::from_secs);
        for (kind, from, is_excused) in [
            (FaultKind::Isolation, ends, true),
            (FaultKind::Isolation, 2 * ends, false),
            (FaultKind::Blackout, ends, false),
            (FaultKind::FullDisk, ends, false),
        ] {
            let faults = &[Fault {
                number: 0,
                kind,
                begins,
                ends,
                machine: 0,
                other: 0,
                third: 0,
                severity: 1.0,
            }];
            let excuses = Excuses {
                drift: ends,
                late: ends,
                faults,
                lasting: None,
            };
            assert_eq!(
                may_look_late(excuses, from, from),
                is_excused,
                "{kind:?} {from:?}"
            );
        }
    }

    #[test]
    fn answers_one_after_the_other_count_each_addition_once() {
        use KeyAccess::{Adds, Reads};
        for (answers, is_circle, is_twice) in [
            ([(Adds, 1), (Reads, 1)], false, false),
            ([(Adds, 1), (Reads, 0)], true, false),
            ([(Adds, 1), (Adds, 1)], false, true),
            ([(Adds, 1), (Reads, 2)], false, true),
        ] {
            let history = History::default();
            for (touch, answer) in answers {
                let number = history.begin_pipeline(1, vec![command("a", touch)]);
                history.end_command(number, Ok(vec![answer]));
            }
            let operations = history.redis_operations();
            let found = (
                find_order_cycle(&operations).is_some(),
                find_double_execution(&operations).is_some(),
            );
            assert_eq!(found, (is_circle, is_twice), "{answers:?}");
        }
    }
}
