"""Times each operation through each interface, beside an earlier release and another store. It checks nothing.

Usage: run -m katakv_checks.speed KATAKV EARLIER [--rounds N] [--only TEXT]

KATAKV is a release build with the feature `against`, and EARLIER a release build to compare it with. The runs of a row
are interleaved. It needs redis-server, redis-benchmark, redis-cli and etcd. See specs/running/performance.md.
"""

import argparse
import csv
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from katakv_checks.cluster import NODES, ROUTER, Cluster, check, run, until

PORTS = {"router's port": 7300, "node's port": 7301}
REDIS_PORT = 7302
SECONDS = 2
#: So many keys exist at the start, named as redis-benchmark names them.
KEYS = 100_000
VALUE = "v" * 256
KEY = "key:__rand_int__"
LIMITER = "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 600) end return n"
PIPELINES = ["-c", "4", "-P", "64"]
LARGE = ["-r", "700", "-c", "8"]
RELAXED = 'redis.split_pipelines = true\nredis.reads = "session"\n'
#: The options of redis-benchmark, by the settings that they need. The deletes come last, because they empty the store.
PORT_LOADS = {
    "": {
        "`GET`, 1 client": ["-c", "1", "get", KEY],
        "`GET`, 50 clients": ["get", KEY],
        "`GET`, pipelines": [*PIPELINES, "get", KEY],
        "`MGET` of 100 keys, 8 clients": ["-c", "8", "mget", *[KEY] * 100],
        "`KEYS` that finds 1,000 of all keys": ["-c", "1", "keys", "key:000000042*"],
        "`SET`, 50 clients": ["set", KEY, VALUE],
        "`SET` with a TTL, 50 clients": ["set", KEY, VALUE, "ex", "3600"],
        "`SET`, pipelines": [*PIPELINES, "set", KEY, VALUE],
        "`MSET` of 10 keys, 50 clients": ["-r", "3000", "mset", *["{tag}" + KEY, VALUE] * 10],
        "`INCR` of one key, pipelines": [*PIPELINES, "incr", "counter"],
        "a script on one key, 32 clients": ["-c", "32", "eval", LIMITER, "1", "limited"],
        "`SET` of 20 kB, 8 clients": [*LARGE, "set", "large" + KEY, "v" * 20_000],
        "`GET` of 20 kB, 8 clients": [*LARGE, "get", "large" + KEY],
        "`DEL`, 50 clients": ["del", KEY],
    },
    RELAXED: {
        "session `GET`, pipelines": [*PIPELINES, "get", KEY],
        "`SET`, split pipelines": [*PIPELINES, "set", KEY, VALUE],
    },
}
FEW_KEYS = ["--keys", "3000"]
LINEARIZABLE = [*FEW_KEYS, "--reads", "100", "--read", "linearizable"]
#: The options of `katakv bench`, which has 64 clients and values of 256 bytes.
CLIENT_LOADS = {
    "put": [],
    "put, 1 client": ["--clients", "1"],
    "put of 20 kB": [*FEW_KEYS, "--value-bytes", "20000"],
    "linearizable get": LINEARIZABLE,
    "linearizable get, shared connections": [*LINEARIZABLE, "--shared"],
    "linearizable get of 17 bytes, 1 client": [*LINEARIZABLE, "--value-bytes", "17", "--clients", "1"],
    "session get": [*FEW_KEYS, "--reads", "100"],
}
#: The `bench` of 0.9.0 lacks these options, so this release's client also drives the earlier release's nodes.
NEW_CLIENT_LOADS = {
    "stale get": [*FEW_KEYS, "--reads", "100", "--read", "stale"],
    "scan of 100 keys": [*FEW_KEYS, "--reads", "100", "--read", "scan"],
    "put with a TTL": ["--write", "ttl"],
    "transaction of two puts": ["--write", "transaction"],
    "delete": ["--write", "delete"],
}

#: Runs a load once, and returns its operations per second.
Run = Callable[[], float]


@dataclass
class Table:
    """Prints the rows whose load has the text `only`."""

    rounds: int
    only: str

    def wants(self, load: str) -> bool:
        return self.only in load

    def row(self, load: str, interface: str, rounds: list[list[float]], other: str) -> None:
        """Each round has the rates of this release, of the earlier one and of the `other` store."""

        def ratio(place: int) -> str:
            ratios = sorted(rates[0] / rates[place] for rates in rounds)
            return f"{statistics.median(ratios):.2f} ({ratios[0]:.2f} - {ratios[-1]:.2f})"

        rate = statistics.median(rates[0] for rates in rounds)
        print(f"| {load} | {interface} | {rate:,.0f} | {ratio(1)} | {other} | {ratio(2)} |", flush=True)

    def interleave(self, runs: list[Run]) -> list[list[float]]:
        return [[once() for once in runs] for _ in range(self.rounds)]


@dataclass
class Stores:
    """A cluster of each release, and the options with which Redis's programs reach one Redis that syncs its log."""

    clusters: list[Cluster]
    redis: list[object]
    #: The same keys as JSON Lines, and as commands of Redis.
    lines: Path
    commands: str


def start_evenly(cluster: Cluster) -> None:
    """Starts the nodes and the router, and spreads the leaders."""
    for node in NODES:
        cluster.start(node, *(["--redis", cluster.address(PORTS["node's port"])] if node == 0 else []))
    cluster.start(ROUTER, "--redis", cluster.address(PORTS["router's port"]))
    cluster.settle()
    cluster.place_leaders()


@contextmanager
def filled_stores(programs: list[Path], settings: str) -> Iterator[Stores]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        keys = [f"key:{number:012}" for number in range(KEYS)]
        lines = folder / "keys.jsonl"
        lines.write_text("".join(json.dumps({"key": key, "value": VALUE}) + "\n" for key in keys))
        clusters = [stack.enter_context(Cluster(folder / str(n), it, settings)) for n, it in enumerate(programs)]
        for cluster in clusters:
            start_evenly(cluster)
            cluster.ask("import", lines)
        host = clusters[0].host
        options = ["--appendonly", "yes", "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", "0"]
        command = ["redis-server", "--bind", host, "--port", str(REDIS_PORT), *options]
        server = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL))
        stack.callback(server.terminate)
        commands = "".join(f"SET {key} {VALUE}\r\n" for key in keys)
        stores = Stores(clusters, ["-h", host, "-p", REDIS_PORT], lines, commands)
        until("Redis answers", lambda: "PONG" in run("redis-cli", *stores.redis, "ping", code=None).stdout)
        run("redis-cli", *stores.redis, "--pipe", text=commands)
        yield stores


def benchmark(server: list[object], options: list[str]) -> Run:
    """Warms the server up, and finds out how many requests last for SECONDS."""

    def rate(requests: float) -> float:
        report = run("redis-benchmark", *server, "--csv", "-r", KEYS, "-n", max(int(requests), 3), *options).stdout
        return float(list(csv.reader(report.splitlines()))[-1][1])

    requests, began = 1, time.monotonic()
    while time.monotonic() - began < SECONDS / 5:
        requests, began = 8 * requests, time.monotonic()
        warm = rate(requests)
    return partial(rate, SECONDS * warm)


def measure_ports(table: Table, stores: Stores, loads: dict[str, list[str]]) -> None:
    for load in filter(table.wants, loads):
        servers: list[list[object]] = [
            ["-h", it.host, "-p", port] for port in PORTS.values() for it in stores.clusters
        ]
        rounds = table.interleave([benchmark(server, loads[load]) for server in [*servers, stores.redis]])
        for place, interface in enumerate(PORTS):
            table.row(load, interface, [[*rates[2 * place : 2 * place + 2], rates[-1]] for rates in rounds], "Redis")


def timed(words: list[object], text: str, times: int, count: int, output: Path) -> float:
    """Runs a command so many `times`. Each handles `count` keys, and may make the folder `output`."""
    began = time.monotonic()
    for _ in range(times):
        run(*words, text=text)
    took = time.monotonic() - began
    shutil.rmtree(output, ignore_errors=True)
    return times * count / took


def measure_commands(table: Table, stores: Stores) -> None:
    backup, dump = stores.lines.with_name("backup"), stores.lines.with_name("dump")
    #: The words and the input of `katakv`, those of redis-cli, and how many keys they handle.
    loads: dict[str, tuple[list[object], str, list[object], str, int]] = {
        "`scan`, in keys": (["scan", "key:"], "", ["--scan"], "", KEYS),
        "`export`, in keys": (["export", dump], "", ["--rdb", dump], "", KEYS),
        "`backup`, in keys": (["backup", backup], "", ["--rdb", dump], "", KEYS),
        "`import`, in keys": (["import", stores.lines], "", ["--pipe"], stores.commands, KEYS),
        "`put`": (["put", "k", VALUE], "", ["set", "k", VALUE], "", 1),
        "`get`": (["get", f"key:{1:012}"], "", ["get", f"key:{1:012}"], "", 1),
        "`batch`": (["batch", "-"], "put {a}1 1\nincr {a}2\n", [], "multi\nset {a}1 1\nincr {a}2\nexec\n", 1),
        "`delete`": (["delete", "gone"], "", ["del", "gone"], "", 1),
    }
    for load in filter(table.wants, loads):
        ours, our_input, theirs, their_input, count = loads[load]
        once = partial(timed, times=30 if count == 1 else 1, count=count, output=backup)
        runs: list[Run] = [partial(once, [it.katakv, *ours, *it.by_nodes], our_input) for it in stores.clusters]
        runs.append(partial(once, ["redis-cli", *stores.redis, *theirs], their_input))
        table.row(load, "command line", table.interleave(runs), "Redis")


def measure_client(table: Table, programs: list[Path]) -> None:
    """All clients of etcd share one connection to its leader, because that gives etcd its highest rate of puts."""

    def rates(katakv: Path, *options: object) -> list[float]:
        with tempfile.TemporaryDirectory() as folder:
            words = ["bench", "--seconds", SECONDS, "--data", Path(folder, "data"), "--json", *options]
            reports = json.loads(run(katakv, *words).stdout)
        check(all(report["failed"] == 0 for report in reports), "every operation has succeeded")
        return [report["puts"]["per_second"] + report["gets"]["per_second"] for report in reports]

    def earlier(load: str) -> list[float]:
        if load in CLIENT_LOADS:
            return rates(programs[1], "--local", *CLIENT_LOADS[load])
        with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), programs[1]) as cluster:
            start_evenly(cluster)
            return rates(programs[0], *cluster.by_nodes, *NEW_CLIENT_LOADS[load])

    loads = CLIENT_LOADS | NEW_CLIENT_LOADS
    for load in filter(table.wants, loads):
        rounds = []
        for _ in range(table.rounds):
            ours, etcd = rates(programs[0], "--against", "etcd", *loads[load])
            rounds.append([ours, *earlier(load), etcd])
        table.row(load, "Rust client", rounds, "etcd")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs=2, type=lambda path: Path(path).resolve(), help="KATAKV and EARLIER")
    parser.add_argument("--rounds", type=int, choices=range(1, 100), metavar="N", default=3)
    parser.add_argument("--only", default="", metavar="TEXT", help="only the loads whose name has this text")
    asked = parser.parse_args()
    if missing := [name for name in ("redis-server", "redis-benchmark", "redis-cli", "etcd") if not shutil.which(name)]:
        sys.exit(f"not found: {', '.join(missing)}. On Debian: apt-get install redis-server etcd-server")
    table = Table(asked.rounds, asked.only)
    print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f} at the start\n")
    print("| load | interface | per second | to the earlier release | other store | to that |\n|---|---|--:|---|---|---|")
    measure_client(table, asked.programs)
    for settings, loads in PORT_LOADS.items():
        with filled_stores(asked.programs, settings) as stores:
            if not settings:
                measure_commands(table, stores)
            measure_ports(table, stores, loads)


if __name__ == "__main__":
    main()
