//! The versions in a cluster, its sick nodes, and what an upgrade waits for: as text, and as JSON.

use katakv_policy::health::HealthFault;
use katakv_wire::wire::greeting::Greeting;
use katakv_wire::wire::{ClusterVersions, NodeVersions, UpgradeStep};
use serde_json::{Value, json};
use std::fmt::Write;
use tabular::{Table, row};

pub(crate) fn table(versions: &ClusterVersions) -> String {
    let mut table =
        Table::new("{:<}  {:>}  {:>}  {:<}").with_row(row!("versions", "program", "speaks", "uses"));
    let nodes = versions.nodes.iter().flatten();
    let nodes = nodes.map(|of| (of.node.to_string(), of.program, of.state.active.to_string()));
    let router = versions
        .router
        .map(|program| ("router".to_owned(), program, String::new()));
    for (process, Greeting { speaks, release }, uses) in nodes.chain(router) {
        table.add_row(row!(process, release, speaks, uses));
    }
    let mut text = table.to_string();
    let sick = versions.nodes.iter().flatten();
    for (node, fault) in sick.filter_map(|of| Some((of.node, of.health_fault?))) {
        let _ = writeln!(
            text,
            "\nsick: {node} leads only what no other node can, because {fault}"
        );
    }
    if let Some(waits_for) = describe_pending_upgrade(versions) {
        let _ = writeln!(text, "\nupgrade: {waits_for}");
    }
    text
}

fn describe_pending_upgrade(versions: &ClusterVersions) -> Option<String> {
    let (version, whom) = match versions.next_step()? {
        UpgradeStep::Nodes(version, nodes) => (version, versions.describe(&nodes)),
        UpgradeStep::Operator(version) => (version, "`katakv upgrade finish`".to_owned()),
        _ => return None,
    };
    let promised = versions
        .nodes
        .iter()
        .flatten()
        .filter(|of| of.state.promised == version);
    let promised: Vec<String> = promised.map(|of| of.node.to_string()).collect();
    let way_back = match promised.is_empty() {
        true => "A node can still go back to a program that has run on its directory since the last finished upgrade".to_owned(),
        false => format!("These cannot go back any more: {}", promised.join(", ")),
    };
    Some(format!("version {version} waits for {whom}. {way_back}"))
}

/// Adds the `versions` to the JSON of a status. Unknown values are `null`.
pub(super) fn add_json(status: &mut Value, versions: Option<&ClusterVersions>) {
    let program = |Greeting { speaks, release }| json!({ "program": release.to_string(), "oldest": speaks.oldest, "newest": speaks.newest });
    let of_node = |of: &NodeVersions| {
        let mut json = program(of.program);
        json["promised"] = json!(of.state.promised);
        json["active"] = json!(of.state.active);
        json
    };
    for (place, node) in status["nodes"].as_array_mut().into_iter().flatten().enumerate() {
        let known = versions.and_then(|versions| versions.nodes.get(place)?.as_ref().ok());
        node["ailment"] = known.and_then(|of| of.health_fault).map(HealthFault::name).into();
        node["version"] = known.map(of_node).into();
    }
    status["router_version"] = versions.and_then(|versions| versions.router).map(program).into();
    let step = versions.and_then(ClusterVersions::next_step).and_then(|step| {
        let (version, waits_for) = match step {
            UpgradeStep::Done(version) => (version, Vec::new()),
            UpgradeStep::Nodes(version, nodes) => (version, nodes.iter().map(ToString::to_string).collect()),
            UpgradeStep::Operator(version) => (version, vec!["operator".to_owned()]),
            _ => return None,
        };
        Some(json!({ "version": version, "waits_for": waits_for }))
    });
    status["upgrade"] = step.into();
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::NodeId;
    use katakv_policy::upgrade::UpgradeState;
    use katakv_wire::wire::ClusterId;
    use katakv_wire::wire::greeting::{FIRST, SPOKEN};

    #[test]
    fn it_names_who_is_sick_who_is_waited_for_and_who_cannot_go_back() {
        let node = |id, state, fault| {
            Ok(NodeVersions::own(
                ClusterId(1),
                NodeId(id),
                state,
                fault,
                Default::default(),
            ))
        };
        let (first, newest) = (UpgradeState::at(FIRST), SPOKEN.newest);
        let nodes = vec![
            Err("away".into()),
            node(1, first.promise(newest), None),
            node(2, first, Some(HealthFault::LogHangs)),
        ];
        for (removed, whom, name) in [
            (None, "waits for n0", "n0"),
            (Some(NodeId(0)), "upgrade finish", "operator"),
        ] {
            let versions = ClusterVersions::of(nodes.clone(), Vec::from_iter(removed));
            let (text, mut status) = (table(&versions), json!({"nodes": [{}, {}, {}]}));
            for part in ["sick: n2", whom, "cannot go back any more: n1"] {
                assert!(text.contains(part), "{text}");
            }
            add_json(&mut status, Some(&versions));
            assert_eq!(status["upgrade"]["waits_for"], json!([name]));
            assert_eq!(status["nodes"][2]["ailment"], "log_hangs");
            let version = &status["nodes"][1]["version"];
            assert_eq!([&version["promised"], &version["active"]], [newest.0, FIRST.0]);
        }
    }
}
