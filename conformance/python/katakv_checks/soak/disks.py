"""A file system for each node, which can lose power."""

import itertools
import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from katakv_checks.cluster import check, run
from katakv_checks.power import Disk

#: The log writes with O_DIRECT, and a loop device keeps such writes even without a sync. With `data=journal`, ext4 sends
#: them through the page cache, where a power failure loses them. Every other start has the usual mode, to test O_DIRECT.
MODES = ("data=journal", "data=ordered")
#: No timer commits the journal in place of a missing sync, and the image shrinks when files are deleted.
OPTIONS = "commit=600,discard"


class NodeDisk(Disk):
    def __init__(self, folder: Path, node: int, node_bytes: float) -> None:
        # The image is sparse. It has room for a rewrite of the store, a directory set aside, and the node's reserve.
        super().__init__(folder / f"{node}.img", folder / f"disk{node}", 256, int(8 * node_bytes) + (4 << 30))
        self.modes = itertools.cycle(MODES)

    def power_on(self) -> None:
        if self.device:
            run("umount", self.place)
        self.attach(f"{next(self.modes)},{OPTIONS}")


Disks = dict[int, NodeDisk]


@contextmanager
def mounted(folder: Path, nodes: Sequence[int], node_bytes: float) -> Iterator[Disks]:
    """The disk of each node. If this machine or user cannot mount them, it says why, and gives none."""
    disks = Disks()
    with ExitStack() as cleanup:
        try:
            check(os.geteuid() == 0, "this user is root")
            for program in ("mkfs.ext4", "losetup", "mount", "umount"):
                check(shutil.which(program), f"{program} is installed")
            for node in nodes:
                disks[node] = NodeDisk(folder, node, node_bytes)
                cleanup.callback(disks[node].detach)
                disks[node].power_on()
        except RuntimeError as error:
            print("NOT CHECKED: real power failures, so a missing fsync goes unnoticed.")
            print(f"They need root, loop devices and mkfs.ext4, but: {error}")
            cleanup.close()
            disks.clear()
            for image in folder.glob("*.img"):
                image.unlink()
        yield disks
