"""A file system that can become full at once, without root: a tmpfs in a user namespace."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from katakv_checks.cluster import NODES, check, run
from katakv_checks.faulty_cluster import FaultyCluster

AMPLE_BYTES = 4 << 30
#: Keeps the namespace until its input ends. It gives the file system each size that it reads, and repeats that size.
KEEPER = 'mount -t tmpfs tmpfs "$0"; while read -r size; do mount -o "remount,size=$size" "$0"; echo "$size"; done'


@contextmanager
def own_disk(cluster: FaultyCluster) -> Iterator[Callable[[int], None]]:
    """Creates the nodes anew on one file system. Yields a function that sets how many of its bytes are free."""
    place = cluster.folder.resolve() / "disk"
    place.mkdir()
    command = ["unshare", "--map-root-user", "--mount", "sh", "-ec", KEEPER, str(place)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as keeper:
        disk = Path(f"/proc/{keeper.pid}/root{place}")

        def resize(size: int) -> None:
            print(size, file=keeper.stdin, flush=True)
            check(keeper.stdout and keeper.stdout.readline(), "a user namespace can mount and resize a tmpfs")

        resize(AMPLE_BYTES)
        for node in NODES:
            shutil.rmtree(cluster.data(node))
            (disk / str(node)).mkdir()
            cluster.data(node).symlink_to(disk / str(node))
            run(cluster.katakv, "init", *cluster.options(node))
        yield lambda free: resize(shutil.disk_usage(disk).used + free)
