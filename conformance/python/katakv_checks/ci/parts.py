"""The parts of CI. `plan.py` chooses among them, and puts them in order."""

from dataclasses import dataclass
from typing import Literal

#: Each lane runs one part at a time. Parts that mostly wait for disks and timers go first, and those that compute take
#: what is left of the processors. A part that is `alone` has limits of time, and runs while the other lanes rest.
Lane = Literal["fetching", "waiting", "computing", "alone"]


@dataclass(frozen=True)
class Part:
    name: str
    about: str
    lane: Lane
    #: For bash. `$programs` is the folder of the release build once the run has made one, and else that of the tests.
    commands: tuple[str, ...]
    #: It waits for these, and is not run if one of them fails.
    needs: tuple[str, ...] = ()
    is_always_run: bool = False
    #: The changed paths that call for it, as a regular expression. Without one, it runs only for other parts.
    paths: str | None = None
    #: About how long an optional part takes, on a machine on which `build` takes `BUILD_SECONDS`.
    seconds: float = 0


#: How long `build` takes from a fresh clone on two fast cores. A run measures its machine by that.
BUILD_SECONDS = 470

PROTOCOL = r"model/core/src/"
STORE = rf"{PROTOCOL}|model/policy/src/|impl/(platform|codec|storage|wire|client|listener|driver|node|server)/src/"
PYTHON = r"conformance/python/(katakv_checks/\w+\.|req|run)"

#: What these change may break anything.
EVERYTHING = r"\.ci/|\.cargo/config|Cargo\.(toml|lock)$|rust-toolchain|conformance/python/katakv_checks/ci/"

STRICT_CARGO = "CARGO_BUILD_WARNINGS=deny cargo"

#: The main job passes without z3.
REPORT_MISSING_Z3 = "z3 --version || echo 'NOT CHECKED: the proof. It needs z3'"

PARTS = (
    Part("install", "programs and packages that are missing", "fetching", (".ci/install",)),
    Part(
        "build",
        "the tests, the sweeps and their programs",
        "waiting",
        ("cargo test --workspace --locked --no-run", "cargo sweeps --locked --no-run"),
    ),
    Part(
        "tests",
        "README's test command, and Porcupine's check of linearizability",
        "waiting",
        # Without a browser, z3 or ZooKeeper their tests fail here. Elsewhere they are skipped, with a message.
        (
            "KATAKV_BROWSER=required KATAKV_Z3=required KATAKV_ZOOKEEPER=required cargo test --workspace --locked",
            "cargo test --workspace --locked --test porcupine",
        ),
        needs=("install", "build"),
        is_always_run=True,
    ),
    Part(
        "sweeps",
        "the long tests: every mutant and scope in turn, damaged files, overload",
        "waiting",
        ("KATAKV_Z3=required cargo sweeps --locked",),
        needs=("install", "build"),
        is_always_run=True,
    ),
    Part(
        "pages",
        "the documentation of the crates, warnings denied",
        "computing",
        (f"{STRICT_CARGO} doc --workspace --no-deps --locked",),
        needs=("build",),
        is_always_run=True,
    ),
    Part(
        "lints",
        "format, links, purity, lints, dependencies, scripts, the workflow",
        "computing",
        (
            "cargo fmt --all --check",
            "bash .ci/links",
            "bash .ci/purity",
            f"{STRICT_CARGO} clippy --workspace --all-targets --locked",
            f"{STRICT_CARGO} clippy --workspace --test sweeps --test porcupine --locked",
            f"{STRICT_CARGO} clippy -p katakv --no-default-features --locked",
            "bash .ci/audit",
            ".ci/scripts",
            ".ci/workflow",
            "conformance/python/run -m pytest -p no:cacheprovider --quiet conformance/python/tests/ci",
        ),
        needs=("install",),
        is_always_run=True,
    ),
    Part(
        "main",
        "the main job, with a page of the run in target/report",
        "alone",
        ('"$programs/katakv-conformance" report target/report', REPORT_MISSING_Z3),
        needs=("install", "build"),
        is_always_run=True,
    ),
    Part("release", "the optimised programs", "computing", ("cargo build --release --locked",), seconds=600),
    Part(
        "releases",
        "the programs of the last release",
        "computing",
        (".ci/compatibility --build",),
        needs=("build",),
        seconds=300,
    ),
    Part(
        "upgrades",
        "a cluster goes from the last release to today's program while it serves",
        "waiting",
        (".ci/compatibility --upgrades",),
        needs=("install", "build", "releases"),
        paths=rf"{STORE}|impl/src/|conformance/releases/(build|\w+/samples)|{PYTHON}",
        seconds=150,
    ),
    Part(
        "commands",
        "generated command lines have the exit codes and JSON keys of the last release",
        "computing",
        (".ci/compatibility --commands",),
        needs=("install", "build", "releases"),
        paths=r"(impl|conformance)/src/cli/|impl/wire/src/session/|model/(cli|search|actors)/src/"
        rf"|conformance/python/katakv_checks/commands/|{PYTHON}",
        seconds=200,
    ),
    Part(
        "faults",
        "sick nodes and power failures, on real processes",
        "waiting",
        ("conformance/faults/run",),
        needs=("install", "release"),
        paths=rf"{STORE}|conformance/faults/|conformance/python/\w+/soak/|{PYTHON}",
        seconds=700,
    ),
    Part(
        "operators",
        "files, certificates, imports, moves and Kubernetes, as operators bring them",
        "waiting",
        ("conformance/operators/run",),
        needs=("install", "release"),
        paths=rf"{STORE}|impl/(src|deploy)/|conformance/(python/tests/)?operators/|{PYTHON}",
        seconds=540,
    ),
    Part(
        "documents",
        "every command of specs/running/operations.md and specs/running/redis.md",
        "waiting",
        (
            'KATAKV_PROGRAMS="$PWD/target/debug" conformance/operators/runbooks',
            'KATAKV_PROGRAMS="$PWD/target/debug" bash .ci/follow specs/running/redis.md',
        ),
        needs=("install", "build"),
        paths=r"specs/running/(operations|redis)\.md|conformance/operators/runbooks|impl/(src|examples|server/src|redis/src)/",
        seconds=200,
    ),
    Part(
        "examples",
        "the examples in --help",
        "waiting",
        ('conformance/python/run -m katakv_checks.examples "$programs"',),
        needs=("install", "build"),
        paths=rf"(impl|model/cli|conformance)/src/cli/|{PYTHON}",
        seconds=300,
    ),
    Part(
        "redis",
        "Redis's own tests, libraries of Redis, and the same commands on Redis",
        "waiting",
        ("conformance/redis/run", "conformance/redis/programs"),
        needs=("install", "release"),
        paths=rf"impl/redis/|impl/(listener|client)/src/|conformance/(python/tests/)?redis/|conformance/python/\w+/defaults/|{PYTHON}",
        seconds=360,
    ),
    Part(
        "golden",
        "the golden traces, pictures and generated tests are what a search finds",
        "computing",
        (
            '"$programs/katakv-model" golden --check',
            "cargo test --workspace --locked --test checks generated:: -- --ignored",
        ),
        needs=("build",),
        paths=r"model/\w+/src/|specs/(traces|pictures)/|conformance/(replay/src/)?generated/",
        seconds=400,
    ),
    Part(
        "explorer",
        "the Explorer's scripts are linted and typed, and its one file shows what the server shows",
        "computing",
        (".ci/page",),
        needs=("install", "build"),
        paths=r"model/(\w+/src|page|cli/tests/browser)/|specs/traces/",
        seconds=500,
    ),
    Part(
        "library",
        "the program of specs/library.md, outside the workspace",
        "computing",
        (".ci/library",),
        paths=r"specs/library\.md|model/cli/(Cargo\.toml|src/(lib|explore|model)\.rs)|model/actors/src/cluster/additions\.rs|\.ci/library",
        seconds=150,
    ),
    Part(
        "node",
        "the replica in Python passes every case of the suite",
        "computing",
        ('"$programs/katakv-conformance" test -- python3 conformance/examples/node/node.py',),
        needs=("build",),
        paths=r"conformance/(blackbox|examples/node)/",
        seconds=150,
    ),
    Part(
        "libraries",
        "seven consensus libraries: each finding is repeated",
        "computing",
        ('conformance/examples/libraries/check "$programs/katakv-conformance"',),
        needs=("install", "build"),
        paths=r"conformance/(blackbox|examples/libraries)/",
        seconds=500,
    ),
    Part(
        "cvc5",
        "a second solver proves each obligation of the proof, and so does the newest z3",
        "computing",
        (
            "KATAKV_Z3=required cargo test --workspace --locked --test searches proof:: -- --ignored",
            '.ci/second-solver "$programs/katakv-model"',
        ),
        needs=("install", "build"),
        paths=r"model/proof/src/\w+\.",
        seconds=200,
    ),
    Part(
        "portable",
        "the programs type-check for macOS, and the checker for Windows",
        "computing",
        (".ci/portable",),
        paths=r"\.ci/portable",
        seconds=300,
    ),
    Part(
        "recipes",
        "the worked changes of the manual: a counterexample, a fix and a replay",
        "computing",
        (".ci/recipes",),
        paths=r"conformance/recipes/|model/core/src/replication/leader\.rs|model/actors/src/properties/(mod|subjects)\.rs",
        seconds=600,
    ),
    Part(
        "mutate",
        "small mistakes in the changed lines: a test must notice each",
        "computing",
        ('.ci/mutate "$since"',),
        needs=("install", "build"),
        paths=r"(.*/)?src/.*\.rs$|\.cargo/mutants\.toml",
        seconds=1000,
    ),
    Part(
        "scope",
        "one of the largest scopes: each commit has another one",
        "computing",
        ('"$programs/katakv-model" check full --except standard --shard "$((commits % 23 + 1))/23" --seconds 1200',),
        needs=("release",),
        paths=r"model/(core|actors)/src/",
        seconds=650,
    ),
    Part(
        "guarantees",
        "real nodes take every transition of each guarantee's own scopes",
        "computing",
        tuple(
            f'"$programs/katakv-conformance" replay --guarantee {name}'
            for name in ("replication", "failover", "read-your-writes")
        ),
        needs=("release",),
        paths=rf"{PROTOCOL}|model/actors/src/|impl/(codec|storage|driver)/src/|conformance/replay/",
        seconds=3000,
    ),
    Part(
        "long",
        "the main job in its long form, and a share of the outages that it leaves out",
        "alone",
        (
            '"$programs/katakv-conformance" report target/report --long',
            '"$programs/katakv-conformance" replay --generated --all-pairs --shard "$((commits % 8 + 1))/8"',
            REPORT_MISSING_Z3,
        ),
        needs=("install", "release"),
        paths=rf"{STORE}|impl/redis/|model/(proof|actors|mutants|search)/src/"
        r"|conformance/(validate/|machines/|simulation/|replay/)?src/",
        seconds=570,
    ),
)
