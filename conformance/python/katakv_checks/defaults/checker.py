"""Finds the wrong answers in a history."""

import math
from collections.abc import Iterator, Sequence

from katakv_checks.cluster import NODES
from katakv_checks.defaults.history import Operation, Outage

#: How many seconds a leader may take to notice that a follower is dead.
NOTICE_SECONDS = 2

#: One explanation of the history so far: the keys' values, and the running operations that have taken effect.
World = tuple[frozenset[tuple[str, str | None]], frozenset[Operation]]


def wrong_answers(history: Sequence[Operation], outages: Sequence[Outage] = ()) -> dict[str, list[Operation]]:
    """The operations with a wrong answer, under their kind and the rule that they break."""
    rules = {
        "is not linearizable": (wrong for part in independent(history) for wrong in not_linearizable(part)),
        "misses a change of a watched key": missed_changes(history),
        "counts a dead follower": dead_followers(history, outages),
    }
    found: dict[str, list[Operation]] = {}
    for rule, operations in rules.items():
        for operation in operations:
            found.setdefault(f"{operation.kind} {rule}", []).append(operation)
    return found


def independent(history: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Parts that share no key. A history is linearizable if each of them is (Herlihy and Wing 1990)."""
    groups: list[set[str]] = []
    for keys in {frozenset({*of.reads, *of.writes}) for of in history}:
        joined = set(keys).union(*(group for group in groups if group & keys))
        groups = [group for group in groups if not group & keys] + [joined]
    for group in groups:
        yield [of for of in history if not group.isdisjoint([*of.reads, *of.writes])]


def not_linearizable(history: Sequence[Operation]) -> Iterator[Operation]:
    """Goes through time with all explanations, and yields each operation whose end would leave none (Lowe 2017)."""
    # A write of unknown outcome whose values nobody has read explains nothing, and would double the search.
    read = {None, *(value for of in history for value in of.reads.values())}
    history = [of for of in history if of.ended < math.inf or not read.isdisjoint(of.writes.values())]
    events = [(of.began, False, of) for of in history] + [(of.ended, True, of) for of in history if of.ended < math.inf]
    worlds: set[World] = {(frozenset(), frozenset())}
    running: set[Operation] = set()
    for _, is_end, operation in sorted(events, key=lambda event: event[:2]):
        if not is_end:
            running.add(operation)
            continue
        if explained := take_effect(operation, running, worlds):
            worlds = explained
        else:
            yield operation
            if operation.writes:
                return
        running.remove(operation)


def take_effect(operation: Operation, running: set[Operation], worlds: set[World]) -> set[World]:
    """The worlds in which `operation` has taken effect, after any of the other running ones."""
    explained: set[World] = set()
    seen, unexplored = set(worlds), set(worlds)
    while unexplored:
        state, done = unexplored.pop()
        if operation in done:
            explained.add((state, done - {operation}))
            continue
        values = dict(state)
        possible = [of for of in running - done if all(values.get(key) == value for key, value in of.reads.items())]
        # A read that fits now gains nothing by waiting.
        steps = [of for of in possible if not of.writes][:1] or possible
        following = {(frozenset({**values, **step.writes}.items()), done | {step}) for step in steps} - seen
        seen |= following
        unexplored |= following
    return explained


def missed_changes(history: Sequence[Operation]) -> Iterator[Operation]:
    """Each EXEC that was executed although a watched key was set after its WATCH. A deletion shows in its reads."""
    for executed in (of for of in history if of.watched_at < of.ended < math.inf):
        between = (of for of in history if executed.watched_at < of.began and of.ended < executed.began)
        if any(of.writes.get(key) is not None for of in between for key in executed.reads):
            yield executed


def dead_followers(history: Sequence[Operation], outages: Sequence[Outage]) -> Iterator[Operation]:
    """Each WAIT that has counted more followers than there were living nodes beside a leader."""
    for wait in (of for of in history if of.followers):
        dead = sum(outage.began + NOTICE_SECONDS < wait.began and wait.ended < outage.ended for outage in outages)
        if wait.followers > len(NODES) - 1 - dead:
            yield wait
