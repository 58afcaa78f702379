"""The clients that run at the same time, on few keys."""

import math
import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial

from katakv_checks.cluster import TIMEOUT_SECONDS, check
from katakv_checks.defaults.client import Client, fresh
from katakv_checks.defaults.history import CLOCK_TOLERANCE, Operation, Outage
from katakv_checks.faulty_cluster import FaultyCluster, key

ONE_SLOT, ACROSS = "MGET in one slot", "MGET across partitions"
MGETS = (ONE_SLOT, ACROSS, "MGET in MULTI")
KINDS = ("put", "get", "delete", "scan", "SET", "GET", "DEL", "MSET", *MGETS, "SET PX", "EXEC", "WAIT")
#: How often each kind must succeed in each stage of a situation.
SUCCESSES = 5

PARTITIONS = range(4)
PREFIX = key(0, "plain.")
PLAIN = [PREFIX + name for name in "ab"]
#: Many, so that reading them one by one takes longer than a write.
SLOT = [key(1, f"slot.{number}") for number in range(100)]
SPREAD = [key(partition, "spread") for partition in range(3)]
STOCK, LOCK = key(3, "stock"), key(3, "lock")


def value_or_none() -> str | None:
    return random.choice([fresh(), fresh(), None])


def reads_of(name: str) -> list[Callable[[Client], object]]:
    """Each way to read a key that is no prefix of another."""
    return [
        lambda client: client.katakv_get(name),
        lambda client: client.katakv_scan(name, [name]),
        lambda client: client.get(name),
        lambda client: client.mget(ACROSS, [name, key(9, fresh())]),
    ]


def use_commands(client: Client) -> None:
    name = random.choice(PLAIN)
    client.katakv_write(name, value_or_none())
    random.choice([partial(client.katakv_get, name), partial(client.katakv_scan, PREFIX, PLAIN)])()


def use_redis(client: Client) -> None:
    client.set(random.choice(PLAIN), value_or_none())
    client.get(random.choice(PLAIN))
    client.wait()


def write_slot(client: Client) -> None:
    client.mset("MSET", SLOT)


def read_slot(client: Client) -> None:
    client.mget(ONE_SLOT, SLOT)
    client.mget_in_multi(SLOT)


def write_spread(client: Client) -> None:
    """Pauses at times, because an MGET across partitions may fail on keys that change all the time."""
    for name in SPREAD * 8:
        client.set(name, value_or_none())
    client.mset("MSET across partitions", SPREAD)
    time.sleep(0.1)


def read_spread(client: Client) -> None:
    """The keys in the middle stay absent. They make time pass between the reads of the others."""
    first, *others = random.sample(SPREAD, len(SPREAD))
    client.mget(ACROSS, [first, *(f"{others[-1]}.{number}" for number in range(50)), *others])


def transact(client: Client, other: Client) -> None:
    def interfere() -> None:
        if random.random() < 0.3:
            other.set(LOCK, fresh())
            other.set(LOCK, None)

    client.transact([STOCK, LOCK], interfere)


def outlive_a_key(client: Client) -> None:
    name, seconds = key(2, fresh()), 0.05
    client.set_px(name, seconds)
    for _ in range(2):
        random.choice(reads_of(name))(client)
        time.sleep(seconds + CLOCK_TOLERANCE)


class Load:
    """The clients of one cluster, and all that is needed to check their answers."""

    def __init__(self, cluster: FaultyCluster) -> None:
        self.cluster = cluster
        self.history: list[Operation] = []
        self.outages: list[Outage] = []
        self.threads: list[Future[None]] = []

    def client(self) -> Client:
        return Client(self.cluster, self.history)

    @contextmanager
    def running(self) -> Iterator[None]:
        """The clients run during the block, and after it until they are served."""
        has_ended = threading.Event()

        def repeat(step: Callable[[Client], None]) -> None:
            client = self.client()
            while not has_ended.wait(0.002):
                step(client)

        steps = [use_commands, use_redis, write_slot, read_slot, write_spread, read_spread, outlive_a_key]
        steps += [outlive_a_key, *(partial(transact, other=self.client()) for _ in range(2))]
        with ThreadPoolExecutor(len(steps)) as pool:
            self.threads = [pool.submit(repeat, step) for step in steps]
            try:
                yield
                self.until_served()
            finally:
                has_ended.set()
        for thread in self.threads:
            thread.result()

    def until_served(self) -> None:
        """Waits until each kind of operation has succeeded often enough, counting from now."""
        began, needed = time.monotonic(), Counter(KINDS * SUCCESSES)
        while lacking := needed - Counter(of.kind for of in self.history if began < of.began < of.ended < math.inf):
            check(time.monotonic() < began + TIMEOUT_SECONDS, f"each kind succeeds: {dict(lacking)} are lacking")
            for failed in filter(Future.done, self.threads):
                failed.result()
            time.sleep(0.1)

    def at_once(self, *steps: Callable[[Client], object]) -> list[Operation]:
        """Takes each step with a client of its own, so that their timeouts overlap. Returns what they add."""
        added: list[Operation] = []
        with ThreadPoolExecutor(len(steps)) as pool:
            list(pool.map(lambda step: step(Client(self.cluster, added)), steps))
        self.history += added
        return added
