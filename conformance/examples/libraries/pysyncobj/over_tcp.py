"""The follower that stalls until the next compaction, without the suite and the adapter: TCP on loopback, the real clock,
journal files, and the library's default settings.

Deprecated: `TCP=1 ./run pysyncobj standalone progress` shows the same, with a control.
Usage: over_tcp.py BYTES, the size of each of 100 values. They fit one batch with 100, and do not with 2000.
The exit code is 1 if the follower has not caught up after half a minute.
"""

import importlib
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

# The library has no type annotations.
library: Any = importlib.import_module("pysyncobj")


class Store(library.SyncObj):  # type: ignore[misc]
    @library.replicated  # type: ignore[untyped-decorator]
    def put(self, value: str) -> None:
        """Only the log matters here."""


class Cluster:
    def __init__(self, journals: str) -> None:
        self.journals = journals
        listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
        self.addresses = [f"127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]
        for listener in listeners:
            listener.close()
        self.running: dict[int, Store] = {}

    def only(self, nodes: set[int]) -> None:
        """Stops and starts replicas, so that these run."""
        for node in self.running.keys() - nodes:
            self.running.pop(node).destroy()
        for node in nodes - self.running.keys():
            conf = library.SyncObjConf(autoTick=False, journalFile=f"{self.journals}/{node}")
            self.running[node] = Store(self.addresses[node], self.addresses, conf)

    def wait(self, seconds: float, condition: Callable[[], bool] = lambda: False) -> bool:
        deadline = time.monotonic() + seconds
        while not condition() and time.monotonic() < deadline:
            for store in self.running.values():
                store.doTick(0.01)
        return condition()

    def leader(self) -> int:
        def leaders() -> list[int]:
            return [node for node, store in self.running.items() if store._isLeader()]

        if not self.wait(30, lambda: bool(leaders())):
            sys.exit("no leader was elected")
        self.wait(1)
        return leaders()[0]


def main() -> None:
    if len(sys.argv) != 2 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as journals:
        cluster = Cluster(journals)
        cluster.only({0, 1, 2})
        straggler = cluster.leader()
        others = {0, 1, 2} - {straggler}

        # The first leader appends an entry that nobody else gets.
        cluster.only({straggler})
        cluster.running[straggler].put("alone")
        cluster.wait(0.5)

        # The others go on without it, and then elect a leader that begins at the end of that log.
        cluster.only(others)
        writer = cluster.running[cluster.leader()]
        for _ in range(100):
            writer.put("x" * int(sys.argv[1]))
        cluster.wait(2)
        cluster.only(set())
        cluster.only(others)
        leader = cluster.running[cluster.leader()]

        cluster.only({0, 1, 2})
        follower = cluster.running[straggler]
        has_caught_up = cluster.wait(30, lambda: follower.raftLastApplied == leader.raftLastApplied)
        connected = "is connected, and " if follower.hasQuorum else ""
        print(f"the follower {connected}has applied {follower.raftLastApplied} of {leader.raftLastApplied} entries")
        cluster.only(set())
    sys.exit(not has_caught_up)


if __name__ == "__main__":
    main()
