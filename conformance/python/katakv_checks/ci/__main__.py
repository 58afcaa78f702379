"""Runs the checks. By default: lints, tests, sweeps, the main job, the parts that changed paths
call for, and one of the others in turn. If it cannot tell what has changed, it runs all of them. An optional part
starts only if twice its estimate fits into the run's 83 minutes. Parts that you name, and `--all`, always start. A part
that reaches that limit, or takes ten times its estimate, has failed. The first optional part of a run, which changes with
each commit, starts if its estimate fits once. If the limit stops it before twice its estimate, it is "cut off".

It needs Linux, bash, git, Rust 1.100, a C compiler, Python 3.11, Node.js 26, and the registries of Cargo, pip and npm. It
installs other missing programs with apt-get, as root or by sudo without a password, and with micromamba. A check that this
machine cannot run is listed at the end. Under `--all` it also fails its part, unless `--except` names it."""

import argparse
import math
import signal
import sys
from pathlib import Path

from katakv_checks.ci import plan
from katakv_checks.ci.lanes import Run
from katakv_checks.ci.parts import PARTS
from katakv_checks.ci.skips import CHECKS, STRICT_VARIABLES

#: CI allows 90 minutes.
LIMIT_SECONDS = 83 * 60


def parse_options() -> argparse.Namespace:
    listed = "".join(f"\n  {part.name:<10} {part.about}" for part in PARTS)
    checks = "".join(f"\n  {name:<10} {check.needs}" for name, check in CHECKS.items())
    epilog = f"parts:{listed}\n\nchecks within parts, and what they need:{checks}"
    parser = argparse.ArgumentParser(
        ".ci/run", description=__doc__, epilog=epilog, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help="run only these, and what they need")
    parser.add_argument("--all", action="store_true", help="run every part, however long that takes, and skip nothing")
    parser.add_argument(
        "--except",
        dest="excluded",
        action="extend",
        type=lambda names: names.split(","),
        default=[],
        metavar="NAME,...",
        help="with --all: do not run these parts, and let these checks be skipped",
    )
    since = "what has been checked; by default the upstream branch, or else the last commit that is four hours older"
    parser.add_argument("--since", metavar="COMMIT", help=since)
    parser.add_argument("--dry-run", action="store_true", help="say what would run, and why")
    options = parser.parse_args()
    if unknown := [name for name in options.parts if name not in [part.name for part in PARTS]]:
        parser.error(f"there is no part {unknown[0]!r}. These are:{listed}")
    if options.excluded and not options.all:
        parser.error("--except needs --all")
    for name in options.excluded:
        if name not in [*CHECKS, *(part.name for part in PARTS)]:
            parser.error(f"there is no part or check {name!r}. These are the {epilog}")
        if users := [part.name for part in PARTS if name in part.needs and part.name not in options.excluded]:
            parser.error(f"other parts need {name!r}. Add `--except {','.join(users)}`")
    return options


def main() -> int:
    options = parse_options()
    change = plan.find_change(options.since)
    chosen = plan.everything() if options.all else dict.fromkeys(options.parts, "named") or plan.called_for(change)
    reasons = plan.completed({name: why for name, why in chosen.items() if name not in options.excluded})
    parts = plan.in_order(reasons, change.commits)
    reasons |= dict.fromkeys(options.excluded, "excluded")
    print(f"Compared with {change.since or 'nothing'}:")
    print("\n".join(f"  {name:<10} {why}" for name, why in reasons.items()), flush=True)
    if options.dry_run:
        return 0

    variables = {
        "since": change.since or "",
        "commits": str(change.commits),
        # Each crate is compiled once here, so nothing is gained by preparing for the next time.
        "CARGO_INCREMENTAL": "0",
        # Nobody debugs here. A panic names its line all the same.
        "CARGO_PROFILE_DEV_DEBUG": "false",
    }
    if options.all:
        variables |= STRICT_VARIABLES
    limit = math.inf if options.all or options.parts else LIMIT_SECONDS
    run = Run(parts, variables, Path("target/ci"), limit)
    for stop in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(stop, signal.default_int_handler)
    try:
        has_passed = run.all()
        has_skipped = options.all and run.fail_skips(options.excluded)
        return 0 if has_passed and not has_skipped else 1
    except KeyboardInterrupt:
        return 130
    finally:
        print(f"\n{run.table(PARTS, reasons)}")


if __name__ == "__main__":
    sys.exit(main())
