"""Disks are lost, initialised again or set back, after partitions have moved. No acknowledged write may go."""

import json
import shutil
import signal
import urllib.error
import urllib.request

from conftest import katakv
from katakv_checks.cluster import ADDED, NODES, until

#: The keys are in p6, the partition of this tag.
KEYS = [f"{{first}}{number}" for number in range(10)]


def page(cluster, process, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://{cluster.address(7200 + process)}{path}", timeout=60) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except urllib.error.URLError as error:
        # A node listens for HTTP a moment after it listens for its peers.
        return None, str(error)


def ready(cluster, *processes):
    until(f"{processes} are ready", lambda: all(page(cluster, process, "/readyz")[0] == 200 for process in processes))


def lose(cluster, process, *command):
    cluster.stop(process, signal.SIGKILL)
    shutil.rmtree(cluster.folder / f"node{process}")
    katakv(*command, *cluster.options(process))
    cluster.start(process)


def move_away(cluster, *members):
    """p6 goes from each of them to a new node."""
    for member in members:
        cluster.add(3 + member)
        ready(cluster, ADDED + 3 + member)
        cluster.ask("move", "p6", "--from", member, "--to", 3 + member)
    until("they have left", lambda: len(replicas(cluster)) == 3)


def replicas(cluster):
    return {of["node"]: of for of in cluster.status()["partitions"][6]["replicas"]}


def write(cluster, level="quorum"):
    for key in KEYS:
        cluster.ask("put", key, level, "--level", level, "--timeout-ms", "60s")


def assert_kept(cluster, value="quorum"):
    for key in KEYS:
        assert cluster.ask("get", key, "--linearizable", "--timeout-ms", "60s").stdout == f"{value}\n"


def test_init_believes_no_former_member(cluster):
    move_away(cluster, 0, 1)
    for member in 0, 1:
        lose(cluster, member, "rebuild")
        ready(cluster, *NODES)
    cluster.stop(ADDED + 4, signal.SIGKILL)
    write(cluster)
    cluster.stop(ADDED + 3, signal.SIGKILL)
    lose(cluster, 2, "init")
    until("n2 says so", lambda: "its cluster has begun" in cluster.log(2).read_text())
    cluster.start(ADDED + 4)
    until("n4 waits", lambda: "waiting: n4 does not count in p6 until" in cluster.ask("status").stdout)
    cluster.ask("get", KEYS[0], "--linearizable", "--timeout-ms", "2s", code=5)
    cluster.start(ADDED + 3)
    assert_kept(cluster)


def test_a_partition_is_not_bootstrapped_again_by_the_members_that_it_has_left(cluster):
    write(cluster)
    move_away(cluster, *NODES)
    for member in *NODES, 0:
        lose(cluster, member, "init")
        ready(cluster, *NODES)
    assert replicas(cluster).keys() == {"n3", "n4", "n5"}
    cluster.ask("move", "p6", "--from", 3, "--to", 0)
    assert_kept(cluster)


def test_a_copy_from_before_the_moves_is_found_out(cluster):
    write(cluster)
    cluster.stop(2)
    shutil.copytree(cluster.folder / "node2", cluster.folder / "copy")
    cluster.start(2)
    move_away(cluster, 0, 1)
    for member in 0, 1:
        lose(cluster, member, "rebuild")
        ready(cluster, *NODES)
    write(cluster, "all")
    cluster.stop(2, signal.SIGKILL)
    shutil.rmtree(cluster.folder / "node2")
    (cluster.folder / "copy").rename(cluster.folder / "node2")
    # The former members answer first.
    members = [cluster.processes[ADDED + node] for node in (3, 4)]
    for member in members:
        member.send_signal(signal.SIGSTOP)
    cluster.start(2, "--moved")
    until("n2 counts elsewhere", lambda: 'katakv_voter{partition="7"} 1' in page(cluster, 2, "/metrics")[1])
    assert 'katakv_voter{partition="6"} 0' in page(cluster, 2, "/metrics")[1]
    for member in members:
        member.send_signal(signal.SIGCONT)
    write(cluster, "all")
    assert_kept(cluster, "all")


def test_added_nodes_with_another_placement_found_nothing(cluster):
    write(cluster)
    nodes = [cluster.address(7100 + process) for process in (*NODES, ADDED + 3, ADDED + 4)]
    for address in nodes[3:]:
        cluster.ask("node", "add", address)
    placement = [[(partition + place + 1) % 5 for place in range(3)] for partition in range(10)]
    cluster.config = cluster.folder / "five.toml"
    cluster.config.write_text(f'cluster = "a7"\nnodes = {json.dumps(nodes)}\nplacement = {placement}\ndisk.reserve_bytes = 0\n')
    for process in ADDED + 3, ADDED + 4:
        katakv("init", *cluster.options(process))
        cluster.start(process)
    for process in ADDED + 3, ADDED + 4:
        until("it knows", lambda process=process: "its cluster has begun" in cluster.log(process).read_text())
        assert "katakv_serving{" not in "".join(line for line in page(cluster, process, "/metrics")[1].splitlines() if line.endswith(" 1"))
    assert_kept(cluster)


def test_a_second_bootstrap_refuses_the_first_history_and_deletes_neither(cluster, tmp_path):
    write(cluster, "all")
    for node in 0, 1:
        cluster.stop(node, signal.SIGKILL)
    lose(cluster, 2, "init", "--wait-for-quorum")
    shutil.rmtree(cluster.folder / "node1")
    katakv("init", "--wait-for-quorum", *cluster.options(1))
    cluster.start(1)
    write(cluster)

    cluster.start(0)
    until("n0 has stopped", lambda: cluster.status()["nodes"][0]["stopped"])
    until("the others say so", lambda: cluster.ask("status").stdout.count("refuses n0") == 2)
    assert "stopped: n0 has stopped p0, p1" in cluster.ask("status").stdout
    code, why = page(cluster, 0, "/readyz")
    assert code == 503
    assert "another history" in why
    assert "katakv_partitions_stopped 10" in page(cluster, 0, "/metrics")[1]
    ready(cluster, 1, 2)
    write(cluster)

    cluster.stop(0)
    katakv("recover", cluster.folder / "node0", "--to", tmp_path / "first")
    assert b"{first}9" in (tmp_path / "first/p6.state").read_bytes()
    katakv("rebuild", *cluster.options(0))
    cluster.start(0)
    ready(cluster, *NODES)
    assert_kept(cluster)
