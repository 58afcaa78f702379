"""Nodes come and go, and partitions move, while clients work."""

import json
import shutil
import signal

import redis
from conftest import KATAKV, katakv
from katakv_checks.cluster import ADDED, NODES, ROUTER, Cluster, run, until
from katakv_checks.rolling import Load

SMALL_LOG = "disk.reserve_bytes = 0\nwal.segment_bytes = 10485760\nwal.checkpoint_bytes = 16777216\n"


def status(cluster):
    return json.loads(katakv("status", "--json", *cluster.by_router).stdout)


def held_by(cluster, node):
    return [of["partition"] for of in status(cluster)["partitions"] if any(it["node"] == f"n{node}" for it in of["replicas"])]


def fill(cluster, mib):
    """Into p6, the partition of this tag."""
    lines = "".join(json.dumps({"key": f"{{first}}{number}", "value": "v" * 65536}) + "\n" for number in range(16 * mib))
    cluster.ask("import", "-", text=lines)


def test_every_bootstrap_member_leaves_and_clients_notice_nothing(tmp_path):
    record, session = ("--record", tmp_path / "record"), ("--session", tmp_path / "session")
    with Cluster(tmp_path / "cluster", KATAKV, "disk.reserve_bytes = 0\n") as cluster:
        for node in NODES:
            cluster.start(node, *record)
        cluster.start(ROUTER, "--redis", cluster.address(7300))
        cluster.settle()
        patient = (*cluster.by_router, "--timeout-ms", "60s")
        katakv("put", "lock", "mine", "--ttl", "1h", *session, *patient)
        port = redis.Redis(cluster.host, 7300, socket_timeout=60)
        loads = [Load("incr", lambda _: run(KATAKV, "incr", "own", *session, *patient)), Load("INCR", lambda _: port.incr("redis"))]
        for node in 3, 4, 5:
            cluster.add(node, *record)
        for node in NODES:
            katakv("node", "remove", node, *cluster.by_router)
            assert cluster.processes[node].wait(60) == 0
            cluster.stop(node)
            for load in loads:
                load.goes_on()
        for load in loads:
            load.end()
        assert "was removed" in katakv("serve", *cluster.options(0), code=1).stderr
        assert "lock" not in katakv("check-data", cluster.folder / "node0").stdout
        assert katakv("recover", cluster.folder / "node0", folder=tmp_path, code=7).stdout.count("EMPTY") == 10

        # None of the nodes that the configuration names is left.
        for node in 3, 4, 5:
            cluster.stop(ADDED + node)
            katakv("check-data", cluster.folder / f"node{ADDED + node}")
        for node in 3, 4, 5:
            cluster.start(ADDED + node, *record)
        joined = ("--join", cluster.address(7100 + ADDED + 4), "--timeout-ms", "60s")
        assert katakv("get", "lock", *session, *joined).stdout == "mine\n"
        assert [int(katakv("get", key, "--linearizable", *patient).stdout) for key in ("own", "redis")] == [
            load.acknowledged for load in loads
        ]
        assert 0 < port.ttl("lock") <= 3600
        for node in 3, 4, 5:
            cluster.stop(ADDED + node)
    checked = run(KATAKV.with_name("katakv-conformance"), "validate", tmp_path / "record", "--json").stdout
    assert "moving loses nothing" in checked


def test_a_slow_move_is_shown_undone_and_goes_on_without_its_command(cluster, start):
    fill(cluster, 24)
    cluster.add(3)
    slowly = (KATAKV, "move", "p6", "--from", 2, "--to", 3, "--rate-mib", 1, *cluster.by_router)
    for is_undone in True, False:
        command = start(*slowly)
        until("it is on its way", lambda: status(cluster)["moves"] and "p6" in held_by(cluster, 3))
        command.kill()
        assert "moving: p6 from n2 to n3, which catches up" in cluster.ask("status").stdout
        assert "on its way from n2 to n3" in cluster.ask("move", "p6", "--from", 1, "--to", 3, code=1).stderr
        cluster.ask("put", "first", "still")
        if is_undone:
            assert "p6 is on n0 n1 n2" in cluster.ask("move", "p6", "--undo").stdout
            until("the joining replica has nothing", lambda: not held_by(cluster, 3))
    # The next leader finishes it, and knows of no limit.
    [leader] = (int(of["leader"][1:]) for of in status(cluster)["partitions"] if of["partition"] == "p6")
    cluster.stop(leader, signal.SIGKILL)
    until("it is finished", lambda: not status(cluster)["moves"])
    cluster.start(leader)
    assert "p6 is on n0 n1 n3" in cluster.ask("move", "p6", "--from", 2, "--to", 3).stdout
    until("n2 has given it up", lambda: len(held_by(cluster, 2)) == 9)


def test_a_node_that_was_away_or_has_lost_its_disk_finds_its_place(tmp_path):
    with Cluster(tmp_path / "cluster", KATAKV, SMALL_LOG) as cluster:
        for process in (*NODES, ROUTER):
            cluster.start(process)
        cluster.settle()
        # So the joining replicas get snapshots.
        fill(cluster, 48)
        cluster.ask("upgrade", "finish")
        cluster.stop(2)
        for node in 3, 4:
            cluster.add(node)
        cluster.ask("move", "p6", "--from", 2, "--to", 3)
        cluster.ask("move", "p6", "--from", 1, "--to", 4)
        cluster.ask("move", "p1", "--from", 1, "--to", 4)
        cluster.start(2)
        until("n2 has given it up", lambda: len(held_by(cluster, 2)) == 9)
        for process, command in (ADDED + 3, "rebuild"), (ADDED + 4, "init"), (1, "init"), (0, "rebuild"):
            cluster.settle()
            cluster.stop(process, signal.SIGKILL)
            shutil.rmtree(cluster.folder / f"node{process}")
            katakv(command, *cluster.options(process))
            cluster.start(process)
        cluster.settle()
        until("each has its own", lambda: [len(held_by(cluster, node)) for node in range(5)] == [10, 8, 9, 1, 2])
        assert len(cluster.ask("export", "-").stdout.splitlines()) == 16 * 48
        cluster.ask("backup", tmp_path / "backup")


def test_a_disk_that_was_replaced_is_no_part_of_a_majority(cluster, tmp_path):
    cluster.ask("put", "first", "old", "--level", "all")
    cluster.add(3)
    cluster.stop(2)
    cluster.ask("move", "p6", "--from", 2, "--to", 3)
    for process in list(cluster.processes):
        cluster.stop(process)
    for other, levels in ("node2", "levels leader and quorum"), (f"node{ADDED + 3}", "level leader"):
        lines = katakv("recover", "node0", other, "--to", tmp_path / other, folder=cluster.folder).stdout.splitlines()
        assert f"writes at {levels} after" in lines[6]


def test_what_is_not_possible_is_refused_and_a_dry_run_changes_nothing(cluster):
    def refused(*words):
        return cluster.ask(*words, code=1).stderr

    other = cluster.address(7100 + ADDED + 3)
    assert cluster.ask("node", "replace", 1, "--by", other, "--dry-run").stdout.count("would move") == 10
    assert "evenly" in cluster.ask("balance").stdout
    assert "only two would be left" in refused("node", "remove", 1)
    assert "there is no node n7" in refused("node", "remove", 7)
    assert "there is no node n3" in refused("move", "p3", "--from", 1, "--to", 3)
    assert "n2 holds p3 already" in refused("move", "p3", "--from", 1, "--to", 2)
    assert "katakv rebuild" in refused("node", "replace", 1, "--by", cluster.address(7101))
    assert "katakv node add" in katakv("init", *cluster.options(ADDED + 3), code=1).stderr
    assert len(status(cluster)["nodes"]) == 3
    cluster.stop(1)
    cluster.stop(2)
    assert "no majority" in refused("node", "replace", 1, "--by", other)
    assert len(status(cluster)["nodes"]) == 3


def test_with_tls_only_an_admin_changes_nodes_and_a_removed_one_no_longer_counts(tmp_path, start):
    def own(name):
        return "--credentials", tmp_path / "credentials" / name

    katakv("certs", tmp_path / "credentials")
    with Cluster(tmp_path / "cluster", KATAKV, "disk.reserve_bytes = 0\n") as cluster:
        for node in NODES:
            cluster.start(node, *own(f"node{node}"))
        cluster.start(ROUTER, *own("router"))
        katakv("put", "key", "kept", "--level", "all", "--timeout-ms", "60s", *cluster.by_router, *own("write"))
        new, join = cluster.address(7100 + ADDED + 3), ("--join", cluster.address(7101))
        katakv("upgrade", "finish", *join, *own("admin"))
        for way in join, cluster.by_router:
            katakv("node", "add", new, *way, *own("write"), code=9)
        katakv("node", "add", new, *cluster.by_router, *own("admin"))
        katakv("certs", tmp_path / "credentials", "--nodes", 4)
        options = (*join, "--cluster", "a7", "--id", 3, "--data", tmp_path / "new", *own("node3"))
        katakv("init", *options)
        start(KATAKV, "serve", *options)
        katakv("status", *join, *own("node2"))
        cluster.stop(2, signal.SIGKILL)
        katakv("node", "replace", 2, "--by", new, *join, *own("admin"))
        assert katakv("get", "key", "--join", new, *own("read")).stdout == "kept\n"
        katakv("status", *join, *own("node2"), code=5)

        # It comes back, and finds out.
        assert start(KATAKV, "serve", *cluster.options(2), *own("node2")).wait(60) == 0
        assert "was removed from its cluster" in (tmp_path / "katakv.log").read_text()
