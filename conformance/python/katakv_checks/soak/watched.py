"""Four nodes and a router. Whenever the test waits, it checks that they run, and samples their resources."""

import shutil
import signal
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from katakv_checks.cluster import ADDED, NODES, ROUTER, check
from katakv_checks.faulty_cluster import PARTITIONS, REDIS_PORT, FaultyCluster
from katakv_checks.soak.disks import Disks
from katakv_checks.soak.network import Cuts, PeerLink
from katakv_checks.soak.resources import DISK_PERCENT_BEFORE_REWRITE, Series, descriptors, disk_bytes, memory_mb
from katakv_checks.soak.writer import TIMEOUT_SECONDS, Writer

#: A restart would hide a leak. So this node and the router run as long as the resources are sampled.
SURVIVOR = 0
VICTIMS = (1, 2, ADDED + 3)
ALL_NODES = (SURVIVOR, *VICTIMS)
REPLICAS = len(NODES) * len(PARTITIONS)
#: Each node has so many partitions, or one more.
PARTITIONS_MIN = REPLICAS // len(ALL_NODES)
#: With the default timeouts, a busy machine would hold elections all the time.
SETTINGS = "[timing]\nheartbeat_ms = 100\nelection_min_ms = 1000\nelection_max_ms = 2000\n"
SCRUB = ("--scrub-interval", "10m")
SAMPLE_SECONDS = 3
PROGRESS_SECONDS = 60


class Watched(FaultyCluster):
    def __init__(self, folder: Path, katakv: Path, node_bytes: float, disks: Disks) -> None:
        self.disks = disks
        super().__init__(folder, katakv, SETTINGS)
        self.cuts = Cuts()
        self.links: dict[int, PeerLink] = {}
        self.partition_bytes = node_bytes / PARTITIONS_MIN
        self.writers: list[Writer] = []
        self.tasks: list[Future[None]] = []
        self.faults = Counter[str]()
        #: The node that has a flipped bit. No other one may exit, or report damage.
        self.damaged: int | None = None
        #: When the load began, while it runs.
        self.load_began: float | None = None
        self.next_sample = self.next_progress = 0.0
        self.resources = [
            Series("memory of n0, MB", 48),
            Series("memory of the router, MB", 16),
            Series("descriptors of n0", 4),
            Series("descriptors of the router", 4),
            Series("disk of n0, % of its live data", 20, intended_max=DISK_PERCENT_BEFORE_REWRITE),
            Series("all disks, % of their live data", 20),
        ]

    def found(self) -> None:
        for node in NODES:
            self.start(node, *SCRUB)
        self.start(ROUTER, "--redis", self.address(REDIS_PORT))
        self.settle()
        self.add(3, *SCRUB)
        self.wait("the partitions are spread", lambda: self.ask("balance", code=None).returncode == 0)

    def data(self, node: int) -> Path:
        return self.disks[node].place / "data" if self.disks else super().data(node)

    def port(self, process: int) -> int:
        """A node listens behind its link, which has the address that all others know."""
        return super().port(process) if process == ROUTER else 7400 + process

    def start(self, process: int, *more: object, **how: Any) -> None:
        if process == ROUTER:
            super().start(process, *more, **how)
        else:
            super().start(process, "--listen", self.address(self.port(process)), *more, **how)
            self.links[process] = PeerLink(self.host, self.port(process), super().port(process), self.cuts)

    def stop(self, process: int, how: signal.Signals = signal.SIGTERM) -> None:
        super().stop(process, how)
        if link := self.links.pop(process, None):
            link.close()

    def placement(self) -> dict[int, set[int]]:
        """Waits until every partition has three voters and none moves. Returns the partitions of each node."""
        held: dict[int, set[int]] = {}

        def is_complete() -> bool:
            status = self.status()
            if not status or status["moves"]:
                return False
            voters = [{of["node"] for of in one["replicas"] if of["voter"]} for one in status["partitions"]]
            for node in ALL_NODES:
                held[node] = {partition for partition in PARTITIONS if f"n{node % ADDED}" in voters[partition]}
            return all(len(names) == len(NODES) for names in voters)

        self.wait("every partition has three voters", is_complete)
        return held

    def await_writes(self) -> None:
        before = {writer: writer.counts["writes"] for writer in self.writers}
        self.wait("every writer gets a write through", lambda: all(of.counts["writes"] > before[of] for of in before))

    def counts(self) -> Counter[str]:
        # The copies are atomic, and the writers go on counting.
        return sum((Counter(dict(writer.counts)) for writer in self.writers), self.faults)

    def say(self, text: str) -> None:
        """With the time in UTC, as in the logs of the nodes."""
        print(time.strftime("%H:%M:%S", time.gmtime()), text, flush=True)

    def wait(self, what: str, holds: Callable[[], object], seconds: float = TIMEOUT_SECONDS) -> None:
        end = time.monotonic() + seconds
        while not holds():
            check(time.monotonic() < end, f"{what} within {seconds:.0f} s")
            self.pause(1)

    def pause(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, 1))
            self.watch()

    def finish_tasks(self) -> None:
        """Each task has its own timeouts."""
        while not all(task.done() for task in self.tasks):
            self.pause(0.1)
        self.watch()

    def watch(self) -> None:
        for process, child in self.processes.items():
            if process != self.damaged and child.poll() is not None:
                raise RuntimeError(f"a process has exited with code {child.returncode}: see {self.log(process)}")
        for task in self.tasks:
            if task.done():
                task.result()
        if time.monotonic() >= self.next_sample:
            self.next_sample = time.monotonic() + SAMPLE_SECONDS
            self.sample()
        if time.monotonic() >= self.next_progress:
            self.next_progress = time.monotonic() + PROGRESS_SECONDS
            counts = self.counts()
            self.say(
                f"{counts['writes']:,} writes, {counts['reads checked']:,} reads checked, "
                f"{sum(disk_bytes(self.data(node)) for node in ALL_NODES) / 1e6:,.0f} MB on disk, "
                f"{memory_mb(self.processes[SURVIVOR].pid):.0f} MB of memory on n0"
            )

    def sample(self) -> None:
        check(shutil.disk_usage(self.folder).free > 1 << 30, "this machine has 1 GiB of disk left for the test")
        metrics = {node: self.metrics(node) for node in ALL_NODES if node != self.damaged}
        for node, values in metrics.items():
            check(not values.get("katakv_scrub_damaged_files"), f"the scrub finds {self.data(node)} intact")
        held = sum(value for name, value in metrics[SURVIVOR].items() if name.startswith("katakv_voter{"))
        # While a node is away or cut off, the others have another number of connections.
        if self.load_began is None or not held or self.cuts.pairs or not all(metrics.values()):
            return
        pids = [self.processes[process].pid for process in (SURVIVOR, ROUTER)]
        disks = {node: 100 * disk_bytes(self.data(node)) / self.partition_bytes for node in ALL_NODES}
        row = [*map(memory_mb, pids), *map(descriptors, pids), disks[SURVIVOR] / held, sum(disks.values()) / REPLICAS]
        seconds = time.monotonic() - self.load_began
        for series, value in zip(self.resources, row, strict=True):
            series.samples.append((seconds, value))
        with (self.folder / "samples.tsv").open("a") as file:
            if not file.tell():
                print("seconds", *(series.name for series in self.resources), sep="\t", file=file)
            print(*(f"{value:.0f}" for value in (seconds, *row)), sep="\t", file=file)
