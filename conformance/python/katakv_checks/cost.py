"""Counts what operations and background work cost. It checks nothing: see specs/running/performance.md.

Usage: run -m katakv_checks.cost [CASE...] KATAKV... Each KATAKV is a release build. Without a CASE, all of them run.

expiry, restart, transfer: bytes read, written and sent, and CPU time, at two sizes. They need 0.7.0 or later.
All traffic on the loopback interface counts as sent, so nothing else should use it.

operations: the instructions and system calls of one put and of one get, in any version from 0.3.0 on.
It needs valgrind and perf, and root's rights to trace system calls and to use real-time scheduling.
The profiles stay in target/cost, for callgrind_annotate.
"""

import json
import os
import shlex
import shutil
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

from katakv_checks import upkeep
from katakv_checks.cluster import NODES, Cluster, check, run

PROFILES = Path(__file__).parents[3] / "target" / "cost"
#: Where the nodes keep their data. On a real disk, the time of a sync would decide how many writes share it.
IN_MEMORY = "/dev/shm"
#: Callgrind slows a node down. With slower timers, no election starts, and heartbeats keep their small share.
SLOW_TIMERS = ["--heartbeat-ms", 500, "--election-min-ms", 3000, "--election-max-ms", 5000]
#: Even the short run must last until each client has registered with each partition.
SHORT_SECONDS, LONG_SECONDS = 3, 10
#: With many keys, the count of a run would depend on whether one of the engine's rare compactions falls into it.
KEYS = 100
#: Gets come first, or they would be charged for the flushes that puts leave behind.
LOADS = {
    "get, 1 client": ["--clients", 1, "--reads", 100],
    "get, 64 clients": ["--clients", 64, "--reads", 100],
    "put, 1 client": ["--clients", 1],
    "put, 64 clients": ["--clients", 64],
}

#: Runs a load for some seconds. Returns the number of operations, and a count over the three nodes and the client.
Meter = Callable[[str, int], tuple[int, int]]


def bench(cluster: Cluster, command: list[object], load: str, seconds: int) -> int:
    """Runs a load with `command`, which ends in a katakv program. Returns the number of operations."""
    options = [*LOADS[load], "--keys", KEYS, "--seconds", seconds, "--warm-up", 0, "--timeout-ms", 60_000, "--json"]
    [report] = json.loads(run(*command, "bench", *cluster.by_nodes, *options).stdout)
    check(report["failed"] == 0, "every operation has succeeded")
    return int(report["puts"]["count"] + report["gets"]["count"])


def start(cluster: Cluster, katakv: Path, *options: object) -> list[str]:
    """Starts the nodes, and spreads the leaders as the balancer would in time. Returns the process ids."""
    for node in NODES:
        cluster.start(node, "--workers", 1, *options, katakv=katakv)
    cluster.settle()
    cluster.place_leaders("--timeout-ms", 60_000)
    return [str(process.pid) for process in cluster.processes.values()]


def instructions(cluster: Cluster) -> Meter:
    """Counts instructions in user space with callgrind, since virtual machines often lack hardware counters."""
    counted = cluster.folder / "katakv"
    options = ["--quiet", "--tool=callgrind", f"--callgrind-out-file={cluster.folder}/%p.profile", str(cluster.katakv)]
    counted.write_text(f'#!/bin/sh\nexec valgrind {shlex.join(options)} "$@"\n')
    counted.chmod(0o755)
    nodes = start(cluster, counted, *SLOW_TIMERS)

    def dump(kept: Path) -> list[str]:
        """Returns the profiles since the last dump, and keeps them in the folder `kept`."""
        shutil.rmtree(kept, ignore_errors=True)
        kept.mkdir(parents=True)
        for node in nodes:
            run("vgdb", f"--pid={node}", "dump")
        for profile in cluster.folder.glob("*.profile*"):
            # A running process has an empty file for its last profile.
            if profile.stat().st_size > 0:
                shutil.move(profile, kept)
        return [profile.read_text() for profile in kept.iterdir()]

    def meter(load: str, seconds: int) -> tuple[int, int]:
        kept = PROFILES / quote(str(cluster.katakv), safe="") / load
        dump(kept)
        operations = bench(cluster, [counted], load, seconds)
        profiles = dump(kept)
        check(len(profiles) == len(nodes) + 1, "each node and the client have written one profile")
        return operations, sum(int(profile.rpartition("totals:")[2]) for profile in profiles)

    return meter


def system_calls(cluster: Cluster) -> Meter:
    """Counts system calls at full speed. Under callgrind, each look at the clock would be one."""
    nodes = start(cluster, cluster.katakv)
    of_nodes, of_client = cluster.folder / "nodes.csv", cluster.folder / "client.csv"
    perf = ["perf", "stat", "--event=raw_syscalls:sys_enter", "--field-separator=,", "--output"]

    def meter(load: str, seconds: int) -> tuple[int, int]:
        command = [*perf, of_nodes, "--pid", ",".join(nodes), "--", *perf, of_client, "--", cluster.katakv]
        operations = bench(cluster, command, load, seconds)
        rows = [file.read_text().splitlines()[-1] for file in (of_nodes, of_client)]
        return operations, sum(int(row.split(",")[0]) for row in rows)

    return meter


def per_operation(meter: Meter, load: str) -> float:
    """The difference between a long and a short run leaves out what both have in common, such as connecting."""
    # A warm-up: the first run also pays for lazy initialisation in the nodes.
    meter(load, SHORT_SECONDS)
    few, small = meter(load, SHORT_SECONDS)
    many, large = meter(load, LONG_SECONDS)
    check(many > few, "the long run has more operations than the short one")
    return (large - small) / (many - few)


def fix_the_schedule() -> None:
    """Puts this process and its children on one core, where each thread runs until it blocks.

    The cost of an operation depends on how many others share its batch. Without preemption, the sizes of batches
    depend much less on the speed of the machine and on its other work.
    """
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))


def version(katakv: Path) -> str:
    return run(katakv, "--version").stdout.split()[1]


def measure_operations(programs: list[Path]) -> None:
    if missing := [name for name in ("valgrind", "perf") if not shutil.which(name)]:
        sys.exit(f"not found: {', '.join(missing)}. On Debian: apt-get install valgrind linux-perf")
    try:
        fix_the_schedule()
    except PermissionError:
        sys.exit("real-time scheduling is not permitted: run this as root, in a container with CAP_SYS_NICE")
    print(f"| each | version | {' | '.join(LOADS)} |\n|---|---|{'--:|' * len(LOADS)}")
    for name, set_up, digits in [("instructions", instructions, 0), ("system calls", system_calls, 1)]:
        for katakv in programs:
            print(f"| {name} | {version(katakv)} |", end="", flush=True)
            with tempfile.TemporaryDirectory(dir=IN_MEMORY) as place, Cluster(Path(place), katakv) as cluster:
                meter = set_up(cluster)
                for load in LOADS:
                    print(f" {per_operation(meter, load):,.{digits}f} |", end="", flush=True)
            print()


if __name__ == "__main__":
    known = [*upkeep.CASES, "operations"]
    cases = [word for word in sys.argv[1:] if word in known] or known
    given = [Path(word).resolve() for word in sys.argv[1:] if word not in known]
    if not given or not all(program.is_file() for program in given):
        sys.exit(__doc__)
    if of_upkeep := [case for case in cases if case in upkeep.CASES]:
        for program in given:
            upkeep.measure(program, of_upkeep)
    # Last, because it changes the scheduling of this process.
    if "operations" in cases:
        measure_operations(given)
