"""The verdict on a run in which every read was right."""

from collections import Counter
from collections.abc import Collection

from katakv_checks.soak.faults import FAULTS
from katakv_checks.soak.resources import Series
from katakv_checks.soak.writer import LEVELS, OPERATIONS

HOLDS, FAILS, INCONCLUSIVE = 0, 1, 3
SECONDS_MIN = 1800
#: The bytes written, as a share of the live data. With less, a store that frees nothing could seem to level off.
TURNOVER_MIN = 0.75
REQUIRED = {
    *FAULTS,
    "expiries seen",
    "session reads checked",
    *(f"{operation} at {level}" for operation in OPERATIONS for level in LEVELS),
}


def check_run(
    counts: Counter[str], resources: list[Series], seconds: float, live_bytes: float, impossible: Collection[str] = ()
) -> tuple[int, str]:
    """Returns the exit code, and the reason. A run can hold without the faults that are `impossible` on its machine."""
    gaps = [f"no {name}" for name in sorted(REQUIRED) if not counts[name] and name not in impossible]
    limit = f". Not possible here: {'; '.join(sorted(impossible))}" if impossible else ""
    if seconds < SECONDS_MIN or not all(series.floors() for series in resources):
        gaps.append(f"too short to check the resources, which takes {SECONDS_MIN // 60} minutes")
    elif growing := [series.name for series in resources if series.grows()]:
        return FAILS, f"FAILS: no levelling off in {'; '.join(growing)}"
    if counts["bytes written"] < TURNOVER_MIN * live_bytes:
        gaps.append(f"too few writes to check the disk space, which takes {TURNOVER_MIN * live_bytes / 1e6:.0f} MB")
    if gaps:
        return INCONCLUSIVE, f"INCONCLUSIVE: every read was right, but: {'; '.join(gaps)}{limit}"
    return HOLDS, f"HOLDS: every read was right, and memory, descriptors and disk space level off{limit}"
