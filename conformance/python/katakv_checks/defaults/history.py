"""What clients have asked and were told. All times are seconds of `time.monotonic`."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

#: How far the cluster's time may be from that of the clients.
CLOCK_TOLERANCE = 0.25

#: None stands for an absent key. No value is written twice.
Values = Mapping[str, str | None]


@dataclass(frozen=True, eq=False)
class Operation:
    """At one moment between `began` and `ended`, the keys had the values of `reads`, and got those of `writes`."""

    kind: str
    began: float
    #: Infinite if the outcome is unknown: the moment may come at any later time, or never.
    ended: float
    reads: Values = field(default_factory=dict)
    writes: Values = field(default_factory=dict)
    #: Of an EXEC: when its WATCH was answered. The watched keys are those of `reads`.
    watched_at: float = math.inf
    #: Of a WAIT: its answer.
    followers: int = 0


@dataclass
class Outage:
    """One node was dead all the time between `began` and `ended`."""

    began: float
    ended: float = math.inf


def expiry(write: Operation, seconds: float) -> Operation:
    """The end of a time to live, as an operation that removes the written value. Nobody else may write the key."""
    earliest, latest = write.began + seconds - CLOCK_TOLERANCE, write.ended + seconds + CLOCK_TOLERANCE
    return Operation("expiry", earliest, latest, reads=write.writes, writes=dict.fromkeys(write.writes))
