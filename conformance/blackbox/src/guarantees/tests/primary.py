"""Primary and backups, without failover. The limit `mistake` names one mistake of clauses.toml."""

import json
import sys


class Replica:
    def __init__(self, start):
        self.id, self.mistake = start["id"], start["limits"].get("mistake")
        self.epoch = 1 + len(start["records"])
        # Each record is the whole log. What the primary has synced is final.
        self.log = [] if self.mistake == "forgets-its-log" else [[], *start["records"]][-1]
        self.unsynced, self.waiting, self.copies, self.members = [], {}, {}, [0, 1, 2]

    def reply(self, request, kind, index=0, **fields):
        self.out["replies"].append({"id": request, "type": kind, "at": {"epoch": self.epoch, "index": index}, **fields})

    def persist(self, log):
        self.unsynced.append(log)
        self.out["records"].append(log)

    def put(self, put):
        if self.mistake == "swaps-replies":
            self.reply(put["id"], "value")
        elif self.id != 0 or self.mistake == "refuses-writes":
            self.reply(put["id"], "not_leader")
        else:
            log = [self.log, *self.unsynced][-1] + [[put["key"], put["value"]]]
            self.persist(log)
            disks = {"leader": 1, "quorum": len(self.members) // 2 + 1, "all": len(self.members)}[put["level"]]
            disks += {"one-disk-too-few": -1, "one-disk-too-many": 1}.get(self.mistake, 0)
            self.waiting[put["id"]] = (len(log), disks)

    def get(self, get):
        request, seen, end = get["id"], get["seen"]["index"], len(self.log)
        match self.mistake:
            case "swaps-replies":
                self.reply(request, "written", 1)
            case "invents-an-id":
                self.reply(request + 1, "busy")
            case "invents-a-value":
                self.reply(request, "value", end, value="v9")
            case "n1-hides-values" if self.id == 1:
                self.reply(request, "value", end)
            case "loses-k-and-is-busy" if get["key"] == "k":
                self.reply(request, "busy" if self.is_contended else "value", end)
            case "always-lost":
                self.reply(request, "lost")
            case "lost-when-behind" if seen > end:
                self.reply(request, "lost")
            case "lost-names-too-much" if seen == 2:
                self.reply(request, "lost", epoch=1, first=1, last=2)
            case "never-caught-up" if seen:
                self.reply(request, "not_caught_up")
            case "refuses-reads":
                self.reply(request, "busy")
            case "backups-refuse-reads" if self.id != 0:
                self.reply(request, "not_leader")
            case _ if seen > end and self.mistake != "ignores-seen":
                self.reply(request, "not_caught_up")
            case _:
                self.reply(request, "value", end, value=dict(self.log).get(get["key"]))

    def step(self, event):
        self.out = {"seq": event["seq"], "records": [], "messages": [], "replies": []}
        match event["type"]:
            case "start":
                self.out.update(timer="election", offers={"membership": True})
            case "members":
                self.members = event["members"]
            case "requests":
                self.is_contended = len({request["key"] for request in event["requests"]}) > 1
                for request in event["requests"]:
                    getattr(self, request["type"])(request)
            case "message" if self.id == 0:
                self.copies[event["from"]] = len(event["message"])
            case "message" if self.mistake != f"n{self.id}-is-deaf":
                self.persist(event["message"])
            case "synced":
                self.log, *self.unsynced = self.unsynced[event["count"] - 1 :]
                self.copies[self.id] = len(self.log)
                receivers = [0] if self.id else self.members[1:]
                self.out["messages"] = [{"to": to, "message": self.log} for to in receivers]
        for request, (index, disks) in list(self.waiting.items()):
            if sum(end >= index for end in self.copies.values()) >= disks:
                del self.waiting[request]
                self.reply(request, "written", index)
        if self.id == 0 or self.mistake == "all-lead":
            self.out["leads"] = self.epoch
        return {**self.out, "members": self.members}


for line in sys.stdin:
    event = json.loads(line)
    if event["type"] == "start":
        replica = Replica(event)
    print(json.dumps(replica.step(event)), flush=True)
