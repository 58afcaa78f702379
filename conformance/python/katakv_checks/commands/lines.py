"""Generates the command lines. Each is a script for `bash -e` that begins in an empty folder.

`$KEY` is a key that no other line uses. `$NODES` and `$ROUTER` are options that name the cluster, and `$CONFIG` is its
file. `$NOBODY` names a closed port of the cluster's address. No line may rely on a default address, or on timing.
"""

import itertools
from collections.abc import Iterator, Sequence

JSON = ("", "--json")
PUT = "katakv put $KEY 1 --level all --session own $NODES >out;"


def each(*parts: str | Sequence[str]) -> Iterator[str]:
    """Every line that takes one choice of each part."""
    for words in itertools.product(*([part] if isinstance(part, str) else part for part in parts)):
        yield " ".join(filter(None, words))


def session_files() -> Iterator[str]:
    yield from each(PUT, "flock s katakv", ("put $KEY 2 $NODES --session s", "session merge own own --into s"))
    surroundings = (
        "",
        "flock s.lock",
        "flock .",
        "touch s;",
        "cp own s; chmod 400 s;",
        "echo nonsense >s;",
        "mkdir s;",
        "ln -s own s;",
        "ln -s missing s;",
        "ln -s no/folder s;",
        "ln own s;",
    )
    commands = ("put $KEY 2 $NODES --session", "get $KEY --linearizable $NODES --session", "session merge own own --into")
    yield from each(PUT, surroundings, "katakv", commands, "s")
    yield from each(PUT, "katakv", commands, "no/folder")
    yield from each(PUT, "katakv session merge own", ("", "missing", "$(cat own)", "<(cat own)"))
    yield from each(PUT, "katakv get $KEY --linearizable $NODES --token", ("$(cat own)", "kv1:", "''"))


def data() -> Iterator[str]:
    writes = ("put $KEY 2", "delete $KEY", "incr $KEY", "extend $KEY more", "cas $KEY 2 --expect e1:99999")
    options = ("--level leader", "--level all", "--session own --forget-lost")
    yield from each(PUT, "katakv", writes, options, "$ROUTER")
    yield from each("katakv put $KEY 1", ("--level none", "--ttl 1h", "--ttl 0", "--ttl 1"), "$ROUTER")
    reads = ("get $KEY", "get $KEY --linearizable", "get $KEY-missing", "get $KEY --prefer 1", "scan $KEY")
    yield from each(PUT, "katakv", reads, JSON, "--session own", ("$NODES", "$ROUTER"))
    yield from each("katakv", (*writes, *reads, "status"), "$NOBODY")
    yield from each("katakv scan $KEY", ("--limit 0", "--limit 1", "--cursor nonsense"), "$NODES")
    yield from each("echo", ("put $KEY 1", "delete $KEY", "nonsense", ""), "| katakv batch - $NODES")
    yield from each(PUT, "katakv export --prefix $KEY $NODES", ("", ">saved; katakv import saved $NODES"))
    yield from each("katakv put $KEY text $NODES; katakv incr $KEY $NODES")


def operations() -> Iterator[str]:
    commands = ("status", "status --json", "quarantine list", "balance --dry-run", "transfer-leadership p99")
    yield from each("katakv", commands, "$NODES")
    node = "--config $CONFIG --id 0 --data node"
    damage = ("", "rm -r node/wal;", "rm node/origin;", "echo >node/store/tables/0;", "rm -r node;")
    uses = ("check-data node", "recover node --to saved", f"init {node}")
    yield from each(f"katakv init {node};", damage, "katakv", uses)
    yield from each("katakv backup b $NODES;", ("", "echo >b/p0.state;"), "katakv restore b", ("", f"{node} --cluster b8"))
    settings = ("", "unknown = 1", "timing.heartbeat_ms = 0", "wal.checkpoint_bytes = 1", "[")
    for setting in settings:
        yield f"{{ head -2 $CONFIG; echo '{setting}'; }} >c; katakv config --check c"


def model() -> Iterator[str]:
    # A loop over a budget begins with 0, where the bounds that depend on that budget have no effect.
    bounds = (
        "batches=[1,2,3]",
        "batches=[2,3]",
        "levels=[quorum]",
        "crashes=0,stores=[kept,lost]",
        "deletes=true",
        "increments=true",
        "pre_votes=1",
        "ticks=1",
        "expiries=1",
        "retries=1",
        "handovers=1",
        "undos=1",
        "sick=true",
        "losses_at_once=true",
        "window=0",
        "symmetry=false",
        "unknown=1",
    )
    for writes, bound in itertools.product((0, 1, 2), bounds):
        yield f"katakv-model check base --with 'start=leading,disks=immediate,writes={writes},{bound}' --json"
    small = "base --with start=leading,writes=1"
    questions = (
        "--actors",
        "--coverage",
        "--always 'n0.applied <= n0.commit'",
        "--always 'n0.commit < 2'",
        "--always 'n0.unknown'",
        "--only 'n0.commit < 2'",
        "--eventually 'n0.serves'",
        "--mutant commit-on-one-copy",
        "--mutant two-votes-an-epoch",
        "--mutant unknown",
    )
    yield from each("katakv-model check", small, questions, JSON)
    yield from each("katakv-model find", small, ("'n0.commit > 1'", "'n0.epoch > 1'", "'('"), JSON)
    yield "katakv-model find failover n0.serves --json"
    yield from each("katakv-model mutants", ("commit-on-one-copy", "unknown"), ("", "--trace", "--json"))
    uses = ("diagram t.trace -o t.svg", "diagram t.trace -o t.itf.json", "check --from t.trace --json")
    yield from each("katakv-model find", small, "'n0.commit > 1' -o t.trace >out; katakv-model", uses)
    yield from each("katakv-model", ("scopes", "scopes --keys", "prove --protocol", "check unknown", "check no.toml"))


def narrowed_guarantees() -> Iterator[str]:
    # These bounds make the search of a guarantee cheap.
    check = "katakv-model check replication --json --with disks=immediate,network=ordered,heartbeats=0"
    yield f"{check},epochs=2,crashes=0"
    yield f"{check},epochs=1,crashes=0"
    yield f"{check} --only 'crashes == 0 && n0.epoch < 2 && n1.epoch < 2 && n2.epoch < 2'"


def suite() -> Iterator[str]:
    small = "base --with start=leading,writes=1"
    yield from each("katakv-conformance replay", small, ("", "--shard 1/2", "--shard 3/2"), JSON)
    for bound in "batches=[1,2]", "stores=[kept,lost]", "unknown=1":
        yield f"katakv-conformance replay base --with 'start=leading,writes=1,{bound}'"
    saved = f"katakv-model find {small} 'n0.commit > 1' -o t.trace >out;"
    yield from each(saved, "katakv-conformance replay --traces t.trace", ("", "--on-disk", "--trace 9"), JSON)
    yield from each(("", "mkdir f;", "echo nonsense >f;"), "katakv-conformance", ("validate f", "replay --traces f"))
    yield from each("katakv-conformance simulate", ("--seeds 0", "--without unknown"))
    yield "katakv-conformance test --stage election --json -- false"


def removed() -> Iterator[str]:
    """What the release had twice. `permitted.toml` says why each is gone."""
    yield from each("katakv-conformance", ("check base", "mutants --help", "verify-trace f", "report /dev/null/page --all"))
    yield from each("katakv-model", ("report --help", "check base --from 3"))


def generate() -> list[str]:
    programs = ("katakv", "katakv-model", "katakv-conformance")
    usage = each(programs, ("--help", "--version", "--unknown", "completions bash"))
    return [*session_files(), *data(), *operations(), *model(), *narrowed_guarantees(), *suite(), *removed(), *usage]
