"""Which differences between a release and today's programs break a script."""

import re
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from katakv_checks.commands.outcomes import Code, Outcome

PERMITTED = Path(__file__).with_name("permitted.toml")


@dataclass(frozen=True)
class Permit:
    """One entry of `permitted.toml`."""

    lines: str
    was: Code
    now: int
    why: str
    gone: Sequence[str] = ()

    def covers(self, line: str, was: Code, now: Code) -> bool:
        return (was, now) == (self.was, self.now) and re.search(self.lines, line) is not None


def permits() -> list[Permit]:
    return [Permit(**entry) for entry in tomllib.loads(PERMITTED.read_text()).get("permit", [])]


def check_outcomes(
    released: dict[str, Outcome], today: dict[str, Outcome], permitted: list[Permit]
) -> tuple[list[str], int]:
    """Returns the failures, and the number of permitted differences. A new JSON key is no difference."""
    failures, used = [], []
    for line, was in released.items():
        now = today[line]
        if permit := next((permit for permit in permitted if permit.covers(line, was.code, now.code)), None):
            used.append(permit)
        elif was.code != now.code or now.code == "hangs":
            failures.append(f"EXIT CODE was {was.code}, now {now.code}: {line}\n    {now.last_words}")
            continue
        if gone := was.keys.difference(now.keys, permit.gone if permit else ()):
            failures.append(f"KEYS GONE: {line}\n    {' '.join(sorted(gone))}")
    failures += [f"UNUSED: delete the permit for {permit.lines}" for permit in permitted if permit not in used]
    return failures, len(used)
