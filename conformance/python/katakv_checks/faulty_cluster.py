"""A cluster of real processes whose nodes can be given faults, and the questions that each case asks."""

import binascii
import http.client
import itertools
import os
import socket
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from katakv_checks.cluster import NODES, ROUTER, Cluster, run, until

REDIS_PORT = 7300
PARTITIONS = range(10)
SLOTS = 16384
#: Enough for the greeting and the hello of a connection.
OPENING_BYTES = 128
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def key(partition: int, name: str) -> str:
    """A key of a partition: its hash tag has a slot in the middle of those of the partition."""
    tags = (str(number) for number in itertools.count())
    tag = next(tag for tag in tags if binascii.crc_hqx(tag.encode(), 0) % SLOTS * 30 // SLOTS == 3 * partition + 1)
    return f"{{{tag}}}{name}"


class FaultyCluster(Cluster):
    def __init__(self, folder: Path, katakv: Path, settings: str = "") -> None:
        super().__init__(folder, katakv, settings)
        self.library = folder / "faults.so"
        run("cc", "-shared", "-fPIC", "-O1", Path(__file__).with_name("faults.c"), "-o", self.library)

    def start_node(self, node: int, *more: object) -> None:
        faults = self.folder / f"faults{node}"
        faults.mkdir(exist_ok=True)
        self.start(node, *more, environment={**os.environ, "LD_PRELOAD": str(self.library), "FAULTS": str(faults)})

    def start_behind(self, node: int, links: "dict[int, Link]") -> None:
        """Starts a node that reaches some of its peers through links."""
        addresses = [links[peer].address if peer in links else self.address(7100 + peer) for peer in NODES]
        self.start_node(node, *[word for address in addresses for word in ("--node", address)])

    def start_all(self, leader: int | None = 0) -> None:
        """Starts what does not run yet, and gives all partitions to one node."""
        for node in NODES:
            if node not in self.processes:
                self.start_node(node)
        if ROUTER not in self.processes:
            self.start(ROUTER, "--redis", self.address(REDIS_PORT))
        self.settle()
        if leader is not None:
            for partition in PARTITIONS:
                self.lead(partition, leader)

    def give(self, node: int, fault: str, text: object = "") -> None:
        """Switches a fault of `faults.c` on."""
        folder = self.folder / f"faults{node}"
        folder.mkdir(exist_ok=True)
        (folder / "next").write_text(str(text))
        (folder / "next").rename(folder / fault)

    def cure(self, node: int, fault: str) -> None:
        (self.folder / f"faults{node}" / fault).unlink()

    def redis(self, seconds: float = 60) -> Any:
        """A new connection to the router, which repeats nothing."""
        return redis.Redis(self.host, REDIS_PORT, socket_timeout=seconds, retry=Retry(NoBackoff(), 0))

    def probe(self, node: int, route: str) -> int:
        try:
            return int(OPENER.open(f"http://{self.address(7200 + node)}{route}", timeout=60).status)
        except urllib.error.HTTPError as error:
            return error.code

    def metrics(self, node: int) -> dict[str, float]:
        """Empty if the node does not answer."""
        try:
            lines = OPENER.open(f"http://{self.address(7200 + node)}/metrics", timeout=60).read().decode().splitlines()
        except (OSError, http.client.HTTPException):
            return {}
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[:1].isalpha())}

    def leaders(self) -> list[tuple[str, int]]:
        return [(partition["leader"], partition["epoch"]) for partition in self.status()["partitions"]]

    def health_fault(self, node: int) -> object:
        return self.status()["nodes"][node]["ailment"]

    def until_service(self) -> str:
        """Waits until each partition has taken an increment, and a new session has read it. No command may fail."""
        began = time.monotonic()

        def read_from_a_follower(counter: str) -> int:
            session = self.redis()
            session.readonly()
            return int(session.get(counter) or 0)

        def serve(partition: int) -> None:
            counter = key(partition, "counter")
            value = self.redis().incr(counter)
            until("a new session reads it", lambda: read_from_a_follower(counter) == value)

        with ThreadPoolExecutor(len(PARTITIONS)) as threads:
            list(threads.map(serve, PARTITIONS))
        return f"serves after {time.monotonic() - began:.1f} s"


class Link:
    """Forwards connections to an address. While it is cut, it holds their bytes back, as TCP does without a network."""

    def __init__(self, host: str, port: int, own_port: int = 0) -> None:
        self.to, self.is_cut = (host, port), threading.Event()
        self.forwarded_bytes = 0
        self.listener = socket.create_server((host, own_port))
        self.address = f"{host}:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self) -> None:
        """Refuses new connections."""
        with suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)

    def blocks(self, opening: bytearray) -> bool:
        """Whether the connection is cut whose caller has begun with these bytes."""
        return self.is_cut.is_set()

    def accept(self) -> None:
        with self.listener, suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=(self.listener.accept()[0],), daemon=True).start()

    def connect(self, near: socket.socket) -> None:
        opening = bytearray()
        with near, suppress(OSError), socket.create_connection(self.to) as far:
            replies = threading.Thread(target=self.forward, args=(far, near, opening, False), daemon=True)
            replies.start()
            self.forward(near, far, opening, True)
            replies.join()

    def forward(self, source: socket.socket, target: socket.socket, opening: bytearray, is_caller: bool) -> None:
        with suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if is_caller:
                    opening += data[: OPENING_BYTES - len(opening)]
                while self.blocks(opening):
                    time.sleep(0.05)
                target.sendall(data)
                self.forwarded_bytes += len(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
