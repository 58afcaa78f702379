//! The manifest and the script `roll`, without Kubernetes. `conformance/operators/run` has them on a real API server.

use katakv_core::NodeId;
use katakv_server::config::ConfigFile;
use std::process::Command;

const MANIFEST: &str = include_str!("../../../deploy/kubernetes.yaml");

fn object(kind: &str, name: &str) -> &'static str {
    let begin = format!("\nkind: {kind}\nmetadata:\n  name: {name}\n");
    let found = MANIFEST.split("\n---").find(|object| object.contains(&begin));
    found.unwrap_or_else(|| panic!("there is no {kind} {name}"))
}

#[track_caller]
fn assert_has(object: &str, texts: &[&str]) {
    let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
    for text in texts {
        assert!(words(object).contains(&words(text)), "no `{text}` in {object}");
    }
}

#[test]
fn at_most_one_node_is_away_and_no_two_share_a_machine() {
    let nodes = "matchLabels: {app: katakv, tier: node}";
    assert_has(
        object("PodDisruptionBudget", "katakv"),
        &["maxUnavailable: 1 selector:", nodes],
    );
    let apart = format!(
        "requiredDuringSchedulingIgnoredDuringExecution: - topologyKey: kubernetes.io/hostname labelSelector: {nodes}"
    );
    let set = object("StatefulSet", "katakv");
    assert_has(
        set,
        &[
            "updateStrategy: {type: OnDelete}",
            &format!("podAntiAffinity: {apart}"),
        ],
    );
    // No node is ready before it has found the others.
    assert_has(set, &["podManagementPolicy: Parallel"]);
    assert_has(object("Service", "katakv"), &["publishNotReadyAddresses: true"]);
}

#[test]
fn at_most_one_router_is_away_and_they_are_spread_over_the_machines() {
    let routers = "matchLabels: {app: katakv, tier: router}";
    let budget = format!("maxUnavailable: 1 selector: {routers}");
    assert_has(object("PodDisruptionBudget", "katakv-router"), &[&budget]);
    let spread = "topologySpreadConstraints: - maxSkew: 1 topologyKey: kubernetes.io/hostname";
    assert_has(
        object("Deployment", "katakv-router"),
        &[spread, &format!("labelSelector: {routers}")],
    );
}

#[test]
fn services_and_probes_have_the_ports_of_the_configuration() {
    let (_, text) = object("ConfigMap", "katakv")
        .split_once("cluster.toml: |")
        .unwrap();
    let file: ConfigFile = text.parse().unwrap();
    let node = file.server(NodeId(0), "data".into());
    let (set, routers) = (
        object("StatefulSet", "katakv"),
        object("Deployment", "katakv-router"),
    );
    let (router, for_clients) = (&file.router, Some("katakv-router"));
    for (pods, name, address, service) in [
        (set, "katakv", node.listen.first(), Some("katakv")),
        (set, "http", node.http.as_ref(), None),
        (routers, "katakv", router.listen.first(), for_clients),
        (routers, "redis", router.redis.as_ref(), for_clients),
        (routers, "http", router.http.as_ref(), None),
    ] {
        let address = address.unwrap().to_string();
        let port = address.strip_prefix("0.0.0.0:").unwrap();
        assert_has(pods, &[&format!("{{name: {name}, containerPort: {port}}}")]);
        if let Some(service) = service {
            assert_has(
                object("Service", service),
                &[&format!("{{name: {name}, port: {port}}}")],
            );
        }
    }
    // A node that is only not ready must not be restarted.
    let probe = |kind, path| format!("{kind}Probe: httpGet: {{path: {path}, port: http, scheme: HTTPS}}");
    assert_has(set, &[&probe("startup", "/livez")]);
    let image = format!("/katakv:{}", env!("CARGO_PKG_VERSION"));
    for pods in [set, routers] {
        assert_has(
            pods,
            &[
                &probe("liveness", "/livez"),
                &probe("readiness", "/readyz"),
                &image,
            ],
        );
    }
}

#[test]
fn a_pod_waits_for_stopz_and_still_has_time_to_stop() {
    let hook = r#"preStop: httpGet: {path: "/stopz?wait=60", port: http, scheme: HTTPS}"#;
    assert_has(
        object("StatefulSet", "katakv"),
        &[hook, "terminationGracePeriodSeconds: 90"],
    );
}

#[test]
fn each_id_up_to_six_gets_its_own_key() {
    for id in 0..=6 {
        let optional = if id < 3 { "" } else { "optional: true," };
        let item = |file| format!("{{key: {file}, path: katakv-{id}/{file}}}");
        let secret = |items: String| format!("{{name: katakv-node{id}, {optional} items: [{items}]}}");
        let public = ["ca.pem", "cert.pem", "tokens"].map(item).join(", ");
        assert_has(
            object("StatefulSet", "katakv"),
            &[&secret(item("key.pem")), &secret(public)],
        );
    }
}

/// A script that runs `deploy/roll` with fakes of `kubectl` and `sleep`. The fake `sleep` exits with code 99
/// after `$ROUNDS` rounds.
const STAND_INS: &str = r#"
    sleep() { (( --ROUNDS > 0 )) || exit 99; }
    unset KUBERNETES_SERVICE_HOST
    command() {
        [ "$2" = --request-timeout=15s ] || return 1
        set -- "$1" "${@:3}"
        case "$*" in
            "kubectl --namespace storage get statefulset/"*) echo "storage 3 2 $OBSERVED new" ;;
            "kubectl --namespace storage get pods "*) echo "$PODS" ;;
            "kubectl --namespace storage get --raw /api/v1/namespaces/storage/pods/https:"*:7201/proxy/stopz*)
                [ -z "$STOPZ" ] || { echo "Error from server ($STOPZ)" >&2; return 1; } ;;
            *:7201/proxy/metrics*) printf '%s 1\n' ${GAUGES:-} ;;
            "kubectl --namespace storage delete pod "*) echo "deleted $6" >&3 ;;
            "kubectl --namespace storage create --raw /api/v1/namespaces/storage/pods/"*/eviction*)
                [ -z "$REFUSAL" ] || { echo "$REFUSAL" >&2; return 1; }
                echo "evicted $(cut -d/ -f7 <<< "$6") $(grep -o 'uid-[0-9]')" >&3 ;;
            *) return 1 ;;
        esac
    }
    source deploy/roll --namespace storage 3>&1 >/dev/null
"#;

/// Runs `deploy/roll` for one round, and returns what it did to the pods and its exit code. `pods` gives each
/// pod's revision and state, as in `old sick, new ready`. `settings` override the variables of [`STAND_INS`].
fn roll(pods: &str, settings: &[(&str, &str)]) -> (String, i32) {
    let row = |(number, pod): (usize, &str)| {
        let (revision, state) = pod.split_once(' ').unwrap();
        let (ready, rest) = match state {
            "ready" => ("True", "<none> Running true"),
            "sick" => ("False", "<none> Running true"),
            "crashing" => ("False", "<none> Running false"),
            "pending" => ("<none>", "<none> Pending <none>"),
            "ending" => ("True", "12:00 Running true"),
            other => panic!("{other}"),
        };
        format!("{ready} katakv-{number} uid-{number} {revision} {rest}")
    };
    let pods = Vec::from_iter(pods.split(", ").enumerate().map(row)).join("\n");
    let variables = [
        ("PODS", &*pods),
        ("OBSERVED", "2"),
        ("REFUSAL", ""),
        ("STOPZ", ""),
        ("ROUNDS", "1"),
    ];
    let output = Command::new("bash")
        .args(["-c", STAND_INS])
        .envs(variables)
        .envs(settings.iter().copied())
        .output()
        .unwrap();
    let done = String::from_utf8(output.stdout).unwrap();
    (done.trim().to_owned(), output.status.code().unwrap())
}

#[test]
fn roll_takes_no_node_away_that_the_others_need() {
    for (pods, done) in [
        ("new ready, old ready, old ready", "evicted katakv-1 uid-1"),
        ("old ready, old ready, old sick", "evicted katakv-2 uid-2"),
        ("new ready, new ready, old ending", ""),
        ("new ready, new ready, new sick", ""),
        ("new ready, new ready, new ending", ""),
        ("new ready, new ready", ""),
        // With several that are not ready, the budget would allow nothing.
        ("old sick, old sick, old sick", "deleted katakv-2"),
        ("new sick, old sick, old ready", "deleted katakv-1"),
        ("old crashing, old sick, old sick", "deleted katakv-0"),
        ("old pending, old sick, old ready", "deleted katakv-0"),
        // A sick node still votes, so only the budget may let it go.
        ("new crashing, old sick, old ready", "evicted katakv-1 uid-1"),
        ("old ending, old sick, old sick", "evicted katakv-1 uid-1"),
        ("old sick, old sick", "evicted katakv-0 uid-0"),
    ] {
        assert_eq!(roll(pods, &[]), (done.to_owned(), 99), "{pods}");
    }
    let (all_new, one_old) = (
        "new ready, new ready, new ready",
        "new ready, new ready, old ready",
    );
    for (pods, observed, refusal, code) in [
        (all_new, "2", "", 0),
        (all_new, "1", "", 99),
        (one_old, "1", "", 99),
        (one_old, "2", "Error from server (TooManyRequests)", 99),
        (one_old, "2", "context deadline exceeded", 99),
        (one_old, "2", "Error from server (Forbidden)", 1),
    ] {
        assert_eq!(
            roll(pods, &[("OBSERVED", observed), ("REFUSAL", refusal)]),
            (String::new(), code),
            "{pods} {refusal}"
        );
    }
}

#[test]
fn roll_asks_stopz_of_each_pod_that_runs() {
    let (needed, evicted) = ("ServiceUnavailable", "evicted katakv-2 uid-2");
    for (pods, stopz, rounds, done, code) in [
        ("new ready, new ready, old ready", needed, "62", "", 99),
        ("new ready, new ready, old ready", "NotFound", "1", evicted, 99),
        ("new ready, new ready, old ready", "Forbidden", "1", "", 1),
        ("new ready, new ready, old crashing", needed, "1", evicted, 99),
        ("new ready, new ready, old pending", needed, "1", evicted, 99),
    ] {
        let found = roll(pods, &[("STOPZ", stopz), ("ROUNDS", rounds)]);
        assert_eq!(found, (done.to_owned(), code), "{pods}: {stopz}");
    }
    // After enough rounds, an unready pod is deleted although `/stopz` refuses, unless it is a healthy
    // leader.
    for (gauges, done) in [
        ("", "deleted katakv-1"),
        ("katakv_serving katakv_sick", "deleted katakv-1"),
        ("katakv_serving", ""),
    ] {
        let settings = [("STOPZ", needed), ("ROUNDS", "61"), ("GAUGES", gauges)];
        assert_eq!(
            roll("old sick, old sick, old ready", &settings).0,
            done,
            "{gauges}"
        );
    }
}
