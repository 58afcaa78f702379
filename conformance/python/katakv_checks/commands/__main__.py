"""Runs generated command lines on the last release and on today's programs, and compares exit codes and JSON keys.

Usage: run -m katakv_checks.commands TODAY RELEASED, where each is a folder with the three programs.
"""

import sys
from collections import Counter
from pathlib import Path

from katakv_checks.commands import differences, lines, outcomes


def main(programs: Path, released_programs: Path) -> int:
    generated = lines.generate()
    today = outcomes.of(programs, generated)
    codes = Counter(str(outcome.code) for outcome in today.values())
    print(f"{len(generated)} command lines; by exit code: {dict(sorted(codes.items()))}", flush=True)
    failures, permitted = differences.check_outcomes(
        outcomes.of(released_programs, generated), today, differences.permits()
    )
    print(*failures, f"{len(failures)} failures, {permitted} permitted differences", sep="\n")
    if failures:
        print(f"Restore what the release did, or say in {differences.PERMITTED} what users gain by the change.")
    return int(bool(failures))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve()))
