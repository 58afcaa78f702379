"""Runs command lines with the programs of one release, beside a cluster of that release."""

import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from katakv_checks.cluster import NODES, ROUTER, Cluster

Code = int | Literal["hangs"]

#: Ends what hangs. No line needs more than a few seconds.
LIMIT_SECONDS = 60
#: Most lines wait for a disk or a timeout.
AT_ONCE = 4
#: A busy machine must not cause an election, nor a small disk a refusal.
SETTINGS = """disk.reserve_bytes = 0
timing = { election_min_ms = 3000, election_max_ms = 6000, balance_after_ms = 0 }
"""


@dataclass(frozen=True)
class Outcome:
    code: Code
    keys: frozenset[str] = frozenset()
    #: The end of the output, for the report of a difference.
    last_words: str = ""


def keys(value: Any, path: str = "") -> Iterator[str]:
    """The paths of all keys in a JSON value."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{path}.{key}"
            yield from keys(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from keys(inner, f"{path}[]")


def json_keys(printed: str) -> frozenset[str]:
    """The keys of one JSON document, or of one on each line. Other text has none."""
    for documents in [printed], printed.splitlines():
        try:
            # Keys with a space are names of properties and steps, which depend on the run.
            return frozenset(key for text in documents for key in keys(json.loads(text)) if " " not in key)
        except json.JSONDecodeError:
            continue
    return frozenset()


def run_line(line: str, folder: Path, environment: dict[str, str]) -> Outcome:
    folder.mkdir()
    with subprocess.Popen(
        ["bash", "-ec", line],
        cwd=folder,
        env=environment | {"KEY": f"{{{folder.name}}}"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        errors="replace",
        start_new_session=True,
    ) as shell:
        try:
            printed, noted = shell.communicate(timeout=LIMIT_SECONDS)
        except subprocess.TimeoutExpired:
            os.killpg(shell.pid, signal.SIGKILL)
            return Outcome("hangs")
    return Outcome(shell.returncode, json_keys(printed), " ".join((printed + noted).split())[-200:])


def of(programs: Path, lines: list[str]) -> dict[str, Outcome]:
    with tempfile.TemporaryDirectory() as place, Cluster(Path(place), programs / "katakv", SETTINGS) as cluster:
        for process in (*NODES, ROUTER):
            cluster.start(process)
        cluster.settle()
        environment = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "TMPDIR": place,
            "CONFIG": str(cluster.config),
            "NODES": " ".join([*cluster.by_nodes, "--timeout-ms", "30000"]),
            "ROUTER": " ".join([*cluster.by_router, "--timeout-ms", "30000"]),
            "NOBODY": f"--router {cluster.address(7199)} --timeout-ms 100",
        }
        with ThreadPoolExecutor(AT_ONCE) as pool:
            runs = [pool.submit(run_line, line, Path(place, f"line{n}"), environment) for n, line in enumerate(lines)]
            return {line: run.result() for line, run in zip(lines, runs, strict=True)}
