"""The load. Each writer has its own keys, and reads each of them before and after it writes it.

Session reads take a second connection, which the router serves from followers. Only a token tells it what to wait for.
"""

import itertools
import math
import random
import threading
import time
from collections import Counter
from dataclasses import replace
from typing import Any

import redis

from katakv_checks.cluster import check
from katakv_checks.faulty_cluster import PARTITIONS, key
from katakv_checks.soak.oracle import Key, Write, checksum

#: Ends what hangs, also on a slow machine with gigabytes to copy.
TIMEOUT_SECONDS = 900
#: One for each writer. A writer keeps its level, because `all` would hold the others up while a node is away.
LEVELS = ("leader", "leader", "leader", "quorum", "quorum", "quorum", "quorum", "all")
OPERATIONS = ("overwrite", "delete", "put with TTL")
VALUE_BYTES = (100, 1000, 4000, 16_000, 60_000)
TTL_SECONDS = (1, 20, 60, 300)
KEYS_PER_COMMAND = 25


def batches(keys: list[Key], partition: int) -> list[list[Key]]:
    keys = [one for one in keys if one.partition == partition]
    return [keys[first : first + KEYS_PER_COMMAND] for first in range(0, len(keys), KEYS_PER_COMMAND)]


def make_keys(name: str, bytes_per_partition: float) -> list[Key]:
    sizes = VALUE_BYTES * math.ceil(bytes_per_partition / sum(VALUE_BYTES))
    prefixes = {partition: key(partition, name) for partition in PARTITIONS}
    pairs = itertools.product(PARTITIONS, enumerate(sizes))
    return [Key(f"{prefixes[partition]}-{number:07}", partition, size) for partition, (number, size) in pairs]


def execute(connection: Any, *words: object) -> Any:
    """Also raises the error of a command inside `KATAKV WITH`."""
    reply = connection.execute_command(*words)
    if isinstance(reply, list) and isinstance(reply[0], redis.RedisError):
        raise reply[0]
    return reply


class Writer:
    def __init__(self, connection: Any, number: int, seed: int, bytes_per_partition: float) -> None:
        self.connection = connection
        self.level = LEVELS[number]
        self.random = random.Random(f"{seed} {number}")
        #: These keys are only overwritten, so the live data never falls below their size.
        self.permanent = make_keys(f"{number}-permanent", bytes_per_partition)
        self.volatile = make_keys(f"{number}-volatile", bytes_per_partition / 20)
        self.counts = Counter[str]()
        self.is_aborted = threading.Event()

    def insist(self, *words: object, followers: Any = None) -> Any:
        """Repeats a command that changes nothing, until it is answered. `followers` is the second connection."""
        end = time.monotonic() + TIMEOUT_SECONDS
        while not self.is_aborted.is_set():
            try:
                if followers:
                    # Each time, because a connection that has timed out is replaced.
                    followers.execute_command("READONLY")
                return execute(followers or self.connection, *words)
            except redis.RedisError as error:
                # Only writes at level `leader` may be lost, and each of those has a session of its own.
                if str(error).startswith("LOST") or time.monotonic() > end:
                    raise
            time.sleep(0.2)
        raise RuntimeError("the run was aborted")

    def fill(self) -> None:
        for partition in PARTITIONS:
            for batch in batches(self.permanent, partition):
                end = time.monotonic() + TIMEOUT_SECONDS
                while not self.is_aborted.is_set() and not self.try_to_fill(batch):
                    check(time.monotonic() < end, f"p{partition} takes the initial data")
                    time.sleep(1)

    def try_to_fill(self, keys: list[Key]) -> bool:
        values = {one.name: self.random.randbytes(one.value_bytes) for one in keys}
        try:
            self.connection.mset(values)
        except redis.RedisError:
            for one in keys:
                one.unknown.append(Write(checksum(values[one.name])))
            return False
        for one in keys:
            one.current = Write(checksum(values[one.name]))
        return True

    def verify(self, keys: list[Key], followers: Any = None) -> None:
        """Reads from the leaders. With the token of that read, `followers` must then return nothing older."""
        began = time.time()
        words = ["MGET", *(one.name for one in keys)]
        values, token = self.insist("KATAKV", "WITH", "", *words) if followers else (self.insist(*words), b"")
        ended = time.time()
        for one, value in zip(keys, values, strict=True):
            self.counts["expiries seen"] += value is None and one.current.latest_expiry < ended
            one.observe(value, began, ended)
        self.counts["reads checked"] += len(keys)
        if followers:
            self.verify_session(keys, token, followers)

    def verify_session(self, keys: list[Key], token: bytes, followers: Any) -> None:
        values, _ = self.insist("KATAKV", "WITH", token, "MGET", *(one.name for one in keys), followers=followers)
        for one, value in zip(keys, values, strict=True):
            try:
                one.observe_in_session(value, time.time())
            except RuntimeError as error:
                raise RuntimeError(f"in the session {token.decode()}, {error}") from None
        self.counts["session reads checked"] += len(keys)

    def verify_partition(self, partition: int) -> None:
        for batch in batches(self.permanent + self.volatile, partition):
            self.verify(batch)

    def write(self, one: Key, operation: str) -> tuple[Key, Write, bytes] | None:
        """Returns the arguments for `confirm`, if the write is acknowledged."""
        value = None if operation == "delete" else self.random.randbytes(one.value_bytes)
        words: list[object] = ["DEL", one.name] if value is None else ["SET", one.name, value]
        ttl = math.inf
        if operation == "put with TTL":
            ttl = self.random.choice(TTL_SECONDS)
            words += ["EX", ttl]
        write = Write(checksum(value), earliest_expiry=time.time() + ttl)
        # Each time, because a connection that has timed out is replaced.
        self.insist("KATAKV", "LEVEL", self.level)
        try:
            _, token = execute(self.connection, "KATAKV", "WITH", "", *words)
        except redis.RedisError:
            one.unknown.append(write)
            self.counts[f"not acknowledged at {self.level}"] += 1
            return None
        self.counts.update({f"{operation} at {self.level}": 1, "writes": 1, "bytes written": len(value or b"")})
        return one, replace(write, latest_expiry=time.time() + ttl), token

    def confirm(self, one: Key, write: Write, token: bytes, followers: Any = None) -> None:
        """An acknowledged write must last, unless its level is `leader` and the store reports its loss."""
        if self.level == "leader" and self.insist("KATAKV", "WITH", token, "KATAKV", "CONFIRM")[0]:
            self.counts["reported as LOST at leader"] += 1
        else:
            one.current = write
            if followers:
                self.verify_session([one], token, followers)

    def run(self, bytes_per_second: float, is_over: threading.Event, followers: Any) -> None:
        due = time.monotonic()
        while not is_over.is_set():
            plan = [(one, "overwrite") for one in self.random.sample(self.permanent, 10)]
            plan += [(one, self.random.choice(OPERATIONS)) for one in self.random.sample(self.volatile, 5)]
            keys = [one for one, _ in plan]
            self.verify(keys, followers)
            undecided = []
            for one, operation in plan:
                # After a stall, the writer makes up for ten seconds at most.
                due = max(due, time.monotonic() - 10) + one.value_bytes / bytes_per_second
                if is_over.wait(due - time.monotonic()) or not (written := self.write(one, operation)):
                    continue
                if self.level == "leader":
                    # To confirm it is to wait for its commit, and a failover should find several uncommitted writes.
                    undecided.append(written)
                else:
                    self.confirm(*written, followers)
            for written in undecided:
                self.confirm(*written, followers)
            self.verify(keys)
