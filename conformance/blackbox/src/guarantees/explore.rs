//! Shows a finding in Stateright's Explorer. The real nodes execute each step that the user takes there.
//!
//! The Explorer repeatedly replays every path from its beginning. So every visited path is cached, and a
//! state is only the number of a path.

use super::action::{Action, Write};
use super::finding::Finding;
use super::nodes::Nodes;
use super::offers::{Offers, Reads};
use super::path::Path;
use super::recovery::Fault;
use super::story::{Story, describe_violation};
use super::violation::{Guarantee, Kind};
use super::world::ask_for_offers;
use crate::lines::Level;
use crate::printed::printable_prefix;
use crate::process::Program;
use anyhow::{Context, anyhow};
use katakv_model_actors::world::digest::digest;
use katakv_model_process::text::joined;
use katakv_model_ui::explore::View;
use katakv_model_ui::explore::server::{Page, Server};
use stateright::{Model, Property};
use std::sync::{Mutex, MutexGuard};

const TITLE: &str = "Your node";

/// The most states that a search in the Explorer visits.
const STATES_MAX: usize = 10_000;

/// How many characters of a step the Explorer lists.
const CHARACTERS_MAX: usize = 90;

#[derive(Clone, Debug, PartialEq)]
pub enum Move {
    Step(Action),
    EndFaults(Level, Option<Fault>),
}

/// A path that the Explorer has taken.
struct VisitedPath {
    story: Story,
    path: Path,
    /// How many steps of the finding this path has followed. `None` once it has left the finding.
    followed: Option<usize>,
    /// The moves that were taken from here, each with the state that it leads to.
    next: Vec<(Move, usize)>,
}

pub struct YourNode {
    limits: String,
    offers: Offers,
    found: Vec<Move>,
    /// A digest of the finding, which distinguishes its URLs from those of other findings.
    name: u64,
    nodes: Mutex<Nodes>,
    visited: Mutex<Vec<VisitedPath>>,
}

impl Finding {
    /// Serves the Explorer on the loopback interface until the process ends, opened at the end of the path.
    /// `ready` gets the address.
    pub fn explore(&self, program: &Program, port: u16, ready: impl FnOnce(&str)) -> anyhow::Result<()> {
        serve(YourNode::new(program, &self.path)?, port, ready)
    }
}

/// Like [`Finding::explore`], but for the path in `file`, whether or not the program still fails on it.
pub fn explore(
    program: &Program,
    file: &std::path::Path,
    port: u16,
    ready: impl FnOnce(&str),
) -> anyhow::Result<()> {
    serve(YourNode::new(program, &Path::read(file)?)?, port, ready)
}

fn serve(model: YourNode, port: u16, ready: impl FnOnce(&str)) -> anyhow::Result<()> {
    let steps = joined(model.choices().context("the steps cannot be taken again")?, "/");
    let address = format!("#/steps/{steps}?{}", model.url_query());
    let server = Server {
        port,
        states_max: STATES_MAX,
        ready,
    };
    Ok(server.serve(model, &address, Page::Pictures)?)
}

impl YourNode {
    pub fn new(program: &Program, path: &Path) -> anyhow::Result<YourNode> {
        let mut nodes = Nodes::new(program);
        let offers = ask_for_offers(&mut nodes, &path.offers).map_err(|violation| anyhow!(violation.why))?;
        nodes.keep_logs();
        let steps = Path {
            recovery: None,
            lasting: None,
            ..path.clone()
        };
        let replayed = steps.replay(&mut nodes, &offers, 0.0);
        let lasting = path
            .lasting
            .filter(|fault| fault.allows_progress(&replayed.world));
        let recovery = path
            .recovery
            .filter(|_| replayed.violation.is_none())
            .map(|level| Move::EndFaults(level, lasting));
        let start = VisitedPath {
            story: Story::begin(&mut nodes, &offers, path),
            path: steps.with_steps(Vec::new()),
            followed: Some(0),
            next: Vec::new(),
        };
        Ok(YourNode {
            limits: path.describe_limits(),
            offers,
            name: digest(&path.to_text("")),
            found: replayed
                .taken
                .steps
                .into_iter()
                .map(Move::Step)
                .chain(recovery)
                .collect(),
            nodes: Mutex::new(nodes),
            visited: Mutex::new(vec![start]),
        })
    }

    /// The finding in the notation of the Explorer's URLs: the first state, and then the index of each step
    /// among the possible ones.
    pub fn choices(&self) -> Option<Vec<usize>> {
        let mut state = 0;
        let mut choices = vec![0];
        for step in &self.found {
            choices.push(self.moves(state).iter().position(|possible| possible == step)?);
            state = self.next_state(&state, step.clone())?;
        }
        Some(choices)
    }

    fn url_query(&self) -> String {
        format!("scope=finding-{:x}", self.name)
    }

    fn visited(&self) -> MutexGuard<'_, Vec<VisitedPath>> {
        self.visited.lock().expect("no thread has panicked")
    }

    fn violation(&self, state: usize) -> Option<Kind> {
        self.visited()[state]
            .story
            .violation
            .as_ref()
            .map(|violation| violation.kind)
    }

    fn keeps_guarantee<const GUARANTEE: usize>(&self, state: &usize) -> bool {
        self.violation(*state) != Some(Kind::Breaks(Guarantee::ALL[GUARANTEE]))
    }

    /// The moves that are possible in `state`. The next step of the finding comes first.
    fn moves(&self, state: usize) -> Vec<Move> {
        let visited = &self.visited()[state];
        if visited.story.violation.is_some() || visited.path.recovery.is_some() {
            return Vec::new();
        }
        let next = visited.followed.and_then(|followed| self.found.get(followed));
        let world = &visited.story.world;
        let mut steps = Vec::from_iter(
            world
                .network
                .iter()
                .filter(|letter| world.can_arrive(letter))
                .map(|letter| letter.delivery()),
        );
        steps.extend(world.closest_possible_step(&Action::Join {
            node: world.nodes().end,
        }));
        for node in world.nodes() {
            let replica = world.replica(node);
            let own = replica
                .members()
                .cloned()
                .unwrap_or_else(|| world.nodes().collect());
            for peer in world.nodes() {
                let members = &own ^ &[peer].into();
                steps.extend(world.closest_possible_step(&Action::Members { node, members }));
                steps.extend(world.closest_possible_step(&Action::Disconnect { node, peer }));
            }
            steps.extend((replica.unsynced() > 0).then_some(Action::Sync { node, answers: 1 }));
            steps.extend(world.timeouts(node));
            steps.extend(
                self.offers
                    .actions
                    .iter()
                    .cloned()
                    .map(|name| Action::Named { node, name }),
            );
            steps.extend((0..=replica.unsynced()).map(|keep| Action::Crash { node, keep }));
            steps.extend((self.offers.reads != Reads::None).then_some(Action::Read { node, key: None }));
            let Some(id) = world.checker.latest_write().checked_add(1) else {
                continue;
            };
            for &level in &self.offers.levels {
                let key = format!("k{}", id % 2);
                let writes = vec![Write { id, key, level }];
                steps.push(Action::Put { node, writes });
            }
        }
        // Offer a recovery only off the finding or at its end. The Explorer tries every move of every state
        // on its way, and a recovery may take seconds.
        let recovery = next
            .is_none()
            .then_some(Move::EndFaults(self.offers.levels[0], None));
        let mut moves = Vec::from_iter(next.cloned());
        for possible in steps.into_iter().map(Move::Step).chain(recovery) {
            if !moves.contains(&possible) {
                moves.push(possible);
            }
        }
        moves
    }
}

impl Model for YourNode {
    type State = usize;
    type Action = Move;

    fn init_states(&self) -> Vec<usize> {
        vec![0]
    }

    fn actions(&self, state: &usize, actions: &mut Vec<Move>) {
        actions.extend(self.moves(*state));
    }

    fn next_state(&self, state: &usize, action: Move) -> Option<usize> {
        let mut visited = self.visited();
        let from = &visited[*state];
        if let Some((_, known)) = from.next.iter().find(|(taken, _)| *taken == action) {
            return Some(*known);
        }
        let followed = from
            .followed
            .filter(|followed| self.found.get(*followed) == Some(&action));
        let mut next = VisitedPath {
            story: from.story.clone(),
            path: from.path.clone(),
            followed: followed.map(|followed| followed + 1),
            next: Vec::new(),
        };
        let nodes = &mut self.nodes.lock().expect("no thread has panicked");
        match &action {
            Move::Step(step) => {
                next.story.take(nodes, step);
                next.path.steps.push(step.clone());
            }
            Move::EndFaults(level, lasting) => {
                next.story.recover(nodes, *level, *lasting);
                next.path.lasting = *lasting;
                next.path.recovery = Some(*level);
            }
        }
        let number = visited.len();
        visited.push(next);
        visited[*state].next.push((action, number));
        Some(number)
    }

    fn format_action(&self, action: &Move) -> String {
        match action {
            Move::Step(step) => printable_prefix(&step.to_string(), CHARACTERS_MAX),
            Move::EndFaults(level, lasting) => {
                let except = Fault::exception_clause(*lasting);
                format!(
                    "the faults end{except}, and clients write at level {}",
                    level.name()
                )
            }
        }
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // Stateright takes functions, not closures.
        let conditions: [fn(&Self, &usize) -> bool; Guarantee::ALL.len()] = [
            Self::keeps_guarantee::<0>,
            Self::keeps_guarantee::<1>,
            Self::keeps_guarantee::<2>,
            Self::keeps_guarantee::<3>,
            Self::keeps_guarantee::<4>,
            Self::keeps_guarantee::<5>,
        ];
        let guarantees = Guarantee::ALL.into_iter().zip(conditions);
        let answers =
            |model: &Self, state: &usize| matches!(model.violation(*state), None | Some(Kind::Breaks(_)));
        guarantees
            .filter(|(guarantee, _)| self.offers.reports_guarantee(*guarantee))
            .map(|(guarantee, keeps)| Property::always(guarantee.name(), keeps))
            .chain([Property::always("the node answers", answers)])
            .collect()
    }

    /// Renders the view of a path. The Explorer accepts any markup where it expects a picture.
    fn as_svg(&self, path: stateright::Path<usize, Move>) -> Option<String> {
        let next = Vec::from_iter(self.moves(*path.last_state()).iter().map(|next| match next {
            Move::Step(step) => step.to_string(),
            Move::EndFaults(..) => String::new(),
        }));
        let VisitedPath { story, path, .. } = &self.visited()[*path.last_state()];
        let violation = story.violation.as_ref().map(describe_violation);
        let view = View {
            title: TITLE,
            about: "each step is taken by its processes.",
            background: &self.limits,
            kept: match violation {
                Some(_) => "The path ends here.",
                None => "No answer on this path breaks a guarantee. Only a read shows what a replica has.",
            },
            file: "path.json",
            saved: &path.to_text(violation.as_deref().unwrap_or("A path from the Explorer.")),
            replay: "katakv-conformance test --replay path.json -- COMMAND",
            next: &next,
        };
        Some(view.of_opaque(&story.diagram_steps(TITLE, ""), violation.as_deref()))
    }
}
