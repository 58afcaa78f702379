"""Measures memory, descriptors and disk space, and says whether they level off.

Under the soak test's load, a node's files typically take 1.3 times the live data, and 2.8 times at the peak.
So on one node the test cannot tell a leak from waste below 1.5 times the live data. The sum of all disks may
grow by only a fifth of the live data in the last third of the run.
"""

import os
import re
import statistics
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

#: In each third of the run.
SAMPLES_MIN = 30

#: The store rewrites its tables once a third of them is waste. Until then the files grow, which can take over half an hour.
DISK_PERCENT_BEFORE_REWRITE = 150


def memory_mb(pid: int) -> float:
    """Without the pages of files, which the kernel takes back when it needs them."""
    status = Path(f"/proc/{pid}/status").read_text()
    return sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", status))) * 1024 / 1e6


def descriptors(pid: int) -> int:
    """Without one for each table that exists: the store caches those, and every compaction changes their number."""
    targets = []
    for link in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(FileNotFoundError):
            targets.append(os.readlink(link))
    return len(targets) - len({target for target in targets if re.search(r"/tables/\d+$", target)})


def disk_bytes(folder: Path) -> int:
    total = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(FileNotFoundError):
                total += Path(parent, name).stat().st_blocks * 512
    return total


@dataclass
class Series:
    """The samples of one resource. The first third of a run is its warm-up, and the other two are compared."""

    name: str
    growth_max: float
    #: The seconds since the load began, and the value.
    samples: list[tuple[float, float]] = field(default_factory=list)
    #: Up to this level, the floor grows by design.
    intended_max: float = 0

    def floors(self) -> list[float] | None:
        """The lower quartile of each third. Compactions and snapshots raise the peaks, but a leak raises the floor."""
        thirds: list[list[float]] = [[], [], []]
        for seconds, value in self.samples:
            thirds[min(2, int(3 * seconds / self.samples[-1][0]))].append(value)
        if min(map(len, thirds)) < SAMPLES_MIN:
            return None
        return [statistics.quantiles(third)[0] for third in thirds]

    def grows(self) -> bool:
        floors = self.floors()
        return floors is not None and floors[2] > max(floors[1] + self.growth_max, self.intended_max)

    def __str__(self) -> str:
        floors = ", ".join(f"{floor:.0f}" for floor in self.floors() or []) or "too few samples"
        peak = max((value for _, value in self.samples), default=0)
        or_up_to = f", or up to {self.intended_max:.0f}" if self.intended_max else ""
        return f"{self.name}: {floors} (may grow by {self.growth_max:.0f}{or_up_to}); peak {peak:.0f}"
