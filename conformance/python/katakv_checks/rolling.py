"""Upgrades a cluster of real processes while it serves, takes a node back, and moves partitions. No write may fail or get lost.

The cluster is a new one of the old program. Then it is the samples of earlier releases, whose upgrade was never finished.

Usage: run -m katakv_checks.rolling OLD NEW, where each is a folder with the program `katakv`.
"""

import json
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from katakv_checks.cluster import ADDED, NODES, ROUTER, Cluster, check, run, until

#: How many more writes each client makes after each step.
WRITES_IN_A_STEP = 10
REDIS_PORT = 7300
#: So many values of 64 KiB keep a joining replica busy for some seconds.
BALLAST = 64
RELEASES = Path(__file__).resolve().parents[2] / "releases"
#: The commits of 0.1.0 and 0.3.0. Their samples use wire version 12, without and with a list of bootstrap members.
UNFINISHED = ("8eb902ca", "d16d5332")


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

    def start(self, process: int, katakv: Path, *more: str) -> None:
        redis_port = ["--redis", self.cluster.address(REDIS_PORT)] if process == ROUTER else []
        self.cluster.start(process, *redis_port, *more, katakv=katakv)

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

    def uses(self, version: int, waits_for: list[str]) -> None:
        """Waits until every node uses this wire version."""

        def says_so() -> bool:
            status = json.loads(run(self.new, "status", "--json", *self.cluster.by_router).stdout)
            used = {node["version"] and node["version"]["active"] for node in status["nodes"]}
            return used == {version} and status["upgrade"]["waits_for"] == waits_for

        until(f"all nodes use version {version}, and the upgrade waits for {waits_for}", says_so)

    def follow_n0(self) -> None:
        """n0 runs the new program. The others follow, and one goes back for a while."""
        for node, katakv in (1, self.new), (2, self.new), (1, self.old), (1, self.new):
            self.restart(node, katakv)
        run(self.new, "upgrade", "finish", "--timeout-ms", 60_000, *self.cluster.by_router)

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
        """All partitions leave n2, and come back."""
        self.cluster.katakv = self.new
        for partition, member in (0, 2), (1, 2), (6, 1):
            run(*self.move(partition, 3, member))
        for giver, taker in (2, 3), (3, 2):
            for partition in range(10):
                run(*self.move(partition, giver, taker))
            self.step(f"the partitions have moved to n{taker}")
        run(self.new, "node", "remove", 3, *self.cluster.by_router)
        self.cluster.stop(ADDED + 3)


@contextmanager
def under_load(upgrade: Upgrade) -> Iterator[None]:
    """Clients of the old program write meanwhile. Afterwards, both programs read every write, and what was there before."""
    cluster, old, new = upgrade.cluster, upgrade.old, upgrade.new
    cluster.settle()
    # Long enough for a machine that is busy with other things.
    client = [*cluster.by_router, "--timeout-ms", "60000"]
    session = [*client, "--session", str(cluster.folder / "session.txt")]

    def scan(katakv: Path) -> dict[str, str]:
        return dict(line.split("\t") for line in run(katakv, "scan", "", *session).stdout.splitlines())

    until("all replicas are level", lambda: all(map(is_level, cluster.status()["partitions"])))
    expected = scan(old)
    run(old, "put", "before", "the upgrade", *session)
    token = (cluster.folder / "session.txt").read_text().strip()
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
    yield
    for load in upgrade.loads:
        load.end()

    expected |= {f"put-{number}": str(number) for number in range(puts.acknowledged)}
    expected |= {f"set-{number}": str(number) for number in range(sets.acknowledged)}
    expected |= {"before": "the upgrade", "counter": str(increments.acknowledged)}
    # Then every replica has applied the writes of the other clients, too.
    until("all replicas are level", lambda: all(map(is_level, cluster.status()["partitions"])))
    for katakv in (old, new):
        found = scan(katakv)
        check(found == expected, f"{katakv} reads every write: {set(found.items()) ^ set(expected.items())}")
        before = run(katakv, "get", "before", "--token", token, *client).stdout
        check(before == "the upgrade\n", "the token from before the upgrade is valid")
    print(f"{sum(load.acknowledged for load in upgrade.loads)} writes: none failed, none is lost")


def upgrade_new_cluster(old: Path, new: Path, place: Path) -> None:
    with Cluster(place, old) as cluster:
        upgrade = Upgrade(cluster, old, new)
        for process in (*NODES, ROUTER):
            upgrade.start(process, old)
        with under_load(upgrade):
            upgrade.begin_with_moves_and_learners()
            upgrade.follow_n0()
            upgrade.replace_and_return()
            upgrade.restart(ROUTER, old)


@contextmanager
def unfinished(old: Path, new: Path, place: Path, release: str) -> Iterator[Upgrade]:
    """The old program serves the data directories of an earlier release, and still uses wire version 12."""
    print(f"\nthe samples of {release}")
    with Cluster(place, old) as cluster:
        upgrade = Upgrade(cluster, old, new)
        for node in NODES:
            shutil.rmtree(cluster.data(node))
        with tarfile.open(RELEASES / release / "samples.tar.xz") as samples:
            directories = [file for file in samples if file.name.removeprefix("./").startswith("node")]
            samples.extractall(place, directories, filter="data")
        # Without a peer, the new program changes no version.
        upgrade.start(0, new, "--moved")
        until("n0 answers", cluster.status)
        cluster.stop(0)
        for node in NODES:
            upgrade.start(node, old, "--moved")
        upgrade.start(ROUTER, old)
        upgrade.uses(12, waits_for=["operator"])
        yield upgrade


def main(old: Path, new: Path, place: Path) -> None:
    upgrade_new_cluster(old, new, place / "new")
    for release in UNFINISHED:
        with unfinished(old, new, place / release, release) as upgrade, under_load(upgrade):
            upgrade.restart(ROUTER, new)
            upgrade.uses(12, waits_for=["operator"])
            upgrade.restart(0, new)
            upgrade.uses(15, waits_for=[])
            upgrade.follow_n0()
    with unfinished(old, new, place / "added", UNFINISHED[0]) as upgrade:
        added = run(new, "node", "add", upgrade.cluster.address(7100 + ADDED + 3), *upgrade.cluster.by_router)
        check("cannot go back" in added.stderr, "the new command finishes the upgrade before it adds a node")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        main(Path(sys.argv[1]).resolve() / "katakv", Path(sys.argv[2]).resolve() / "katakv", Path(folder))
