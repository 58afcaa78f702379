//! Extracts the steps that have led to an event, which are the last steps of its partition.
//!
//! The recording is replayed more than once. One pass finds the partition and counts its steps. The next pass
//! copies the replicas, but only for the steps that are shown.

use super::replica::ModelNode;
use super::{KnownFaults, Rejection, ValidateError, validate_watched};
use anyhow::{Context, bail, ensure};
use katakv_core::{
    Effect, Input, MemStore, Message, PARTITIONS, Partition, Reply, Request, Role, SnapshotData, StoreData,
};
use katakv_model_actors::MemNode;
use katakv_model_ui::diagram::{RecordedStep, TraceSteps};
use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::str::FromStr;

/// The position of an event in a recording: `52528`, `n1:52528`, or `n1-00000002:52528`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// A prefix of the name of the event's file.
    file: String,
    event: usize,
}

impl Place {
    pub fn of(file: &Path, event: usize) -> Place {
        let file = file
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        Place { file, event }
    }

    fn points_to(&self, file: &Path, event: usize) -> bool {
        self.event == event && {
            let name = Place::of(file, event).file;
            self.file.is_empty() || name == self.file || name.starts_with(&format!("{}-", self.file))
        }
    }
}

impl FromStr for Place {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Place, &'static str> {
        let (file, event) = text.trim().rsplit_once(':').unwrap_or(("", text.trim()));
        let event = event
            .parse()
            .map_err(|_| "an event is 52528, n1:52528 or n1-00000002:52528")?;
        Ok(Place::of(Path::new(file), event))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.file.is_empty() {
            true => write!(f, "{}", self.event),
            false => write!(f, "{}:{}", self.file, self.event),
        }
    }
}

/// Which steps are shown. By default, all steps of the event's partition.
pub struct Selection {
    pub partition: Option<Partition>,
    pub key: Option<String>,
}

/// Parses a partition, written as `7` or `p7`.
pub fn partition(text: &str) -> Result<Partition, String> {
    let number = text.strip_prefix('p').unwrap_or(text).parse().ok();
    let found = Partition::all().find(|partition| Some(partition.0) == number);
    found.ok_or_else(|| format!("the partitions are p0 to p{}", PARTITIONS - 1))
}

/// How many steps after a request are searched for its answer.
const ANSWER_SEARCH_STEPS: usize = 32;

/// Whether the input is a request for `key`, or replicates a change of it.
fn mentions_key(input: &Input, key: &str) -> bool {
    match input {
        Input::Requests(requests) => requests.iter().any(|request| is_request_for_key(request, key)),
        Input::Receive {
            message: Message::Append { entries, .. },
            ..
        } => entries
            .iter()
            .flat_map(|entry| entry.payload.ops())
            .any(|op| op.key()[..] == *key.as_bytes()),
        _ => false,
    }
}

fn is_request_for_key(request: &Request, key: &str) -> bool {
    request.body.keys().any(|named| named[..] == *key.as_bytes())
}

/// Keeps the steps that name `key` and are not refused, those that answer them, and those in which a node starts or begins to lead.
fn retain_steps_for_key(key: &str, steps: &mut Vec<RecordedStep>) {
    let mut asked = BTreeSet::new();
    steps.retain(|step| {
        let (Some(input), Some(before)) = (&step.input, &step.before) else {
            return true;
        };
        if let Input::Requests(requests) = input {
            asked.extend(
                requests
                    .iter()
                    .filter(|request| is_request_for_key(request, key))
                    .map(|request| (before.id(), request.id)),
            );
        }
        let answers = step.effects.iter().filter_map(|effect| match effect {
            Effect::Reply { request, reply } if asked.remove(&(before.id(), *request)) => {
                Some(!matches!(reply, Reply::Refused(_)))
            }
            _ => None,
        });
        let leads = [before, &step.after].map(|node| matches!(node.role(), Role::Leader(_)));
        answers.max().unwrap_or(mentions_key(input, key)) || leads == [false, true]
    });
}

/// Observes the validation of a recording, to count and keep the steps of an excerpt. The default value looks
/// for no event and keeps nothing.
#[derive(Default)]
pub(super) struct ExcerptCollector {
    until: Option<Place>,
    /// The full position of the event `until`, once the replay has reached it.
    found: Option<Place>,
    is_over: bool,
    /// The partition of the latest event.
    partition: Option<Partition>,
    steps: [usize; PARTITIONS as usize],
    /// The partition whose steps are kept, and how many of its first steps are skipped.
    keeps: Option<(Partition, usize)>,
    kept: Vec<RecordedStep>,
    /// If set, only the steps that may concern this key are counted.
    key: Option<String>,
    /// How many more steps may contain the answer to a request for the key. `None` until a step has named the
    /// key.
    awaited: Option<usize>,
}

impl ExcerptCollector {
    /// Notes that this event is the next one of its node. The node may still have to wait before it is
    /// replayed.
    pub fn note_next_event(&mut self, file: &Path, event: usize) {
        if self.found.is_none()
            && self
                .until
                .as_ref()
                .is_some_and(|until| until.points_to(file, event))
        {
            self.found = Some(Place::of(file, event));
        }
    }

    pub fn note_partition(&mut self, partition: Partition) {
        if !self.is_over && partition.0 < PARTITIONS {
            self.partition = Some(partition);
        }
    }

    /// Notes that all events of the file are replayed, up to and including this one.
    pub fn note_replayed(&mut self, file: &Path, event: usize) {
        self.is_over |= self
            .found
            .as_ref()
            .is_some_and(|found| found.points_to(file, event));
    }

    /// Counts a step. Returns whether it is one to [`keep`](ExcerptCollector::keep).
    pub fn count_step(&mut self, partition: Partition, input: Option<&Input>) -> bool {
        if let (Some(key), Some(input)) = (&self.key, input) {
            match (input, &mut self.awaited) {
                _ if partition != Partition::of_key(key.as_bytes()) => return false,
                _ if mentions_key(input, key) => self.awaited = Some(ANSWER_SEARCH_STEPS),
                (
                    Input::Receive {
                        message: Message::Vote { .. } | Message::VoteFor { .. },
                        ..
                    },
                    _,
                ) => {}
                (_, Some(left @ 1..)) => *left -= 1,
                _ => return false,
            }
        }
        let Some(steps) = self
            .steps
            .get_mut(usize::from(partition.0))
            .filter(|_| !self.is_over)
        else {
            return false;
        };
        *steps += 1;
        self.keeps
            .is_some_and(|(kept, after)| kept == partition && *steps > after)
    }

    pub fn keep(
        &mut self,
        place: Place,
        input: Option<Input>,
        before: Option<MemNode>,
        after: (&ModelNode, &[Effect]),
    ) {
        self.kept.push(RecordedStep {
            place: place.to_string(),
            input,
            before,
            after: without_data(after.0),
            effects: after.1.to_vec(),
        });
    }
}

/// Returns a copy of the replica without its keys, which no diagram shows.
pub(super) fn without_data(node: &ModelNode) -> MemNode {
    let store = MemStore::new(node.applied(), StoreData::default(), Vec::new());
    node.to_mem(store, SnapshotData::clone)
}

/// Returns the last `steps` steps up to the event `at`, or else up to the first invalid event. If there is
/// neither, `selection` must name a key or a partition, and the excerpt ends with the recording.
pub fn excerpt(
    dir: &Path,
    at: Option<Place>,
    selection: &Selection,
    steps: usize,
) -> anyhow::Result<TraceSteps> {
    let pass = |watch: &mut ExcerptCollector| match validate_watched(dir, KnownFaults::default(), watch) {
        Ok(_) => Ok(None),
        Err(ValidateError::Rejected(rejection)) => Ok(Some(rejection)),
        Err(error) => Err(error),
    };
    let rejection = pass(&mut ExcerptCollector::default())?;
    let place_of = |rejection: &Rejection| Place::of(&rejection.file, rejection.event);
    let is_meant = |wrong: &&Rejection| {
        at.as_ref()
            .is_none_or(|at| at.points_to(&wrong.file, wrong.event))
    };
    let wrong = rejection.as_deref().filter(is_meant);
    let until = wrong.map(place_of).or_else(|| at.clone());
    let key = selection.key.as_deref();
    let selected = selection
        .partition
        .or(key.map(|key| Partition::of_key(key.as_bytes())));
    ensure!(
        until.is_some() || selected.is_some(),
        "the recording is valid, so no event is wrong. Name one with --at, or choose a --key or a --partition"
    );
    let watch = |keeps| ExcerptCollector {
        until: until.clone(),
        keeps,
        key: selection.key.clone(),
        ..ExcerptCollector::default()
    };
    let mut counted = watch(None);
    pass(&mut counted)?;
    match (&until, &rejection, wrong) {
        _ if counted.is_over => {}
        (None, ..) | (_, Some(_), Some(_)) => {}
        (Some(until), Some(earlier), None) => bail!(
            "the recording cannot be followed to event {until}, since {} is wrong. Leave out --at to see that one",
            place_of(earlier)
        ),
        (Some(until), None, _) => {
            bail!("no event log has the event {until}. `validate` says how many each has")
        }
    }
    let end = counted
        .found
        .or(until.clone())
        .map_or("the end of the recording".to_owned(), |event| {
            format!("event {event}")
        });
    let about = key
        .map(|key| format!(" about the key {key:?}"))
        .unwrap_or_default();
    let none = || format!("no step{about} has led to {end}");
    ensure!(key.is_none() || counted.awaited.is_some(), none());
    let partition = selected.or(counted.partition).with_context(none)?;
    let candidates = key.map_or(steps, |_| steps.saturating_mul(ANSWER_SEARCH_STEPS));
    let mut kept = watch(Some((
        partition,
        counted.steps[usize::from(partition.0)].saturating_sub(candidates),
    )));
    pass(&mut kept)?;
    if let Some(key) = key {
        retain_steps_for_key(key, &mut kept.kept);
        kept.kept.drain(..kept.kept.len().saturating_sub(steps));
    }
    let last = &kept.kept.last().with_context(none)?.after;
    let mut members = Vec::from_iter([last.id()].into_iter().chain(last.peers()));
    members.sort();
    let title = format!(
        "The last {} steps of {partition}{about}, up to {end}",
        kept.kept.len()
    );
    let wrong = wrong.map(|wrong| {
        format!(
            "Event {} of {} is wrong: {}",
            place_of(wrong),
            wrong.node,
            wrong.error
        )
    });
    Ok(TraceSteps::of_recording(title, &members, &kept.kept, wrong))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_story_of_a_key_has_its_requests_copies_and_answers_and_the_election() {
        let trace = katakv_model_ui::trace_source::find("tiny", Some("acknowledged at quorum"), 0).unwrap();
        let cluster = trace.cluster().unwrap();
        let story = |key: &str, kept: &str| {
            let partition = Partition::of_key(key.as_bytes());
            let mut watch = ExcerptCollector {
                keeps: Some((partition, 0)),
                key: Some(key.to_owned()),
                ..ExcerptCollector::default()
            };
            let steps = trace
                .steps
                .iter()
                .zip(trace.replay(&cluster).unwrap())
                .map(|(action, before)| {
                    let step = cluster.perform(&before, action).unwrap();
                    let [before, after] =
                        [&before, &step.state].map(|state| state.replica(action.node()).node().clone());
                    RecordedStep {
                        place: String::new(),
                        input: step.input.as_deref().cloned(),
                        before: Some(before),
                        after,
                        effects: step.effects.to_vec(),
                    }
                });
            let mut steps =
                Vec::from_iter(steps.filter(|step| watch.count_step(partition, step.input.as_ref())));
            let later = (0..100).filter(|_| watch.count_step(partition, Some(&Input::Synced(1))));
            assert!(later.count() < ANSWER_SEARCH_STEPS);
            let elsewhere = Partition((partition.0 + 1) % PARTITIONS);
            for step in &steps {
                watch.count_step(elsewhere, step.input.as_ref());
            }
            assert_eq!(watch.steps[usize::from(elsewhere.0)], 0);
            retain_steps_for_key(kept, &mut steps);
            Vec::from_iter(steps.iter().map(RecordedStep::description))
        };
        let (written, other) = (story("k", "k"), story("other", "other"));
        assert_eq!(story("k", "other"), other);
        assert_eq!((written.len(), &other[..]), (4, &written[..1]), "{written:?}");
        assert_eq!(
            ["p7", "7", "10"].map(|text| partition(text).ok().map(|it| it.0)),
            [Some(7), Some(7), None]
        );
    }

    #[test]
    fn a_place_names_an_event_of_any_node_of_one_node_or_of_one_file() {
        for (place, is_meant) in [
            ("7", true),
            ("8", false),
            ("n12:7", true),
            ("n1:7", false),
            ("n12-02:7", true),
            ("n12-01:7", false),
        ] {
            let parsed: Place = place.parse().unwrap();
            assert_eq!(
                parsed.points_to(Path::new("run/n12-02.events"), 7),
                is_meant,
                "{place}"
            );
        }
    }

    #[test]
    fn the_last_steps_of_one_partition_are_kept_until_the_event_has_passed() {
        let (until, keeps) = ("5".parse().ok(), Some((Partition(3), 1)));
        let mut watch = ExcerptCollector {
            until,
            keeps,
            ..ExcerptCollector::default()
        };
        let step = |(event, partition)| {
            watch.note_next_event(Path::new("n0"), event);
            watch.note_partition(Partition(partition));
            let is_kept = watch.count_step(Partition(partition), None);
            watch.note_replayed(Path::new("n0"), event);
            is_kept.then_some(event)
        };
        let kept = [3, 4, 4, 3, 3, PARTITIONS, 3, 4]
            .into_iter()
            .enumerate()
            .filter_map(step);
        assert_eq!(Vec::from_iter(kept), [3, 4]);
        assert_eq!(watch.partition, Some(Partition(3)));
    }
}
