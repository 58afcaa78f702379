"""`node.py` for three to five replicas, with Raft's changes of one member at a time. The arguments name mistakes."""

import sys

import node
from node import Progress, Role

MISTAKES = sys.argv[1:]
OFFERS = {"levels": ["quorum"], "replicas": [3, 4, 5], "membership": True}


class Replica(node.Replica):
    def __init__(self, start):
        super().__init__(start)
        self.limits.update(pre_vote=False, quorum_heartbeats=0)
        self.first_members = sorted(self.peers + ([] if start.get("joins") else [self.id]))
        self.votes = []
        self.forgotten = len(self.log) if "restart-forgets-members" in MISTAKES else 0
        self.configure()

    def configure(self):
        entries = self.log.entries[self.forgotten :]
        changes = [(entry["index"], entry["members"]) for entry in entries if "members" in entry]
        self.changed_at, self.members = max([(0, self.first_members), *changes])
        self.peers = [member for member in self.members if member != self.id]
        self.followers = {peer: self.followers.get(peer, Progress(len(self.log))) for peer in self.peers}

    def persist(self, entries):
        super().persist(entries)
        if any("members" in entry for entry in entries) or (entries and "no-rollback" not in MISTAKES):
            self.configure()

    def step(self, event):
        super().step(event)
        if event["type"] == "start":
            self.output["offers"] = OFFERS
        if event["type"] == "members" and self.role is Role.LEADER:
            self.change(set(event["members"]))
        return {**self.output, "members": self.members}

    def change(self, wanted):
        if self.commit < self.changed_at and "changes-overlap" not in MISTAKES:
            return
        if self.commit < self.barrier and "change-before-barrier" not in MISTAKES:
            return
        changed = sorted(wanted - set(self.members)) + sorted(set(self.peers) - wanted)
        if changed:
            members = sorted(set(self.members) ^ set(changed if "several-at-once" in MISTAKES else changed[:1]))
            self.persist([{"epoch": self.epoch, "index": len(self.log) + 1, "put": None, "members": members}])
            for peer in self.peers:
                self.replicate(peer)

    def on_election_timeout(self):
        if self.id in self.members:
            self.votes = [self.id]
            self.campaign()

    def on_message(self, sender, message):
        if message["type"] in ("vote", "appended", "rejected") and sender not in self.peers:
            return
        if message["type"] == "vote" and message["epoch"] == self.epoch:
            if sender not in self.votes or "vote-counts-twice" in MISTAKES:
                self.votes.append(sender)
            if len(self.votes) <= len(self.members) // 2:
                return
        super().on_message(sender, message)

    def advance_commit(self):
        node.MAJORITY = len(self.members) // 2 + 1
        if "needs-all-but-one" in MISTAKES:
            node.MAJORITY = max(node.MAJORITY, len(self.peers))
        if "needs-all-after-a-change" in MISTAKES and self.changed_at:
            node.MAJORITY = len(self.members)
        super().advance_commit()


node.Replica = Replica
node.main()
