"""What programs offer their users, a line for each thing. conformance/releases/offered.txt may only grow.

Each line there begins with the first release that has offered the thing, or with `next`.

Usage: run -m katakv_checks.offered check PROGRAMS PAGES   fails if something in the list is gone, or is new and not in it
       run -m katakv_checks.offered add PROGRAMS PAGES     adds what is new to the list
       run -m katakv_checks.offered list PROGRAMS [PAGES]  prints what these programs offer
PROGRAMS is a folder with the three programs, such as target/debug. PAGES is what `cargo doc` writes: target/doc.
"""

import json
import re
import sys
import tempfile
import tomllib
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from katakv_checks import public_paths
from katakv_checks.cluster import NODES, ROUTER, Cluster, run

LIST = Path(__file__).parents[2] / "releases/offered.txt"
GONE = LIST.parent / "03a69246/gone.txt"
PROGRAMS = ("katakv", "katakv-model", "katakv-conformance")
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def of_help(programs: Path, command: list[str]) -> Iterator[str]:
    """The commands, flags, values of flags and exit codes that `--help` names."""
    text, name = run(programs / command[0], *command[1:], "--help").stdout, " ".join(command)
    yield f"command {name}"
    # The second line of an example may begin with a flag of another command.
    text = text.replace("\\\n", "")
    for short, long, rest in re.findall(r"^ {2}(?:(-\w), | {4})(--[\w-]+)(.*(?:\n(?: {8}.*)?$)*)", text, re.MULTILINE):
        yield from (f"flag {name} {flag}" for flag in (short, long) if flag and long != "--help")
        values = re.findall(r"^ +- ([\w-]+):", rest, re.MULTILINE)
        values += "".join(re.findall(r"\[possible\s+values:([^]]*)", rest)).replace(",", " ").split()
        yield from (f"flag {name} {long}={value}" for value in values)
    for code in re.findall(r"^ {2}(\d+) ", text.partition("Exit codes:")[2], re.MULTILINE):
        yield f"exit code {name}: {code}"
    groups = re.findall(r"^[\w ]*[Cc]ommands:\n((?:.+\n)+)", text, re.MULTILINE)
    # A wrapped description goes on in a line that is indented further.
    for line in re.sub(r"\n {3,}", " ", "".join(groups)).splitlines():
        for word in line.split()[:1] + re.findall(r"\[alias: ([\w-]+)]", line):
            if word != "help":
                yield from of_help(programs, [*command, word])


def keys(value: Any, path: str = "") -> Iterator[str]:
    """The paths of all keys in JSON or TOML."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{path}.{key}"
            yield from keys(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from keys(inner, f"{path}[]")


def of_json(name: str, text: str) -> set[str]:
    values = [json.loads(text)] if text.startswith(("{\n", "[\n")) else map(json.loads, text.splitlines())
    return {f"json {name}: {key}" for value in values for key in keys(value)}


def fetch(address: str, route: str) -> str | None:
    try:
        with OPENER.open(f"http://{address}{route}", timeout=60) as answer:
            return str(answer.read().decode())
    except urllib.error.HTTPError as error:
        return None if error.code == 404 else str(error.read().decode())


def of_http(process: str, address: str) -> Iterator[str]:
    """The routes that a process names when it is asked for another one, and what they answer."""
    try:
        OPENER.open(f"http://{address}/none", timeout=60)
    except urllib.error.HTTPError as error:
        routes = re.findall(r"/\w*", error.read().decode())
        yield from (f"route {process} {route}" for route in routes if fetch(address, route) is not None)
    metrics = fetch(address, "/metrics") or ""
    yield from (f"metric {process} {kind}" for kind in re.findall(r"^# TYPE (.*)", metrics, re.MULTILINE))
    for metric, labels in re.findall(r"^(\w+)\{(.*)\}", metrics, re.MULTILINE):
        yield from (f"metric {process} {metric} by {label}" for label in re.findall(r'(\w+)="', labels))
    yield from of_json(f"{process} /status", fetch(address, "/status") or "")


def of_cluster(programs: Path, place: Path) -> Iterator[str]:
    """What only a cluster that runs shows."""
    katakv = programs / "katakv"
    offered = set(of_help(programs, ["katakv"]))
    with Cluster(place, katakv) as cluster:
        yield f"exit code without a cluster: {cluster.ask('status', code=None).returncode}"
        for node in NODES:
            cluster.start(node, "--record", place / "events")
        if "flag katakv router --http" in offered:
            cluster.start(ROUTER, "--http", cluster.address(7200 + ROUTER))
            cluster.settle()
            yield from of_http("router", cluster.address(7200 + ROUTER))
        cluster.settle()
        for key in range(30):
            cluster.ask("put", f"key-{key}", "value")
        stale = "--stale" if "flag katakv get --stale" in offered else "--any"
        for name, command in {
            "status": ["status"],
            "get": ["get", "key-0", "--linearizable"],
            "get, stale": ["get", "key-0", stale],
            "scan": ["scan", "key", "--limit", "1"],
            "bench": ["bench", "--seconds", "1", "--warm-up", "0", "--clients", "1"],
        }.items():
            yield from of_json(f"katakv {name}", cluster.ask(*command, "--json", code=None).stdout)
        for name, command in {
            "for a key without a value": ["get", "missing"],
            "for a conflict": ["cas", "key-0", "value", "--expect", "e1:9999"],
            "for wrong usage": ["get"],
        }.items():
            yield f"exit code {name}: {cluster.ask(*command, code=None).returncode}"
        yield from of_http("node", cluster.address(7200))
        cluster.ask("backup", place / "backup")
        (place / "backup" / "p0.state").write_text("damaged")
        yield f"exit code for damage: {run(katakv, 'restore', place / 'backup', code=None).returncode}"
        for process in list(cluster.processes):
            cluster.stop(process)


def of_checks(programs: Path, place: Path) -> Iterator[str]:
    """The JSON of the checker and the suite. `place` has the recording of `of_cluster`."""
    model, suite = programs / "katakv-model", programs / "katakv-conformance"
    run(suite, "generate", "tiny", "--output", place / "traces.jsonl")
    for command in (
        [model, "check", "votes"],
        [suite, "replay", "--traces", place / "traces.jsonl", "--trace", "0"],
        [suite, "validate", place / "events"],
    ):
        printed = run(*command, "--json", code=None).stdout
        # Keys with a space are names of properties and steps, which depend on the run.
        yield from (key for key in of_json(f"{Path(str(command[0])).name} {command[1]}", printed) if key.count(" ") == 3)


def of_programs(programs: Path, pages: Path | None) -> set[str]:
    offered = {line for program in PROGRAMS for line in of_help(programs, [program])}
    example = tomllib.loads(run(programs / "katakv", "config").stdout)
    offered |= {f"configuration {key[1:]}" for key in keys(example)}
    with tempfile.TemporaryDirectory() as place:
        offered |= {*of_cluster(programs, Path(place)), *of_checks(programs, Path(place))}
    return offered | (public_paths.of_crates(pages) if pages else set())


def is_hidden(programs: Path, line: str) -> bool:
    """Whether something still works that neither `--help` nor `katakv config` shows."""
    kind, *words = line.split()
    if kind == "command":
        return run(programs / words[0], *words[1:], "--help", code=None).returncode == 0
    if kind == "flag":
        # The command ends at the flag that nobody has, unless it does so at the one before.
        said = run(programs / words[0], *words[1:], "--nobody-has-this", code=None).stderr
        return "--nobody-has-this" in said or "a value is required" in said
    if kind == "configuration":
        said = run(programs / "katakv", "config", "--check", "/dev/stdin", code=None, text=f"{words[0]} = 1").stderr
        return "unknown key" not in said
    return False


def first_releases() -> dict[str, str]:
    """Each thing in the list, with the first release that has offered it."""
    rows = (row.split(" ", 1) for row in LIST.read_text().splitlines())
    return {line: release for release, line in rows}


def main(action: str, programs: Path, pages: Path | None) -> int:
    today = of_programs(programs, pages)
    if action == "list":
        print("\n".join(sorted(today)))
        return 0
    listed = first_releases()
    promised = listed.keys() - set(GONE.read_text().splitlines())
    new = today - promised
    if action == "add":
        listed |= dict.fromkeys(new, "next")
        LIST.write_text("".join(f"{listed[line]} {line}\n" for line in sorted(listed)))
        new = set()
    gone = sorted(line for line in promised - today if not is_hidden(programs, line))
    for line in gone:
        print(f"GONE: {line}")
    for line in sorted(new):
        print(f"NEW: {line}")
    if gone:
        print("Users rely on what is gone. Bring it back, and add the new form beside it.")
    if any(": has exactly " in line for line in gone):
        print("A released type that is not non_exhaustive must not grow. Put the new member into a new type beside it.")
    if new:
        print("What is new is a promise from now on. If it is meant to be, run this with `add` instead of `check`.")
    print(f"{len(promised) - len(gone)} of {len(promised)} things that were offered are still there")
    return 1 if gone or new else 0


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["check" | "add" | "list" as verb, folder, docs]:
            sys.exit(main(verb, Path(folder).resolve(), Path(docs)))
        case ["list", folder]:
            sys.exit(main("list", Path(folder).resolve(), None))
        case _:
            sys.exit(__doc__)
