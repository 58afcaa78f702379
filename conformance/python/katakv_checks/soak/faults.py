"""The faults. Each begins and ends with three voters in every partition, so one disk at most is lost at a time."""

import os
import shutil
import signal
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from random import Random

from katakv_checks.cluster import ADDED, check, run
from katakv_checks.soak.watched import ALL_NODES, PARTITIONS_MIN, SCRUB, VICTIMS, Watched

EXIT_DAMAGED = 7
#: For the node that gets a flipped bit. At the default rate, a few flips would take the whole run.
FAST_SCRUB = ("--scrub-interval", "1s", "--scrub-rate", "256MiB")
FOUND, EXITED, DELETED = "found by the scrub", "found by a read or a compaction", "deleted unread"


def kill(ward: Watched, random: Random) -> None:
    """The last node to be killed returns last, so that writes which only it has are truncated."""
    nodes = random.sample(VICTIMS, random.choice((1, 1, 2, 3)))
    for node in nodes:
        ward.say(f"killing n{node % ADDED}")
        ward.stop(node, signal.SIGKILL)
        ward.faults["processes killed"] += 1
        ward.pause(random.random())
    for node in nodes:
        ward.pause(random.uniform(0, 6))
        ward.start(node, *SCRUB)


def rebuild(ward: Watched, random: Random) -> None:
    replace_disk(ward, random.choice(VICTIMS))


def replace_disk(ward: Watched, node: int) -> None:
    ward.say(f"rebuilding n{node % ADDED}")
    ward.stop(node, signal.SIGKILL)
    run(ward.katakv, "rebuild", *ward.options(node))
    ward.damaged = None
    ward.start(node, *SCRUB)
    ward.placement()
    shutil.rmtree(f"{ward.data(node)}.lost-1")


def move(ward: Watched, random: Random) -> None:
    held = ward.placement()
    source = random.choice([node for node in ALL_NODES if len(held[node]) > PARTITIONS_MIN])
    target = random.choice([node for node in ALL_NODES if len(held[node]) == PARTITIONS_MIN])
    partition = random.choice(sorted(held[source] - held[target]))
    ward.say(f"moving p{partition} from n{source % ADDED} to n{target % ADDED}")

    def has_moved() -> bool:
        """A move is refused while its target is sick, as it may be on a busy machine."""
        ended = ward.ask("move", f"p{partition}", "--from", source % ADDED, "--to", target % ADDED, code=None)
        if ended.returncode != 0:
            ward.say(ended.stderr.strip())
        return partition in ward.placement()[target]

    ward.wait(f"p{partition} moves", has_moved)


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


def await_detection(ward: Watched, node: int, path: Path) -> str:
    """Fails if a whole pass of the scrub misses the damage in `path`."""
    passes: list[float] = []
    outcome = ""

    def is_decided() -> bool:
        nonlocal outcome
        metrics = ward.metrics(node)
        if metrics.get("katakv_scrub_damaged_files"):
            outcome = FOUND
        elif (code := ward.processes[node].poll()) is not None:
            check(code == EXIT_DAMAGED, f"the exit code {code} is that for damage")
            outcome = EXITED
        elif not path.exists():
            outcome = DELETED
        elif metrics:
            passes.append(metrics["katakv_scrub_passes_total"])
            # The pass under way may have been past the file already.
            check(passes[-1] < passes[0] + 2, f"a whole pass of the scrub finds the flipped bit in {path}")
        return bool(outcome)

    ward.wait("the scrub completes a pass", is_decided)
    return outcome


def flip(ward: Watched, random: Random, files: Callable[[Path], list[Path]]) -> None:
    """Flips bits under a running node until the node notices one, and then rebuilds it."""
    node = random.choice(VICTIMS)
    ward.stop(node)
    ward.start(node, *FAST_SCRUB)
    ward.placement()

    def is_noticed() -> bool:
        flipped = flip_in_a_value(files(ward.data(node)), random)
        if flipped is None:
            return False
        ward.damaged = node
        path, offset = flipped
        ward.say(f"flipped a bit at byte {offset} of {path.relative_to(ward.folder)}")
        outcome = await_detection(ward, node, path)
        ward.say(f"the bit was {outcome}")
        ward.faults[f"flipped bits {outcome}"] += 1
        if outcome == FOUND:
            # Any two of the four nodes share a partition.
            peers = set(ALL_NODES) - {node}
            ward.wait(
                "/stopz protects the good copies",
                lambda: all(ward.probe(peer, "/stopz") == 503 for peer in peers) or not path.exists(),
            )
        return outcome != DELETED

    ward.wait("a bit is flipped and noticed", is_noticed)
    replace_disk(ward, node)


FAULTS: dict[str, Callable[[Watched, Random], None]] = {
    "kill": kill,
    "move": move,
    "rebuild": rebuild,
    "flip in a table": lambda ward, random: flip(ward, random, old_tables),
    "flip in the log": lambda ward, random: flip(ward, random, closed_segments),
}


def schedule(random: Random) -> Iterator[str]:
    """Endless rounds, each with every fault, and with the cheap ones more than once."""
    names = [*FAULTS, *["kill"] * 5, *["move"] * 2]
    while True:
        yield from random.sample(names, len(names))
