"""Real power failures: each node has ext4 on a loop device, and all three are shut down under load without a flush, as
xfstests does it. Then every write that was acknowledged is read. That covers what no simulation has: the storage
engine, writes past the page cache, and the file system.

Each time the disks come back under other device numbers, and the first one has no birth times.

Usage: run -m katakv_checks.power KATAKV [FAILURES]. It needs root, and a mount namespace of its own: see conformance/faults/run.
"""

import fcntl
import hashlib
import itertools
import os
import random
import signal
import struct
import sys
import tempfile
import threading
import time
from pathlib import Path

import redis

from katakv_checks.cluster import NODES, check, run, until
from katakv_checks.faulty_cluster import FaultyCluster

EXT4_IOC_SHUTDOWN = 0x8004587D
#: Neither data nor the journal is written.
EXT4_GOING_FLAGS_NOLOGFLUSH = 2
WRITERS = 4
#: So small that logs are compacted, and tables written and merged, all the time.
SETTINGS = "[wal]\ncheckpoint_bytes = 2097152\n[disk]\nreserve_bytes = 0\n"


def value_of(name: str) -> bytes:
    digest = hashlib.shake_128(name.encode())
    return digest.digest(1 + digest.digest(1)[0] ** 2 // 4)


class Disk:
    def __init__(self, image: Path, place: Path, inode_bytes: int, size_bytes: int = 1 << 30) -> None:
        self.image, self.place, self.device = image, place, ""
        run("truncate", "-s", size_bytes, image)
        run("mkfs.ext4", "-q", "-b", 4096, "-I", inode_bytes, image)
        place.mkdir()

    def attach(self, options: str = "defaults") -> None:
        """Under another number than before."""
        former, self.device = self.device, run("losetup", "--find", "--show", self.image).stdout.strip()
        if former:
            run("losetup", "--detach", former)
        run("mount", "-o", options, self.device, self.place)

    def lose_power(self) -> None:
        folder = os.open(self.place, os.O_RDONLY)
        fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        os.close(folder)

    def detach(self) -> None:
        run("umount", self.place, code=None)
        run("losetup", "--detach", self.device, code=None)


class OnDisks(FaultyCluster):
    def data(self, node: int) -> Path:
        return self.folder / f"disk{node}" / "data"


def write(cluster: FaultyCluster, prefix: str, acknowledged: list[str]) -> None:
    """Until the cluster is gone."""
    connection = cluster.redis()
    for number in itertools.count():
        try:
            connection.set(f"{prefix}-{number}", value_of(f"{prefix}-{number}"))
        except redis.RedisError:
            return
        acknowledged.append(f"{prefix}-{number}")


def fail_under_load(cluster: FaultyCluster, disks: list[Disk], failure: int, acknowledged: list[str]) -> None:
    writers = [threading.Thread(target=write, args=(cluster, f"{failure}-{n}", acknowledged)) for n in range(WRITERS)]
    enough = len(acknowledged) + 1000
    for writer in writers:
        writer.start()
    until("there is load", lambda: len(acknowledged) > enough)
    time.sleep(random.random())
    for disk in disks:
        disk.lose_power()
    for process in list(cluster.processes):
        cluster.stop(process, signal.SIGKILL)
    for writer in writers:
        writer.join()
    for disk in disks:
        run("umount", disk.place)
        disk.attach()


def verify(cluster: FaultyCluster, acknowledged: list[str]) -> None:
    def has_applied_all() -> bool:
        replicas = [partition["replicas"] for partition in cluster.status()["partitions"]]
        return all(len({of[end] for of in three for end in ("last", "applied")}) == 1 for three in replicas)

    until("every replica has applied its log", has_applied_all)
    connection = cluster.redis()
    for first in range(0, len(acknowledged), 50):
        names = acknowledged[first : first + 50]
        check(connection.mget(names) == [value_of(name) for name in names], f"{names} are there")


def main(katakv: str, failures: str = "4") -> None:
    with tempfile.TemporaryDirectory() as name:
        folder, acknowledged = Path(name), list[str]()
        disks = [Disk(folder / f"{node}.img", folder / f"disk{node}", 256 if node else 128) for node in NODES]
        try:
            for disk in disks:
                disk.attach()
            with OnDisks(folder, Path(katakv).resolve(), SETTINGS) as cluster:
                for failure in range(int(failures)):
                    cluster.start_all(leader=None)
                    verify(cluster, acknowledged)
                    fail_under_load(cluster, disks, failure, acknowledged)
                    for node in NODES:
                        run(cluster.katakv, "check-data", cluster.data(node))
                cluster.start_all(leader=None)
                verify(cluster, acknowledged)
        finally:
            for disk in disks:
                disk.detach()
    print(f"{failures} power failures of all three nodes: all {len(acknowledged)} acknowledged writes are there")


if __name__ == "__main__":
    main(*sys.argv[1:])
