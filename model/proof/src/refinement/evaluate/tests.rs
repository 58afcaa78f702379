use super::super::View;
use super::*;
use katakv_core::{Config, Index, Limits, MemLog, MemStore, Members, Move, REPLICAS, Recovery, recover};

const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

/// Otherwise the proof would be about something else than what is evaluated.
#[test]
fn the_axioms_are_true_of_logs_epochs_rounds_and_groups() {
    let log = |epochs: &[u64]| {
        let mut log = EpochHistory::default();
        (1..)
            .zip(epochs)
            .for_each(|(index, epoch)| log.append(EntryId::new(Epoch(*epoch), Index(index))));
        log
    };
    let logs = [log(&[1, 1, 1, 3]), log(&[1, 2, 2]), log(&[4])];
    let entries = logs
        .iter()
        .flat_map(|log| (0..5).map(|index| super::super::view::entry_at(log, Index(index))));
    let entries = Vec::from_iter(entries.map(Value::from));
    // A move and its stages, and on another branch one that skips them.
    let initial = Members::new(MEMBERS);
    let (from, to) = (NodeId(2), NodeId(3));
    let moving = |is_joint| initial.with_move(Some(Move { from, to, is_joint }));
    let moved = moving(true).finished();
    let groups = [
        (0, 0, initial),
        (1, 1, moving(false)),
        (1, 3, moving(true)),
        (3, 4, moved),
        (2, 3, moved),
    ];
    let groups = groups.map(|(epoch, index, members)| Group {
        entry: EntryId::new(Epoch(epoch), Index(index)),
        members,
    });
    let values = |sort| match sort {
        Sort::Round => [(0, 0), (1, 1), (1, 2), (2, 1)]
            .map(|(epoch, number)| Value::Round(Epoch(epoch), number))
            .into(),
        Sort::Entry => entries.clone(),
        Sort::Epoch => Vec::from_iter((0..4).map(|epoch| Epoch(epoch).into())),
        _ => Vec::from_iter(
            groups
                .iter()
                .flat_map(|group| group.quorums().map(|nodes| Value::Quorum(group.entry, nodes))),
        ),
    };
    let config = Config::new(MEMBERS[0], MEMBERS, Limits::default());
    let node = recover(
        config,
        [],
        MemLog::default(),
        MemStore::default(),
        &mut Vec::new(),
    )
    .expect("the disk is empty");
    let view = View::of(&node, &Recovery::new(MemLog::default(), false));
    let evaluator = Evaluator::new(Claims::new(&view, None), logs.iter().collect(), groups.into());
    for axiom in &PROTOCOL.axioms {
        let mut all = vec![Vec::new()];
        for variable in &axiom.free {
            let longer = |known: &Vec<_>| {
                Vec::from_iter(
                    values(variable.sort)
                        .into_iter()
                        .map(|value| [&known[..], &[(*variable, value)]].concat()),
                )
            };
            all = all.iter().flat_map(longer).collect();
        }
        for variables in all {
            let frame = Frame {
                variables,
                ..Frame::default()
            };
            let value = evaluator.value(&axiom.term, &frame);
            assert_eq!(
                value,
                Some(Value::Bool(true)),
                "{} for {:?}",
                axiom.text,
                frame.variables
            );
        }
    }
}
