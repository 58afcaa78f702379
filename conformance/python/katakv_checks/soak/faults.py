"""The faults. Each begins and ends with three voters in every partition, so one disk at most is lost at a time.

A fault returns whether it has happened as its name says. Only then does it count as exercised.
"""

import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

import redis

from katakv_checks.cluster import ADDED, TIMEOUT_SECONDS, check, run
from katakv_checks.faulty_cluster import PARTITIONS, key
from katakv_checks.soak.watched import ALL_NODES, PARTITIONS_MIN, SCRUB, VICTIMS, Watched

EXIT_DAMAGED = 7
#: For the node that gets a flipped bit. At the default rate, a few flips would take the whole run.
FAST_SCRUB = ("--scrub-interval", "1s", "--scrub-rate", "256MiB")
FOUND, EXITED, DELETED = "reported by the running node", "reported by an exit", "deleted unread"
BLACKOUT = "power failure of all nodes"
#: How long the copy of a move takes if a fault is to interrupt it.
SLOW_MOVE_SECONDS = 10

Fault = Callable[[Watched, Random], bool]


class LostWrites(RuntimeError):
    """A power failure has removed acknowledged writes."""


def names(nodes: Sequence[int]) -> str:
    return " ".join(f"n{node % ADDED}" for node in nodes)


def kill(cluster: Watched, random: Random) -> bool:
    """The last node to be killed returns last, so that writes which only it has are truncated."""
    nodes = random.sample(VICTIMS, random.choice((1, 1, 2, 3)))
    for node in nodes:
        cluster.say(f"killing n{node % ADDED}")
        cluster.stop(node, signal.SIGKILL)
        cluster.faults["processes killed"] += 1
        cluster.pause(random.random())
    for node in nodes:
        cluster.pause(random.uniform(0, 6))
        cluster.start(node, *SCRUB)
    return True


def cycle_power(cluster: Watched, nodes: Sequence[int]) -> None:
    # The signals come first, so that no process reacts to the errors of its disk. They flush nothing.
    for node in nodes:
        cluster.processes[node].kill()
    for node in nodes:
        cluster.disks[node].lose_power()
    cluster.say(f"the power has failed on {names(nodes)}")
    for node in nodes:
        cluster.stop(node, signal.SIGKILL)
        cluster.disks[node].power_on()
    for node in nodes:
        cluster.start(node, *SCRUB)


def power_failure(cluster: Watched, random: Random) -> bool:
    cycle_power(cluster, random.sample(VICTIMS, random.randint(1, len(VICTIMS))))
    return True


def blackout(cluster: Watched, random: Random) -> bool:
    """All nodes lose power right after each partition has acknowledged a write, so only a sync can have saved it."""
    suffix = f"before-blackout-{cluster.faults[BLACKOUT]}"
    written = {key(partition, suffix): random.randbytes(100) for partition in PARTITIONS}

    def is_written() -> bool:
        with suppress(redis.RedisError):
            return all(cluster.redis().set(name, value) for name, value in written.items())
        return False

    def is_read() -> bool:
        try:
            values = cluster.redis().mget(list(written))
        except redis.RedisError:
            return False
        if lost := [name for name, value in zip(written, values, strict=True) if value != written[name]]:
            raise LostWrites(f"a power failure has removed writes that were acknowledged at quorum: {' '.join(lost)}")
        return True

    cluster.wait("every partition takes a write", is_written)
    cycle_power(cluster, ALL_NODES)
    cluster.wait("every partition serves after the power failure", is_read, TIMEOUT_SECONDS)
    return True


def cut(cluster: Watched, random: Random, is_one_way: bool = False) -> bool:
    """Cuts one or two nodes off from the others, for longer than an election timeout. Clients still reach all."""
    nodes = random.sample(ALL_NODES, len(ALL_NODES))
    count = random.choice((1, 1, 2, 3, 3))
    senders, receivers = nodes[:count], nodes[count:]
    pairs = {(sender % ADDED, receiver % ADDED) for sender in senders for receiver in receivers}
    if not is_one_way:
        pairs |= {(receiver, sender) for sender, receiver in pairs}
    cluster.say(f"cutting the network from {names(senders)} to {names(receivers)}{'' if is_one_way else ', and back'}")
    with cluster.cuts.of(pairs):
        cluster.pause(random.uniform(3, 12))
    return cluster.cuts.blocked >= pairs


def interrupt_copy(cluster: Watched, random: Random, node: int, partitions: set[int], fault: Fault) -> bool:
    """Lets `node` receive a part of `partitions`, and causes `fault` unless it has become a voter of all by then."""
    link = cluster.links[node]
    enough = link.forwarded_bytes + random.uniform(0, 0.5) * len(partitions) * cluster.partition_bytes
    end = time.monotonic() + SLOW_MOVE_SECONDS
    while link.forwarded_bytes < enough and time.monotonic() < end:
        time.sleep(0.005)
    metrics = cluster.metrics(node)
    is_voter = all(metrics.get(f'katakv_voter{{partition="{partition}"}}') for partition in partitions)
    return bool(metrics) and not is_voter and fault(cluster, random)


def rebuild(cluster: Watched, random: Random, meanwhile: Fault | None = None) -> bool:
    node = random.choice(VICTIMS)
    partitions = cluster.placement()[node]
    begin_rebuild(cluster, node)
    has_happened = not meanwhile or interrupt_copy(cluster, random, node, partitions, meanwhile)
    finish_rebuild(cluster, node)
    return has_happened


def begin_rebuild(cluster: Watched, node: int) -> None:
    cluster.say(f"rebuilding n{node % ADDED}")
    cluster.stop(node, signal.SIGKILL)
    run(cluster.katakv, "rebuild", *cluster.options(node))
    cluster.damaged = None
    cluster.start(node, *SCRUB)


def finish_rebuild(cluster: Watched, node: int) -> None:
    cluster.placement()
    # A power failure can bring back a directory that was removed here before.
    for set_aside in cluster.data(node).parent.glob(f"{cluster.data(node).name}.lost-*"):
        shutil.rmtree(set_aside)


def move(cluster: Watched, random: Random, meanwhile: Fault | None = None) -> bool:
    held = cluster.placement()
    source = random.choice([node for node in ALL_NODES if len(held[node]) > PARTITIONS_MIN])
    target = random.choice([node for node in ALL_NODES if len(held[node]) == PARTITIONS_MIN])
    partition = random.choice(sorted(held[source] - held[target]))
    cluster.say(f"moving p{partition} from n{source % ADDED} to n{target % ADDED}")
    words = ["move", f"p{partition}", "--from", str(source % ADDED), "--to", str(target % ADDED)]
    has_happened = not meanwhile
    if meanwhile:
        rate_mib = max(1, int(cluster.partition_bytes / SLOW_MOVE_SECONDS) >> 20)
        is_under_way = begin_move(cluster, words, rate_mib)
        has_happened = is_under_way and interrupt_copy(cluster, random, target, {partition}, meanwhile)

    def has_moved() -> bool:
        """A move is refused while its target is sick, as it may be on a busy machine."""
        if partition in cluster.placement()[target]:
            return True
        ended = cluster.ask(*words, code=None)
        if ended.returncode != 0:
            cluster.say(ended.stderr.strip())
        return partition in cluster.placement()[target]

    cluster.wait(f"p{partition} moves", has_moved)
    return has_happened


def begin_move(cluster: Watched, words: list[str], rate_mib: int) -> bool:
    """Returns whether the move is under way. The cluster then has to finish it without the command."""
    line = [str(cluster.katakv), *words, "--rate-mib", str(rate_mib), *cluster.by_nodes]
    end = time.monotonic() + TIMEOUT_SECONDS
    with subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as command:
        try:
            while command.poll() is None and time.monotonic() < end:
                if (status := cluster.status()) and status["moves"]:
                    return True
            return False
        finally:
            command.kill()


def old_tables(data: Path) -> list[Path]:
    """The newer ones may be the output of a compaction under way, which is no part of the store yet."""
    tables = sorted((data / "store/tables").glob("[0-9]*"), key=lambda table: int(table.name))
    return tables[: len(tables) // 3 + 1]


def closed_segments(data: Path) -> list[Path]:
    """The last two may be the open segment and a preallocated one."""
    return sorted((data / "wal").glob("wal-*.seg"))[:-2]


def flip_in_a_value(files: list[Path], random: Random) -> tuple[Path, int] | None:
    """Returns the file and the offset. Padding has no checksum, so the bit is one in the midst of random bytes."""
    for path in random.choices(files, k=100) if files else []:
        with suppress(FileNotFoundError), path.open("r+b") as file:
            start = random.randint(0, path.stat().st_size // 2)
            around = os.pread(file.fileno(), 256, start)
            if len(set(around)) > 150:
                os.pwrite(file.fileno(), bytes([around[128] ^ (1 << random.randrange(8))]), start + 128)
                os.fsync(file.fileno())
                return path, start + 128
    return None


def await_detection(cluster: Watched, node: int, path: Path) -> str:
    """Fails if a whole pass of the scrub misses the damage in `path`."""
    passes: list[float] = []
    outcome = ""

    def is_decided() -> bool:
        nonlocal outcome
        metrics = cluster.metrics(node)
        if metrics.get("katakv_scrub_damaged_files"):
            outcome = FOUND
        elif (code := cluster.processes[node].poll()) is not None:
            check(code == EXIT_DAMAGED, f"the exit code {code} is that for damage")
            outcome = EXITED
        elif not path.exists():
            outcome = DELETED
        elif metrics:
            passes.append(metrics["katakv_scrub_passes_total"])
            # The pass under way may have been past the file already.
            check(passes[-1] < passes[0] + 2, f"a whole pass of the scrub finds the flipped bit in {path}")
        return bool(outcome)

    cluster.wait("the scrub completes a pass", is_decided)
    return outcome


def flip(cluster: Watched, random: Random, files: Callable[[Path], list[Path]]) -> bool:
    """Flips bits under a running node until the node notices one, and then rebuilds it."""
    node = random.choice(VICTIMS)
    cluster.stop(node)
    cluster.start(node, *FAST_SCRUB)
    cluster.placement()

    def is_noticed() -> bool:
        flipped = flip_in_a_value(files(cluster.data(node)), random)
        if flipped is None:
            return False
        cluster.damaged = node
        path, offset = flipped
        cluster.say(f"flipped a bit at byte {offset} of {path.relative_to(cluster.folder)}")
        outcome = await_detection(cluster, node, path)
        cluster.say(f"the bit was {outcome}")
        cluster.faults[f"flipped bits {outcome}"] += 1
        if outcome == FOUND:
            # Any two of the four nodes share a partition.
            peers = set(ALL_NODES) - {node}
            cluster.wait(
                "/stopz protects the good copies",
                lambda: all(cluster.probe(peer, "/stopz") == 503 for peer in peers) or not path.exists(),
            )
        return outcome != DELETED

    cluster.wait("a bit is flipped and noticed", is_noticed)
    begin_rebuild(cluster, node)
    finish_rebuild(cluster, node)
    return True


OUTAGES: dict[str, Fault] = {"kill": kill, "power failure": power_failure, "network cut": cut}
FAULTS: dict[str, Fault] = {
    **OUTAGES,
    "one-way network cut": partial(cut, is_one_way=True),
    "move": move,
    "rebuild": rebuild,
    **{f"{name} during a move": partial(move, meanwhile=outage) for name, outage in OUTAGES.items()},
    **{f"{name} during a rebuild": partial(rebuild, meanwhile=outage) for name, outage in OUTAGES.items()},
    "flip in a table": partial(flip, files=old_tables),
    "flip in the log": partial(flip, files=closed_segments),
    BLACKOUT: blackout,
}
POWER_FAULTS = {name for name in FAULTS if name.startswith("power failure")}


def schedule(random: Random, impossible: Collection[str] = ()) -> Iterator[str]:
    """Endless rounds, each with every fault that lets n0 run on, and then with the cheap ones once more."""
    while True:
        for group in (FAULTS, OUTAGES):
            possible = [name for name in group if name != BLACKOUT and name not in impossible]
            yield from random.sample(possible, len(possible))
