"""Upgrades a cluster of real processes while it serves, takes a node back, and moves partitions. No write may fail or get lost.

Usage: run -m katakv_checks.rolling OLD NEW, where each is a folder with the program `katakv`.
"""

import json
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from katakv_checks.cluster import ADDED, NODES, ROUTER, Cluster, check, run, until

#: How many more writes each client makes after each step.
WRITES_IN_A_STEP = 10
REDIS_PORT = 7300
#: So many values of 64 KiB keep a newcomer busy for some seconds.
BALLAST = 64
#: The releases that speak the newest version of the wire already.
AT_NEWEST_VERSION = ("0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0")


def is_level(partition: Any) -> bool:
    positions = {replica[position] for replica in partition["replicas"] for position in ("last", "applied")}
    return len(partition["replicas"]) == len(NODES) and len(positions) == 1


class Load(threading.Thread):
    """A client that makes numbered writes, one after the other. It stops at the first one that fails."""

    def __init__(self, name: str, write: Callable[[int], object]) -> None:
        super().__init__(name=name, daemon=True)
        self.write = write
        self.acknowledged = 0
        self.failure: Exception | None = None
        self.ending = threading.Event()
        self.start()

    def run(self) -> None:
        try:
            while not self.ending.wait(0.005):
                self.write(self.acknowledged)
                self.acknowledged += 1
        except (RuntimeError, redis.RedisError) as error:
            self.failure = error

    def goes_on(self) -> None:
        wanted = self.acknowledged + WRITES_IN_A_STEP
        until(f"{self.name} has written more", lambda: self.acknowledged >= wanted or not self.is_alive())
        check(self.is_alive(), f"every write of {self.name} succeeds: {self.failure}")

    def end(self) -> None:
        self.ending.set()
        self.join()
        check(self.failure is None, f"every write of {self.name} succeeds: {self.failure}")


class Upgrade:
    """The cluster, and what its operator does."""

    def __init__(self, cluster: Cluster, old: Path, new: Path) -> None:
        self.cluster, self.old, self.new = cluster, old, new
        self.loads: list[Load] = []
        self.release = run(old, "--version").stdout.split()[1]

    def start(self, process: int, katakv: Path) -> None:
        redis_port = ["--redis", self.cluster.address(REDIS_PORT)] if process == ROUTER else []
        self.cluster.start(process, *redis_port, katakv=katakv)

    def step(self, what: str) -> None:
        self.cluster.settle()
        for load in self.loads:
            load.goes_on()
        print(f"{what:<40}", *(f"{load.acknowledged:>14}" for load in self.loads), flush=True)

    def restart(self, process: int, katakv: Path) -> None:
        self.cluster.stop(process)
        self.start(process, katakv)
        name = "the router" if process == ROUTER else f"n{process}"
        self.step(f"{name} runs the {'new' if katakv == self.new else 'old'} program")

    def waits_for(self, whom: list[str]) -> None:
        def says_so() -> bool:
            status = json.loads(run(self.new, "status", "--json", *self.cluster.by_router).stdout)
            return all(node["version"] for node in status["nodes"]) and status["upgrade"]["waits_for"] == whom

        until(f"the upgrade waits for {whom}", says_so)

    def finish(self, code: int) -> str:
        return run(self.new, "upgrade", "finish", "--timeout-ms", 60_000, *self.cluster.by_router, code=code).stderr

    def roll(self) -> None:
        if self.release == "0.1.0":
            check("is katakv 0.1.0" in self.finish(1), "an old router is named as such")
            self.restart(ROUTER, self.new)
            self.restart(0, self.new)
        else:
            self.begin_with_moves_and_learners()
        if self.release not in AT_NEWEST_VERSION:
            self.reach_new_version()
        else:
            # Both programs speak the same versions, so a node may go back at any time.
            for node, katakv in (1, self.new), (2, self.new), (1, self.old), (1, self.new):
                self.restart(node, katakv)
            self.finish(0)
        self.replace_and_return()
        self.restart(ROUTER, self.old)

    def reach_new_version(self) -> None:
        """n0 runs the new program. The others follow, one goes back for a while, and the upgrade is finished."""
        self.waits_for(["n1", "n2"])
        self.restart(1, self.new)
        self.restart(2, self.new)
        self.waits_for(["operator"])
        self.restart(1, self.old)
        self.waits_for(["n1"])
        waits = f"waits for n1, which runs {self.release}"
        check(waits in self.finish(1), "an old node keeps the upgrade from its end")
        self.restart(1, self.new)
        self.waits_for(["operator"])
        self.finish(0)
        self.waits_for([])
        self.step("the upgrade is finished")

        self.cluster.stop(2)
        refused = run(self.old, "serve", *self.cluster.options(2), code=1).stderr
        why = "format version 3 is not 2" if self.release == "0.1.0" else f"katakv {self.release} reads up to"
        check(why in refused, f"the old program refuses the data now: {refused}")
        self.start(2, self.new)
        self.step("the old program has refused n2")

    def move(self, partition: int, giver: int, taker: int) -> list[object]:
        """The command for it."""
        return [self.cluster.katakv, "move", f"p{partition}", "--from", giver, "--to", taker, *self.cluster.by_router]

    def begin_with_moves_and_learners(self) -> None:
        """The old program moves partitions. It begins a move to n3 and a rebuild of n0, which the new one ends."""
        cluster = self.cluster
        cluster.add(3)
        for partition in 0, 1:
            run(*self.move(partition, 2, 3))
        self.step("two partitions have moved to n3")
        self.restart(ROUTER, self.new)

        # Too much to copy at once. The keys are in p6.
        ballast = "".join(json.dumps({"key": f"{{first}}{key}", "value": "v" * 65536}) + "\n" for key in range(BALLAST))
        run(self.old, "import", "-", *cluster.by_router, text=ballast)
        slowly = [str(word) for word in [*self.move(6, 1, 3), "--rate-mib", 1]]
        with subprocess.Popen(slowly, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
            until("n3 catches up", lambda: "n3, which catches up" in run(self.old, "status", *cluster.by_router).stdout)
            command.kill()
        cluster.stop(ADDED + 3)
        self.start(ADDED + 3, self.new)
        until("the move is over", lambda: not cluster.status()["moves"])
        self.step("n3 has caught up with the new program")
        for key in range(BALLAST):
            run(self.old, "delete", f"{{first}}{key}", *cluster.by_router)

        cluster.stop(0)
        shutil.rmtree(cluster.folder / "node0")
        run(self.old, "rebuild", *cluster.options(0))
        self.start(0, self.old)
        cluster.stop(0, signal.SIGKILL)
        self.start(0, self.new)
        self.step("n0 is rebuilt with the new program")

    def replace_and_return(self) -> None:
        """All partitions leave n2. They come back, because a router of 0.1.0 knows only the nodes of its configuration."""
        self.cluster.katakv = self.new
        if self.release == "0.1.0":
            self.cluster.add(3)
        else:
            for partition, founder in (0, 2), (1, 2), (6, 1):
                run(*self.move(partition, 3, founder))
        for giver, taker in (2, 3), (3, 2):
            for partition in range(10):
                run(*self.move(partition, giver, taker))
            self.step(f"the partitions have moved to n{taker}")
        run(self.new, "node", "remove", 3, *self.cluster.by_router)
        self.cluster.stop(ADDED + 3)


def main(old: Path, new: Path, place: Path) -> None:
    with Cluster(place, old) as cluster:
        upgrade = Upgrade(cluster, old, new)
        for process in (*NODES, ROUTER):
            upgrade.start(process, old)
        cluster.settle()
        # Long enough for a machine that is busy with other things.
        client = [*cluster.by_router, "--timeout-ms", "60000"]
        session = [*client, "--session", str(place / "session.txt")]
        run(old, "put", "before", "the upgrade", *session)
        token = (place / "session.txt").read_text().strip()
        # When the router restarts, the library connects again and repeats its command.
        port = redis.Redis(cluster.host, REDIS_PORT, retry=Retry(ConstantBackoff(0.05), 1200), socket_timeout=60)

        def increment(number: int) -> None:
            counted = run(old, "incr", "counter", *client).stdout
            check(int(counted) == number + 1, f"increment {number + 1} is applied once: it says {counted}")

        upgrade.loads = puts, increments, sets = [
            Load("old puts", lambda number: run(old, "put", f"put-{number}", number, *session)),
            Load("old increments", increment),
            Load("Redis SETs", lambda number: port.set(f"set-{number}", number)),
        ]
        print(f"{'acknowledged writes, when':<40}", *(f"{load.name:>14}" for load in upgrade.loads))
        upgrade.step("all run the old program")
        upgrade.roll()
        for load in upgrade.loads:
            load.end()

        expected = {f"put-{number}": str(number) for number in range(puts.acknowledged)}
        expected |= {f"set-{number}": str(number) for number in range(sets.acknowledged)}
        expected |= {"before": "the upgrade", "counter": str(increments.acknowledged)}
        # Then every replica has applied the writes of the other clients, too.
        until("all replicas are level", lambda: all(map(is_level, cluster.status()["partitions"])))
        for katakv in (old, new):
            lines = map(json.loads, run(katakv, "scan", "", "--json", *session).stdout.splitlines())
            found = {line["key"]: line["value"] for line in lines}
            check(found == expected, f"{katakv} reads every write: {set(found.items()) ^ set(expected.items())}")
            before = run(katakv, "get", "before", "--token", token, *client).stdout
            check(before == "the upgrade\n", "the token from before the upgrade is valid")
        print(f"{sum(load.acknowledged for load in upgrade.loads)} writes: none failed, none is lost")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        main(Path(sys.argv[1]).resolve() / "katakv", Path(sys.argv[2]).resolve() / "katakv", Path(folder))
