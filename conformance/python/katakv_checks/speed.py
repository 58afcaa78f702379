"""Measures this store against Redis and etcd, in interleaved runs. It checks nothing: see specs/running/performance.md.

Usage: run -m katakv_checks.speed KATAKV [ROUNDS]. KATAKV is a build with the feature `against`.
It needs redis-server, redis-benchmark and etcd. All clients of etcd share one connection to its leader,
because that gives etcd its highest rate of puts.
"""

import csv
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from katakv_checks.cluster import NODES, ROUTER, Cluster, run, until

OURS, THEIRS = 7300, 7301
SECONDS = 2
LIMITER = "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('expire', KEYS[1], 600) end return n"
PIPELINES = ["-c", "4", "-P", "64"]
#: Whether pipelines are split, and the options of redis-benchmark, which cannot send `KATAKV PIPELINES` first.
LOADS = {
    "`SET`, 50 clients": (False, ["-t", "set"]),
    "`SET`, pipelines": (False, [*PIPELINES, "-t", "set"]),
    "`SET`, split pipelines": (True, [*PIPELINES, "-t", "set"]),
    "`GET`, 50 clients": (False, ["-t", "get"]),
    "`GET`, pipelines": (False, [*PIPELINES, "-t", "get"]),
    "`INCR` of one key, pipelines": (False, [*PIPELINES, "incr", "counter"]),
    "a script on one key, 32 clients": (False, ["-c", "32", "eval", LIMITER, "1", "limited"]),
}


def show(load: str, other: str, rounds: list[tuple[float, float]]) -> None:
    ratios = sorted(ours / theirs for ours, theirs in rounds)
    ours, theirs = (statistics.median(rates) for rates in zip(*rounds, strict=True))
    ratio = f"{statistics.median(ratios):.2f} ({ratios[0]:.2f} - {ratios[-1]:.2f})"
    print(f"| {load} | {ours:,.0f} | {other} | {theirs:,.0f} | {ratio} |", flush=True)


def per_second(host: str, port: int, options: list[str], requests: float) -> float:
    common = ["-h", host, "-p", port, "--csv", "-d", 256, "-r", 100_000, "-n", int(requests)]
    return float(list(csv.reader(run("redis-benchmark", *common, *options).stdout.splitlines()))[-1][1])


def measure_port(cluster: Cluster, rounds: int) -> None:
    host, config = cluster.host, cluster.config.read_text()
    until("Redis answers", lambda: "PONG" in run("redis-cli", "-h", host, "-p", THEIRS, "ping", code=None).stdout)
    for load, (is_split, options) in LOADS.items():
        cluster.config.write_text(f"{config}redis.split_pipelines = {json.dumps(is_split)}\n")
        cluster.start(ROUTER, "--redis", cluster.address(OURS))
        cluster.settle()
        # This warms up, too.
        ours, theirs = (SECONDS * per_second(host, port, options, 10_000) for port in (OURS, THEIRS))
        rates = [
            (per_second(host, OURS, options, ours), per_second(host, THEIRS, options, theirs)) for _ in range(rounds)
        ]
        show(load, "Redis", rates)
        cluster.stop(ROUTER)


def measure_client(katakv: Path, folder: Path, rounds: int) -> None:
    options = ["--clients", 64, "--seconds", SECONDS, "--rounds", rounds, "--data", folder, "--json"]
    rates: dict[str, list[float]] = {}
    for report in json.loads(run(katakv, "bench", "--against", "etcd,redis", *options).stdout):
        rates.setdefault(report["system"], []).append(report["puts"]["per_second"])
    others = {"etcd": "etcd", "Redis": "redis, log always synced", "Redis, `WAIT 1`": "redis, the same, WAIT 1"}
    for other, system in others.items():
        show("own client, 64 puts", other, list(zip(rates["katakv, level quorum"], rates[system], strict=True)))


def main(katakv: Path, folder: Path, rounds: int) -> None:
    print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f} at the start\n")
    print("| load | per second | other store | per second | ratio |\n|---|---|---|---|---|")
    with Cluster(folder, katakv) as cluster:
        for node in NODES:
            cluster.start(node)
        synced = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
        command = ["redis-server", "--bind", cluster.host, "--port", str(THEIRS), *synced]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as redis:
            try:
                measure_port(cluster, rounds)
            finally:
                redis.terminate()
    measure_client(katakv, folder / "bench", rounds)


if __name__ == "__main__":
    count = sys.argv[2] if len(sys.argv) == 3 else "5"
    if len(sys.argv) not in (2, 3) or not count.isdecimal() or int(count) == 0:
        sys.exit(__doc__)
    if missing := [name for name in ("redis-server", "redis-benchmark", "etcd") if not shutil.which(name)]:
        sys.exit(f"not found: {', '.join(missing)}. On Debian: apt-get install redis-server etcd-server")
    with tempfile.TemporaryDirectory() as place:
        main(Path(sys.argv[1]).resolve(), Path(place), int(count))
