"""Shows that the soak test's first power failure tells a server that syncs its log from one that does not.

Usage: run -m katakv_checks.soak.control KATAKV. It needs the same as `katakv_checks.power`.
"""

import sys
import tempfile
from pathlib import Path
from random import Random

from katakv_checks.cluster import check
from katakv_checks.soak.disks import mounted
from katakv_checks.soak.faults import LostWrites, blackout
from katakv_checks.soak.watched import ALL_NODES, Watched


def loses_writes(katakv: Path, skips_syncs: bool) -> bool:
    with (
        tempfile.TemporaryDirectory() as folder,
        mounted(Path(folder), ALL_NODES, 0) as disks,
        Watched(Path(folder), katakv, 0, disks) as cluster,
    ):
        check(disks, "the disks are mounted")
        cluster.found()
        if skips_syncs:
            for node in ALL_NODES:
                cluster.stop(node)
                cluster.start_node(node)
            cluster.placement()
            for node in ALL_NODES:
                cluster.give(node, "skip", "/")
        try:
            blackout(cluster, Random(1))
        except LostWrites as error:
            print(f"{'without' if skips_syncs else 'with'} syncs, {error}")
            return True
        return False


def main(katakv: str) -> None:
    program = Path(katakv).resolve()
    check(not loses_writes(program, skips_syncs=False), "a power failure loses no acknowledged write")
    check(loses_writes(program, skips_syncs=True), "the soak test notices that syncs are skipped")
    print("the soak test's power failure loses acknowledged writes only if syncs are skipped")


if __name__ == "__main__":
    main(*sys.argv[1:])
