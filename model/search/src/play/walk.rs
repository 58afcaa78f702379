//! Generates and shrinks random sequences of commands. A bug here cannot cause a false report, because
//! the search for harm replays each finding.

use super::command::{Command, Verb};
use super::game::Game;
use super::game_state::GameState;
use crate::mix::rng::Rng;
use katakv_core::AckLevel;
use katakv_model_actors::Cluster;

/// Bounds the random number of times that a walk draws commands.
const DRAWS_MAX: usize = 14;

/// The weight of each kind of command, indexed by the `kind` of [`draw_commands`].
const WEIGHTS: [f64; 9] = [5.0, 4.0, 1.0, 3.0, 2.0, 1.5, 1.0, 2.0, 2.0];

const PUT: Verb = Verb::Put(AckLevel::Quorum);

/// The commands of a walk from the end of `game`, and the cluster after them. A walk ends at the first harm.
pub fn walk(game: &Game, seed: u64) -> (Vec<Command>, GameState) {
    let run = |current: &mut GameState, command| _ = current.run(&game.cluster, command, &mut |_, _, _| {});
    let mut rng = Rng::new([seed]);
    // Swarm testing: each walk leaves out some kinds, and favours others.
    let weights = WEIGHTS.map(|weight| weight * rng.one_of(&[0.0, 1.0, 1.0, 3.0]));
    let mut current = game.current.clone();
    let mut commands = Vec::new();
    for _ in 0..=rng.below(DRAWS_MAX) + 2 {
        for command in draw_commands(rng.weighted(&weights), &game.cluster, &current, &mut rng) {
            run(&mut current, command);
            commands.push(command);
        }
        // A wrong state shows only in replies. So probe with a read at each replica, and with a write if the
        // cluster has had time to recover. Each probe runs on a copy of the cluster.
        let gets = current.ids().into_iter().map(|id| Verb::Get.at(id));
        for probe in current.has_waited.then_some(PUT.into()).into_iter().chain(gets) {
            let probe = Command::limited(probe, Some(0));
            let mut probed = current.clone();
            run(&mut probed, probe);
            if probed.client.harm.is_some() {
                commands.push(probe);
                return (commands, probed);
            }
        }
    }
    (commands, current)
}

/// Generates a random command of the given `kind`, or a few commands that belong together.
fn draw_commands(kind: usize, cluster: &Cluster, current: &GameState, rng: &mut Rng) -> Vec<Command> {
    let ids = current.ids();
    let node = rng.one_of(&ids);
    let at_once = |command: Command| command.limited(Some(0));
    let limit = (rng.below(4) == 0).then(|| rng.below(8) as u16);
    let single = |verb: Verb| vec![verb.at(node).limited(limit)];
    match kind {
        // Partition the network in a new way.
        0 => {
            let count = rng.one_of(&[0, 1, 1, ids.len() - 2, ids.len() - 2]);
            let mut commands = Vec::from_iter((rng.below(2) == 0).then_some(Verb::Drop.into()));
            commands.extend(current.killed.iter().map(|id| Verb::Restart.at(*id)));
            commands.extend(current.isolated.iter().map(|id| Verb::Reconnect.at(*id)));
            commands.extend((0..count).map(|_| Verb::Isolate.at(rng.one_of(&ids))));
            commands.into_iter().map(at_once).collect()
        }
        1 => {
            let leaders = current
                .running_nodes()
                .filter(|it| it.serving())
                .map(|it| it.id());
            let targets = Vec::from_iter(leaders.chain([node]));
            vec![PUT.at(rng.one_of(&targets)).limited(limit)]
        }
        2 => single(Verb::Put(AckLevel::Leader)),
        3 => single(Verb::Timeout),
        4 => {
            let resumed = current.stalled.iter().map(|id| at_once(Verb::Resume.at(*id)));
            resumed.chain([Verb::Wait.into()]).collect()
        }
        5 => vec![at_once(Verb::Kill.at(node)), at_once(Verb::Restart.at(node))],
        6 => single(rng.one_of(&[Verb::Kill, Verb::Stall])),
        7 => vec![at_once(
            rng.one_of(&[Verb::Get, Verb::Fate, Verb::Fate, Verb::Await])
                .at(node),
        )],
        _ => match &current.further_verbs(cluster, node)[..] {
            [] => vec![Command::from(Verb::Settle).limited(limit)],
            verbs => single(rng.one_of(verbs)),
        },
    }
}

/// Removes and simplifies commands for as long as `shows` confirms that they still reproduce the finding.
pub fn shrunk(mut commands: Vec<Command>, shows: impl Fn(&[Command]) -> bool) -> Vec<Command> {
    while let Some(simpler) = simpler_candidates(&commands)
        .into_iter()
        .find(|simpler| shows(simpler))
    {
        commands = simpler;
    }
    commands
}

fn simpler_candidates(commands: &[Command]) -> Vec<Vec<Command>> {
    let replaced = |place, by: &[Command]| [&commands[..place], by, &commands[place + 1..]].concat();
    let mut all = Vec::from_iter((0..commands.len()).rev().map(|place| replaced(place, &[])));
    for (place, command) in commands.iter().enumerate() {
        // Also try removing two commands at one node: a fault can often be removed only together with its
        // repair.
        for earlier in (0..place).filter(|earlier| commands[*earlier].node == command.node) {
            let mut without_both = replaced(place, &[]);
            without_both.remove(earlier);
            all.push(without_both);
        }
        let plainer = match command.verb {
            Verb::Put(AckLevel::Leader) if command.node.is_none() => Command {
                verb: PUT,
                ..*command
            },
            Verb::Put(_) => Command {
                node: None,
                ..*command
            },
            Verb::Fate | Verb::Await => Command {
                verb: Verb::Get,
                ..*command
            },
            _ => *command,
        };
        let others = [Verb::Settle.into(), command.limited(None), plainer]
            .into_iter()
            .filter(|other| other != command);
        all.extend(others.map(|other| replaced(place, &[other])));
    }
    all
}

/// Runs `commands` from the end of `game`, without the cost of recording them. Returns the final state, and
/// how many commands were refused.
pub fn end_of(game: &Game, commands: &[Command]) -> (GameState, usize) {
    let mut current = game.current.clone();
    let ends = commands
        .iter()
        .map(|command| current.run(&game.cluster, *command, &mut |_, _, _| {}));
    let refused = ends.filter_map(|ended| ended.refusal).count();
    (current, refused)
}
