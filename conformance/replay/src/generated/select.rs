//! Selects a guarantee's traces by what they cover. Each is a shortest path, if possible one that whole servers can take.

use super::{HEADING, mutant, name, script, stored_traces};
use anyhow::Context;
use katakv_core::{Branch, Correct, Coverage, Rules};
use katakv_model_actors::cluster::observed::Watcher;
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::scopes::{self, Guarantee};
use katakv_model_actors::{Action, Cluster, Scope, State};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant, guarantees};
use katakv_model_process::terminal::Progress;
use katakv_model_search::find::{self, Answer, Goal};
use katakv_model_search::{mutant_search, scenarios};
use katakv_model_trace::Trace;
use katakv_model_ui::trace_source;
use katakv_simulation::replay::skip_reason_of_step;
use std::collections::BTreeSet;
use std::sync::Mutex;

/// The scopes in which each guarantee looks for further branches. They include the features nearest to it, such as retries.
const FOR_BRANCHES: [(&str, &[&str]); 3] = [
    (
        "replication",
        &[
            "server",
            "duplicates",
            "snapshot-conflict",
            "retried-refusals",
            "client-evicted",
            "increments",
            "rebuild-twice",
            "restored-late",
        ],
    ),
    (
        "failover",
        &[
            "election",
            "pre-vote",
            "transfer",
            "transfers-and-elections",
            "rebuild-production",
            "move-leader",
            "move-crash",
            "move-back",
            "recall with writes=0,transfers=1",
            "rebuild-quorum",
        ],
    ),
    (
        "read-your-writes",
        &["refusals", "rebuild-reads", "expiry with transfers=1"],
    ),
];

/// The number of states after which a search gives up, if it is allowed to find nothing.
const STATES_MAX: usize = 100_000;

/// A trace, and why it was selected.
struct SelectedTrace {
    name: String,
    about: String,
    trace: Trace,
}

/// Returns the text of the guarantee's file, and how many traces it has.
pub fn select(guarantee: &Guarantee) -> anyhow::Result<(String, usize)> {
    let mut progress = Progress::new();
    let mut selected = Vec::new();
    for (title, about, scope) in goals(guarantee)? {
        progress.show(|| format!("searching: {title}"));
        let goal = Goal::named(title).context("a scope names an unknown witness")?;
        let steps = shortest_path(|| Cluster::new(scope, &Correct), goal)
            .with_context(|| format!("“{title}” never happens in {}", scope.name))?;
        selected.push(SelectedTrace {
            name: name(&[guarantee.name, title]),
            about,
            trace: Trace::new(scope.name, None, steps),
        });
    }
    for mutant in mutants_of(guarantee) {
        progress.show(|| format!("searching: {}", mutant.name));
        selected.push(SelectedTrace {
            name: name(&[guarantee.name, "mutant", mutant.name]),
            about: format!(
                "The correct protocol takes the steps that show this bug: {}.",
                mutant.description
            ),
            trace: counterexample(mutant)
                .context("it has no counterexample")
                .and_then(|found| mutant::trace(mutant, &found))
                .with_context(|| format!("cannot make a test for the mutant {}", mutant.name))?,
        });
    }
    let own = FOR_BRANCHES.iter().filter(|(of, _)| *of == guarantee.name);
    for scope in own.flat_map(|(_, scopes)| *scopes) {
        progress.show(|| format!("searching: the branches of {scope}"));
        add_branches(guarantee, scope, &mut selected)?;
    }
    progress.clear();
    // Scripts select tests by name, so a stored test stays for as long as the model takes its trace.
    for (name, trace) in stored_traces(guarantee) {
        if let Ok(trace) = trace
            && selected.iter().all(|it| it.name != name)
        {
            selected.push(SelectedTrace {
                name: name.to_owned(),
                about: "Kept from an earlier selection.".to_owned(),
                trace,
            });
        }
    }
    let mut text = format!(
        "Written by `katakv-conformance generate --guarantee {}`.\n",
        guarantee.name
    );
    for SelectedTrace { name, about, trace } in &selected {
        text += &format!("\n\n{HEADING}{name}\n{about}\n\n{}", script::of(trace)?);
    }
    Ok((text, selected.len()))
}

/// The scenarios and witnesses of the guarantee's own scopes: the name of each, a sentence about it, and the first scope
/// that must show it.
pub(super) fn goals(guarantee: &Guarantee) -> anyhow::Result<Vec<(&'static str, String, Scope)>> {
    let mut goals = Vec::new();
    for scenario in scenarios::of(guarantee.name) {
        let about = format!("The scenario for the question: {}", scenario.question);
        goals.push((scenario.name, about, scopes::by_name(scenario.scope)?));
    }
    let mut known = BTreeSet::new();
    for scope in guarantee.own_scopes() {
        let witnesses = scope.shows.iter().filter(|witness| known.insert(**witness));
        goals.extend(witnesses.map(|witness| (*witness, format!("Witness: {witness}."), scope)));
    }
    Ok(goals)
}

/// The mutants that the guarantee must catch, and that have a counterexample.
pub(super) fn mutants_of(guarantee: &Guarantee) -> impl Iterator<Item = &'static Mutant> {
    let with_trace = mutants::ALL
        .iter()
        .filter(|mutant| !matches!(mutant.caught_by, CaughtBy::Witness(_)));
    with_trace.filter(|mutant| guarantees::assignments(mutant).any(|it| it.guarantee == guarantee.name))
}

fn counterexample(mutant: &'static Mutant) -> Option<Trace> {
    let for_servers = path(
        restrict_to_server_steps(mutant_search::cluster(mutant)),
        Goal::Violation,
    );
    for_servers
        .map(|steps| Trace::new(mutant.scope, None, steps))
        .or_else(|| trace_source::of_mutant(mutant))
}

/// Adds a trace for each branch that `scope` takes, and that no `selected` trace does.
fn add_branches(guarantee: &Guarantee, scope: &str, selected: &mut Vec<SelectedTrace>) -> anyhow::Result<()> {
    // Include the deliveries without effect, because many branches only ignore a message.
    let joint = if scope.contains(" with ") { "," } else { " with " };
    let mut scope = scopes::by_name(&format!("{scope}{joint}skip_no_op_deliveries=false"))?;
    scope.stop.states_max = STATES_MAX;
    loop {
        let covered = branches_of(selected.iter().map(|it| &it.trace))?;
        let cluster = || {
            let recorder = BranchRecorder::leaked();
            let mut cluster = Cluster::new(scope, recorder);
            cluster
                .watchers
                .push(Box::new(NewBranchDetector(recorder, covered.clone())));
            cluster
        };
        let Some(steps) = shortest_path(cluster, Goal::Flagged) else {
            return Ok(());
        };
        let trace = Trace::new(scope.name, None, steps);
        let taken = branches_of([&trace])?;
        let branch = taken
            .difference(&covered)
            .next()
            .context("the trace takes no new branch")?
            .name();
        let words: String = branch
            .chars()
            .flat_map(|letter| letter.is_uppercase().then_some(' ').into_iter().chain([letter]))
            .collect();
        selected.push(SelectedTrace {
            name: name(&[guarantee.name, "branch", &words]),
            about: format!("The last step takes the branch {branch} of the core."),
            trace,
        });
    }
}

fn shortest_path(cluster: impl Fn() -> Cluster, goal: Goal) -> Option<Vec<Action>> {
    path(restrict_to_server_steps(cluster()), goal).or_else(|| path(cluster(), goal))
}

fn path(cluster: Cluster, goal: Goal) -> Option<Vec<Action>> {
    match find::until_stopped(&goal.prepare(cluster), &goal, &mut |_| true) {
        Answer::Found(steps) => Some(steps),
        Answer::Unreachable(_) | Answer::NotExhausted(_) => None,
    }
}

/// Restricts `cluster` to the steps that whole servers can take.
fn restrict_to_server_steps(mut cluster: Cluster) -> Cluster {
    struct ServersCanFollow;

    impl Watcher for ServersCanFollow {
        fn admits(&self, _: &Cluster, _: &mut State, arrival: Arrival<'_>) -> bool {
            arrival.is_none_or(|(before, action)| skip_reason_of_step(&[], before, action).is_none())
        }
    }

    cluster.scope.stop.states_max = STATES_MAX;
    cluster.watchers.push(Box::new(ServersCanFollow));
    cluster
}

/// Flags the state after a step that takes a branch outside the given set. The model computes each step of a
/// replica once, so the recorder sees only its first occurrence, which is the one on the shortest path.
struct NewBranchDetector(&'static BranchRecorder, BTreeSet<Branch>);

impl Watcher for NewBranchDetector {
    /// Discards the branches that were recorded so far, because the setup tries steps that it does not take.
    fn begins(&self, _: &Cluster, _: &mut State, _: Arrival<'_>) {
        self.0.take();
    }

    fn admits(&self, _: &Cluster, state: &mut State, _: Arrival<'_>) -> bool {
        let NewBranchDetector(recorder, covered) = self;
        if !recorder.take().is_subset(covered) {
            state.flag();
        }
        true
    }
}

/// The branches of the core that `traces` take.
pub(super) fn branches_of<'a>(
    traces: impl IntoIterator<Item = &'a Trace>,
) -> anyhow::Result<BTreeSet<Branch>> {
    let recorder = BranchRecorder::leaked();
    let mut branches = BTreeSet::new();
    for trace in traces {
        let correct = trace.cluster()?;
        let cluster = correct.alike(correct.scope, recorder);
        let mut state = cluster.empty();
        for action in correct.prelude().iter().chain(&trace.steps) {
            state = cluster
                .perform(&state, action)
                .context("a step is not possible")?
                .state;
        }
        branches.extend(recorder.take());
    }
    Ok(branches)
}

/// The correct rules, which note each branch that a step takes.
#[derive(Default)]
struct BranchRecorder(Mutex<BTreeSet<Branch>>);

impl BranchRecorder {
    /// A `Cluster` needs `'static` rules.
    fn leaked() -> &'static BranchRecorder {
        Box::leak(Box::default())
    }

    fn take(&self) -> BTreeSet<Branch> {
        std::mem::take(&mut self.0.lock().expect("nothing panics while it is locked"))
    }
}

impl Rules for BranchRecorder {
    fn coverage(&self) -> Option<&dyn Coverage> {
        Some(self)
    }
}

impl Coverage for BranchRecorder {
    fn reached(&self, branch: Branch) {
        self.0
            .lock()
            .expect("nothing panics while it is locked")
            .insert(branch);
    }
}
