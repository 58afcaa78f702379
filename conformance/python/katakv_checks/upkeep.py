"""The part of `cost` that has cold data beside the load: what ordinary events cost, at two sizes of the store."""

import base64
import json
import os
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path

from katakv_checks.cluster import NODES, ROUTER, Cluster, check, run, until

#: The scrub reads at a fixed rate of its own. The timers keep all leaders on n0, even on a busy machine.
SETTINGS = """
scrub.rate_bytes = 0
disk.reserve_bytes = 0
timing.balance_after_ms = 0
timing.election_min_ms = 2000
timing.election_max_ms = 4000
"""
SCALES = (1, 10)
LARGE_VALUE_BYTES = 20_000
#: Long enough for three decisions about reclamation.
TRICKLE_SECONDS = 35
MISSED_MB = 10
HOUR_MS = 3_600_000


def usage(cluster: Cluster) -> list[float]:
    """The MB that n0 has read and written, the MB sent over loopback, and the CPU seconds of all processes."""
    pid = cluster.processes[0].pid
    files = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    sent = int(Path("/proc/net/dev").read_text().partition(" lo:")[2].split()[0])
    stats = [Path(f"/proc/{process.pid}/stat").read_text().split() for process in cluster.processes.values()]
    running = sum(int(stat[13]) + int(stat[14]) for stat in stats) / os.sysconf("SC_CLK_TCK")
    ended = os.times().children_user + os.times().children_system
    return [int(files["rchar"]) / 1e6, int(files["write_bytes"]) / 1e6, sent / 1e6, running + ended]


@contextmanager
def row(cluster: Cluster, event: str, size: str) -> Iterator[None]:
    """Prints what the block has cost."""
    before = usage(cluster)
    yield
    costs = " | ".join(f"{now - then:.2f}" for now, then in zip(usage(cluster), before, strict=True))
    print(f"| {event} | {size} | {costs} |", flush=True)


def load(cluster: Cluster, lines: Iterable[dict[str, object]]) -> None:
    cluster.ask("import", "-", "--timeout-ms", 60_000, text="".join(json.dumps(line) + "\n" for line in lines))


def load_large_values(cluster: Cluster, prefix: str, megabytes: int) -> None:
    values = (os.urandom(LARGE_VALUE_BYTES) for _ in range(megabytes * 10**6 // LARGE_VALUE_BYTES))
    texts = (base64.b64encode(value).decode() for value in values)
    load(cluster, ({"key": f"{prefix}{number}", "value_base64": text} for number, text in enumerate(texts)))


def wait_for_all_replicas(cluster: Cluster) -> None:
    def is_level() -> bool:
        applied = [[str(of.get("applied")) for of in each["replicas"]] for each in cluster.status()["partitions"]]
        return all(len(entries) == len(NODES) and len(set(entries)) == 1 for entries in applied)

    until("all replicas have applied the same entries", is_level)


def wait_for_compactions(cluster: Cluster) -> None:
    def is_quiet() -> bool:
        read = usage(cluster)[0]
        time.sleep(2)
        return usage(cluster)[0] - read < 0.1

    until("n0 has stopped reading", is_quiet)


def restart_all(cluster: Cluster) -> None:
    """Starts the timers of the flushes anew, and gives all partitions to n0."""
    for node in list(cluster.processes):
        cluster.stop(node)
    for node in NODES:
        cluster.start(node)
    cluster.settle()
    cluster.place_leaders("--timeout-ms", 60_000, leader_of=lambda _: 0)
    wait_for_compactions(cluster)


def expiry(cluster: Cluster, scale: int) -> None:
    load_large_values(cluster, "cold", 14 * scale)
    for event, options in [("small keys without a TTL", []), ("small keys that expire", ["--ttl", "1s"])]:
        restart_all(cluster)
        with row(cluster, event, f"{14 * scale} MB"):
            for number in range(TRICKLE_SECONDS):
                cluster.ask("put", f"{event} {number}", "x", *options)
                time.sleep(1)


def restart(cluster: Cluster, scale: int) -> None:
    """A checkpoint is due after 64 MiB of log. One of them falls among the writes that n2 misses."""
    load_large_values(cluster, "cold", 14 * scale)
    for _ in range(20):
        wait_for_all_replicas(cluster)
        oldest = sorted((cluster.folder / "node0" / "wal").glob("*.seg"))[:2]
        cluster.stop(2)
        time.sleep(2)
        load_large_values(cluster, "hot", MISSED_MB)
        wait_for_compactions(cluster)
        has_purged = not all(segment.exists() for segment in oldest)
        with row(cluster, f"a follower has missed {MISSED_MB} MB", f"{14 * scale} MB") if has_purged else nullcontext():
            cluster.start(2)
            wait_for_all_replicas(cluster)
        if has_purged:
            break
    check(has_purged, "a checkpoint has fallen into a restart")


def transfer(cluster: Cluster, scale: int) -> None:
    keys = 100_000 * scale
    expires = {"expires_ms": time.time_ns() // 10**6 + HOUR_MS}
    lines = ({"key": f"key{n}", "value": os.urandom(50).hex(), **(expires if n % 4 == 0 else {})} for n in range(keys))
    with row(cluster, "`import`, a quarter with TTLs", f"{keys:,} keys"):
        load(cluster, lines)
        wait_for_all_replicas(cluster)
        wait_for_compactions(cluster)
    restart_all(cluster)
    cluster.start(ROUTER)
    for event, words in [
        ("`backup`", ["backup", cluster.folder / "backup", *cluster.by_nodes]),
        ("`export`", ["export", cluster.folder / "keys", *cluster.by_nodes]),
        ("`export` through a router", ["export", cluster.folder / "keys", *cluster.by_router]),
    ]:
        with row(cluster, event, f"{keys:,} keys"):
            run(cluster.katakv, *words, "--timeout-ms", 60_000)


CASES: dict[str, Callable[[Cluster, int], None]] = {"expiry": expiry, "restart": restart, "transfer": transfer}


def measure(katakv: Path, cases: list[str]) -> None:
    print(f"| {katakv} | size | MB read | MB written | MB sent | CPU seconds |\n|---|--:|--:|--:|--:|--:|")
    for case in cases:
        for scale in SCALES:
            with tempfile.TemporaryDirectory() as folder, Cluster(Path(folder), katakv, SETTINGS) as cluster:
                restart_all(cluster)
                CASES[case](cluster, scale)
    print()
