"""Raft with snapshots on blocking storage, as in a threaded library: each `yield` waits until its record is synced.

The arguments name mistakes (see known-bugs.toml), or these harmless traits:

    no-leads    no answer says who leads
    ticks       one timer stands for both
    unordered   the links repeat no message
    nonces      nondeterministic in every message, which has a random id
    jitter      nondeterministic now and then: a timeout is ignored
"""

import json
import os
import sys

FLAGS = sys.argv[1:]
OFFERS = {"levels": ["quorum"], "reads": "stale", "actions": ["compact"]}
if "ticks" in FLAGS:
    OFFERS["timers"] = {"tick": 1}
if "unordered" in FLAGS:
    OFFERS["links"] = "unordered"
if "nonces" in FLAGS or "jitter" in FLAGS:
    OFFERS["deterministic"] = False


class Replica:
    def __init__(self, start):
        self.id, self.peers = start["id"], start["peers"]
        self.batch = start["limits"]["append_entries_max"]
        self.term, self.vote_term, self.candidate = 0, 0, None
        # The snapshot covers the indexes up to `base`. The log maps each later index to [term, key, value].
        self.base, self.base_term, self.snapshot, self.log = 0, 0, {}, {}
        for record in start["records"]:
            if record[0] != "truncate" or "recovery-keeps-suffix" not in FLAGS:
                self.store(record)
        self.role, self.commit, self.puts = "follower", self.base, {}
        self.tasks, self.unsynced = [], None

    def store(self, record):
        match record:
            case ["set", name, value]:
                setattr(self, name, value)
            case ["append", first, entries]:
                self.log.update(enumerate(entries, first))
            case ["truncate", first]:
                self.log = {index: entry for index, entry in self.log.items() if index < first}
            case ["snapshot", base, term, values, keeps_suffix]:
                self.base, self.base_term, self.snapshot, self.commit = base, term, values, base
                self.log = {index: entry for index, entry in self.log.items() if index > base and keeps_suffix}

    def end(self):
        return self.base + len(self.log)

    def term_at(self, index):
        return self.base_term if index == self.base else self.log.get(index, [None])[0]

    def last(self):
        if not self.log and "empty-log-has-term-0" in FLAGS:
            return [0, self.end()]
        return [self.term_at(self.end()), self.end()]

    def values(self):
        return self.snapshot | {key: value for at, (_, key, value) in self.log.items() if key and at <= self.commit}

    def send(self, to, kind, **fields):
        if "nonces" in FLAGS:
            fields["nonce"] = os.urandom(8).hex()
        self.out["messages"].append({"to": to, "message": {"type": kind, "term": self.term, **fields}})

    def reply(self, request, kind, index, **fields):
        self.out["replies"].append({"id": request, "type": kind, "at": {"epoch": 0, "index": index}, **fields})

    def become(self, role):
        self.role, self.ticks = role, 0
        self.out["timer"] = "heartbeat" if role == "leader" else "election"
        if role != "leader":
            self.puts = {}

    def vote(self, candidate):
        """The vote counts once its term is saved, so the term comes last."""
        records = [["set", "candidate", candidate], ["set", "vote_term", self.term]]
        yield from reversed(records) if "torn-vote" in FLAGS else records

    def replicate(self, peers):
        for peer in peers:
            prev = self.next[peer] - 1
            if prev < self.base:
                self.send(peer, "snapshot", base=self.base, base_term=self.base_term, values=self.snapshot)
            else:
                entries = [self.log[index + 1] for index in range(prev, min(prev + self.batch, self.end()))]
                self.send(peer, "append", prev=prev, prev_term=self.term_at(prev), entries=entries, commit=self.commit)

    def on_start(self, _):
        self.out["offers"] = OFFERS
        self.become("follower")
        yield from ()

    def on_timeout(self, _):
        self.ticks += 1
        if "jitter" in FLAGS and os.urandom(1)[0] < 8:
            self.become(self.role)
        elif self.role == "leader":
            self.become("leader")
            self.replicate(self.peers)
        elif "ticks" not in FLAGS or self.ticks > 4 + self.id:
            self.become("candidate")
            yield ["set", "term", self.term + 1]
            yield from self.vote(self.id)
            for peer in self.peers:
                self.send(peer, "request_vote", last=self.last())

    def on_action(self, _):
        if self.commit > self.base:
            keeps_suffix = self.role == "leader" or "compaction-drops-suffix" not in FLAGS
            yield ["snapshot", self.commit, self.term_at(self.commit), self.values(), keeps_suffix]
            if "compaction-forgets-vote" in FLAGS:
                yield ["set", "vote_term", 0]

    def on_requests(self, event):
        entries, values = [], self.values()
        for request in event["requests"]:
            if request["type"] == "get":
                self.reply(request["id"], "value", self.commit, value=values.get(request["key"]))
            elif self.role == "leader":
                entries.append([self.term, request["key"], request["value"]])
                self.puts[self.end() + len(entries)] = request["id"]
            else:
                self.reply(request["id"], "not_leader", 0)
        if entries:
            yield ["append", self.end() + 1, entries]
            self.replicate(self.peers)

    def on_message(self, event):
        peer, message = event["from"], event["message"]
        if message["term"] > self.term:
            if self.role != "follower":
                self.become("follower")
            yield ["set", "term", message["term"]]
        match message["type"]:
            case _ if message["term"] < self.term:
                self.send(peer, "outdated")
            case "request_vote":
                if self.vote_term < self.term and message["last"] >= self.last():
                    yield from self.vote(peer)
                if (self.vote_term, self.candidate) == (self.term, peer):
                    self.become("follower")
                    self.send(peer, "vote")
            case "vote" if self.role == "candidate":
                self.become("leader")
                self.next = dict.fromkeys(self.peers, self.end() + 1)
                yield ["append", self.end() + 1, [[self.term, None, None]]]
                self.replicate(self.peers)
            case "append":
                yield from self.on_append(peer, message)
            case "snapshot":
                yield from self.on_snapshot(peer, message)
            case "appended" if self.role == "leader":
                self.on_appended(peer, message["matched"])
            case "rejected" if self.role == "leader" and message["next"] < self.next[peer]:
                self.next[peer] = message["next"]
                self.replicate([peer])

    def on_append(self, leader, message):
        self.become("follower")
        if "step-down-forgets-vote" in FLAGS:
            self.vote_term = 0
        prev, entries = message["prev"], message["entries"]
        if prev > self.base and self.term_at(prev) != message["prev_term"]:
            self.send(leader, "rejected", next=min(prev, self.end() + 1))
            return
        matched = prev + len(entries)
        rewrites = "torn-rewrite" in FLAGS and matched >= self.end()
        for index, entry in enumerate(entries, prev + 1):
            if index > self.commit and (self.term_at(index) != entry[0] or rewrites):
                if index <= self.end():
                    yield ["truncate", index]
                yield ["append", index, entries[index - prev - 1 :]]
                break
        self.commit = max(self.commit, min(message["commit"], matched))
        self.send(leader, "appended", matched=matched)

    def on_snapshot(self, leader, message):
        self.become("follower")
        base, term = message["base"], message["base_term"]
        if "old-snapshot-overwrites" in FLAGS:
            yield ["snapshot", base, term, message["values"], False]
        elif base > self.commit:
            yield ["snapshot", base, term, message["values"], self.term_at(base) == term]
        self.send(leader, "appended", matched=base)

    def on_appended(self, peer, matched):
        if self.term_at(matched) == self.term or "figure-8" in FLAGS:
            self.commit = max(self.commit, matched)
        for index in [index for index in self.puts if index <= self.commit]:
            self.reply(self.puts.pop(index), "written", index)
        if matched >= self.next[peer]:
            self.next[peer] = matched + 1
            if matched < self.end():
                self.replicate([peer])

    def step(self, event):
        self.out = {"seq": event["seq"], "messages": [], "replies": []}
        if event["type"] == "synced":
            self.store(self.unsynced)
            self.unsynced = None
        else:
            self.tasks.append(getattr(self, "on_" + event["type"])(event))
        while self.tasks and not self.unsynced:
            self.unsynced = next(self.tasks[0], None)
            if self.unsynced:
                self.out["records"] = [self.unsynced]
            else:
                self.tasks.pop(0)
        if "ticks" in FLAGS:
            self.out["timer"] = "tick" if event["type"] in ("start", "timeout") else None
        if self.role == "leader" and "no-leads" not in FLAGS:
            self.out["leads"] = self.term
        return self.out


for line in sys.stdin:
    event = json.loads(line)
    if event["type"] == "start":
        replica = Replica(event)
    print(json.dumps(replica.step(event)), flush=True)
