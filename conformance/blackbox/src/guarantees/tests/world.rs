//! The disks, timers and links that a node gets.

use super::*;
use crate::guarantees::action::{Action, Write};
use crate::guarantees::nodes::Nodes;
use crate::guarantees::offers::Setup;
use crate::guarantees::path::Path;
use crate::guarantees::payload::Payload;
use crate::guarantees::schema::PromisesInput;
use crate::guarantees::world::{SYNCS_MAX, World, ask_for_offers, records};
use crate::lines::Level;
use std::sync::Arc;

struct Cluster {
    world: World,
    nodes: Nodes,
}

/// Three replicas. Each answers `start` with the value of this Python expression, and records each other
/// input.
fn cluster(start: &str) -> Cluster {
    let program = answering(&format!(
        "{start} if event['type'] == 'start' else {{'records': [event, 0], 'stop_timers': ['heartbeat']}}"
    ));
    let mut nodes = Nodes::new(&program);
    let offers = ask_for_offers(&mut nodes, &Map::new()).unwrap();
    let mut world = World::new(Arc::new(Setup::plain(&offers, &[])));
    world.start(&mut nodes).unwrap();
    Cluster { world, nodes }
}

/// n0 sends the messages 1, 2 and 3 to n1.
fn with_links(links: &str) -> Cluster {
    cluster(&format!(
        "{{'offers': {{'links': '{links}'}}, \
           'messages': [{{'to': 1.0, 'message': {{'type': 'm', 'n': n}}}} \
                        for n in (1, 2, 3) if event['id'] == 0]}}"
    ))
}

fn payload(value: Value) -> Payload {
    Payload::new(&value.to_string(), &value)
}

fn deliver(number: u64, again: bool) -> Action {
    Action::Deliver {
        from: 0,
        to: 1,
        message: Arc::new(payload(json!({"n": number, "type": "m"}))),
        again,
    }
}

impl Cluster {
    fn take(&mut self, action: Action) {
        assert_eq!(self.world.closest_possible_step(&action).as_ref(), Some(&action));
        self.world.take(&mut self.nodes, &action).unwrap();
    }

    fn has(&self, action: Action) -> bool {
        self.world.message_index(&action).is_some()
    }

    fn last_record(&self, node: u8) -> Value {
        let answer = self.world.replica(node).answer().unwrap();
        answer.records[0].text.parse().unwrap()
    }
}

#[test]
fn links_do_what_the_node_allows() {
    for (links, overtaken, repeated, after_crash) in [
        ("ordered", false, false, false),
        ("unordered", true, false, true),
        ("duplicating", true, true, true),
    ] {
        let mut cluster = with_links(links);
        cluster.take(deliver(2, false));
        assert_eq!(cluster.last_record(1)["message"]["n"], 2);
        assert!(
            !cluster.has(deliver(2, false)) && cluster.has(deliver(3, false)),
            "{links}"
        );
        assert_eq!(cluster.has(deliver(1, false)), overtaken, "{links}");
        assert_eq!(cluster.has(deliver(2, true)), repeated, "{links}");
        cluster.take(Action::Crash { node: 2, keep: 0 });
        assert!(cluster.has(deliver(3, false)), "{links}");
        cluster.take(Action::Crash { node: 1, keep: 0 });
        assert_eq!(cluster.has(deliver(3, false)), after_crash, "{links}");
    }
}

#[test]
fn a_connection_delivers_a_prefix_and_both_ends_learn_of_its_loss() {
    let broken = |cluster: &Cluster| Vec::from_iter(cluster.world.broken_connections());
    let mut cluster = with_links("connections");
    assert!(!cluster.has(deliver(2, false)));
    cluster.world.network.remove(1);
    assert!(broken(&cluster).is_empty());
    cluster.take(deliver(1, false));
    for (node, peer) in [(1, 0), (0, 1)] {
        assert_eq!(broken(&cluster), [(node, peer)]);
        cluster.take(Action::Disconnect { node, peer });
        assert_eq!(cluster.last_record(node)["peer"], peer);
        assert!(!cluster.has(deliver(3, false)));
    }
    assert!(broken(&cluster).is_empty());
    cluster.take(Action::Crash { node: 0, keep: 0 });
    assert_eq!(broken(&cluster), [(1, 0), (2, 0)]);
    assert!(!cluster.has(deliver(1, false)));
    cluster.take(Action::Disconnect { node: 1, peer: 0 });
    assert!(cluster.has(deliver(1, false)));
}

#[test]
fn a_crash_keeps_the_synced_records_and_some_others() {
    let mut cluster = cluster("{'records': [event['records']]}");
    for _ in 0..3 {
        cluster.take(Action::Read { node: 0, key: None });
    }
    cluster.take(Action::Sync { node: 0, answers: 2 });
    assert_eq!(cluster.last_record(0)["count"], 3);
    cluster.take(Action::Crash { node: 0, keep: 1 });
    assert_eq!(cluster.last_record(0).as_array().unwrap().len(), 5);
    assert_eq!(records(&cluster.world.replica(0).disk).count(), 6);
    assert_eq!(cluster.world.replica(0).unsynced(), 1);
}

#[test]
fn each_incarnation_has_its_own_seed_except_in_an_old_finding() {
    let Cluster { world, mut nodes } = cluster("{'messages': [{'to': 0, 'message': event['seed']}]}");
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut seeds_of_n0 = |keys: &str| {
        let crashes = json!(vec![Action::Crash { node: 0, keep: 0 }; 2]);
        std::fs::write(&file, format!(r#"{{"format": 1, {keys}, "steps": {crashes}}}"#)).unwrap();
        // Saving a path again must not change its seeds.
        std::fs::write(&file, Path::read(file.path()).unwrap().to_text("")).unwrap();
        let replayed = Path::read(file.path())
            .unwrap()
            .replay(&mut nodes, &world.setup.offers, 0.0);
        let sent = replayed.world.network.iter().filter(|letter| letter.from == 0);
        Vec::from_iter(sent.map(|letter| letter.message.text.clone()))
    };
    // Saved findings depend on these numbers.
    let unique = ["1278501483", "735903258", "666379584"];
    assert_eq!(seeds_of_n0(r#""seed": 0"#), unique);
    assert_eq!(seeds_of_n0(r#""about": "by hand""#), unique);
    assert_eq!(
        seeds_of_n0(r#""about": "saved by 0.5.0", "seed": 0"#),
        [unique[0]; 3]
    );
}

#[test]
fn a_flush_syncs_on_but_gives_up_on_a_disk_that_is_never_quiet() {
    let Cluster { mut world, mut nodes } = cluster("{'records': [0]}");
    world.flush(&mut nodes, 0, &mut Vec::new()).unwrap();
    assert_eq!(world.replica(0).synced, SYNCS_MAX);
}

#[test]
fn the_schema_has_each_kind_of_input() {
    let mut cluster = cluster(
        "{'offers': {'links': 'connections', 'membership': True, 'actions': ['rest']}, \
          'records': [event], 'timer': 'election', 'messages': [{'to': 0, 'message': 7}]}",
    );
    for step in [
        json!({"type": "join", "node": 3}),
        json!({"type": "deliver", "from": 1, "to": 0, "message": 7}),
        json!({"type": "timeout", "node": 0, "timer": "election"}),
        json!({"type": "sync", "node": 0, "answers": 1}),
        json!({"type": "read", "node": 0}),
        json!({"type": "action", "node": 0, "name": "rest"}),
        json!({"type": "members", "node": 0, "members": [0, 1]}),
        json!({"type": "disconnect", "node": 0, "peer": 1}),
    ] {
        let action: Action = serde_json::from_value(step).unwrap();
        cluster.take(action.clone());
        let input = cluster.last_record(action.node());
        assert!(serde_json::from_value::<PromisesInput>(input).is_ok(), "{action}");
    }
}

#[test]
fn timers_run_until_they_fire_or_are_stopped() {
    let mut cluster = cluster("{'start_timers': ['heartbeat', 'election']}");
    let timers = |cluster: &Cluster, node| Vec::from_iter(cluster.world.replica(node).timers.keys().cloned());
    assert_eq!(timers(&cluster, 0), ["election", "heartbeat"]);
    cluster.take(Action::Read { node: 0, key: None });
    assert_eq!(timers(&cluster, 0), ["election"]);
    let timer = "election".to_owned();
    cluster.take(Action::Timeout { node: 0, timer });
    assert!(timers(&cluster, 0).is_empty());
}

#[test]
fn a_step_that_is_impossible_becomes_the_closest_one() {
    let mut cluster = with_links("unordered");
    let put = |ids: &[u16]| {
        let write = |id: &u16| Write {
            id: *id,
            key: "k".into(),
            level: Level::All,
        };
        let writes = ids.iter().map(write).collect();
        Action::Put { node: 0, writes }
    };
    cluster.take(put(&[2]));
    let sync = |node, answers| Action::Sync { node, answers };
    let crash = |keep| Action::Crash { node: 0, keep };
    let timer = "election".to_owned();
    let stranger = Action::Deliver {
        from: 0,
        to: 1,
        message: Arc::new(payload(json!({"type": "other", "n": 1}))),
        again: false,
    };
    for (step, closest) in [
        (deliver(7, true), Some(deliver(3, false))),
        (deliver(0, false), Some(deliver(1, false))),
        (stranger, None),
        (sync(0, 9), Some(sync(0, 1))),
        (sync(1, 1), None),
        (crash(9), Some(crash(1))),
        (put(&[2, 3, 3]), Some(put(&[3]))),
        (put(&[1]), None),
        (Action::Timeout { node: 0, timer }, None),
    ] {
        assert_eq!(cluster.world.closest_possible_step(&step), closest, "{step}");
    }
}

#[test]
fn a_random_id_does_not_decide_which_message_is_closest() {
    let mut cluster = cluster(
        "{'offers': {'deterministic': False, 'links': 'duplicating'}, \
          'messages': [{'to': 1, 'message': {'id': id, 'body': body}} \
                       for id, body in [(500, [1, 2]), (900, [1, 2]), (2, [1, 3]), (3, [2, 2, 2])]]}",
    );
    let step = |id: u64, body: Value, again| Action::Deliver {
        from: 0,
        to: 1,
        message: Arc::new(payload(json!({"id": id, "body": body}))),
        again,
    };
    cluster.take(step(500, json!([1, 2]), false));
    for (saved, closest) in [
        (step(1, json!([1, 2]), false), step(900, json!([1, 2]), false)),
        (step(1, json!([1, 2]), true), step(500, json!([1, 2]), true)),
        (step(1, json!([2, 2, 7]), true), step(3, json!([2, 2, 2]), false)),
    ] {
        assert_eq!(cluster.world.closest_possible_step(&saved), Some(closest));
    }
}

#[test]
fn a_payload_is_drawn_in_its_own_words() {
    for (text, label, words) in [
        (
            r#"{"z":"a \"b\"", "type":"vote","y":[1,""]}"#,
            "vote",
            r#"{z: a "b", type: vote, y: [1, ""]}"#,
        ),
        (r#"["accept",3]"#, "accept", "[accept, 3]"),
        (r#"{"Vote":{"term":1}}"#, "{Vote: {term: 1}}", "{Vote: {term: 1}}"),
        ("7", "7", "7"),
    ] {
        let caption = Payload::new(text, &text.parse().unwrap()).caption();
        assert_eq!([caption.label, caption.text], [label, words]);
    }
}
