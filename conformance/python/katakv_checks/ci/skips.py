"""The checks that a part skips if this machine lacks something. Under `--all`, a skip fails unless it is excluded."""

import re
from collections.abc import Collection, Sequence
from typing import NamedTuple

#: How a check says that it has left something out. pytest says SKIPPED.
LEFT_OUT = re.compile(r"^(?:NOT CHECKED|NOT RUN|NOT INSTALLED|SKIPPED)\b.*", re.MULTILINE)

#: These lines report a sample whose size is limited on every machine. They are no skips.
SAMPLED = re.compile(r"NOT CHECKED: (how \d+ long examples end|\d+ mistakes, within the budget of time)")

#: With these, no test is skipped silently: those in Rust fail without their tool, and pytest lists its skips.
STRICT_VARIABLES = {
    "KATAKV_BROWSER": "required",
    "KATAKV_Z3": "required",
    "KATAKV_ZOOKEEPER": "required",
    "PYTEST_ADDOPTS": "-rfEs",
}


class Check(NamedTuple):
    needs: str
    #: A regular expression for the lines that report its skip.
    line: str


CHECKS = {
    "actionlint": Check("actionlint or micromamba", r": the workflow for GitHub"),
    "advisories": Check("access to RustSec's database", r": advisories"),
    "debian": Check("apt-get and Debian 12's packages", r"INSTALLED: (?!Go |Node\.js )|: the package lists|: Redis's own tests"),
    "go-kit": Check("Go 1.26 or micromamba", r": the kit for Go|INSTALLED: Go "),
    "history": Check("a clone with all commits", r": the upgrade from|: small mistakes|: the seconds without"),
    "ipv6": Check("the address ::1", r": this machine has no IPv6"),
    "kubernetes": Check("its programs or micromamba, and a network namespace", r": Kubernetes|no kube-apiserver"),
    "namespaces": Check("the right to create namespaces", r": the examples of --help"),
    "nodejs": Check("Node.js 26", r"INSTALLED: Node\.js "),
    "power": Check("root, loop devices and mkfs.ext4", r": real power failures"),
    "proof": Check("z3", r": the proof"),
    "targets": Check("Rust's targets for macOS and Windows", r": macOS and Windows|It needs a newer Rust"),
}


def not_excluded(lines: Sequence[str], part: str, excluded: Collection[str]) -> list[str]:
    """The names that `--except` lacks for these `lines` of a part. An unknown skip has the name of its part."""
    names = {
        next((name for name, check in CHECKS.items() if re.search(check.line, line)), part)
        for line in lines
        if not SAMPLED.match(line)
    }
    return sorted(names.difference(excluded))
