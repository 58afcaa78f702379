"""What a read of a key may return, if the key has one writer."""

import math
import zlib
from dataclasses import dataclass, field

#: How far the cluster's time may differ from this machine's.
CLOCK_ERROR_SECONDS = 5


def checksum(value: bytes | None) -> int | None:
    return None if value is None else zlib.crc32(value)


@dataclass(frozen=True, slots=True)
class Write:
    #: Of the value. A delete has none.
    checksum: int | None
    #: A TTL starts at some moment between the request and its acknowledgement.
    earliest_expiry: float = math.inf
    latest_expiry: float = math.inf

    def explains(self, found: int | None, began: float, ended: float) -> bool:
        if found is None:
            return self.checksum is None or ended >= self.earliest_expiry - CLOCK_ERROR_SECONDS
        return found == self.checksum and began <= self.latest_expiry + CLOCK_ERROR_SECONDS


ABSENT = Write(None)


@dataclass(slots=True)
class Key:
    name: str
    partition: int
    value_bytes: int
    #: The last write that was acknowledged or read.
    current: Write = ABSENT
    #: Writes without an acknowledgement. Each may take effect once, at any later time.
    unknown: list[Write] = field(default_factory=list)

    def observe(self, value: bytes | None, began: float, ended: float) -> None:
        """Fails unless a linearizable read between these two times may return `value`."""
        found = checksum(value)
        if not self.current.explains(found, began, ended):
            causes = [write for write in self.unknown if write.explains(found, began, ended)]
            if not causes:
                raise RuntimeError(f"a read from {began:.3f} to {ended:.3f} found the checksum {found} for {self}")
            self.current = causes[0]
            if len(causes) == 1:
                self.unknown.remove(self.current)
        if found is None:
            self.current = ABSENT

    def observe_in_session(self, value: bytes | None, ended: float) -> None:
        """The same for a session whose token covers `current`. A replica without a leader may serve an overdue key."""
        self.observe(value, -math.inf, ended)
