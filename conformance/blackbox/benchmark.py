#!/usr/bin/env python3
"""Prints how many steps `test --promises` takes to each known bug, for several seeds. A dash is a miss.

Run it before and after a change of the search. For a deterministic node the figures are the same on every machine.

Without --libraries it searches for 30 deliberate bugs. With `--steps 60000` it finds them in 85 of 90
searches, after a geometric mean of 3,880 steps. Tune the search only on those bugs, and on
`--libraries --only tuning`. The random phases and their shares were chosen without the held-out libraries,
but the walks and scripts were not.
"""

import argparse
import os
import re
import statistics
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
EXAMPLES = HERE.parent / "examples"
KNOWN = tomllib.loads((HERE / "known-bugs.toml").read_text())


@dataclass
class Search:
    #: The command line of the search, before and after the benchmark's own flags.
    tester: list[str]
    node: list[str]
    #: The bugs that it looks for, each with a pattern for its finding.
    symptoms: dict[str, str]


def seeded_searches(program: str) -> Iterator[Search]:
    tester = [program, "test", "--promises"]
    python = ["--", sys.executable, "-BS"]
    variants = tomllib.loads((EXAMPLES / "node/variants.toml").read_text())
    breaking = {name: variant["edits"] for name, variant in variants.items() if variant.get("breaks")}
    for name, edits in (breaking | KNOWN["edits"]).items():
        source = (EXAMPLES / "node/node.py").read_text()
        for old, new in edits:
            if source.count(old) != 1:
                sys.exit(f"{name}: node.py must contain {old!r} exactly once")
            source = source.replace(old, new)
        yield Search(tester, [*python, "-c", source], {f"node {name}": ""})
    for node, mistakes in KNOWN["arguments"].items():
        for words in mistakes:
            command = [*python, f"{HERE}/src/guarantees/tests/{node}.py", *words.split()]
            yield Search(tester, command, {f"{node} {words}": ""})


def library_searches(group: str) -> Iterator[Search]:
    for arguments, bugs in KNOWN[group].items():
        words = arguments.split()
        symptoms = {f"{words[0]} {name}": symptom for name, symptom in bugs.items()}
        yield Search([f"{EXAMPLES}/libraries/run", *words], [], symptoms)


def steps_to_bugs(search: Search, seed: int, steps: int) -> dict[str, int]:
    """The search announces each finding at once, so the benchmark need not wait for shrinking."""
    found: dict[str, int] = {}
    notes = ""
    with tempfile.TemporaryDirectory() as folder:
        flags = ["--keep-going", f"--seed={seed}", f"--steps={steps}", "--timeout=60"]
        command = [*search.tester, *flags, *search.node]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as run:
            for line in run.stdout or ():
                notes += line
                finding = re.match(r"Found after ([\d,]+) steps", line)
                for name, symptom in search.symptoms.items():
                    if finding and re.search(symptom, line):
                        found.setdefault(name, int(finding[1].replace(",", "")))
                if len(found) == len(search.symptoms) or line.startswith("Shrinking"):
                    run.terminate()
                    return found
    if run.returncode and "nothing found;" not in notes and "UNDECIDED" not in notes:
        sys.exit(f"{', '.join(search.symptoms)}: the search with seed {seed} has failed.\n{notes}")
    return found


def report(group: str, searches: list[Search], seeds: list[int], steps: int) -> None:
    width = max(len(name) for search in searches for name in search.symptoms)
    print(group.ljust(width) + "".join(f"seed {seed}".rjust(10) for seed in seeds))
    rows = []
    for search in searches:
        runs = [steps_to_bugs(search, seed, steps) for seed in seeds]
        for name in search.symptoms:
            row = [found.get(name) for found in runs]
            print(name.ljust(width) + "".join((f"{cell:,}" if cell else "-").rjust(10) for cell in row), flush=True)
            rows.append(row)
    cells = [cell for row in rows for cell in row]
    mostly = sum(2 * row.count(None) < len(row) for row in rows)
    mean = statistics.geometric_mean(cell or steps for cell in cells)
    print(f"Found with most seeds: {mostly} of {len(rows)} bugs. Misses: {cells.count(None)} of {len(cells)}.")
    print(f"Geometric mean: {mean:,.0f} steps, with a miss counted as {steps:,}.\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="the path of katakv-conformance")
    parser.add_argument("--only", default="", metavar="REGEX", help="only matching bugs, or `tuning`, or `held-out`")
    parser.add_argument("--libraries", action="store_true", help="real libraries, in place of the seeded mistakes")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--steps", type=int, default=100_000, help="give up after this many (default: 100000)")
    args = parser.parse_args()
    if not os.path.isfile(args.program):
        parser.error(f"{args.program} is no file; build it with `cargo build --bin katakv-conformance`")
    if args.libraries:
        groups = {group: list(library_searches(group)) for group in ("tuning", "held-out")}
    else:
        groups = {"seeded": list(seeded_searches(args.program))}
    for group, searches in groups.items():
        for search in searches:
            chosen = [name for name in search.symptoms if re.search(args.only, name) or args.only == group]
            search.symptoms = {name: search.symptoms[name] for name in chosen}
        groups[group] = [search for search in searches if search.symptoms]
    if not any(groups.values()):
        parser.error("--only matches no bug; see known-bugs.toml")
    # OVERLAY makes the Go runtime deterministic.
    os.environ.update(KATAKV_CONFORMANCE=args.program, OVERLAY="1", PYTHONPATH=str(EXAMPLES / "node"))
    for group, searches in groups.items():
        if searches:
            report(group, searches, args.seeds, args.steps)


if __name__ == "__main__":
    main()
