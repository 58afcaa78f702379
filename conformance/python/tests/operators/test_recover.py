"""`recover`: from the disks that are left to a new cluster."""

import json
import shutil
import signal

from conftest import KATAKV, katakv
from katakv_checks.cluster import NODES, Cluster

KEYS = 50


def files(folder):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in folder.rglob("*")}


def write(cluster, prefix, level):
    for number in range(KEYS):
        cluster.ask("put", f"{prefix}{number}", "value", "--level", level)


def kill(cluster, *processes):
    for process in processes or list(cluster.processes):
        cluster.stop(process, signal.SIGKILL)


def restored(backup, folder):
    """All keys of a new cluster, which also takes a write."""
    with Cluster(folder, KATAKV, "disk.reserve_bytes = 0\n") as new:
        new.config.write_text(new.config.read_text().replace("00000000000000a7", "00000000000000a8"))
        for node in NODES:
            shutil.rmtree(folder / f"node{node}")
            katakv("restore", backup, *new.options(node))
            new.start(node)
        new.settle()
        lines = [json.loads(line) for line in new.ask("export", "-").stdout.splitlines()]
        new.ask("put", "new", "value")
        return {line["key"]: line for line in lines}


def test_one_disk_has_every_write_of_level_all_and_stays_as_it_is(cluster, tmp_path):
    cluster.ask("put", "lock", "mine", "--ttl", "1h", "--level", "all")
    write(cluster, "key", "all")
    cluster.ask("delete", "key0", "--level", "all")
    kill(cluster)
    data = cluster.folder / "node0"
    before = files(data)
    lines = katakv("recover", data, folder=tmp_path).stdout.splitlines()
    assert files(data) == before
    assert len(lines) == 10
    assert all("writes at levels leader and quorum after e" in line for line in lines)
    keys = restored(tmp_path / "recovered", tmp_path / "new")
    assert set(keys) == {"lock", *(f"key{number}" for number in range(1, KEYS))}
    assert keys["lock"]["expires_ms"]


def test_two_disks_have_every_write_of_level_quorum(cluster, tmp_path):
    write(cluster, "early", "all")
    kill(cluster, 0)
    cluster.settle()
    write(cluster, "late", "quorum")
    kill(cluster)
    # The one that is behind comes last, and first.
    for name, nodes in ("one", ("node1", "node0")), ("other", ("node0", "node2")):
        lines = katakv("recover", *nodes, "--to", tmp_path / name, folder=cluster.folder).stdout.splitlines()
        assert all("writes at level leader after" in line for line in lines)
        assert len(restored(tmp_path / name, tmp_path / f"{name}-new")) == 2 * KEYS


def test_what_cannot_be_recovered_is_refused_and_leaves_nothing(cluster, tmp_path):
    write(cluster, "key", "all")
    data, backup = cluster.folder / "node0", tmp_path / "backup"
    assert "in use" in katakv("recover", data, "--to", backup, code=1).stderr
    kill(cluster)
    shutil.copytree(data, tmp_path / "copy")
    assert "different nodes" in katakv("recover", data, tmp_path / "copy", "--to", backup, code=2).stderr
    assert "somewhere else" in katakv("recover", data, "--to", data / "a" / "b", code=2).stderr
    assert "data directory" in katakv("recover", tmp_path, "--to", cluster.folder.parent.parent / "unused", code=1).stderr
    assert "not empty" in katakv("recover", data, "--to", cluster.folder / "node1", code=1).stderr
    with (data / "wal" / "wal-00000001.seg").open("r+b") as segment:
        segment.seek(4200)
        segment.write(b"\xff" * 64)
    katakv("recover", data, "--to", backup, code=7)
    assert not backup.exists()


def test_an_empty_disk_is_said_to_be_empty(tmp_path):
    cluster = Cluster(tmp_path / "cluster", KATAKV)
    assert katakv("recover", cluster.folder / "node0", folder=tmp_path, code=7).stdout.count("EMPTY") == 10
