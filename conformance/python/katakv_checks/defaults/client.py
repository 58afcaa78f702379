"""Sends commands without options, and records them. An operation that has certainly changed nothing is left out."""

import math
import random
import time
import uuid
from collections.abc import Callable, Sequence
from typing import Any

import redis
from redis.exceptions import ClusterCrossSlotError, ClusterDownError, ResponseError, TryAgainError

from katakv_checks.cluster import TIMEOUT_SECONDS, check, run
from katakv_checks.defaults.history import Operation, Values, expiry
from katakv_checks.faulty_cluster import REDIS_PORT, FaultyCluster

#: Exit codes.
FAILURE, NOT_FOUND, UNAVAILABLE, UNKNOWN = 1, 3, 5, 6
#: The errors that promise that nothing was done.
REFUSALS = (ClusterCrossSlotError, ClusterDownError, TryAgainError)


def fresh() -> str:
    return uuid.uuid4().hex[:12]


class Client:
    """The `katakv` commands, and one connection to the router's Redis port. For one thread at a time."""

    def __init__(self, cluster: FaultyCluster, history: list[Operation]) -> None:
        self.cluster, self.history = cluster, history
        pool = redis.ConnectionPool(
            host=cluster.host, port=REDIS_PORT, socket_timeout=TIMEOUT_SECONDS, decode_responses=True
        )
        self.connection: Any = pool.make_connection()

    def record(self, kind: str, began: float, is_certain: bool = True, **seen: Any) -> Operation:
        operation = Operation(kind, began, time.monotonic() if is_certain else math.inf, **seen)
        self.history.append(operation)
        return operation

    def katakv(self, *words: str) -> tuple[int, str]:
        """Finds the cluster by the router or by the nodes, and returns the exit code and the output."""
        addresses = random.choice([self.cluster.by_router, self.cluster.by_nodes])
        ended = run(self.cluster.katakv, *words, *addresses, code=None)
        others = {"get": [NOT_FOUND], "scan": []}.get(words[0], [FAILURE, UNKNOWN])
        check(ended.returncode in (0, UNAVAILABLE, *others), f"this is a documented end: {ended}")
        return ended.returncode, ended.stdout

    def katakv_write(self, key: str, value: str | None) -> None:
        began, words = time.monotonic(), ("delete", key) if value is None else ("put", key, value)
        code, _ = self.katakv(*words)
        if code != UNAVAILABLE:
            self.record(words[0], began, code == 0, writes={key: value})

    def katakv_get(self, key: str) -> None:
        began = time.monotonic()
        code, output = self.katakv("get", key)
        if code != UNAVAILABLE:
            self.record("get", began, reads={key: output.strip() if code == 0 else None})

    def katakv_scan(self, prefix: str, keys: Sequence[str]) -> None:
        """`keys` are all that may have the prefix. They fit into one page, which shows one moment."""
        began = time.monotonic()
        code, output = self.katakv("scan", prefix)
        if code != UNAVAILABLE:
            found = dict(line.split("\t") for line in output.splitlines())
            self.record("scan", began, reads=dict.fromkeys(keys) | found)

    def send(self, *words: object) -> Any:
        """The reply, which may be an error. A broken connection raises, because no situation stops the router."""
        self.connection.send_command(*words)
        try:
            return self.connection.read_response()
        except (ResponseError, *REFUSALS) as error:
            return error

    def write(self, kind: str, writes: Values, *words: object) -> Operation | None:
        began, reply = time.monotonic(), self.send(*words)
        if isinstance(reply, REFUSALS):
            return None
        reads = writes if reply == 0 else {}  # DEL has found no key.
        return self.record(kind, began, not isinstance(reply, Exception), reads=reads, writes=writes)

    def set(self, key: str, value: str | None) -> None:
        words = ("DEL", key) if value is None else ("SET", key, value)
        self.write(words[0], {key: value}, *words)

    def set_px(self, key: str, seconds: float) -> None:
        value = fresh()
        if write := self.write("SET PX", {key: value}, "SET", key, value, "PX", round(seconds * 1000)):
            self.history.append(expiry(write, seconds))

    def mset(self, kind: str, keys: Sequence[str]) -> None:
        writes = dict.fromkeys(keys, fresh())
        self.write(kind, writes, "MSET", *(word for pair in writes.items() for word in pair))

    def get(self, key: str) -> Values:
        """Empty after an error."""
        began, reply = time.monotonic(), self.send("GET", key)
        return {} if isinstance(reply, Exception) else self.record("GET", began, reads={key: reply}).reads

    def mget(self, kind: str, keys: Sequence[str]) -> None:
        began, reply = time.monotonic(), self.send("MGET", *keys)
        if not isinstance(reply, Exception):
            self.record(kind, began, reads=dict(zip(keys, reply, strict=True)))

    def mget_in_multi(self, keys: Sequence[str]) -> None:
        self.queue("MGET", *keys)
        began, reply = time.monotonic(), self.send("EXEC")
        if isinstance(reply, list) and isinstance(reply[0], list):
            self.record("MGET in MULTI", began, reads=dict(zip(keys, reply[0], strict=True)))

    def queue(self, *words: str) -> None:
        check([self.send("MULTI"), self.send(*words)] == ["OK", "QUEUED"], f"{words[0]} is queued")

    def transact(self, watched: Sequence[str], meanwhile: Callable[[], object]) -> None:
        """Watches and reads the keys, and then sets the first one in a transaction."""
        is_watching, watched_at = self.send("WATCH", *watched) == "OK", time.monotonic()
        reads = {key: value for name in watched for key, value in self.get(name).items()}
        if not is_watching or len(reads) < len(watched):
            check(self.send("UNWATCH") == "OK", "UNWATCH succeeds")
            return
        meanwhile()
        value = fresh()
        self.queue("SET", watched[0], value)
        began, reply = time.monotonic(), self.send("EXEC")
        if reply is not None and not isinstance(reply, REFUSALS):
            self.record("EXEC", began, reply == ["OK"], reads=reads, writes={watched[0]: value}, watched_at=watched_at)

    def wait(self) -> int:
        """A count of 0 claims nothing, and is left out like an error."""
        began, reply = time.monotonic(), self.send("WAIT", 2, 300)
        return self.record("WAIT", began, followers=reply).followers if isinstance(reply, int) and reply else 0
