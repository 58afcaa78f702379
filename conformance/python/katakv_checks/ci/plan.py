"""What has changed, and which parts that calls for."""

import re
import subprocess
from collections.abc import Container
from dataclasses import dataclass

from katakv_checks.ci.parts import EVERYTHING, PARTS, Part

#: Where nothing else says what is new, the commits of so many seconds before the last one are.
RECENT_SECONDS = 4 * 3600


@dataclass(frozen=True)
class Change:
    #: The commit that it is compared with, and the paths that differ. `None` if that is not known.
    since: str | None
    paths: list[str] | None
    #: How many the history has. It decides whose turn it is.
    commits: int


def git(*words: str) -> str | None:
    """What it prints, unless it fails. The sources may belong to another user."""
    try:
        ended = subprocess.run(["git", "-c", "safe.directory=*", *words], capture_output=True, text=True, check=False)
    except FileNotFoundError:
        return None
    return ended.stdout.strip() if ended.returncode == 0 else None


def base(named: str | None) -> str | None:
    """The commit that was checked before: the one that is named, that of the upstream branch, or the last older one."""
    if named is not None:
        return git("merge-base", "HEAD", named)
    upstream = git("merge-base", "HEAD", "@{upstream}")
    if upstream and upstream != git("rev-parse", "HEAD"):
        return upstream
    last = git("log", "-1", "--format=%ct")
    return last and git("rev-list", "-1", f"--before={int(last) - RECENT_SECONDS}", "HEAD") or None


def find_change(named: str | None) -> Change:
    since = base(named)
    # A file that has moved has changed in both places. What is not committed counts, too.
    differ = since and git("diff", "--name-only", "--no-renames", "-z", since)
    new = git("ls-files", "--others", "--exclude-standard", "-z") or ""
    paths = None if differ is None else [path for path in f"{differ}\0{new}".split("\0") if path]
    return Change(since, paths, int(git("rev-list", "--count", "HEAD") or 0))


def everything() -> dict[str, str]:
    return {part.name: "all parts" for part in PARTS if part.is_always_run or part.paths}


def called_for(change: Change) -> dict[str, str]:
    """The names of the parts to run, each with its reason."""
    if change.paths is None:
        return dict.fromkeys(everything(), "it is not known what has changed")
    chosen = {part.name: "always" for part in PARTS if part.is_always_run}
    others = [part for part in PARTS if part.paths]
    for part in others:
        pattern = re.compile(f"{part.paths}|{EVERYTHING}")
        # A crate's manifest calls for the same parts as its sources, but has nothing to mutate.
        if found := [path for path in change.paths if pattern.match(path.replace("/Cargo.toml", "/src/lib.toml"))]:
            chosen[part.name] = found[0]
    # Without changed code there is nothing to mutate.
    if left := [part for part in others if part.name not in chosen and part.name != "mutate"]:
        chosen[left[change.commits % len(left)].name] = "its turn"
    return chosen


def completed(chosen: dict[str, str]) -> dict[str, str]:
    """With what they need, in the order of the parts."""
    parts = [part for part in PARTS if part.name in chosen]
    needed = {name: f"for {part.name}" for part in reversed(parts) for name in part.needs}
    reasons = needed | chosen
    return {part.name: reasons[part.name] for part in PARTS if part.name in reasons}


def in_order(names: Container[str], commits: int) -> list[Part]:
    """The parts, each after those that it needs.

    The last optional parts may get no time, so each commit begins with another one.
    """
    parts = {part.name: part for part in PARTS if part.name in names}
    optional = [part for part in parts.values() if part.paths]
    first = commits % max(len(optional), 1)
    always = [part for part in parts.values() if part.is_always_run]
    wanted = [*always, *optional[first:], *optional[:first], *parts.values()]
    ordered = dict.fromkeys(name for part in wanted for name in (*part.needs, part.name))
    return [parts[name] for name in ordered]
