"""`promtool` evaluates the alerting rules and the dashboard, on the metrics of real processes and on outages made from those."""

import json
import math
import ssl
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import KATAKV, ROOT
from katakv_checks.cluster import NODES, ROUTER, Cluster, run, until
from kubelet import OPENER

EXPIRY = "katakv_certificate_expiry_timestamp_seconds"
DAY_SECONDS = 24 * 60 * 60
#: The values of one target, by series.
Scrape = dict[str, float]
#: What a scrape of a target yields during an outage. A target that service discovery has dropped yields nothing.
Change = Callable[[Scrape], Scrape]


def scrape(url: str) -> Scrape:
    lines = OPENER.open(f"{url}/metrics", timeout=60).read().decode().splitlines()
    samples = (line.rsplit(" ", 1) for line in lines if not line.startswith("#") and "_bucket{" not in line)
    return {"up": 1} | {series: float(value) for series, value in samples}


@pytest.fixture(scope="module")
def healthy(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Scrape]:
    """A scrape of each process, in which n0 leads every partition."""
    with Cluster(tmp_path_factory.mktemp("monitoring"), KATAKV, "disk.reserve_bytes = 0\n") as cluster:
        for node in NODES:
            cluster.start(node)
        cluster.start(ROUTER, "--http", cluster.address(7200 + ROUTER))
        cluster.settle()
        urls = {name: f"http://{cluster.address(7200 + process)}" for process, name in enumerate(["n0", "n1", "n2", "router"])}
        scrapes = {name: scrape(url) for name, url in urls.items()}
    scrapes["n0"] = setting(serving=1, voter=1, failure_tolerance=1)(scrapes["n0"])
    for name in ("n1", "n2"):
        scrapes[name] = setting(serving=0, voter=1, failure_tolerance=1)(scrapes[name])
    return scrapes


def setting(**values: float) -> Change:
    """Sets all series of these metrics. A metric that the process does not have stays missing."""
    return lambda old: {series: values.get(series.partition("{")[0].removeprefix("katakv_"), value) for series, value in old.items()}


def down(_: Scrape) -> Scrape:
    return {"up": 0}


def absent(_: Scrape) -> Scrape:
    return {}


def everywhere(change: Change) -> dict[str, Change]:
    return dict.fromkeys(["n0", "n1", "n2"], change)


def expiring(days: int) -> Change:
    return setting(certificate_expiry_timestamp_seconds=days * DAY_SECONDS)


NEEDED = setting(failure_tolerance=0)
LEADERLESS = ["NoLeader", "NoFailureTolerance"]
PANELS = ["Partitions without a leader", "Replicas that do not count", "Failure tolerance"]
#: The changes, the alerts that fire when they have lasted, and the values of the `PANELS`.
OUTAGES: dict[str, tuple[dict[str, Change], list[str], list[int]]] = {
    "none": ({}, [], [0, 0, 1]),
    "a deposed leader has yet to notice": ({"n1": setting(serving=1)}, [], [0, 0, 1]),
    "a node is rebuilt": (everywhere(NEEDED) | {"n2": setting(voter=0, failure_tolerance=0)}, ["NoFailureTolerance"], [0, 10, 0]),
    "a node is down": (everywhere(NEEDED) | {"n2": down}, ["NoFailureTolerance", "TargetDown"], [0, 10, 0]),
    "a node is absent": (everywhere(NEEDED) | {"n2": absent}, ["NoFailureTolerance"], [0, 10, 0]),
    "two nodes are down": (everywhere(down) | {"n2": NEEDED}, [*LEADERLESS, "TargetDown"], [10, 20, 0]),
    "all nodes are down": (everywhere(down), [*LEADERLESS, "TargetDown"], [10, 30, 0]),
    "all nodes are absent": (everywhere(absent), [*LEADERLESS, "TargetsAbsent"], [10, 30, 0]),
    "the router is down": ({"router": down}, ["TargetDown"], [0, 0, 1]),
    "the router is absent": ({"router": absent}, ["TargetsAbsent"], [0, 0, 1]),
    "damage": ({"n1": setting(scrub_damaged_files=2)}, ["DamagedFiles"], [0, 0, 1]),
    "a node's certificate ends": ({"n1": expiring(13)}, ["CertificateExpires"], [0, 0, 1]),
    "a router's certificate ends": ({"router": expiring(13)}, ["CertificateExpires"], [0, 0, 1]),
    "a certificate ends later": ({"n1": expiring(15)}, [], [0, 0, 1]),
}


def history(healthy: dict[str, Scrape], changes: dict[str, Change], minutes: int) -> list[dict[str, str]]:
    """Series for promtool, with a sample each minute. The changes begin after the first one, and last for `minutes`."""
    all_series = []
    for target, before in healthy.items():
        during = changes.get(target, dict)(before)
        labels = f'job="katakv-{"router" if target == "router" else "node"}",instance="{target}"'
        for series, value in before.items():
            name, _, own = series.rstrip("}").partition("{")
            samples = [value, *[during.get(series, "stale")] * minutes, *[value] * 20]
            all_series.append({"series": f"{name}{{{labels},{own}}}", "values": " ".join(map(str, samples))})
    return all_series


def expect(expression: str, minute: int, samples: dict[str, int]) -> dict[str, object]:
    expected = [{"labels": labels, "value": value} for labels, value in samples.items()]
    return {"expr": expression, "eval_time": f"{minute}m", "exp_samples": expected}


def expect_alerts(minute: int, names: list[str]) -> dict[str, object]:
    """These alerts, and no others, have fired so far."""
    fired = 'group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
    return expect(fired, minute, {f'{{alertname="Katakv{name}"}}': 1 for name in names})


def evaluate(folder: Path, series: list[dict[str, str]], expectations: list[dict[str, object]]) -> None:
    test = {"interval": "1m", "input_series": series, "promql_expr_test": expectations}
    (folder / "test.json").write_text(json.dumps({"rule_files": [str(ROOT / "impl/deploy/alerts.yaml")], "tests": [test]}))
    run("promtool", "test", "rules", folder / "test.json")


@pytest.mark.parametrize("outage", OUTAGES)
def test_the_alerts_and_the_dashboard_show_an_outage(healthy: dict[str, Scrape], tmp_path: Path, outage: str) -> None:
    changes, alerts, values = OUTAGES[outage]
    panels = json.loads((ROOT / "impl/deploy/grafana.json").read_text())["panels"]
    queries = {panel["title"]: panel["targets"][0]["expr"] for panel in panels}
    shown = [expect(queries[title], 12, {"{}": value}) for title, value in zip(PANELS, values, strict=True)]
    evaluate(tmp_path, history(healthy, changes, minutes=12), [*shown, expect_alerts(12, alerts)])


def test_a_restart_of_the_leader_raises_no_alert(healthy: dict[str, Scrape], tmp_path: Path) -> None:
    evaluate(tmp_path, history(healthy, everywhere(NEEDED) | {"n0": down}, minutes=1), [expect_alerts(15, [])])


def test_a_cluster_that_was_never_scraped_raises_alerts(tmp_path: Path) -> None:
    evaluate(tmp_path, [], [expect_alerts(12, [*LEADERLESS, "TargetsAbsent"])])


def test_nodes_and_routers_say_when_the_certificate_that_they_show_ends(healthy: dict[str, Scrape], tmp_path: Path) -> None:
    def shows_its_end(process: int, name: str) -> bool:
        line = run("openssl", "x509", "-noout", "-enddate", "-in", credentials / name / "cert.pem").stdout
        end = ssl.cert_time_to_seconds(line.strip().removeprefix("notAfter="))
        return scrape(f"https://{cluster.address(7200 + process)}")[EXPIRY] == end

    assert [target[EXPIRY] for target in healthy.values()] == [math.inf] * 4
    credentials = tmp_path / "credentials"
    run(KATAKV, "certs", credentials, "--days", 10)
    with Cluster(tmp_path, KATAKV, "disk.reserve_bytes = 0\n") as cluster:
        cluster.start(0, "--credentials", credentials / "node0")
        cluster.start(ROUTER, "--credentials", credentials / "router", "--http", cluster.address(7200 + ROUTER))
        assert shows_its_end(ROUTER, "router")
        run(KATAKV, "certs", credentials, "--renew")
        until("both show the new end", lambda: shows_its_end(ROUTER, "router") and shows_its_end(0, "node0"))
