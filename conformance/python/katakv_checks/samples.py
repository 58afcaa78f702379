"""Has the programs of a release write the samples that every later release must open.

Usage: run -m katakv_checks.samples PROGRAMS FOLDER, where PROGRAMS is what `build` has printed, and FOLDER does not exist yet.
conformance/tests/checks/releases opens the samples. `expected.json` says what the release itself has read from them.
"""

import json
import re
import shutil
import signal
import sys
import tempfile
import time
import tomllib
from pathlib import Path
from typing import Any

from katakv_checks.cluster import ADDED, NODES, Cluster, run, until

#: Early checkpoints, and time to write at a leader whose followers are gone.
SETTINGS = """
[timing]
heartbeat_ms = 400
election_min_ms = 1000
election_max_ms = 2000
[wal]
checkpoint_bytes = 1048576
"""
TTL_DAYS = 3600
#: Their traces have restarts, lost disks and moves. The whole graph of `move-back` would take many minutes.
SCOPES = ("restored", "init-early", "move-back with pre_votes=1,heartbeats=0", "move-restored")


class Writer:
    """Writes keys, and remembers their deadlines."""

    def __init__(self, cluster: Cluster, session: Path) -> None:
        self.cluster, self.session = cluster, session
        self.deadlines: dict[str, list[int]] = {}
        self.level = "--level" if "--level" in run(cluster.katakv, "put", "--help").stdout else "--ack"

    def put(self, key: str, value: str, level: str = "all") -> None:
        self.cluster.ask("put", key, value, self.level, level, "--session", self.session)

    def put_with_ttl(self, key: str) -> None:
        before = time.time_ns() // 10**6
        self.cluster.ask("put", key, "for a while", "--ttl", f"{TTL_DAYS}d")
        self.deadlines[key] = [ms + TTL_DAYS * 86_400_000 for ms in (before, time.time_ns() // 10**6)]

    def keys(self) -> list[Any]:
        """Every key with its value and version, and the bounds of its deadline."""
        lines = self.cluster.ask("scan", "", "--json", "--session", self.session).stdout.splitlines()
        keys = [found for found in map(json.loads, lines) if "key" in found]
        # The samples have each value as a plain scan prints it, with escapes.
        values = dict(line.split("\t") for line in self.cluster.ask("scan", "", "--session", self.session).stdout.splitlines())
        return [{**found, "value": values[found["key"]], "deadline_ms": self.deadlines.get(found["key"])} for found in keys]

    def write_at_a_lonely_leader(self, key: str) -> int:
        """Only the leader of the key gets it. Then all nodes are killed. Returns that leader."""
        leader = int(json.loads(self.cluster.ask("get", "first", "--linearizable", "--json").stdout)["node"][1:])
        for node in set(NODES) - {leader}:
            self.cluster.stop(node, signal.SIGKILL)
        self.cluster.ask("put", key, "at the leader alone", self.level, "leader")
        self.cluster.stop(leader, signal.SIGKILL)
        return leader


def write_data(katakv: Path, place: Path, samples: Path) -> dict[str, Any]:
    expected: dict[str, Any] = {}
    with Cluster(place, katakv, SETTINGS) as cluster:
        for node in NODES:
            cluster.start(node)
        cluster.settle()
        writer = Writer(cluster, samples / "session.txt")
        writer.put("first", "one")
        for number in range(40):
            writer.put(f"key-{number}", f"value {number} äö")
            if number % 4 == 0:
                writer.put_with_ttl(f"ttl-{number}")
        cluster.ask("delete", "key-7")

        # The logs are compacted and lose their first segments, so a node that is rebuilt gets snapshots.
        for _ in range(24):
            cluster.ask("batch", "-", text=f"put large {'x' * 900_000}\n")
        writer.put("large", "small again")
        cluster.stop(2)
        run(katakv, "rebuild" if writer.level == "--level" else "refill", *cluster.options(2))
        cluster.start(2)
        cluster.settle()

        # A failover rolls a write back.
        leader = writer.write_at_a_lonely_leader("first")
        for node in set(NODES) - {leader}:
            cluster.start(node)
        cluster.settle()
        cluster.start(leader)
        until("the write is in quarantine", lambda: cluster.ask("quarantine", "list", code=None).stdout)
        cluster.settle()
        (samples / "quarantine.jsonl").write_text(cluster.ask("quarantine", "export").stdout)

        writer.put("before the backup", "yes")
        expected["backup"] = writer.keys()
        cluster.ask("backup", samples / "backup")

        for number in range(10):
            writer.put(f"late-{number}", "in the log")
        writer.put_with_ttl("late-ttl")
        expected["data"] = writer.keys()
        writer.put("last", "in the log")
        last = json.loads(cluster.ask("get", "last", "--linearizable", "--json").stdout)
        expected["data"].append({**{part: last[part] for part in ("key", "value", "version")}, "deadline_ms": None})
    for node in NODES:
        shutil.copytree(place / f"node{node}", samples / f"node{node}")
        print(run(katakv, "check-data", place / f"node{node}").stdout)
    return expected


def write_event_log(programs: Path, place: Path, samples: Path) -> int:
    """Returns how many events the release itself has validated."""
    with Cluster(place, programs / "katakv") as cluster:
        for node in NODES:
            cluster.start(node, "--record", samples / "events")
        cluster.settle()
        for number in range(10):
            cluster.ask("put", f"key-{number}", "value")
        for node in NODES:
            cluster.stop(node)
    return validated(programs, samples / "events")


def validated(programs: Path, events: Path) -> int:
    report = run(programs / "katakv-conformance", "validate", events).stdout
    return int(re.findall(r"([\d,]+) events", report)[0].replace(",", ""))


def write_moved(programs: Path, place: Path, samples: Path) -> dict[str, Any]:
    """A recorded cluster in which partitions leave a node and come back, and nodes restart and lose their disks."""
    katakv, record = programs / "katakv", ("--record", samples / "events")
    with Cluster(place, katakv) as cluster:
        for node in NODES:
            cluster.start(node, *record)
        cluster.settle()
        writer = Writer(cluster, place / "session.txt")
        for number in range(50):
            writer.put(f"key-{number}", f"value {number}")
        cluster.add(3, *record)
        for partition, giver, taker in (0, 2, 3), (1, 2, 3), (5, 0, 3), (1, 3, 2):
            cluster.ask("move", f"p{partition}", "--from", giver, "--to", taker)
            cluster.settle()
        for node, command in (0, None), (1, "rebuild"), (2, "init"):
            cluster.stop(node)
            if command:
                shutil.rmtree(place / f"node{node}")
                run(katakv, command, *cluster.options(node))
            cluster.start(node, *record)
            cluster.settle()
        keys = writer.keys()
        for process in list(cluster.processes):
            cluster.stop(process)
    for node in (*NODES, ADDED + 3):
        shutil.copytree(place / f"node{node}", samples / f"node{node % ADDED}")
    shutil.copy(cluster.config, samples)
    return {"data": keys, "events": validated(programs, samples / "events")}


def write_traces(programs: Path, scope: str, file: Path) -> None:
    """Twenty of the traces that cover the scope."""
    run(programs / "katakv-conformance", "generate", scope, "--output", file)
    traces = file.read_text().splitlines()
    file.write_text("".join(f"{trace}\n" for trace in traces[:: len(traces) // 20]))


def write_finding(programs: Path, folder: Path) -> None:
    """The release's example node with its first mistake, and what `test --promises` finds in it."""
    example = (programs / "traces").resolve().parents[1] / "conformance/examples/node"
    mistake = next(iter(tomllib.loads((example / "variants.toml").read_text()).values()))
    source = (example / "node.py").read_text()
    for old, new in mistake["edits"]:
        source = source.replace(old, new)
    folder.mkdir()
    (folder / "node.py").write_text(source)
    search = ("test", "--promises", "--seed", 1, "--steps", 1_000_000, "--output", folder)
    run(programs / "katakv-conformance", *search, "--", sys.executable, folder / "node.py", code=1)
    for picture in "finding.html", "finding.svg":
        (folder / picture).unlink()


def main(programs: Path, folder: Path) -> None:
    katakv = programs / "katakv"
    folder.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as temporary:
        place = Path(temporary)
        samples = place / "samples"
        samples.mkdir()
        expected = write_data(katakv, place / "data", samples)
        expected["events"] = write_event_log(programs, place / "recorded", samples)
        (samples / "cluster.toml").write_text(run(katakv, "config").stdout)
        if "  certs " in run(katakv, "--help").stdout:
            run(katakv, "certs", samples / "credentials", "--days", TTL_DAYS)
        write_traces(programs, "tiny", samples / "traces.jsonl")
        if "  move " in run(katakv, "--help").stdout:
            expected["moved"] = write_moved(programs, place / "moved", samples / "moved")
            for scope in SCOPES:
                write_traces(programs, scope, samples / f"{scope.split()[0]}.jsonl")
            shutil.copytree((programs / "traces").resolve().parents[1] / "model/actors/src/scopes", samples / "scopes")
            for source in (samples / "scopes").glob("*.rs"):
                source.unlink()
        if "--promises" in run(programs / "katakv-conformance", "test", "--help").stdout:
            write_finding(programs, samples / "finding")
        shutil.copytree(programs / "traces", samples / "traces")
        run("tar", "-cJf", folder / "samples.tar.xz", "--owner=0", "--group=0", "--sort=name", "-C", samples, ".")
    (folder / "expected.json").write_text(json.dumps(expected, ensure_ascii=False).replace("}, ", "},\n") + "\n")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
