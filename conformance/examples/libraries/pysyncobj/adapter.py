"""PySyncObj, unchanged, behind the lines of specs/your-code/your-node.md.

The adapter replaces the library's clock, transport and files. The library takes its files to be durable at once. So
the outputs of a step wait until their changes are synced, and a crash takes nothing that the library relies on.
"""

from __future__ import annotations

import gzip
import importlib
import json
import logging
import sys
from collections import deque
from functools import partial
from typing import Any

Json = dict[str, Any]

NOW = 1000.0
NEVER = 1e9
PUT = b"\0"
NO_OP = b"\1"
CHANGE = b"\2"

# TCP keeps the order. A command has about 30 bytes here, so a batch of 50 bytes has two, as a batch of the default size
# has with values of 32 KiB.
OFFERS = {
    "levels": ["quorum"],
    "reads": "stale",
    "links": "ordered",
    "replicas": [3, 3, 4, 5],
    "membership": True,
    "actions": ["compact", "transfer"],
    "limits": {"batch_bytes": [50, 2**16], "overlap_changes": [False]},
}

# Without a file name, the library's serializer keeps the snapshot here.
DUMP = "_Serializer__inMemorySerializedData"

# The library has no type annotations.
library: Any = importlib.import_module("pysyncobj")


class Transport(library.transport.Transport):  # type: ignore[misc]
    """Collects what the library sends."""

    def __init__(self) -> None:
        super().__init__(None, None, None)
        self.sent: list[Json] = []

    def send(self, node: Any, message: Json) -> bool:
        if "entries" in message:
            message = {**message, "entries": [to_json(entry) for entry in message["entries"]]}
        if message.get("serialized"):
            chunk, *flags = message["serialized"]
            message = {**message, "serialized": [dump_to_json(chunk), *flags]}
        self.sent.append({"to": int(node.id), "message": message})
        return True


def to_json(entry: tuple[bytes, int, int]) -> Json:
    """A command is a byte for its type, and then the pickled call, if it is no no-op."""
    command, index, term = entry
    if command.startswith(CHANGE):
        return {"term": term, "index": index, "change": library.pickle.loads(command[1:])[:2]}
    return {"term": term, "index": index, "put": None if command == NO_OP else library.pickle.loads(command[1:])[1]}


def from_json(entry: Json) -> tuple[bytes, int, int]:
    if "change" in entry:
        command = CHANGE + library.pickle.dumps(entry["change"])
    else:
        command = NO_OP if entry["put"] is None else PUT + library.pickle.dumps((0, tuple(entry["put"])))
    return command, entry["index"], entry["term"]


def dump_to_json(dump: bytes | None) -> Json | None:
    """A snapshot here fits one chunk, which an empty one follows."""
    if not dump:
        return None
    state, *entries, members = library.pickle.loads(gzip.decompress(dump))
    return {"state": state, "last": [to_json(entry) for entry in entries], "members": sorted(it.id for it in members)}


def dump_from_json(dump: Json | None) -> bytes:
    if not dump:
        return b""
    members = {library.node.Node(member) for member in dump["members"]}
    return gzip.compress(library.pickle.dumps((dump["state"], *map(from_json, dump["last"]), members)), mtime=0)


class Store(library.SyncObj):  # type: ignore[misc]
    values: dict[str, str]

    @library.replicated  # type: ignore[untyped-decorator]
    def put(self, key: str, value: str) -> int:
        self.values[key] = value
        return int(self.raftLastApplied) + 1


class Replica:
    def __init__(self, start: Json) -> None:
        self.journal = library.journal.MemoryJournal()
        # The library begins each journal so.
        self.journal.add(NO_OP, 1, 0)
        # Releases before 0.3.16 store neither term nor vote.
        self.stores_vote = hasattr(self.journal, "setCurrentTerm")
        dump = None
        for record in start["records"]:
            if self.stores_vote:
                self.journal.setCurrentTerm(record["term"], record["vote"])
            dump = record.get("snapshot", dump)
            self.journal.deleteEntriesFrom(record["kept"])
            for entry in record["entries"]:
                self.journal.add(*from_json(entry))
        library.syncobj.createJournal = lambda _: self.journal

        self.transport = Transport()
        self.peers = {peer: library.node.Node(str(peer)) for peer in range(5) if peer != start["id"]}
        conf = library.SyncObjConf(
            autoTick=False,
            useFork=False,
            dynamicMembershipChange=True,
            appendEntriesBatchSizeBytes=start["limits"].get("batch_bytes", 2**16),
        )
        own = library.node.Node(str(start["id"]))
        self.id: int = start["id"]
        first = [self.peers[peer] for peer in start["peers"]]
        self.store = Store(own, first, conf, nodeClass=library.node.Node, transport=self.transport)
        self.store.values = {}
        self.serializer = self.store._SyncObj__serializer
        setattr(self.serializer, DUMP, dump_from_json(dump))
        self.recorded = self.durable_state()
        if dump:
            self.store._SyncObj__loadDumpFile(clearJournal=False)
        for peer in self.peers.values():
            self.transport._onNodeConnected(peer)

        # For each unsynced record, the outputs that wait for it.
        self.held: deque[Json] = deque()
        self.replies: list[Json] = []
        # The library's documentation asks its user to wait for one membership change before the next.
        self.may_overlap: bool = start["limits"].get("overlap_changes", False)
        self.is_changing = False

    def durable_state(self) -> tuple[Json, Json | None, list[Any]]:
        journal = self.journal
        vote = {"term": journal.getCurrentTerm(), "vote": journal.getVotedForNodeId()} if self.stores_vote else {}
        return vote, dump_to_json(getattr(self.serializer, DUMP)), journal[:]

    def members(self) -> set[int]:
        return {self.id, *(int(peer.id) for peer in self.store.otherNodes)}

    def change(self, wanted: set[int]) -> None:
        """The library changes one member at a time, and never removes its leader."""
        added = [("add", peer) for peer in sorted(wanted - self.members())]
        removed = [("rem", peer) for peer in sorted(self.members() - wanted - {self.id})]
        for kind, peer in (added + removed)[:1]:
            self.is_changing = True
            # `addNodeToCluster` would also pickle the node, which makes the command longer than a small batch.
            self.store._applyCommand(CHANGE + library.pickle.dumps([kind, str(peer)]), self.on_changed)

    def on_changed(self, _result: None, _error: int) -> None:
        self.is_changing = False

    def step(self, event: Json) -> Json:
        answer: Json = {"seq": event["seq"], "messages": [], "replies": []}
        has_led = self.store._isLeader()
        # The clock stands still. A deadline of 0 is due, and the library restarts a timer by setting another one.
        deadline = "_SyncObj__newAppendEntriesTime" if has_led else "_SyncObj__raftElectionDeadline"
        setattr(self.store, deadline, 0 if event["type"] == "timeout" else NEVER)
        match event["type"]:
            # The library's own transport accepts connections from members alone.
            case "message" if event["from"] in self.members():
                message = event["message"]
                if "entries" in message:
                    message["entries"] = [from_json(entry) for entry in message["entries"]]
                if message.get("serialized"):
                    message["serialized"][0] = dump_from_json(message["serialized"][0])
                self.transport._onMessageReceived(self.peers[event["from"]], message)
            case "synced":
                for _ in range(event["count"]):
                    for kind, outputs in self.held.popleft().items():
                        answer[kind] += outputs
            case "requests":
                for request in event["requests"]:
                    self.on_request(request)
            case "members" if has_led and (self.may_overlap or not self.is_changing):
                self.change(set(event["members"]))
            case "action" if event["name"] == "compact":
                self.store.forceLogCompaction()
            case "action" if hasattr(self.store, "transferLeadership"):
                self.store.transferLeadership()
        self.store.doTick()

        if record := self.changes():
            answer["records"] = [record]
            self.held.append({"messages": [], "replies": []})
        outputs = self.held[-1] if self.held else answer
        outputs["messages"] += self.transport.sent
        outputs["replies"] += self.replies
        self.transport.sent, self.replies = [], []

        leads = self.store._isLeader()
        if event["type"] == "start" or leads != has_led or getattr(self.store, deadline) != NEVER:
            answer["timer"] = "heartbeat" if leads else "election"
        answer["leads"] = self.store._getTerm() if leads else None
        answer["members"] = sorted(self.members())
        return answer

    def changes(self) -> Json | None:
        """What the library has done to its journal and its snapshot since the last record."""
        state = self.durable_state()
        if state == self.recorded:
            return None
        vote, dump, entries = state
        _, old_dump, old = self.recorded
        snapshot = {} if dump == old_dump else {"snapshot": dump}
        self.recorded = state
        kept = 0
        while kept < min(len(old), len(entries)) and old[kept] == entries[kept]:
            kept += 1
        return {**vote, **snapshot, "kept": kept, "entries": [to_json(entry) for entry in entries[kept:]]}

    def on_request(self, request: Json) -> None:
        applied = self.store.raftLastApplied
        if request["type"] == "put" and self.store._isLeader():
            done = partial(self.on_applied, request["id"], self.store._getTerm())
            self.store.put(request["key"], request["value"], callback=done)
        elif request["type"] == "put":
            self.replies.append({"id": request["id"], "type": "not_leader"})
        else:
            # The library has no sessions, and does not say which term it has applied.
            value, at = self.store.values.get(request["key"]), {"epoch": 0, "index": applied}
            self.replies.append({"id": request["id"], "type": "value", "value": value, "at": at})

    def on_applied(self, request: int, term: int, index: int | None, error: int) -> None:
        if error == library.FAIL_REASON.SUCCESS:
            self.replies.append({"id": request, "type": "written", "at": {"epoch": term, "index": index}})
        else:
            self.replies.append({"id": request, "type": "unknown"})


class NoPoller:
    def poll(self, _timeout: float) -> None:
        """There are no sockets to wait for."""


def main() -> None:
    logging.disable(logging.CRITICAL)
    library.syncobj.monotonicTime = lambda: NOW
    library.syncobj.createPoller = lambda _: NoPoller()
    for line in sys.stdin:
        event = json.loads(line)
        if event["type"] == "start":
            replica = Replica(event)
        answer = replica.step(event)
        if event["type"] == "start":
            answer["offers"] = OFFERS
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
