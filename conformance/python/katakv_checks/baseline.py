"""Records what a refactoring must leave as it is: state counts, the mutants' verdicts, and the runs that seeds stand for.

Usage: run -m katakv_checks.baseline PROGRAMS, where PROGRAMS is a folder with the programs, such as target/debug.
It rewrites conformance/baseline.txt, so `git diff` shows what has changed. It takes about six minutes on two cores.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

FILE = Path(__file__).parents[2] / "baseline.txt"
SEEDS = range(1, 51)


def report(*command: object) -> Any:
    """The JSON that a command prints. A failed check has a report too, so the exit code does not matter."""
    words = [*map(str, command), "--json"]
    return json.loads(subprocess.run(words, stdout=subprocess.PIPE, check=False).stdout)


def scopes(programs: Path) -> Iterator[str]:
    for scope in report(programs / "katakv-model", "check", "standard")["scopes"]:
        yield f"scope {scope['scope']}: {scope['verdict']} in {scope['unique']} states"


def mutants(programs: Path) -> Iterator[str]:
    for row in report(programs / "katakv-model", "mutants")["rows"]:
        verdict = "as expected" if row["as_expected"] else "not as expected"
        yield f"mutant {row['mutant']}: {verdict}, {row['length']} steps to {row['killed_by']}, then {row['also']}"


def walks(programs: Path) -> Iterator[str]:
    for seed in SEEDS[:10]:
        bounds = ("--scopes", 30, "--shard", "1/100", "--seconds", 600)
        yield f"mix {seed}: {report(programs / 'katakv-model', 'mix', '--seed', seed, *bounds)['steps']} steps"


def simulations(programs: Path) -> Iterator[str]:
    def simulate(seed: int) -> str:
        run = report(programs / "katakv-conformance", "simulate", "--seed", seed)
        verdict = "holds" if run["holds"] else "fails"
        return f"seed {seed}: {verdict} in {run['operations']} operations, checksum {run['checksum']}"

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        yield from pool.map(simulate, SEEDS)


def main(programs: Path) -> None:
    lines: list[str] = []
    for section in scopes, mutants, walks, simulations:
        print(f"Recording the {section.__name__}", file=sys.stderr)
        lines += section(programs)
    FILE.write_text("".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
