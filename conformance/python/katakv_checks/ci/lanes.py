"""Runs parts side by side, and says how each has ended."""

import os
import re
import signal
import subprocess
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from katakv_checks.ci.parts import Part

#: How a check says that it has left something out.
LEFT_OUT = re.compile(r"^NOT (?:CHECKED|RUN|INSTALLED):.*", re.MULTILINE)
#: So much of the end of its output is shown if a part passes.
TAIL_LINES = 25


@dataclass
class Result:
    verdict: str = "not run"
    seconds: float = 0
    why: str = ""
    left_out: list[str] = field(default_factory=list)
    has_ended: threading.Event = field(default_factory=threading.Event)


class Run:
    """`parts` has all that they need. The output of each goes to a file in `logs`."""

    def __init__(self, parts: Sequence[Part], variables: dict[str, str], logs: Path) -> None:
        self.parts, self.variables, self.logs = parts, variables, logs
        self.results = {part.name: Result() for part in parts}
        self.began = time.monotonic()
        self.groups: set[int] = set()
        self.is_stopped = False

    def all(self) -> bool:
        """Returns whether every part has passed. One that fails stops only those that need it."""
        self.logs.mkdir(parents=True, exist_ok=True)
        try:
            for names in ("fetching", "waiting", "computing"), ("alone",):
                lanes = [threading.Thread(target=self.lane, args=(name,), daemon=True) for name in names]
                for lane in lanes:
                    lane.start()
                for lane in lanes:
                    lane.join()
        finally:
            self.is_stopped = True
            for group in list(self.groups):
                with suppress(ProcessLookupError):
                    os.killpg(group, signal.SIGTERM)
        return all(result.verdict == "passed" for result in self.results.values())

    def lane(self, name: str) -> None:
        for part in (part for part in self.parts if part.lane == name):
            result = self.results[part.name]
            try:
                for other in part.needs:
                    self.results[other].has_ended.wait()
                if failed := [other for other in part.needs if self.results[other].verdict != "passed"]:
                    result.why = f"it needs {failed[0]}"
                elif not self.is_stopped:
                    self.one(part, result)
            except OSError as error:
                result.verdict, result.why = "FAILED", str(error)
            finally:
                result.has_ended.set()

    def one(self, part: Part, result: Result) -> None:
        began, log = time.monotonic(), self.logs / f"{part.name}.log"
        self.say(f"{part.name} begins: {part.about}")
        nice = ["nice", "-n", "19"] if part.lane == "computing" else []
        with log.open("w") as output:
            for command in part.commands:
                print(f"$ {command}", file=output, flush=True)
                process = subprocess.Popen(
                    [*nice, "bash", "-euo", "pipefail", "-c", command],
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    env=os.environ | self.variables,
                    process_group=0,
                )
                self.groups.add(process.pid)
                if process.wait() != 0:
                    result.why = result.why or command
                self.groups.remove(process.pid)
                if self.is_stopped:
                    return
        text = log.read_text(errors="replace")
        result.verdict, result.seconds = "FAILED" if result.why else "passed", time.monotonic() - began
        result.left_out = list(dict.fromkeys(LEFT_OUT.findall(text)))
        shown = text if result.why else "\n".join(text.splitlines()[-TAIL_LINES:])
        self.say(f"{part.name}: {result.verdict}. The whole output is in {log}\n{shown}")

    def say(self, text: str) -> None:
        print(f"\n== after {time.monotonic() - self.began:.0f} s, {text}", flush=True)

    def table(self, known: Sequence[Part], reasons: dict[str, str]) -> str:
        """A row for each of the `known` parts, and then all that they have left out."""
        lines = [f"{'part':<10} {'seconds':>7}  {'result':<8} why"]
        for part in known:
            within = [f"{other.name} has it" for other in self.parts if other.includes == part.name]
            result = self.results.get(part.name, Result(why="".join(within) or "nothing calls for it"))
            seconds = "" if result.verdict == "not run" else f"{result.seconds:.0f}"
            lines.append(f"{part.name:<10} {seconds:>7}  {result.verdict:<8} {result.why or reasons[part.name]}")
        lines.append(f"{'in all':<10} {time.monotonic() - self.began:>7.0f}")
        lines += [f"{name}: {line}" for name, result in self.results.items() for line in result.left_out]
        return "\n".join(lines)
