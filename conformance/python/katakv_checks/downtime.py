"""Measures for how long a fault that stays keeps one partition from serving, and compares programs by that."""

import errno
import math
import signal
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import redis

from katakv_checks.cluster import NODES, check, until
from katakv_checks.faulty_cluster import FaultyCluster, Link, key

#: The shortest and the longest election timeout in seconds: the default ones, and long ones.
TIMEOUTS = ((0.2, 0.4), (6.0, 7.0))
#: A request counts as served if it takes no longer.
PROMPT_SECONDS = 1
#: No client waits for another one, so requests keep arriving at a node that is slow.
CLIENTS = 10
#: Service is back once all requests have been served for so long.
STEADY_SECONDS = 3
#: Each request has a key of its own, whose value fills a block of a table. So no cache can answer for it.
COLD_KEYS, COLD_BYTES = 500, 4096
EXIT_DAMAGED = 7
EUCLEAN = 117


@dataclass(frozen=True)
class Case:
    name: str
    #: Begins the fault. n0 leads, and its peers reach it through the link.
    inject: Callable[[FaultyCluster, Link], object]
    #: Without writes, only reads can show a node its fault.
    writes: bool = True


def kill_leader(cluster: FaultyCluster, _: Link) -> None:
    cluster.stop(0, signal.SIGKILL)


def fail_one_read_on_each_node(cluster: FaultyCluster, _: Link) -> None:
    for node in NODES:
        cluster.give(node, "once", errno.EIO)


def kill_leader_beside_sick_follower(cluster: FaultyCluster, link: Link) -> None:
    cluster.give(1, "slow", 50_000)
    until("n1 is sick", lambda: cluster.redis().incr(key(0, "counter")) and cluster.health_fault(1))
    kill_leader(cluster, link)


CASES = (
    Case("leader_dies", kill_leader),
    Case("one_read_fails_on_each_node", fail_one_read_on_each_node),
    Case("leader_cannot_read", lambda cluster, _: cluster.give(0, "unread", EUCLEAN), writes=False),
    Case("leader_reads_take_0.3_s", lambda cluster, _: cluster.give(0, "crawl", 300_000), writes=False),
    Case("leader_syncs_take_2_s", lambda cluster, _: cluster.give(0, "slow", 2_000_000)),
    Case("leader_log_hangs", lambda cluster, _: cluster.give(0, "hang", "/wal/")),
    Case("leader_hears_no_peer", lambda _, link: link.is_cut.set()),
    Case("leader_dies_beside_sick_follower", kill_leader_beside_sick_follower),
)


def start_cluster(cluster: FaultyCluster) -> Link:
    link = Link(cluster.host, 7100)
    for node in NODES[1:]:
        cluster.start_behind(node, {0: link})
    cluster.start_all(leader=None)
    cluster.lead(0, 0)
    connection, last = cluster.redis(), b"the last cold value"
    for number in range(COLD_KEYS):
        connection.set(key(0, str(number)), bytes(COLD_BYTES))
    connection.set(key(0, "last"), last)

    def is_flushed(node: int) -> bool:
        with suppress(FileNotFoundError):
            return any(last in table.read_bytes() for table in (cluster.data(node) / "store/tables").iterdir())
        return False

    until("the values are in tables", lambda: all(map(is_flushed, NODES)))
    # A node reads a new table back, and exits if that fails.
    time.sleep(1)
    cluster.lead(0, 0)
    return link


def supervise(cluster: FaultyCluster) -> None:
    """Starts each node again that has exited, as the systemd unit does."""
    for node in NODES:
        if node in cluster.processes and cluster.processes[node].poll() not in (None, EXIT_DAMAGED):
            with suppress(RuntimeError):
                cluster.start_node(node)


def failure_time(cluster: FaultyCluster, number: int, writes: bool) -> float:
    """Sends one request. Returns when that has failed, or 0 if it was served."""
    connection, name = cluster.redis(PROMPT_SECONDS), key(0, str(number % COLD_KEYS))
    try:
        length = connection.append(name, "x") if writes else len(connection.get(name))
    except redis.RedisError:
        return time.monotonic()
    check(length >= COLD_BYTES, "the value is there")
    return 0


def measure(case: Case, timeouts: tuple[float, float], katakv: Path) -> float:
    """The seconds from the fault until the last failed request. Infinite after twice the guaranteed time."""
    shortest, longest = timeouts
    timing = f"election_min_ms = {shortest * 1000:.0f}\nelection_max_ms = {longest * 1000:.0f}\nbalance_after_ms = 0"
    settings = f"[timing]\n{timing}\n[scrub]\ninterval_ms = 3600000\n"
    with (
        tempfile.TemporaryDirectory() as folder,
        FaultyCluster(Path(folder), katakv, settings) as cluster,
        ThreadPoolExecutor(CLIENTS) as clients,
    ):
        case.inject(cluster, start_cluster(cluster))
        injected = failed = time.monotonic()
        requests = list[Future[float]]()
        while time.monotonic() < failed + STEADY_SECONDS:
            if failed > injected + 2 * (1.5 * longest + 3):
                return math.inf
            supervise(cluster)
            requests.append(clients.submit(failure_time, cluster, len(requests), case.writes))
            time.sleep(PROMPT_SECONDS / CLIENTS)
            failed = max([failed, *(request.result() for request in requests if request.done())])
        return failed - injected


def is_clearly_worse(today: float, earlier: list[float]) -> bool:
    """The margin covers the randomness of election timeouts, and a busy machine."""
    return math.isinf(today) or any(today > 1.5 * seconds + 3 for seconds in earlier)


def compare(cases: list[Case], today: Path, releases: list[Path]) -> None:
    """Prints a table of the seconds without service. Fails if `today` is clearly worse than one of the `releases`."""
    programs, worse = [*releases, today], list[str]()
    print("seconds without service, with", ", ".join(map(str, programs)), flush=True)
    for case in cases:
        # All run at the same time, so that a busy machine slows them down alike.
        with ThreadPoolExecutor(len(TIMEOUTS) * len(programs)) as threads:
            rows = [[threads.submit(measure, case, timeouts, it) for it in programs] for timeouts in TIMEOUTS]
        for (shortest, longest), row in zip(TIMEOUTS, rows, strict=True):
            seconds = [measured.result() for measured in row]
            name = f"{case.name}, timeouts of {shortest:g} to {longest:g} s"
            print(f"{name:<60}", *(f"{it:6.1f}" for it in seconds), flush=True)
            if is_clearly_worse(seconds[-1], seconds[:-1]):
                worse.append(name)
    check(not worse, f"today's program keeps up in these cases: {'; '.join(worse)}")
