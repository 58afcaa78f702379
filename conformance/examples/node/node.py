#!/usr/bin/env python3
"""One replica of a KataKV partition, written from the specification.

    katakv-conformance test -- python3 node.py

The replica has no socket, clock or file. It reads one input a line and answers with what
it wants done: records to append, messages to send, replies to clients, a timer to start.
specs/your-code/your-node.md describes those lines. The sections below follow specs/protocol.md.
"""

from __future__ import annotations

import json
import sys
from collections import deque
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, NamedTuple

Json = dict[str, Any]

MAJORITY = 2
REPLICAS = 3


class EntryId(NamedTuple):
    """Names one entry for good. Ids are ordered by epoch first, then by index."""

    epoch: int
    index_: int  # A tuple already has a method `index`.

    @staticmethod
    def parse(value: Json) -> EntryId:
        return EntryId(value["epoch"], value["index"])

    def json(self) -> Json:
        return {"epoch": self.epoch, "index": self.index_}


class Log:
    """The entries, from index 1 on. Index 0 is the empty log, and has epoch 0."""

    def __init__(self) -> None:
        self.entries: list[Json] = []

    def __len__(self) -> int:
        return len(self.entries)

    def id_at(self, index: int) -> EntryId:
        return EntryId.parse(self.entries[index - 1]) if index else EntryId(0, 0)

    def last(self) -> EntryId:
        return self.id_at(len(self))

    def has(self, entry: EntryId) -> bool:
        return entry.index_ <= len(self) and self.id_at(entry.index_) == entry

    def may_agree_at(self, other: EntryId) -> EntryId:
        """The highest entry whose index and epoch do not exceed those of `other`."""
        index = min(other.index_, len(self))
        while self.id_at(index).epoch > other.epoch:
            index -= 1
        return self.id_at(index)

    def overwrite(self, entries: list[Json]) -> None:
        """Puts the entries at their indexes, and drops everything behind them."""
        if entries:
            self.entries[entries[0]["index"] - 1 :] = entries


class Role(Enum):
    FOLLOWER = auto()
    PRE_CANDIDATE = auto()
    CANDIDATE = auto()
    LEADER = auto()


@dataclass
class Progress:
    """What a leader knows of one follower."""

    next: int
    matched: int = 0
    probing: bool = True
    # The last index of each append that is not acknowledged.
    in_flight: list[int] = field(default_factory=list)
    # Heartbeats since its last reply.
    silence: int = 0


@dataclass
class Unsynced:
    """A record on its way to the disk."""

    # How much of today's log is durable once it is synced.
    durable: int
    held: list[Json] = field(default_factory=list)


@dataclass
class Write:
    """A write that is in the leader's log, and not answered yet."""

    request: int
    index: int
    level: str


class Replica:
    def __init__(self, start: Json) -> None:
        self.id: int = start["id"]
        self.peers: list[int] = start["peers"]
        self.limits: Json = start["limits"]

        # What survives a crash.
        self.epoch = 0
        self.vote: int | None = None
        self.log = Log()
        for record in start["records"]:
            self.epoch, self.vote = record["epoch"], record["vote"]
            self.log.overwrite(record["entries"])

        self.role = Role.FOLLOWER
        self.leader: int | None = None
        self.unsynced: deque[Unsynced] = deque()
        self.durable = len(self.log)
        self.commit = 0
        self.applied = 0
        self.store: dict[str, str] = {}

        # What only a leader uses.
        self.barrier = 0
        self.followers: dict[int, Progress] = {}
        self.pending: list[Write] = []

        self.output: Json = {}

    def step(self, event: Json) -> Json:
        """Takes one input, and returns everything that follows from it."""
        self.output = {"records": [], "messages": [], "replies": []}
        match event["type"]:
            case "start":
                self.start_timer("election")
            case "message":
                self.on_message(event["from"], event["message"])
            case "timeout" if event["timer"] == "election":
                self.on_election_timeout()
            case "timeout":
                self.on_heartbeat_timeout()
            case "synced":
                self.on_synced(event["count"])
            case "requests":
                self.on_requests(event["requests"])
        if self.role is Role.LEADER:
            self.advance_commit()
            self.acknowledge_writes()
        self.apply()
        # Only `test --promises` looks at this.
        self.output["leads"] = self.epoch if self.role is Role.LEADER else None
        return self.output

    def on_message(self, sender: int, message: Json) -> None:
        if message["epoch"] < self.epoch:
            return
        if message["epoch"] > self.epoch:
            self.enter_epoch(message["epoch"])
        match message["type"]:
            case "append":
                self.on_append(sender, message)
            case "appended" if self.role is Role.LEADER:
                self.on_appended(sender, message["matched"])
            case "rejected" if self.role is Role.LEADER:
                self.on_rejected(sender, message["prev"], EntryId.parse(message["hint"]))
            case "confirm":
                self.follow(sender)
                self.send(sender, "confirmed")
            case "confirmed" if self.role is Role.LEADER:
                self.followers[sender].silence = 0
            case "pre_vote":
                self.on_pre_vote(sender, EntryId.parse(message["last"]))
            case "pre_voted" if self.role is Role.PRE_CANDIDATE:
                self.campaign()
            case "request_vote":
                self.on_request_vote(sender, EntryId.parse(message["last"]))
            case "vote" if self.role is Role.CANDIDATE:
                self.lead()

    # Outputs, and the disk

    def send(self, to: int, kind: str, **fields: object) -> None:
        self.output["messages"].append(self.envelope(to, kind, fields))

    def send_synced(self, to: int, kind: str, **fields: object) -> None:
        """Holds a message until every record so far is synced."""
        queue = self.unsynced[-1].held if self.unsynced else self.output["messages"]
        queue.append(self.envelope(to, kind, fields))

    def envelope(self, to: int, kind: str, fields: Json) -> Json:
        return {"to": to, "message": {"type": kind, "epoch": self.epoch, **fields}}

    def reply(self, request: int, kind: str, **fields: object) -> None:
        self.output["replies"].append({"id": request, "type": kind, **fields})

    def start_timer(self, timer: str) -> None:
        self.output["timer"] = timer

    def persist(self, entries: list[Json]) -> None:
        """Puts the entries into the log, and writes them down with epoch and vote."""
        if entries:
            # What they replace no longer counts as durable, now or after a sync.
            kept = entries[0]["index"] - 1
            self.durable = min(self.durable, kept)
            for record in self.unsynced:
                record.durable = min(record.durable, kept)
        self.log.overwrite(entries)
        self.output["records"].append({"epoch": self.epoch, "vote": self.vote, "entries": entries})
        self.unsynced.append(Unsynced(len(self.log)))

    def on_synced(self, count: int) -> None:
        for _ in range(count):
            record = self.unsynced.popleft()
            self.durable = record.durable
            self.output["messages"] += record.held

    # 1. From PUT to acknowledgement

    def on_requests(self, requests: list[Json]) -> None:
        entries: list[Json] = []
        for request in requests:
            index = len(self.log) + len(entries) + 1
            if request["type"] == "get":
                self.on_get(request["id"], request["key"], EntryId.parse(request["seen"]))
            elif self.role is not Role.LEADER:
                self.reply(request["id"], "not_leader", leader=self.leader)
            elif self.commit < self.barrier:
                self.reply(request["id"], "not_serving")
            elif self.is_busy(index, request["level"]):
                self.reply(request["id"], "busy")
            else:
                put = {"key": request["key"], "value": request["value"]}
                entries.append({"epoch": self.epoch, "index": index, "put": put})
                self.pending.append(Write(request["id"], index, request["level"]))
        if entries:
            self.persist(entries)
            for peer in self.peers:
                self.replicate(peer)

    def is_busy(self, index: int, level: str) -> bool:
        limit: int = self.limits["uncommitted_max"]
        return index - self.applied > limit or (level == "all" and len(self.pending) >= limit)

    def disks(self) -> list[int]:
        """How much of the leader's log each of the three disks holds."""
        return [self.durable, *(follower.matched for follower in self.followers.values())]

    def advance_commit(self) -> None:
        index = sorted(self.disks())[-MAJORITY]
        # Entries of older epochs commit only together with one of this epoch.
        if index > self.commit and self.log.id_at(index).epoch == self.epoch:
            self.commit = index

    def acknowledge_writes(self) -> None:
        for write in list(self.pending):
            copies = sum(disk >= write.index for disk in self.disks())
            if self.has_reached_level(write, copies):
                self.pending.remove(write)
                at = self.log.id_at(write.index).json()
                self.reply(write.request, "written", at=at, copies=copies)

    def has_reached_level(self, write: Write, copies: int) -> bool:
        if write.level == "all":
            return copies == REPLICAS
        if write.level == "quorum":
            return write.index <= self.commit
        bound: int = self.commit + self.limits["leader_acks_max"]
        return write.index <= min(self.durable, bound)

    def apply(self) -> None:
        while self.applied < min(self.commit, self.durable):
            if put := self.log.entries[self.applied]["put"]:
                self.store[put["key"]] = put["value"]
            self.applied += 1

    # 2. Replication and the window

    def replicate(self, peer: int) -> None:
        """Sends a follower as much as its window has room for."""
        follower = self.followers[peer]
        window = 1 if follower.probing else self.limits["window"]
        while follower.next <= len(self.log) and len(follower.in_flight) < window:
            entries = self.log.entries[follower.next - 1 :][: self.limits["append_entries_max"]]
            self.send_append(peer, entries)
            follower.in_flight.append(entries[-1]["index"])
            if not follower.probing:
                follower.next += len(entries)

    def send_append(self, peer: int, entries: list[Json]) -> None:
        prev = self.log.id_at(self.followers[peer].next - 1)
        self.send(peer, "append", prev=prev.json(), entries=entries, commit=self.commit)

    def on_append(self, leader: int, append: Json) -> None:
        self.follow(leader)
        append["entries"] = append["entries"] or []
        prev = EntryId.parse(append["prev"])
        if not self.log.has(prev):
            hint = self.log.may_agree_at(EntryId(prev.epoch, prev.index_ - 1))
            self.send(leader, "rejected", prev=prev.index_, hint=hint.json())
            return
        # A late append must not remove what has come after it.
        new = [entry for entry in append["entries"] if not self.log.has(EntryId.parse(entry))]
        if new:
            self.persist(new)
        matched = prev.index_ + len(append["entries"])
        self.commit = max(self.commit, min(append["commit"], matched))
        self.send_synced(leader, "appended", matched=matched)

    def on_appended(self, peer: int, matched: int) -> None:
        follower = self.followers[peer]
        follower.silence = 0
        follower.probing = False
        follower.matched = max(follower.matched, matched)
        follower.in_flight = [last for last in follower.in_flight if last > matched]
        follower.next = max(follower.next - 1, matched, *follower.in_flight) + 1
        self.replicate(peer)

    def on_rejected(self, peer: int, prev: int, hint: EntryId) -> None:
        follower = self.followers[peer]
        follower.silence = 0
        if prev <= follower.matched or (follower.probing and prev != follower.next - 1):
            return
        follower.probing = True
        follower.in_flight = []
        follower.next = max(self.log.may_agree_at(hint).index_, follower.matched) + 1
        self.replicate(peer)

    # 3. Failure detection

    def follow(self, leader: int) -> None:
        self.role = Role.FOLLOWER
        self.leader = leader
        self.start_timer("election")

    def on_heartbeat_timeout(self) -> None:
        silence = min(follower.silence for follower in self.followers.values())
        silence_max = self.limits["quorum_heartbeats"]
        if silence_max and silence >= silence_max:
            self.step_down()
            return
        for peer, follower in self.followers.items():
            follower.silence += 1
            if follower.probing:
                follower.in_flight = []
            self.send_append(peer, [])
            # Perhaps only their disks are slow. The reply to this waits for no disk.
            if silence_max and silence:
                self.send(peer, "confirm")
        self.start_timer("heartbeat")

    def step_down(self) -> None:
        if self.role is Role.LEADER:
            self.start_timer("election")
        for write in self.pending:
            self.reply(write.request, "unknown", at=self.log.id_at(write.index).json())
        self.pending = []
        self.role = Role.FOLLOWER
        self.leader = None

    # 4. Election

    def enter_epoch(self, epoch: int) -> None:
        self.step_down()
        self.epoch, self.vote = epoch, None
        self.persist([])

    def on_election_timeout(self) -> None:
        self.leader = None
        if not self.limits["pre_vote"]:
            self.campaign()
            return
        self.role = Role.PRE_CANDIDATE
        self.start_timer("election")
        for peer in self.peers:
            self.send(peer, "pre_vote", last=self.log.last().json())

    def on_pre_vote(self, sender: int, last: EntryId) -> None:
        if self.leader in (None, sender) and last >= self.log.last():
            self.send(sender, "pre_voted")

    def campaign(self) -> None:
        self.role = Role.CANDIDATE
        self.epoch, self.vote = self.epoch + 1, self.id
        self.persist([])
        self.start_timer("election")
        for peer in self.peers:
            self.send_synced(peer, "request_vote", last=self.log.last().json())

    def on_request_vote(self, candidate: int, last: EntryId) -> None:
        if self.vote not in (None, candidate) or last < self.log.last():
            return
        if self.vote is None:
            self.vote = candidate
            self.persist([])
        self.start_timer("election")
        self.send_synced(candidate, "vote")

    # 5. After a failover

    def lead(self) -> None:
        """One vote is enough: the replica's own was synced before it asked for others."""
        self.role = Role.LEADER
        self.leader = self.id
        self.barrier = len(self.log) + 1
        self.followers = {peer: Progress(next=self.barrier) for peer in self.peers}
        self.persist([{"epoch": self.epoch, "index": self.barrier, "put": None}])
        self.start_timer("heartbeat")
        for peer in self.peers:
            self.replicate(peer)

    # Read-your-writes: specs/sessions.md

    def on_get(self, request: int, key: str, seen: EntryId) -> None:
        at = self.log.id_at(self.applied)
        if seen.index_ <= self.applied and self.log.has(seen):
            self.reply(request, "value", value=self.store.get(key), at=at.json())
        elif seen.index_ <= self.applied or at.epoch > seen.epoch:
            first = self.log.may_agree_at(seen).index_ + 1
            self.reply(request, "lost", epoch=seen.epoch, first=first, last=seen.index_)
        else:
            self.reply(request, "not_caught_up")


def main() -> None:
    for line in sys.stdin:
        event = json.loads(line)
        if event["type"] == "start":
            replica = Replica(event)
        print(json.dumps({"seq": event["seq"], **replica.step(event)}), flush=True)


if __name__ == "__main__":
    main()
