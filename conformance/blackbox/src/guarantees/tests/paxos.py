"""Multi-Paxos: a correct node that is as unlike ours as the lines allow.

It has one timer, which ticks. Its messages are lists, also to itself. Any replica takes a put, and passes it on. One slot
has many puts. A read waits until the replica has caught up. The epoch of a position is whatever ballot the replica has just
then, and no answer says who leads.
"""

import json
import random
import sys

OFFERS = {"levels": ["quorum"], "timers": {"tick": 1}, "limits": {"slots_a_tick": [1, 8]}}


class Replica:
    def __init__(self, start):
        self.id, self.random = start["id"], random.Random(start["seed"])
        self.slots_a_tick = start["limits"].get("slots_a_tick", 1)
        self.promised, self.accepted = 0, {}
        for ballot, slot, batch in start["records"]:
            self.promised = ballot
            if slot:
                self.accepted[slot] = [ballot, batch]
        self.held, self.log, self.chosen = [], [], {}
        self.values, self.done = {}, set()
        self.puts, self.gets = {}, []
        self.wait()
        self.ballot = self.promises = self.proposals = None

    def wait(self):
        self.ticks = self.random.randrange(6, 12)

    def send(self, to, *message):
        self.out["messages"].append({"to": to, "message": list(message)})

    def broadcast(self, *message):
        for to in range(3):
            self.send(to, *message)

    def promise(self, ballot, slot, batch, to, *message):
        """Records the ballot, and answers after the sync."""
        if ballot != self.ballot:
            self.ballot = self.promises = self.proposals = None
        self.promised = ballot
        self.wait()
        self.out["records"].append([ballot, slot, batch])
        self.held.append((to, *message))

    def on_tick(self):
        for put in self.puts.values():
            self.send(self.promised % 3, "forward", put)
        if self.proposals is None:
            self.ticks -= 1
            if self.ticks <= 0:
                self.wait()
                self.ballot = (max(self.promised, self.ballot or 0) // 3 + 1) * 3 + self.id
                self.promises = {}
                # The ballot is durable before anybody hears of it, so no later life uses it again.
                self.promise(self.ballot, None, None, self.id, "begin", self.ballot)
            return
        if self.queue:
            self.proposals[max([0, *self.proposals]) + 1] = (list(self.queue.values()), set())
            self.queue = {}
        for slot in [slot for slot in self.proposals if slot not in self.chosen][: self.slots_a_tick]:
            self.broadcast("accept", self.ballot, slot, self.proposals[slot][0])
        self.broadcast("alive", self.ballot)

    def on_message(self, sender, message):
        match message:
            case ["begin", ballot] if ballot == self.ballot:
                self.broadcast("prepare", ballot)
            case ["prepare", ballot] if ballot >= self.promised:
                self.promise(ballot, None, None, sender, "promise", ballot, sorted(self.accepted.items()))
            case ["promise", ballot, accepted] if ballot == self.ballot and self.proposals is None:
                self.promises[sender] = accepted
                if len(self.promises) == 2:
                    known = sorted(pair for accepted in self.promises.values() for pair in accepted)
                    batches = {slot: batch for slot, (_, batch) in known}
                    slots = range(1, max([0, *batches]) + 1)
                    self.proposals, self.queue = {slot: (batches.get(slot, []), set()) for slot in slots}, {}
            case ["accept", ballot, slot, batch] if ballot >= self.promised:
                self.accepted[slot] = [ballot, batch]
                self.promise(ballot, slot, batch, sender, "accepted", ballot, slot)
            case ["accepted", ballot, slot] if ballot == self.ballot and self.proposals is not None:
                batch, acceptors = self.proposals[slot]
                acceptors.add(sender)
                if len(acceptors) >= 2 and slot not in self.chosen:
                    self.broadcast("chosen", slot, [batch])
            case ["chosen", first, batches]:
                self.chosen.update(enumerate(batches, first))
            case ["alive", ballot] if ballot > self.promised:
                self.promise(ballot, None, None, sender, "has", len(self.log))
            case ["alive", ballot] if ballot == self.promised:
                self.wait()
                self.send(sender, "has", len(self.log))
            case ["alive", ballot]:
                self.send(sender, "alive", self.promised)
            case ["has", count] if count < len(self.log):
                self.send(sender, "chosen", count + 1, self.log[count:][: self.slots_a_tick])
            case ["forward", put] if self.proposals is not None and put[0] not in self.done:
                self.queue[put[0]] = put

    def apply(self):
        while (batch := self.chosen.get(len(self.log) + 1)) is not None:
            self.log.append(batch)
            for request, key, value in batch:
                if request not in self.done:
                    self.done.add(request)
                    self.values[key] = value
                    if self.puts.pop(request, None):
                        self.reply(request, "written")
        for get in [get for get in self.gets if get["seen"]["index"] <= len(self.log)]:
            self.gets.remove(get)
            self.reply(get["id"], "value", value=self.values.get(get["key"]))

    def reply(self, request, kind, **fields):
        at = {"epoch": self.promised, "index": len(self.log)}
        self.out["replies"].append({"id": request, "type": kind, "at": at, **fields})

    def step(self, event):
        self.out = {"seq": event["seq"], "records": [], "messages": [], "replies": []}
        match event["type"]:
            case "start":
                self.out.update(offers=OFFERS, start_timers=["tick"])
            case "timeout":
                self.out["start_timers"] = ["tick"]
                self.on_tick()
            case "message":
                self.on_message(event["from"], event["message"])
            case "synced":
                for _ in range(event["count"]):
                    self.send(*self.held.pop(0))
            case "requests":
                for request in event["requests"]:
                    if request["type"] == "put":
                        self.puts[request["id"]] = [request["id"], request["key"], request["value"]]
                    else:
                        self.gets.append(request)
        self.apply()
        return self.out


for line in sys.stdin:
    event = json.loads(line)
    if event["type"] == "start":
        replica = Replica(event)
    print(json.dumps(replica.step(event)), flush=True)
