#!/usr/bin/env python3
"""Prints how many steps `test --promises` takes to each known bug, for several seeds. A dash is a miss.

Run it before and after a change of the search. For a deterministic node the figures are the same on every machine.
"""

import argparse
import json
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
class Bug:
    name: str
    #: The command line of the search, before and after the benchmark's own flags.
    tester: list[str]
    node: list[str]
    symptom: str = ""


def seeded_bugs(program: str) -> Iterator[Bug]:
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
        yield Bug(f"node {name}", tester, [*python, "-c", source])
    for node, mistakes in KNOWN["arguments"].items():
        for words in mistakes:
            yield Bug(f"{node} {words}", tester, [*python, f"{HERE}/src/promises/tests/{node}.py", *words.split()])


def library_bugs() -> Iterator[Bug]:
    for name, bug in KNOWN["libraries"].items():
        yield Bug(name, [f"{EXAMPLES}/libraries/run", *bug["run"].split()], [], bug["symptom"])


def steps_to(bug: Bug, seed: int, steps: int) -> int | None:
    """With --keep-going the search announces each finding at once, so the benchmark need not wait for shrinking."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile() as output:
        flags = ["--keep-going", "--json", f"--seed={seed}", f"--steps={steps}", "--timeout=60", f"--output={folder}"]
        command = [*bug.tester, *flags, *bug.node]
        notes = ""
        with subprocess.Popen(command, cwd=folder, stdout=output, stderr=subprocess.PIPE, text=True) as search:
            for line in search.stderr or ():
                notes += line
                found = re.match(r"Found after ([\d ]+) steps", line)
                if found and re.search(bug.symptom, line):
                    search.terminate()
                    return int(found[1].replace(" ", ""))
        output.seek(0)
        verdict = json.loads(output.read() or "{}")
    if verdict.get("steps", 0) < steps:
        summaries = "\n".join(finding["summary"] for finding in verdict.get("findings", []))
        sys.exit(f"{bug.name}: the search with seed {seed} has ended early.\n{notes}{summaries}")
    return None


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath, help="the path of katakv-conformance")
    parser.add_argument("--only", default="", metavar="REGEX", help="only the bugs whose names match")
    parser.add_argument("--libraries", action="store_true", help="real libraries, in place of the seeded mistakes")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3], help="default: 1 2 3")
    parser.add_argument("--steps", type=int, default=150_000, help="give up after this many (default: 150000)")
    args = parser.parse_args()
    if not os.path.isfile(args.program):
        parser.error(f"{args.program} is no file; build it with `cargo build --bin katakv-conformance`")
    known = library_bugs() if args.libraries else seeded_bugs(args.program)
    bugs = [bug for bug in known if re.search(args.only, bug.name)]
    if not bugs:
        parser.error("--only matches no bug; see known-bugs.toml")
    # OVERLAY makes the Go runtime deterministic.
    os.environ.update(KATAKV_CONFORMANCE=args.program, OVERLAY="1", PYTHONPATH=str(EXAMPLES / "node"))

    width = max(len(bug.name) for bug in bugs)
    print(" " * width + "".join(f"seed {seed}".rjust(10) for seed in args.seeds))
    results = []
    for bug in bugs:
        row = [steps_to(bug, seed, args.steps) for seed in args.seeds]
        print(bug.name.ljust(width) + "".join((f"{steps:,}" if steps else "-").rjust(10) for steps in row), flush=True)
        results += row
    mean = statistics.geometric_mean(steps or args.steps for steps in results)
    print(f"Found in {len(results) - results.count(None)} of {len(results)} searches.", end=" ")
    print(f"Geometric mean: {mean:,.0f} steps, with a miss counted as {args.steps:,}.")


if __name__ == "__main__":
    main()
