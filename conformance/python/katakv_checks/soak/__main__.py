"""The soak test: four real nodes and a router, under load and faults.

The test fills the nodes with random data. Then it overwrites, deletes and sets TTLs at all three levels, while it kills
nodes, cuts their power and their network, and flips bits. It also rebuilds nodes and moves partitions, with and without
a fault in the middle. It reads each write back from the leader, and with its session token from the followers, and again
before it replaces it. At the end it runs check-data on each node, and reads every key from each replica. A write may be
missing only if its level was `leader` and its session got LOST.

The load begins and ends with a power failure of all nodes. In between, n0 and the router are never restarted, and their
memory and descriptors must level off. So must disk space.

Power failures need root, loop devices and mkfs.ext4. Without those the test runs all other faults and says so. It then
cannot notice a missing fsync.

Exit codes: 0 it holds; 1 it fails, and the data is kept; 2 wrong usage; 3 the run exercised too little to tell.
"""

import argparse
import math
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from random import Random

from katakv_checks.cluster import ADDED, run
from katakv_checks.soak.disks import mounted
from katakv_checks.soak.faults import BLACKOUT, FAULTS, POWER_FAULTS, schedule
from katakv_checks.soak.verdict import FAILS, check_run
from katakv_checks.soak.watched import ALL_NODES, SCRUB, Watched
from katakv_checks.soak.writer import LEVELS, Writer

#: As a multiple of one node's live data: four nodes, each of which may be rewriting its store, and one set aside.
DISK_FACTOR = 11


def positive(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "conformance/faults/run soak", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("katakv", type=Path, help="the program, such as target/release/katakv")
    for name, default, meaning in [
        ("--minutes", 60, "how long load and faults last, without the filling and the final check"),
        ("--node-mb", 2000, "the least live data on each node"),
        ("--mb-per-second", 1.5, "the bound on the write rate, after the filling"),
        ("--pause-seconds", 30, "the time between two faults"),
    ]:
        parser.add_argument(name, type=positive, default=default, metavar="N", help=f"{meaning} (default: {default})")
    parser.add_argument("--seed", type=int, default=1, help="decides writes and faults, not their timing (default: 1)")
    options = parser.parse_args()
    if not shutil.which(options.katakv.resolve()):
        parser.error(f"{options.katakv} is no program. Build one: cargo build --release")
    needed_mb = DISK_FACTOR * options.node_mb + 2000
    if shutil.disk_usage(tempfile.gettempdir()).free < needed_mb * 1e6:
        parser.error(f"{tempfile.gettempdir()} needs {needed_mb:,.0f} MB free. Set TMPDIR, or lower --node-mb")
    return options


def impossible_faults(cluster: Watched) -> set[str]:
    return set() if cluster.disks else POWER_FAULTS


def cause(cluster: Watched, name: str, random: Random) -> None:
    began = time.monotonic()
    cluster.say(f"{name}: begins")
    has_happened = FAULTS[name](cluster, Random(random.random()))
    cluster.placement()
    cluster.await_writes()
    outcome = name if has_happened else f"{name} (missed)"
    cluster.faults[outcome] += 1
    cluster.say(f"{outcome}: over after {time.monotonic() - began:.0f} s")


def load_with_faults(cluster: Watched, pool: ThreadPoolExecutor, options: argparse.Namespace) -> None:
    is_over = threading.Event()
    rate = options.mb_per_second * 1e6 / len(cluster.writers)
    random = Random(options.seed)
    faults = schedule(random, impossible_faults(cluster))
    try:
        cluster.tasks = [pool.submit(writer.run, rate, is_over, cluster.redis()) for writer in cluster.writers]
        if cluster.disks:
            cluster.await_writes()
            cause(cluster, BLACKOUT, random)
        cluster.load_began = time.monotonic()
        end = cluster.load_began + 60 * options.minutes
        while time.monotonic() + options.pause_seconds < end:
            cluster.pause(options.pause_seconds)
            cause(cluster, next(faults), random)
        cluster.pause(end - time.monotonic())
        cluster.load_began = None
        if cluster.disks:
            cause(cluster, BLACKOUT, random)
    finally:
        is_over.set()
    cluster.finish_tasks()


def verify_every_replica(cluster: Watched, pool: ThreadPoolExecutor) -> None:
    """A leader answers reads from its own store, so each replica leads in turn."""
    for node in ALL_NODES:
        cluster.stop(node, signal.SIGKILL)
    for node in ALL_NODES:
        cluster.say(f"check-data on n{node % ADDED}")
        run(cluster.katakv, "check-data", cluster.data(node))
    cluster.config.write_text(cluster.config.read_text() + "balance_after_ms = 0\n")
    for node in ALL_NODES:
        cluster.start(node, *SCRUB)

    def leader(partition: int) -> object:
        status = cluster.status()
        return status and status["partitions"][partition]["leader"]

    def is_verified(node: int, partition: int) -> bool:
        """Only a change of leaders is a reason to try again. A wrong read fails at once."""
        if cluster.ask("transfer-leadership", f"p{partition}", "--to", node, code=None).returncode != 0:
            return False
        cluster.tasks = [pool.submit(writer.verify_partition, partition) for writer in cluster.writers]
        cluster.finish_tasks()
        return leader(partition) == f"n{node}"

    for node, partitions in cluster.placement().items():
        cluster.say(f"reading every key of n{node % ADDED}")
        for partition in partitions:
            cluster.wait(f"n{node % ADDED} leads p{partition}", partial(is_verified, node % ADDED, partition))


def soak(cluster: Watched, options: argparse.Namespace) -> tuple[int, str]:
    share = cluster.partition_bytes / len(LEVELS)
    cluster.writers = [Writer(cluster.redis(), number, options.seed, share) for number in range(len(LEVELS))]
    sizes = [key.value_bytes for writer in cluster.writers for key in writer.permanent]
    # The processes end first, so that no writer waits for an answer.
    with ThreadPoolExecutor(len(LEVELS)) as pool, cluster:
        try:
            cluster.found()
            cluster.say(f"filling {len(sizes):,} keys with {sum(sizes) / 1e6:,.0f} MB, on three of four nodes each")
            cluster.tasks = [pool.submit(writer.fill) for writer in cluster.writers]
            cluster.finish_tasks()
            cluster.placement()
            cluster.say(f"load and faults for {options.minutes:g} minutes")
            load_with_faults(cluster, pool, options)
            verify_every_replica(cluster, pool)
        finally:
            for writer in cluster.writers:
                writer.is_aborted.set()
    return check_run(cluster.counts(), cluster.resources, 60 * options.minutes, sum(sizes), impossible_faults(cluster))


def soak_and_report(cluster: Watched, options: argparse.Namespace) -> tuple[int, str]:
    began = time.monotonic()
    cluster.say(f"{run(cluster.katakv, '--version').stdout.strip()}, seed {options.seed}, in {cluster.folder}")
    try:
        code, verdict = soak(cluster, options)
    except (Exception, KeyboardInterrupt) as error:  # noqa: BLE001 - The figures so far are printed in any case.
        traceback.print_exc()
        code, verdict = FAILS, f"FAILS: {str(error) or 'interrupted'}"
    print(f"\n{(time.monotonic() - began) / 60:.1f} minutes in all, {sum(os.times()[:4]) / 60:.1f} of processor time")
    for name, count in sorted(cluster.counts().items()):
        print(f"{count:>15,}  {name}")
    if missing := [name for name in FAULTS if not cluster.faults[name]]:
        print(f"Faults that were not exercised to their end: {'; '.join(missing)}")
    print("The lower quartile in each third of the run:", *cluster.resources, sep="\n  ")
    return code, verdict


def main(options: argparse.Namespace) -> int:
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    folder, node_bytes = Path(tempfile.mkdtemp(prefix="katakv-soak-")), options.node_mb * 1e6
    with mounted(folder, ALL_NODES, node_bytes) as disks:
        cluster = Watched(folder, options.katakv.resolve(), node_bytes, disks)
        code, verdict = soak_and_report(cluster, options)
    if code != FAILS:
        for node in ALL_NODES:
            if disks:
                disks[node].image.unlink()
            else:
                shutil.rmtree(cluster.data(node))
    elif disks:
        print(f"To see the data of n0: mount -o loop {disks[0].image} {disks[0].place}")
    print(f"{'Data, logs' if code == FAILS else 'Logs'} and samples are in {folder}\n{verdict}")
    return code


if __name__ == "__main__":
    sys.exit(main(parse()))
