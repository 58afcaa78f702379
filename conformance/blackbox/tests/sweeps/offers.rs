//! The search finds the mistakes that go with each offer.

use crate::support::*;
use katakv_blackbox::Program;
use katakv_blackbox::guarantees::{Guarantee, Plan};
use serde_json::Value;

/// The finding, which a replay of its file has to repeat.
#[track_caller]
pub(super) fn finding(program: &Program, plan: &Plan) -> Value {
    let dir = tempfile::tempdir().unwrap();
    let (text, mut json) = plan.search(program).unwrap().tell(dir.path());
    assert!(json["finding"]["reproducible"] == true, "{text}");
    let (again, replayed) = told(&plan.replay(program, &dir.path().join("finding.json")).unwrap());
    assert_eq!(
        replayed["finding"]["summary"], json["finding"]["summary"],
        "{again}"
    );
    json["finding"].take()
}

#[test]
fn a_node_that_needs_every_replica_or_link_lacks_progress_unless_it_says_so() {
    // A write is acknowledged when it has gone around the ring. The node has no disk and no timer.
    let ring = |tolerates: &str| {
        answering(&format!(
            "(event['type'] == 'start' and setattr(sys, 'id', event['id'])) or {{\
               'offers': {{'levels': ['quorum'], 'reads': 'none', 'tolerates': {tolerates}}}, \
               'messages': [{{'to': (sys.id + 1) % 3, 'message': [id, hops + 1]}} for id, hops in \
                            [[it['id'], 0] for it in event.get('requests', [])] \
                            + [event.get('message', [0, 3])] \
                            if hops < 3], \
               'replies': [{{'id': id, 'type': 'written', 'at': {{'epoch': 1, 'index': id}}}} \
                           for id, hops in [event.get('message', [0, 0])] if hops == 3]}}"
        ))
    };
    let plan = Plan {
        without: vec![Guarantee::Durability],
        ..plan(0, 4000)
    };
    for fault in ["away", "cut"] {
        let finding = finding(&ring(&format!("['{fault}']")), &plan);
        assert!(
            finding["kind"] == "progress" && finding["steps"] == 0,
            "{finding}"
        );
        assert!(!finding["path"]["lasting"][fault].is_null(), "{finding}");
    }
    let (text, json) = told(&Plan { steps: 1500, ..plan }.search(&ring("[]")).unwrap());
    assert_eq!(json["result"], "nothing found", "{text}");
    assert!(
        text.contains("progress with a replica away, progress with a link cut"),
        "{text}"
    );
}

/// The node numbers its messages, and exits at a gap. Only `disconnected` lets it count from 0 again.
#[test]
fn a_node_may_rely_on_being_told_of_each_lost_connection() {
    let counts = "        if event['type'] == 'start':
            self.sent, self.got = [0] * 3, [0] * 3
        if event['type'] == 'disconnected':
            self.sent[event['peer']] = self.got[event['peer']] = 0
            self.send(event['peer'], 'hello')
        if event['type'] == 'message':
            assert event['message']['number'] == self.got[event['from']]
            self.got[event['from']] += 1
        for it in self.output['messages']:
            it['message']['number'] = self.sent[it['to']]
            self.sent[it['to']] += 1
        return self.output\n";
    let edits = [["        return self.output\n", counts]];
    assert_nothing_found(&offering("{'links': 'connections'}", &edits), 4000);
    let untold = offering("{'links': 'ordered'}", &edits);
    assert_eq!(finding(&untold, &plan(0, 4000))["kind"], "exits");
}

/// `node.py` with linearizable reads. A leader answers a get if a follower confirms it and `is_recent` holds.
fn confirming_reads(is_recent: &str, further_edits: &[[&str; 2]]) -> Program {
    let answers = format!(
        "self.followers[sender].silence = 0
                for get in [get for get in self.gets if {is_recent}]:
                    if self.applied >= max(self.barrier, self.commit):
                        self.gets.remove(get)
                        self.on_get(get['id'], get['key'], EntryId(0, 0))"
    );
    let asks = "self.gets += [request] * (self.role is Role.LEADER)
                if self.role is Role.LEADER and request is requests[-1]:
                    for peer in self.peers:
                        self.send(peer, 'confirm', last=request['id'])";
    let edits = [
        [
            "        self.barrier = 0\n",
            "        self.barrier = 0\n        self.gets = []\n",
        ],
        [
            r#"self.on_get(request["id"], request["key"], EntryId.parse(request["seen"]))"#,
            asks,
        ],
        [
            r#"self.send(sender, "confirmed")"#,
            "self.send(sender, 'confirmed', last=message.get('last', 0))",
        ],
        ["self.followers[sender].silence = 0", &answers],
    ];
    offering("{'reads': 'linearizable'}", &[&edits, further_edits].concat())
}

#[test]
fn a_deposed_leader_must_not_take_old_replies_for_a_confirmation() {
    let (text, _) = assert_nothing_found(&confirming_reads("get['id'] <= message['last']", &[]), 2000);
    assert!(text.contains("linearizable  nothing found"), "{text}");
    assert_eq!(
        finding(&confirming_reads("True", &[]), &plan(0, 2000))["kind"],
        "linearizable"
    );
}

#[test]
fn a_deposed_leader_must_not_take_a_refusal_for_a_confirmation() {
    // The leader serves only its oldest get, and then steps down.
    let higher_epoch = r#"if message["epoch"] > self.epoch:"#;
    let serves = format!(
        "{higher_epoch}
            if self.role is Role.LEADER and self.applied >= self.barrier and message['type'] == 'refused':
                for get in self.gets[:1]:
                    self.on_get(get['id'], get['key'], EntryId(0, 0))"
    );
    let lower_epoch = r#"if message["epoch"] < self.epoch:"#;
    let refuses = format!(
        "{lower_epoch}
            if message['type'] == 'confirm':
                return self.send(sender, 'refused')"
    );
    let program = confirming_reads(
        "get['id'] <= message['last']",
        &[[higher_epoch, &serves], [lower_epoch, &refuses]],
    );
    assert_eq!(finding(&program, &plan(0, 3000))["kind"], "linearizable");
}

#[test]
fn the_search_takes_the_actions_that_a_node_names() {
    // A duel finds the first mistake, and only a walk the second one.
    for (mistake, kind) in [
        ("self.vote = None", "one-leader"),
        ("assert not self.pending", "exits"),
    ] {
        let acts = format!(
            "case 'action' if event['name'] == 'compact':
                {mistake}
            case 'synced':"
        );
        let program = offering(
            "{'actions': ['rest', 'compact']}",
            &[[r#"case "synced":"#, &acts]],
        );
        let finding = finding(&program, &plan(0, 3000));
        let steps = finding["path"]["steps"].as_array().unwrap();
        let named = Vec::from_iter(steps.iter().filter(|step| step["type"] == "action"));
        assert_eq!(finding["kind"], kind);
        assert!(named.len() == 1 && named[0]["name"] == "compact", "{finding}");
    }
}

/// The steps suffice for the scripts, and for hardly any walk.
#[test]
fn a_forgotten_vote_is_found_in_a_node_that_never_says_who_leads() {
    for forgets in [
        [r#"record["epoch"], record["vote"]"#, r#"record["epoch"], None"#],
        [
            "self.leader = leader\n",
            "self.leader, self.vote = leader, None\n",
        ],
    ] {
        let program = example(&[forgets, [r#"self.output["leads"]"#, "_"]]);
        let (text, json) = told(&plan(0, 100).search(&program).unwrap());
        assert!(
            json["finding"]["reproducible"] == true && json["walks"] == 0,
            "{text}"
        );
    }
}
