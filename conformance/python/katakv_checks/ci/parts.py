"""The parts of CI, in the order in which they run."""

from dataclasses import dataclass
from typing import Literal

#: Each lane runs one part at a time. Parts that mostly wait for disks and timers go first, and those that compute take
#: what is left of the processors. A part that is `alone` has limits of time, and begins when the other lanes have ended.
Lane = Literal["fetching", "waiting", "computing", "alone"]


@dataclass(frozen=True)
class Part:
    name: str
    about: str
    lane: Lane
    #: For bash. `$programs` is the folder of the release build if the run has one, and else that of the tests.
    commands: tuple[str, ...]
    #: It waits for these, and is not run if one of them fails.
    needs: tuple[str, ...] = ()
    is_always_run: bool = False
    #: The changed paths that call for it, as a regular expression. Without one, it runs only for other parts.
    paths: str | None = None
    #: It has all of that part, which is then left out.
    includes: str | None = None


PROTOCOL = r"model/core/src/"
STORE = rf"{PROTOCOL}|impl/(platform|codec|storage|common|client|net|driver|node|server)/src/"
PYTHON = r"conformance/python/(katakv_checks/\w+\.|req|run)"

#: What these change may break anything.
EVERYTHING = r"\.ci/|\.cargo/config|Cargo\.(toml|lock)$|rust-toolchain|conformance/python/katakv_checks/ci/"

PARTS = (
    Part("install", "programs and packages that are missing", "fetching", (".ci/install",)),
    Part("build", "the tests and their programs", "waiting", ("cargo test --workspace --locked --no-run",)),
    Part(
        "tests",
        "README's test command",
        "waiting",
        # Without a browser, z3 or ZooKeeper their tests fail here. Elsewhere they are skipped, with a message.
        ("KATAKV_BROWSER=required KATAKV_Z3=required KATAKV_ZOOKEEPER=required cargo test --workspace --locked",),
        needs=("install", "build"),
        is_always_run=True,
    ),
    Part(
        "pages",
        "the documentation of the crates, warnings denied",
        "computing",
        ('RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked',),
        needs=("build",),
        is_always_run=True,
    ),
    Part("releases", "the programs of the releases", "computing", (".ci/promises --build",), needs=("build",)),
    Part("release", "the optimised programs", "computing", ("cargo build --release --locked",)),
    Part(
        "lints",
        "format, links, purity, lints, dependencies, scripts, the workflow",
        "computing",
        (
            "cargo fmt --all --check",
            "bash .ci/links",
            "bash .ci/purity",
            "cargo clippy --workspace --all-targets --locked -- -D warnings",
            "cargo clippy -p katakv --no-default-features --locked -- -D warnings",
            "bash .ci/audit",
            ".ci/scripts",
            ".ci/workflow",
            "conformance/python/run -m pytest -p no:cacheprovider --quiet conformance/python/tests/ci",
        ),
        needs=("install",),
        is_always_run=True,
    ),
    Part(
        "promises",
        "what the releases have offered is still there, and their clients' tests pass",
        "waiting",
        (".ci/promises --lists",),
        needs=("install", "build", "pages"),
        is_always_run=True,
    ),
    Part(
        "upgrades",
        "a cluster goes from each release to today's program while it serves",
        "waiting",
        (".ci/promises --upgrades",),
        needs=("install", "build", "releases"),
        paths=rf"{STORE}|impl/src/|conformance/releases/(build|\w+/samples)|{PYTHON}",
    ),
    Part(
        "faults",
        "sick nodes and power failures, on real processes",
        "waiting",
        ("conformance/faults/run",),
        needs=("install", "release"),
        paths=rf"{STORE}|conformance/faults/|{PYTHON}",
    ),
    Part(
        "operators",
        "files, certificates, imports, moves and Kubernetes, as operators bring them",
        "waiting",
        ("conformance/operators/run",),
        needs=("install", "release"),
        paths=rf"{STORE}|impl/(src|deploy)/|conformance/(python/tests/)?operators/|{PYTHON}",
    ),
    Part(
        "documents",
        "every command of specs/operations.md and specs/redis.md",
        "waiting",
        (
            'KATAKV_PROGRAMS="$PWD/target/debug" conformance/operators/runbooks',
            'KATAKV_PROGRAMS="$PWD/target/debug" bash .ci/follow specs/redis.md',
        ),
        needs=("install", "build"),
        paths=r"specs/(operations|redis)\.md|conformance/operators/runbooks|impl/(src|examples|server/src|redis/src)/",
    ),
    Part(
        "redis",
        "Redis's own tests, libraries of Redis, and the same commands on Redis",
        "waiting",
        ("conformance/redis/run", "conformance/redis/programs"),
        needs=("install", "release"),
        paths=rf"impl/redis/|impl/(net|client)/src/|conformance/(python/tests/)?redis/|{PYTHON}",
    ),
    Part(
        "golden",
        "the golden traces and pictures are what a search finds",
        "computing",
        ('"$programs/katakv-model" golden --check',),
        needs=("build",),
        paths=r"model/\w+/src/|specs/(traces|pictures)/",
    ),
    Part(
        "node",
        "the replica in Python passes every case of the suite",
        "computing",
        ('"$programs/katakv-conformance" test -- python3 conformance/examples/node/node.py',),
        needs=("build",),
        paths=r"conformance/(suite|examples/node)/",
    ),
    Part(
        "libraries",
        "real Raft libraries, by their promises: two raise no alarm, and the search finds both faults of the third",
        "computing",
        ('conformance/examples/libraries/check "$programs/katakv-conformance"',),
        needs=("install", "build"),
        paths=r"conformance/(suite|examples/libraries)/",
    ),
    Part(
        "cvc5",
        "a second solver proves each obligation of the proof, and so does the newest z3",
        "computing",
        (
            "KATAKV_Z3=required cargo test --workspace --locked --test proof -- --ignored",
            '.ci/second-solver "$programs/katakv-model"',
        ),
        needs=("install", "build"),
        paths=r"model/proof/src/\w+\.",
    ),
    Part(
        "portable",
        "the programs type-check for macOS, and the checker for Windows",
        "computing",
        (".ci/portable",),
        paths=r"\.ci/portable",
    ),
    Part(
        "mutate",
        "small mistakes in the changed lines: a test must notice each",
        "computing",
        ('.ci/mutate "$since"',),
        needs=("install", "build"),
        paths=r"(.*/)?src/.*\.rs$|\.cargo/mutants\.toml",
    ),
    Part(
        "scope",
        "one of the largest scopes: each commit has another one",
        "computing",
        ('"$programs/katakv-model" check full --except standard --shard "$((commits % 23 + 1))/23" --seconds 1200',),
        needs=("release",),
        paths=r"model/(core|lib)/src/",
    ),
    Part(
        "main",
        "the main job, with a page of the run in target/report",
        "alone",
        ('"$programs/katakv-conformance" report target/report',),
        needs=("install", "build"),
        is_always_run=True,
    ),
    Part(
        "long",
        "the main job in its long form",
        "alone",
        ('"$programs/katakv-conformance" report target/report --long',),
        needs=("install", "release"),
        paths=rf"{STORE}|model/(proof|lib|mutants|search)/src/|conformance/(validate/|simulation/)?src/",
        includes="main",
    ),
)
