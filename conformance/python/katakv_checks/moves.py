"""Measures what the move of a partition costs its clients. It checks nothing: see specs/running/performance.md.

Usage: run -m katakv_checks.moves KATAKV. It needs 10 GiB of disk.
"""

import json
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import redis

from katakv_checks.cluster import NODES, ROUTER, Cluster, run

ROUNDS = 3
REDIS_PORT = 7300
#: The hash tag of the partition that moves.
TAG, PARTITION = "{first}", 6


def show(what: str, measure: Callable[[], float]) -> None:
    values = sorted(measure() for _ in range(ROUNDS))
    print(f"{what:<60} {statistics.median(values):8.2f}  ({values[0]:.2f} - {values[-1]:.2f})", flush=True)


class Mover:
    """Moves one partition among four nodes."""

    def __init__(self, cluster: Cluster, pool: ThreadPoolExecutor) -> None:
        self.cluster, self.pool, self.outsider = cluster, pool, 3
        self.port = redis.Redis(cluster.host, REDIS_PORT, socket_timeout=60)

    def ask(self, *words: object) -> str:
        return run(self.cluster.katakv, *words, *self.cluster.by_router).stdout

    def move(self, *options: object, of_leader: bool = False) -> "Future[str]":
        # The last one to leave removes its data meanwhile.
        time.sleep(3)
        state: Any = json.loads(self.ask("status", "--json"))["partitions"][PARTITION]
        leader = int(state["leader"][1:])
        leaving = leader if of_leader else min({0, 1, 2, 3} - {leader, self.outsider})
        to, self.outsider = self.outsider, leaving
        return self.pool.submit(self.ask, "move", f"p{PARTITION}", "--from", leaving, "--to", to, *options)

    def fill(self, mibs: range) -> None:
        for number in range(16 * mibs.start, 16 * mibs.stop):
            self.port.set(f"{TAG}{number}", random.randbytes(1 << 16))

    def longest_write_ms(self, during: "Future[Any]") -> float:
        longest = 0.0
        while not during.done():
            began = time.monotonic()
            self.port.incr(TAG)
            longest = max(longest, time.monotonic() - began)
        during.result()
        return 1000 * longest

    def seconds(self) -> float:
        moving, began = self.move("--rate-mib", 0), time.monotonic()
        moving.result()
        return time.monotonic() - began

    def puts(self) -> int:
        table = self.ask("bench", "--clients", 64, "--seconds", 4, "--warm-up", 1, "--json")
        return int(table.split('"count":')[1].split(",")[0])

    def share_of_puts(self, rate_mib: int) -> float:
        time.sleep(3)
        before, moving = self.puts(), self.move("--rate-mib", rate_mib)
        meanwhile = self.puts()
        if moving.done():
            print("the move has ended before the load")
        moving.result()
        return meanwhile / before


def main(katakv: Path, folder: Path) -> None:
    with Cluster(folder, katakv) as cluster, ThreadPoolExecutor() as pool:
        for node in NODES:
            cluster.start(node)
        cluster.start(ROUTER, "--redis", cluster.address(REDIS_PORT))
        cluster.settle()
        cluster.add(3)
        mover = Mover(cluster, pool)
        mover.move().result()
        show("small: longest write while a follower leaves, ms", lambda: mover.longest_write_ms(mover.move()))
        show("small: longest write while the leader leaves, ms", lambda: mover.longest_write_ms(mover.move(of_leader=True)))
        mover.fill(range(256))
        show("256 MiB: share of the puts that is left, at 30 MiB/s", lambda: mover.share_of_puts(30))
        mover.fill(range(256, 1024))
        show("1 GiB: seconds without load and without limit", mover.seconds)
        show("1 GiB: longest write in 10 s without a move, ms", lambda: mover.longest_write_ms(pool.submit(time.sleep, 10)))
        show("1 GiB: longest write during a move, ms", lambda: mover.longest_write_ms(mover.move()))
        show("1 GiB: share of the puts that is left, at 100 MiB/s", lambda: mover.share_of_puts(100))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as place:
        main(Path(sys.argv[1]).resolve(), Path(place))
