"""Three bugs of PySyncObj 0.3.17, through its public API, with journal files and its default settings.

Each `_bug` test fails, and its `_control` passes. The only faults are replicas that pause or restart. The links and
the clock are simulated, so each run is the same. TCP=1 uses the library's transport on loopback, and the real clock.
"""

import importlib
import logging
import os
import pickle
import random
import socket
import tempfile
import unittest
from collections import defaultdict, deque
from collections.abc import Callable
from functools import partial
from typing import Any

# The library has no type annotations.
library: Any = importlib.import_module("pysyncobj")

TCP = os.environ.get("TCP") == "1"
ALL = {0, 1, 2}


class Bugs(unittest.TestCase):
    def setUp(self) -> None:
        journals = tempfile.TemporaryDirectory()
        self.addCleanup(journals.cleanup)
        self.cluster = Cluster(journals.name)
        self.addCleanup(self.cluster.run_only, set())

    def test_progress_bug(self) -> None:
        self.progress(value_bytes=2000)

    def test_progress_control(self) -> None:
        self.progress(value_bytes=100)

    def progress(self, value_bytes: int) -> None:
        """If the missing entries take several batches, the leader obeys the last rejection and never goes back."""
        cluster = self.cluster
        straggler = cluster.isolate_leader_with_pending_write()
        cluster.run_only(ALL - {straggler})
        # Zeros compress well, so over TCP all rejections arrive before the next heartbeat.
        cluster.write([bytes(value_bytes)] * 100)
        cluster.wait(3)
        # The next leader begins at the end of that log.
        cluster.run_only(set())
        cluster.run_only(ALL - {straggler})
        self.assertEqual(len(cluster.running[cluster.leader()].values), 100)

        cluster.run_only(ALL)
        follower = cluster.running[straggler]
        has_caught_up = cluster.wait(30, lambda: len(follower.values) == 100)
        self.assertTrue(has_caught_up, "BUG: after 30 s the follower has not caught up")

    def test_durability_bug(self) -> None:
        self.durability(value_bytes=30_000)

    def test_durability_control(self) -> None:
        self.durability(value_bytes=100)

    def durability(self, value_bytes: int) -> None:
        """The leader resends batches to a slow follower, which drops the acknowledged entries after each one."""
        cluster = self.cluster
        cluster.run_only({0, 1})
        slow = 1 - cluster.leader()
        follower = cluster.running[slow]
        earlier_entries = follower.getStatus()["log_len"]
        cluster.write([random.randbytes(value_bytes) for _ in range(40)])
        cluster.paused = {slow}
        for _ in range(200):
            cluster.wait(0.05)
            follower.doTick()
            if follower.getStatus()["log_len"] < earlier_entries + len(cluster.acknowledged):
                break
        cluster.paused = set()

        # The first leader fails.
        cluster.run_only(set())
        cluster.run_only({slow, 2})
        leader = cluster.running[cluster.leader()]
        leader.put("last", b"")
        self.assertTrue(cluster.acknowledged and cluster.wait(30, lambda: "last" in leader.values))
        self.assertFalse(cluster.acknowledged - leader.values.keys(), "BUG: acknowledged writes are lost")

    def test_chunk_bug(self) -> None:
        self.chunk(value_bytes=10_000)

    def test_chunk_control(self) -> None:
        self.chunk(value_bytes=10)

    def chunk(self, value_bytes: int) -> None:
        """A follower takes the commit index from a snapshot's first chunk, and applies its own conflicting entry."""
        cluster = self.cluster
        deposed = cluster.isolate_leader_with_pending_write()
        cluster.paused = {deposed}
        cluster.run_only(ALL)
        leader = cluster.write([random.randbytes(value_bytes) for _ in range(100)])
        self.assertTrue(cluster.wait(30, lambda: len(cluster.acknowledged) == 100))
        for node in ALL - {deposed}:
            cluster.running[node].forceLogCompaction()
        cluster.wait(1)

        cluster.paused = set()
        self.assertTrue(cluster.wait(30, lambda: cluster.running[deposed].values == leader.values))
        self.assertFalse(cluster.acknowledged - leader.values.keys(), "BUG: an acknowledged write is lost")


class Store(library.SyncObj):  # type: ignore[misc]
    values: dict[str, bytes]

    @library.replicated  # type: ignore[untyped-decorator]
    def put(self, key: str, value: bytes) -> None:
        self.values[key] = value


class Links(library.transport.Transport):  # type: ignore[misc]
    """Ordered connections. In each tick a replica reads about one socket buffer from each peer."""

    def __init__(self, listeners: dict[Any, "Links"], store: Store, own: Any, peers: Any) -> None:
        super().__init__(store, own, peers)
        self.own = own
        self.listeners = listeners
        self.connected: dict[Any, Links] = {}
        self.inboxes: dict[Any, deque[bytes]] = defaultdict(deque)
        listeners[own] = self
        store.addOnTickCallback(self.poll)

    def send(self, node: Any, message: Any) -> bool:
        # A connection needs a tick at both ends.
        peer = self.connected.get(node)
        if peer is None or peer.connected.get(self.own) is not self:
            return False
        peer.inboxes[self.own].append(pickle.dumps(message))
        return True

    def poll(self) -> None:
        for node, peer in self.listeners.items():
            if peer is not self and self.connected.get(node) is not peer:
                self.connected[node] = peer
                self._onNodeConnected(node)
        for node, inbox in self.inboxes.items():
            budget = 2**16
            while inbox and budget > 0:
                budget -= len(inbox[0])
                self._onMessageReceived(node, pickle.loads(inbox.popleft()))


class Cluster:
    def __init__(self, journals: str) -> None:
        self.journals = journals
        self.running: dict[int, Store] = {}
        self.paused: set[int] = set()
        self.acknowledged: set[str] = set()
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in ALL]
        self.addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]
        for each in sockets:
            each.close()
        self.transport = library.transport.TCPTransport if TCP else partial(Links, {})
        self.simulated_time = 0.0
        if not TCP:
            library.syncobj.monotonicTime = lambda: self.simulated_time
            random.seed(0)

    def run_only(self, nodes: set[int]) -> None:
        for node in self.running.keys() - nodes:
            self.running.pop(node).destroy()
        for node in nodes - self.running.keys():
            conf = library.SyncObjConf(autoTick=False, journalFile=f"{self.journals}/{node}")
            peers = [self.addresses[peer] for peer in ALL - {node}]
            self.running[node] = Store(self.addresses[node], peers, conf, transportClass=self.transport)
            self.running[node].values = {}

    def wait(self, seconds: float, condition: Callable[[], object] = lambda: False) -> bool:
        now = library.syncobj.monotonicTime
        deadline = now() + seconds
        while not condition() and now() < deadline:
            self.simulated_time += 0.005
            for node in self.running.keys() - self.paused:
                self.running[node].doTick(0.005 if TCP else 0)
        return bool(condition())

    def leader(self) -> int:
        def leaders() -> list[int]:
            states = {node: self.running[node].getStatus() for node in self.running.keys() - self.paused}
            return [node for node, state in states.items() if state["leader"] == state["self"]]

        assert self.wait(30, leaders), "no leader was elected"
        self.wait(1)
        return leaders()[0]

    def put(self, store: Store, key: str, value: bytes) -> None:
        def on_result(_result: None, error: int) -> None:
            if error == library.FAIL_REASON.SUCCESS:
                self.acknowledged.add(key)

        store.put(key, value, callback=on_result)

    def write(self, values: list[bytes]) -> Store:
        leader = self.running[self.leader()]
        for key, value in enumerate(values):
            self.put(leader, str(key), value)
        return leader

    def isolate_leader_with_pending_write(self) -> int:
        self.run_only(ALL)
        leader = self.leader()
        self.run_only({leader})
        self.put(self.running[leader], "pending", b"")
        self.wait(0.5)
        return leader


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    unittest.main(warnings="ignore")
