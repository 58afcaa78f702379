"""What is done to the cluster. Each situation waits for successes, so a slow machine only makes it take longer."""

import signal
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager

from katakv_checks.cluster import NODES, until
from katakv_checks.defaults.checker import NOTICE_SECONDS
from katakv_checks.defaults.client import Client, fresh
from katakv_checks.defaults.disk import AMPLE_BYTES, own_disk
from katakv_checks.defaults.history import CLOCK_TOLERANCE, Outage
from katakv_checks.defaults.load import PARTITIONS, Load, reads_of
from katakv_checks.faulty_cluster import FaultyCluster, Link, key

#: Less than a quarter of the default reserve.
SCARCE_BYTES = 100 << 20


class LateLink(Link):
    """Delays all bytes, by less than an election timeout."""

    def blocks(self, opening: bytearray) -> bool:
        time.sleep(0.1)
        return False


@contextmanager
def killed(load: Load, node: int) -> Iterator[None]:
    load.cluster.stop(node, signal.SIGKILL)
    load.outages.append(outage := Outage(time.monotonic()))
    yield
    outage.ended = time.monotonic()
    load.cluster.start_node(node)


def copied_write(load: Load, partition: int) -> Client:
    """A connection whose only write has reached both followers."""
    client = load.client()
    client.set(key(partition, fresh()), fresh())
    until("WAIT counts both followers", lambda: client.wait() == 2)
    return client


class Probe:
    """Keys that are written before the cluster stops serving, and read during that time and after it."""

    def __init__(self, load: Load) -> None:
        self.load, self.waiting, writer = load, copied_write(load, 0), load.client()
        self.kept, self.brief, self.put, self.deleted = self.keys = [key(of, fresh()) for of in PARTITIONS]
        writer.set(self.kept, fresh())
        writer.set(self.deleted, fresh())
        writer.set_px(self.brief, NOTICE_SECONDS)

    def during(self) -> None:
        """Asks once, when the brief key is overdue and dead followers must have been noticed."""
        time.sleep(NOTICE_SECONDS + CLOCK_TOLERANCE)
        self.load.at_once(
            *reads_of(self.kept),
            *reads_of(self.brief),
            lambda client: client.katakv_write(self.put, fresh()),
            lambda client: client.set(self.deleted, None),
            lambda _: self.waiting.wait(),
            Client.wait,
        )

    def after(self) -> None:
        reads = [read for name in self.keys for read in reads_of(name)]
        until("all reads are answered", lambda: len(self.load.at_once(*reads)) == len(reads))


def late_follower(cluster: FaultyCluster, load: Load) -> None:
    with closing(LateLink(cluster.host, cluster.port(2))) as link:
        for node in (0, 1):
            cluster.start_behind(node, {2: link})
        cluster.start_all(leader=None)
        for partition in PARTITIONS:
            cluster.lead(partition, partition % 2)
        with load.running():
            for _ in range(2):
                load.until_served()


def lone_node(cluster: FaultyCluster, load: Load) -> None:
    cluster.start_all(leader=None)
    probe = Probe(load)
    with killed(load, 1), killed(load, 2):
        cluster.stop(0, signal.SIGKILL)
        cluster.start_node(0)
        probe.during()
    with load.running():
        probe.after()


def full_disks(cluster: FaultyCluster, load: Load) -> None:
    """The disk fills under the running leaders. Nodes that start on a full disk elect none."""
    with own_disk(cluster) as leave_free:
        cluster.start_all(leader=None)
        probe = Probe(load)
        leave_free(SCARCE_BYTES)
        until("all nodes report it", lambda: all(cluster.health_fault(node) == "disk_is_full" for node in NODES))
        probe.during()
        leave_free(AMPLE_BYTES)
        with load.running():
            probe.after()


def changes_of_leader(cluster: FaultyCluster, load: Load) -> None:
    def hand_over(node: int) -> None:
        for partition in PARTITIONS:
            cluster.lead(partition, node)

    cluster.start_all(leader=1)
    with load.running():
        for node in (2, 1, 0):
            hand_over(node)
        load.until_served()
        # This partition keeps its leader, and loses a follower.
        waiting = copied_write(load, len(PARTITIONS))
        with killed(load, 0):
            time.sleep(NOTICE_SECONDS)
            load.until_served()
            until("WAIT counts a follower", waiting.wait)
        hand_over(0)


SITUATIONS = [late_follower, lone_node, full_disks, changes_of_leader]
