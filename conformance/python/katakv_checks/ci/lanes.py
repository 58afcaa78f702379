"""Runs parts side by side, and says how each has ended."""

import math
import os
import signal
import subprocess
import threading
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path
from typing import TextIO

from katakv_checks.ci.parts import BUILD_SECONDS, Part
from katakv_checks.ci.skips import LEFT_OUT, not_excluded

#: So much of the end of its output is shown if a part passes.
TAIL_LINES = 25
#: An optional part starts only if this many times its estimate is left. So a part that reaches the limit has failed.
#: On a slow machine the largest parts would never start, so the first optional part of a run needs no margin.
MARGIN = 2
#: After this many times its estimate, a part counts as hung, however much time is left.
HUNG = 10


@dataclass
class Result:
    verdict: str = "not run"
    seconds: float = 0
    why: str = ""
    #: Less than `MARGIN` times the estimate was left for the part. That is no failure.
    lacks_time: bool = False
    left_out: list[str] = field(default_factory=list)
    has_ended: threading.Event = field(default_factory=threading.Event)


class Run:
    """`parts` has all that they need. The output of each goes to a file in `logs`.

    The parts that always run come first, so that no other part can delay them. All must end within `limit` seconds.
    """

    def __init__(self, parts: Sequence[Part], variables: dict[str, str], logs: Path, limit: float = math.inf) -> None:
        self.parts, self.variables, self.logs = parts, variables, logs
        self.results = {part.name: Result() for part in parts}
        self.required = {name for part in parts if part.is_always_run for name in (part.name, *part.needs)}
        #: The optional part whose turn it is to go first, and the optional parts that it needs.
        self.first = next(({part.name, *part.needs} for part in parts if part.paths), set()) - self.required
        self.began = time.monotonic()
        self.limit = limit
        self.groups: set[int] = set()
        self.is_stopped = False

    def all(self) -> bool:
        """Returns whether no part has failed. One that fails stops only those that need it."""
        self.logs.mkdir(parents=True, exist_ok=True)
        try:
            self.side_by_side([part for part in self.parts if part.name in self.required])
            self.side_by_side([part for part in self.parts if part.name not in self.required])
        finally:
            self.is_stopped = True
            for group in list(self.groups):
                with suppress(ProcessLookupError):
                    os.killpg(group, signal.SIGTERM)
        return all(result.verdict == "passed" or result.lacks_time for result in self.results.values())

    def fail_skips(self, excluded: Collection[str]) -> bool:
        """Fails each part that has skipped a check which is not `excluded`, and returns whether there is one.

        Call it after the run, so that a skip stops no other part.
        """
        has_failed = False
        for part, result in self.results.items():
            if result.verdict == "passed" and (names := not_excluded(result.left_out, part, excluded)):
                result.verdict = "FAILED"
                result.why = f"a check could not run: see below, or add `--except {','.join(names)}`"
                has_failed = True
        return has_failed

    def side_by_side(self, parts: Sequence[Part]) -> None:
        """A part that is `alone` waits for all parts before it, and those after it wait for that part."""
        for _, group in groupby(parts, lambda part: part.lane == "alone"):
            together = list(group)
            names = {part.lane for part in together}
            shares = [[part for part in together if part.lane == name] for name in names]
            lanes = [threading.Thread(target=self.lane, args=(share,), daemon=True) for share in shares]
            for lane in lanes:
                lane.start()
            for lane in lanes:
                lane.join()

    def lane(self, parts: Sequence[Part]) -> None:
        for part in parts:
            result = self.results[part.name]
            try:
                for other in part.needs:
                    self.results[other].has_ended.wait()
                if missing := [other for other in part.needs if self.results[other].verdict != "passed"]:
                    result.why, result.lacks_time = f"it needs {missing[0]}", self.results[missing[0]].lacks_time
                elif not self.may_start(part):
                    result.why, result.lacks_time = f"it might not end in time: run `.ci/run {part.name}`", True
                elif not self.is_stopped:
                    self.one(part, result)
            except OSError as error:
                result.verdict, result.why = "FAILED", str(error)
            finally:
                result.has_ended.set()

    def slowness(self) -> float:
        """How many times longer than their estimates the parts take on this machine."""
        return max(1, self.results.get("build", Result()).seconds / BUILD_SECONDS)

    def seconds_left(self) -> float:
        return self.began + self.limit - time.monotonic()

    def fits(self, part: Part, margin: float) -> bool:
        return margin * part.seconds * self.slowness() <= self.seconds_left()

    def may_start(self, part: Part) -> bool:
        return part.name in self.required or self.fits(part, 1 if part.name in self.first else MARGIN)

    def one(self, part: Part, result: Result) -> None:
        began, log = time.monotonic(), self.logs / f"{part.name}.log"
        self.say(f"{part.name} begins: {part.about}")
        result.verdict = "stopped"
        has_no_margin = part.name in self.first and not self.fits(part, MARGIN)
        # The parts that always run have no estimate of their own.
        allowed = min(self.seconds_left(), HUNG * (part.seconds or BUILD_SECONDS) * self.slowness())
        with log.open("w") as output:
            for command in part.commands:
                code = self.execute(part, command, output, began + allowed - time.monotonic())
                if self.is_stopped:
                    return
                if code is None and has_no_margin and not result.why:
                    result.verdict, result.lacks_time, result.seconds = "cut off", True, time.monotonic() - began
                    result.why = f"the run's time ended before twice its estimate: run `.ci/run {part.name}`"
                    return
                if code is None:
                    result.why = f"it had not ended after {allowed:.0f} s, in: {command}"
                    break
                if code != 0:
                    result.why = result.why or command
        text = log.read_text(errors="replace")
        result.verdict, result.seconds = "FAILED" if result.why else "passed", time.monotonic() - began
        result.left_out = list(dict.fromkeys(LEFT_OUT.findall(text)))
        shown = text if result.why else "\n".join(text.splitlines()[-TAIL_LINES:])
        self.say(f"{part.name}: {result.verdict}. The whole output is in {log}\n{shown}")

    def execute(self, part: Part, command: str, output: TextIO, seconds: float) -> int | None:
        """The exit code of one command. `None` if the command was killed after `seconds`."""
        print(f"$ {command}", file=output, flush=True)
        nice = ["nice", "-n", "19"] if part.lane == "computing" else []
        has_release = self.results.get("release", Result()).verdict == "passed"
        process = subprocess.Popen(
            [*nice, "bash", "-euo", "pipefail", "-c", command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            env=os.environ | self.variables | {"programs": "target/release" if has_release else "target/debug"},
            process_group=0,
        )
        self.groups.add(process.pid)
        try:
            return process.wait(seconds)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            return None
        finally:
            self.groups.remove(process.pid)

    def say(self, text: str) -> None:
        print(f"\n== after {time.monotonic() - self.began:.0f} s, {text}", flush=True)

    def table(self, known: Sequence[Part], reasons: dict[str, str]) -> str:
        """A row for each of the `known` parts, and then all that they have left out."""
        lines = [f"{'part':<10} {'seconds':>7}  {'result':<8} why"]
        for part in known:
            result = self.results.get(part.name, Result(why=reasons.get(part.name, "nothing calls for it")))
            seconds = "" if result.verdict in ("not run", "stopped") else f"{result.seconds:.0f}"
            lines.append(f"{part.name:<10} {seconds:>7}  {result.verdict:<8} {result.why or reasons[part.name]}")
        lines.append(f"{'in all':<10} {time.monotonic() - self.began:>7.0f}")
        lines += [f"{name}: {line}" for name, result in self.results.items() for line in result.left_out]
        return "\n".join(lines)
