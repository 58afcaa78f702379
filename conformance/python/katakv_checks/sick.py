"""Makes one of three real nodes sick, in many ways. The others must serve, and nothing may get lost.

The cases of this file check what the nodes do and report. Those of `downtime.py` measure the seconds without service,
with default and long election timeouts, and fail if a release that is named with --beside is clearly better.
It needs a C compiler.
"""

import argparse
import fcntl
import os
import shutil
import signal
import socket
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from katakv_checks import downtime
from katakv_checks.cluster import NODES, ROUTER, check, run, until
from katakv_checks.faulty_cluster import PARTITIONS, REDIS_PORT, FaultyCluster, Link, key

DAY = 86_400


def leads_nothing(cluster: FaultyCluster, fault: str) -> None:
    until("n0 leads nothing", lambda: all(leader in ("n1", "n2") for leader, _ in cluster.leaders()))
    check(cluster.health_fault(0) == fault and cluster.probe(0, "/readyz") == 503, f"n0 reports {fault}")
    check(cluster.probe(1, "/readyz") == 200 and cluster.probe(1, "/stopz") == 503, "n1 is ready, and must not stop")


def log_hangs(cluster: FaultyCluster) -> str:
    cluster.start_all()
    until("n1 may stop", lambda: cluster.probe(1, "/stopz") == 200)
    cluster.give(0, "hang", "/wal/")
    served = cluster.until_service()
    leads_nothing(cluster, "log_hangs")
    check("is sick" in cluster.ask("transfer-leadership", "p0", "--to", 0, code=5).stderr, "it gets no partition")
    cluster.cure(0, "hang")
    until("n0 is fit again", lambda: cluster.probe(0, "/readyz") == 200)
    return served


def store_hangs(cluster: FaultyCluster) -> str:
    cluster.start_all()
    cluster.give(0, "hang", "/store")
    longest, connection = 0.0, cluster.redis()
    for number in range(80):
        began = time.monotonic()
        connection.set(key(0, str(number)), os.urandom(512 << 10))
        longest = max(longest, time.monotonic() - began)
    cluster.until_service()
    leads_nothing(cluster, "store_hangs")
    until("n0 is not alive", lambda: cluster.probe(0, "/livez") == 503)
    return f"the longest write took {longest:.1f} s"


def p99_ms(cluster: FaultyCluster, seconds: float) -> float:
    """Of a write and the read after it."""
    times, connection, keys = list[float](), cluster.redis(), [key(partition, "k") for partition in PARTITIONS]
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        connection.incr(keys[len(times) % len(keys)])
        connection.get(keys[len(times) % len(keys)])
        times.append(time.monotonic() - began)
    return sorted(times)[len(times) * 99 // 100] * 1000


def log_is_slow(cluster: FaultyCluster) -> str:
    cluster.start_all()
    normal = p99_ms(cluster, 2)
    cluster.give(0, "slow", 30_000)
    began = time.monotonic()
    until("n0 leads nothing", lambda: p99_ms(cluster, 0.5) and all(of[0] in ("n1", "n2") for of in cluster.leaders()))
    took, later = time.monotonic() - began, p99_ms(cluster, 2)
    leads_nothing(cluster, "log_is_slow")
    return f"others lead after {took:.1f} s; p99 is then {later / normal:.2f} of the normal {normal:.1f} ms"


def all_logs_are_slow(cluster: FaultyCluster) -> str:
    cluster.start_all()
    p99_ms(cluster, 1)
    for node in NODES:
        cluster.give(node, "slow", 100_000)
    p99_ms(cluster, 4)
    check(all(cluster.health_fault(node) is None for node in NODES), "no node is sick")
    return "no node is sick"


def log_fails(cluster: FaultyCluster) -> str:
    cluster.start_all()
    cluster.give(0, "fail")
    served = cluster.until_service()
    check(cluster.processes[0].wait() == 1, "n0 has ended")
    return served


def disk_is_full(cluster: FaultyCluster) -> str:
    cluster.config.write_text(cluster.config.read_text() + "[timing]\nbalance_after_ms = 200\n")
    cluster.start_node(0, "--disk-reserve-mib", max(600, shutil.disk_usage(cluster.folder).free * 3 // 2 >> 20))
    cluster.start_all(leader=None)
    served = cluster.until_service()
    for _ in range(20):
        time.sleep(0.1)
        cluster.until_service()
    leads_nothing(cluster, "disk_is_full")
    return served


def process_stands_still(cluster: FaultyCluster) -> str:
    cluster.start_all()
    cluster.processes[0].send_signal(signal.SIGSTOP)
    return cluster.until_service()


def peers_are_unreachable(cluster: FaultyCluster) -> str:
    links = [Link(cluster.host, 7100 + node) for node in NODES]
    for node in NODES:
        cluster.start_behind(node, {peer: links[peer] for peer in NODES if (node == 0) != (peer == 0)})
    cluster.start_all(leader=1)
    cluster.until_service()
    for link in links:
        link.is_cut.set()
    return cluster.until_service()


def clock_is_wrong(cluster: FaultyCluster) -> str:
    cluster.start_all()
    cluster.redis().set("session", "x", ex=3600)
    for seconds in (DAY, -DAY):
        cluster.give(0, "clock", seconds)
        until("n0 notices it", lambda: "clock is wrong" in cluster.log(0).read_text())
        cluster.redis().set("lock", "x", px=1500)
        cluster.redis().set("other session", "x", ex=3600)
        until("the lock ends", lambda: cluster.redis().get("lock") is None)
    cluster.cure(0, "clock")
    left = [cluster.redis().ttl(name) for name in ("session", "other session")]
    check(all(3000 < seconds <= 3600 for seconds in left), f"{left} is about an hour")
    return cluster.until_service()


def all_clocks_were_wrong(cluster: FaultyCluster) -> str:
    for node in NODES:
        cluster.give(node, "clock", DAY)
    cluster.start_all()
    cluster.ask("put", "{a}earlier", "x", "--ttl", "1h")
    for node in NODES:
        cluster.cure(node, "clock")

    def lock_ends() -> bool:
        """Not before the nodes have compared their clocks again."""
        cluster.ask("put", "{a}lock", "x", "--ttl", "100ms")
        time.sleep(0.5)
        return cluster.ask("get", "{a}lock", "--linearizable", code=None).returncode == 3

    until("a lock ends", lock_ends)
    cluster.ask("get", "{a}earlier", "--linearizable")
    return "a later lock ends in time"


def table_is_damaged(cluster: FaultyCluster) -> str:
    """Two nodes have a damaged block each. They serve on, and are rebuilt in turn."""
    cluster.start_all(leader=None)
    values = {node: os.urandom(50_000) for node in (0, 1)}
    for node, value in values.items():
        for number, written in enumerate([os.urandom(50_000), value, os.urandom(50_000)]):
            cluster.redis().set(key(node, str(number)), written)
    for node, value in values.items():
        damage(cluster, node, value[100:200])

    def serves() -> None:
        session = cluster.redis()
        session.readonly()
        for turn in range(30):
            for partition, value in values.items():
                session.set(key(partition, f"brief{turn}"), 1, px=1)
                found = [connection.get(key(partition, "1")) for connection in (session, cluster.redis())]
                check(found == [value, value], "another replica answers")
        check(all(process.poll() is None for process in cluster.processes.values()), "no node exits")

    serves()
    cluster.ask("backup", cluster.folder / "backup")
    until("both are reported", lambda: cluster.ask("status").stdout.count("DAMAGED") == 2)
    for node in values:
        cluster.stop(node)
        serves()
        run(cluster.katakv, "rebuild", *cluster.options(node))
        cluster.start_all(leader=None)
        serves()
    check("DAMAGED" not in cluster.ask("status").stdout, "no damage is left")
    return cluster.until_service()


def damage(cluster: FaultyCluster, node: int, mark: bytes) -> None:
    """Overwrites `mark` in the node's tables."""
    tables = cluster.folder / f"node{node}/store/tables"
    until("it is in a table", lambda: any(mark in table.read_bytes() for table in tables.iterdir()))
    cluster.stop(node)
    for table in tables.iterdir():
        table.write_bytes(table.read_bytes().replace(mark, bytes(len(mark))))
    # A start would verify a table that is newer than its manifest. Damage by the disk itself changes no time.
    for manifest in tables.parent.glob("v*"):
        os.utime(manifest, (time.time() + DAY,) * 2)
    cluster.start_all(leader=None)


def write_ruins_its_blocks(cluster: FaultyCluster) -> str:
    cluster.start_all(leader=1)
    cluster.stop(2, signal.SIGKILL)
    keys, connection = [key(0, str(number)) for number in range(30)], cluster.redis()
    for name in keys:
        connection.set(name, "x")
    cluster.give(0, "ruin")
    cluster.ask("put", key(0, "in flight"), "x", "--timeout-ms", 200, code=None)
    cluster.processes[0].wait()
    for node in (0, 1):
        cluster.stop(node, signal.SIGKILL)
    cluster.cure(0, "ruin")
    for node in (0, 2):
        cluster.start_node(node)
    cluster.settle()
    for name in keys:
        cluster.ask("get", name, "--linearizable")
    return f"{len(keys)} of {len(keys)} writes are there"


def log_is_not_read(cluster: FaultyCluster) -> str:
    _, output = os.pipe()
    os.write(output, bytes(fcntl.fcntl(output, fcntl.F_GETPIPE_SZ)))
    cluster.start(0, "--record", cluster.folder / "record", output=output)
    cluster.start(ROUTER, "--redis", cluster.address(REDIS_PORT), output=output)
    cluster.start_all()
    # The pipe is full, and each of these costs a line.
    for port in [7100, 7100 + ROUTER] * 10:
        with socket.create_connection((cluster.host, port)) as stranger:
            stranger.sendall(b"GET / HTTP/1.1\r\n\r\n")
    served = cluster.until_service()
    for process in (0, ROUTER):
        stopped = cluster.processes[process]
        cluster.stop(process)
        check(stopped.returncode == 0, "it stops in good order")
    return served


def signals(cluster: FaultyCluster) -> str:
    cluster.start_all()
    for number in (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2):
        cluster.processes[0].send_signal(number)
    until("n0 has seen them", lambda: cluster.log(0).read_text().count("ignoring a signal") == 3)
    cluster.give(0, "hang", "/")
    cluster.until_service()
    began = time.monotonic()
    cluster.stop(0)
    return f"with a hung disk it ends {time.monotonic() - began:.0f} s after SIGTERM"


def keys_are_deleted(cluster: FaultyCluster) -> str:
    cluster.start_all(leader=None)
    store, connection = cluster.folder / "node0/store", cluster.redis()

    def mib() -> int:
        return int(run("du", "-sm", store, code=None).stdout.split()[0])

    for number in range(64):
        connection.set(str(number), os.urandom(1 << 19))
    until("the store has most of it", lambda: mib() >= 16)
    for number in range(0, 64, 2):
        connection.delete(str(number))
        connection.pexpire(str(number + 1), 50)
    began = time.monotonic()
    until("the store is small", lambda: mib() <= 1)
    return f"an idle node has its space back after {time.monotonic() - began:.0f} s"


CASES: list[Callable[[FaultyCluster], str]] = [
    log_hangs,
    store_hangs,
    log_is_slow,
    all_logs_are_slow,
    log_fails,
    disk_is_full,
    process_stands_still,
    peers_are_unreachable,
    clock_is_wrong,
    all_clocks_were_wrong,
    table_is_damaged,
    write_ruins_its_blocks,
    log_is_not_read,
    signals,
    keys_are_deleted,
]


def main() -> None:
    parser = argparse.ArgumentParser(prog="run -m katakv_checks.sick", description=__doc__)
    parser.add_argument("katakv", type=Path, help="today's program")
    parser.add_argument("cases", nargs="*", metavar="CASE", help="run only these")
    parser.add_argument("--beside", type=Path, action="append", default=[], help="the program of a release")
    arguments = parser.parse_intermixed_args()
    known = [case.__name__ for case in CASES] + [case.name for case in downtime.CASES]
    names, katakv = arguments.cases or known, arguments.katakv.resolve()
    check(set(names) <= set(known), f"each case is one of {', '.join(known)}")
    for case in (case for case in CASES if case.__name__ in names):
        with tempfile.TemporaryDirectory() as folder, FaultyCluster(Path(folder), katakv) as cluster:
            print(f"{case.__name__:<24}", end=" ", flush=True)
            print(case(cluster), flush=True)
    if measured := [case for case in downtime.CASES if case.name in names]:
        downtime.compare(measured, katakv, [release.resolve() for release in arguments.beside])


if __name__ == "__main__":
    main()
