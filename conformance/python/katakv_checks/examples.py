"""Runs every example in the `--help` of the three programs, in order, with a fresh folder for each page.

Usage: run -m katakv_checks.examples PROGRAMS [PAGE]. PROGRAMS is the folder with the programs. PAGE is a regular
expression for the pages, as in 'katakv-model find'. examples.toml says what each example needs and how it ends.
A long example is stopped after one second.

The examples name fixed ports and hosts. So each page runs in network and process namespaces of its own.
"""

import os
import re
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from katakv_checks.cluster import run

PROGRAMS = ("katakv", "katakv-model", "katakv-conformance")
HERE = Path(__file__).parent
RULES = tomllib.loads((HERE / "examples.toml").read_text())
ISOLATED = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]
#: Ends a page that hangs, even if this process is killed.
BOUNDED = ["timeout", "--foreground", "--signal=KILL", "600"]


def help_pages(programs: Path, command: str) -> Iterator[tuple[str, str]]:
    """A command and all commands below it, each with its help text."""
    program, *words = command.split()
    text = run(programs / program, *words, "--help").stdout
    yield command, text
    lists = re.findall(r"^[\w ]*[Cc]ommands:\n((?:.+\n)+)", text, re.MULTILINE)
    # A wrapped description goes on in a line that is indented further.
    for word in re.findall(r"^ {2}(\S+)", "".join(lists), re.MULTILINE):
        if word != "help":
            yield from help_pages(programs, f"{command} {word}")


def examples(text: str) -> list[str]:
    """The commands in a help text. Two spaces or more separate a command from its description."""
    lines = re.sub(r" \\\n +", " ", text).splitlines()
    commands = [line[2:].split("  ")[0] for line in lines if re.match(r" {2}\S", line)]
    return [command for command in commands if re.search(r"(^|[|;] |^\w+=\S+ )katakv(-\w+)?( |$)", command)]


def matching(table: str, text: str, used: set[str]) -> list[Any]:
    """The values in a table of examples.toml whose keys match `text`. Adds those keys to `used`."""
    patterns = [pattern for pattern in RULES[table] if re.search(pattern, text)]
    used.update(patterns)
    return [RULES[table][pattern] for pattern in patterns]


def how_to_run(command: str, used: set[str]) -> str:
    """The function of examples.sh that runs `command`, with its arguments."""
    [how] = matching("how", command, used) or ["ends 0"]
    return str(how)


def script(page: str, commands: list[str], used: set[str]) -> str:
    """The shell script that runs the examples of a page. examples.sh has its functions."""
    lines = [f"source '{HERE / 'examples.sh'}'", *matching("page", page, used)]
    for command in commands:
        lines += matching("before", command, used)
        how = how_to_run(command, used)
        for placeholder, value in RULES["placeholder"].items():
            if placeholder in command:
                used.add(placeholder)
                command = command.replace(placeholder, value)
        lines += [f"{how} <<'EXAMPLE'", command, "EXAMPLE"]
    return "\n".join(lines)


def passes(programs: Path, text: str) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        places = {"HOME": folder, "TMPDIR": folder, "ROOT": str(HERE.parents[2])}
        environment = os.environ | places | {"PATH": f"{programs}:{os.environ['PATH']}"}
        command = [*BOUNDED, *ISOLATED, "bash", "-c", text]
        ended = subprocess.run(command, cwd=folder, env=environment, check=False)
    return ended.returncode == 0


def main(programs: Path, only: str) -> None:
    pages = {page: text for program in PROGRAMS for page, text in help_pages(programs, program)}
    used: set[str] = set()
    failed, kinds = [], Counter[str]()
    for page in filter(re.compile(only).search, pages):
        commands = examples(pages[page])
        text = script(page, commands, used)
        kinds.update(how_to_run(command, used).split()[0] for command in commands)
        if commands and not passes(programs, text):
            failed.append(page)
    count = kinds.total()
    if failed or count == 0:
        sys.exit(f"{count} examples; these pages have failed: {failed}")
    if not only and (unused := [key for table in RULES.values() for key in table if key not in used]):
        sys.exit(f"these keys of examples.toml match nothing: {unused}")
    print(f"{count} examples: none has failed")
    print(f"NOT CHECKED: how {kinds['starts']} long examples end, and more than the arguments of {kinds['parses']}")


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    if run(*ISOLATED, "true", code=None).returncode == 0:
        main(Path(sys.argv[1]).resolve(), "".join(sys.argv[2:]))
    else:
        print("NOT CHECKED: the examples of --help. They need the right to create namespaces")
