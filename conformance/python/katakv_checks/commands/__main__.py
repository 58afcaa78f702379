"""Runs generated command lines on releases and on today's programs, and compares exit codes and JSON keys.

Usage: run -m katakv_checks.commands PROGRAMS COMMIT=PROGRAMS...
PROGRAMS is a folder with the three programs: first today's, such as target/debug, and then those of each release.
"""

import sys
from collections import Counter
from pathlib import Path

from katakv_checks.commands import differences, lines, outcomes


def main(programs: Path, releases: dict[str, str]) -> int:
    generated = lines.generate()
    today = outcomes.of(programs.resolve(), generated)
    codes = Counter(str(outcome.code) for outcome in today.values())
    print(f"{len(generated)} command lines; by exit code: {dict(sorted(codes.items()))}", flush=True)
    has_failed = False
    for release, folder in releases.items():
        released = outcomes.of(Path(folder).resolve(), generated)
        failures, permitted = differences.judge(released, today, differences.permits(release))
        print(*failures, f"{release}: {len(failures)} failures, {permitted} permitted differences", sep="\n", flush=True)
        has_failed |= bool(failures)
    if has_failed:
        print(f"Restore what the release did. If that was wrong, say why in {differences.PERMITTED}.")
    return int(has_failed)


if __name__ == "__main__":
    match sys.argv[1:]:
        case [first, *others] if others and all("=" in other for other in others):
            sys.exit(main(Path(first), dict(other.split("=", 1) for other in others)))
        case _:
            sys.exit(__doc__)
