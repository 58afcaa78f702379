"""Three nodes and a router on the loopback interface. Each process may be the program of another release."""

import json
import os
import random
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

NODES = (0, 1, 2)
ROUTER = 3
#: The process of a node that comes later is this and its id.
ADDED = 10
#: Ends what hangs. Nothing depends on it.
TIMEOUT_SECONDS = 120


def run(*words: object, code: int | None = 0, text: str = "") -> "subprocess.CompletedProcess[str]":
    """Runs a command with `text` as its input. Fails unless it ends with `code`, if there is one."""
    command = [str(word) for word in words]
    ended = subprocess.run(command, input=text, capture_output=True, text=True, timeout=600, check=False)
    if code is not None and ended.returncode != code:
        raise RuntimeError(f"{' '.join(command)}: exit code {ended.returncode}\n{ended.stdout}{ended.stderr}")
    return ended


def check(holds: object, what: str) -> None:
    if not holds:
        raise RuntimeError(f"it is not true that {what}")


def until(what: str, holds: Callable[[], object]) -> None:
    """Waits until something holds."""
    end = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        if time.monotonic() > end:
            raise RuntimeError(f"gave up waiting until {what}")
        time.sleep(0.05)


class Cluster:
    """The processes of one cluster, with their files in `folder`. Leaving a `with` block kills them."""

    def __init__(self, folder: Path, katakv: Path, settings: str = "") -> None:
        self.folder, self.katakv = folder, katakv
        # An address of its own, so that its ports are free.
        self.host = f"127.{random.randint(1, 254)}.{random.randint(1, 254)}.{random.randint(1, 254)}"
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.config = folder / "cluster.toml"
        nodes = [self.address(7100 + node) for node in NODES]
        folder.mkdir(parents=True, exist_ok=True)
        self.config.write_text(f'cluster = "00000000000000a7"\nnodes = {json.dumps(nodes)}\n{settings}')
        #: The options with which a client asks the router, or the nodes.
        self.by_router = ["--router", self.address(7100 + ROUTER)]
        self.by_nodes = [word for node in nodes for word in ("--node", node)]
        for node in NODES:
            run(katakv, "init", *self.options(node))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for process in list(self.processes):
            self.stop(process, signal.SIGKILL)

    def address(self, port: int) -> str:
        return f"{self.host}:{port}"

    def port(self, process: int) -> int:
        """Where the process listens."""
        return 7100 + process

    def data(self, node: int) -> Path:
        return self.folder / f"node{node}"

    def options(self, node: int) -> list[object]:
        return ["--config", self.config, "--id", node % ADDED, "--data", self.data(node)]

    def log(self, process: int) -> Path:
        return self.folder / f"{process}.log"

    def start(
        self,
        process: int,
        *more: object,
        katakv: Path | None = None,
        environment: dict[str, str] | None = None,
        output: int | None = None,
    ) -> None:
        """Starts a node or the router, and waits until it listens. Without `output`, it writes to its log."""
        words: list[object] = ["router", "--config", self.config, "--listen", self.address(7100 + ROUTER)]
        if process != ROUTER:
            words = ["serve", *self.options(process), "--http", self.address(7200 + process)]
        command = [str(word) for word in [katakv or self.katakv, *words, *more]]
        with self.log(process).open("a") as log:
            self.processes[process] = subprocess.Popen(command, stdout=log, stderr=output or log, env=environment)
        until(f"{' '.join(command)} listens", lambda: self.listens(process))

    def add(self, node: int, *more: object) -> None:
        """Adds a node to the running cluster, and starts it."""
        run(self.katakv, "node", "add", self.address(7100 + ADDED + node), *self.by_nodes)
        run(self.katakv, "init", *self.options(ADDED + node))
        self.start(ADDED + node, *more)

    def listens(self, process: int) -> bool:
        if self.processes[process].poll() is not None:
            raise RuntimeError(f"process {process} has ended:\n{self.log(process).read_text()[-2000:]}")
        with socket.socket() as probe:
            return probe.connect_ex((self.host, self.port(process))) == 0

    def stop(self, process: int, how: signal.Signals = signal.SIGTERM) -> None:
        stopped = self.processes.pop(process)
        if stopped.poll() is None:
            os.kill(stopped.pid, how)
        stopped.wait(TIMEOUT_SECONDS)

    def ask(self, *words: object, code: int | None = 0, text: str = "") -> "subprocess.CompletedProcess[str]":
        """Runs a client's command, without the router."""
        return run(self.katakv, *words, *self.by_nodes, code=code, text=text)

    def status(self) -> Any:
        return json.loads(self.ask("status", "--json", code=None).stdout or "null")

    def settle(self) -> None:
        """Waits until each partition has a leader, and a voter on each node that runs, or on three."""
        running = min(len(NODES), len(self.processes.keys() - {ROUTER}))

        def is_settled(partition: Any) -> bool:
            voters = [of for of in partition["replicas"] if of.get("voter", of.get("counts"))]
            return partition["leader"] is not None and len(voters) == running

        until("every replica counts", lambda: (now := self.status()) and all(map(is_settled, now["partitions"])))

    def lead(self, partition: int, node: int, *more: object) -> None:
        """Asks until the node leads the partition."""
        words = ("transfer-leadership", f"p{partition}", "--to", node, *more)
        until(f"n{node} leads p{partition}", lambda: self.ask(*words, code=None).returncode == 0)

    def place_leaders(self, *more: object, leader_of: Callable[[int], int] = lambda p: p % len(NODES)) -> None:
        """Gives each partition its leader. By default they are spread evenly, as the balancer would do in time."""
        for partition in range(len(self.status()["partitions"])):
            self.lead(partition, leader_of(partition), *more)
