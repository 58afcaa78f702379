"""What the port does otherwise than Redis, or needs a cluster of a certain kind for."""

import ssl
import subprocess
import threading
import time

import pytest
from conftest import KATAKV, Connection, ask, free_ports, until
from test_as_redis import fields


def test_a_read_sees_what_another_connection_has_written(plain):
    writer, reader = Connection(plain.redis_port), Connection(plain.redis_port)
    for number in range(300):
        writer.pipeline([("SET", "seen", number), ("SET", f"new{number}", 1)])
        assert reader("GET", "seen") == str(number).encode()
        assert number % 10 or reader("KEYS", f"new{number}")


@pytest.mark.parametrize("keys, reads", [("{t}a {t}b", "leader"), ("{t}a {t}b", "session"), ("a b", "leader")])
def test_a_pipeline_does_not_go_back_in_time(plain, keys, reads):
    (a, b), reader, writer = keys.split(), Connection(plain.redis_port), Connection(plain.redis_port)
    writer.pipeline([("SET", a, 0), ("SET", b, 0)])
    assert reader("GET", a) == reader("GET", b) == b"0" and reader("KATAKV", "READS", reads) == "+OK"
    pipelines = [[("SET", a, number), ("SET", b, number)] for number in range(1, 800)]
    writing = threading.Thread(target=lambda: [writer.pipeline(pipeline) for pipeline in pipelines])
    writing.start()
    while writing.is_alive():
        first, second, third = map(int, reader.pipeline([("GET", a), ("GET", b), ("GET", a)]))
        assert first - 1 <= second <= third and first <= third


def test_a_lock_without_scripts(plain):
    commands = {
        "SET owner me IFEQ me": None, "SET owner me IFNE you": "+OK", "SET owner you IFEQ you GET": b"me",
        "SET owner you IFEQ me PX 60000": "+OK", "SET owner 1 NX IFEQ you": "-ERR syntax error",
        "DELEX owner IFEQ me": 0, "DELEX owner IFNE you": 0, "DELEX owner IFEQ you": 1, "DELEX owner": 0,
    }  # fmt: skip
    assert Connection(plain.redis_port).pipeline([words.split() for words in commands]) == list(commands.values())


def test_a_script_is_known_where_it_was_loaded_and_stays_in_one_partition(plain):
    client = Connection(plain.redis_port)
    name = client("SCRIPT", "LOAD", "return redis.call('mset', KEYS[1], 1, ARGV[1], 1)").decode()
    assert ask(plain.redis_port, "EVALSHA", name, 1, "{s}a", "{s}b") == "+OK"
    assert client("EVALSHA", name, 1, "foo", "bar").startswith("-CROSSSLOT") and client("EXISTS", "foo") == 0
    assert client.pipeline([("SCRIPT", "EXISTS", name, "0"), ("SCRIPT", "FLUSH")]) == [[1, 0], "+OK"]
    assert client("EVALSHA", name, 0).startswith("-NOSCRIPT") and client("SCRIPT", "LOAD", "(").startswith("-ERR")


def test_a_transaction_has_a_thousand_changes_and_names_what_lets_it_have_more_partitions(plain, for_caches):
    many = [("MULTI",), *[("INCR", f"{{m}}{number}") for number in range(1000)], ("EXEC",)]
    assert Connection(plain.redis_port).pipeline(many)[-1] == [1] * 1000
    across = [("MULTI",), ("SET", "foo", 1), ("SET", "bar", 1), ("EXEC",)]
    assert "redis.split_transactions" in Connection(plain.redis_port).pipeline(across)[-1]
    assert Connection(for_caches.redis_port).pipeline([("WATCH", "foo"), *across])[-1].startswith("-CROSSSLOT")


def test_settings_limits_and_figures(processes):
    cluster = processes.cluster(
        'redis = { reads = "session", level = "all", split_pipelines = true }\n'
        "limits.ttl_keys_max = 2\nconnections.idle_timeout_ms = 500",
    )
    client, idle = Connection(cluster.redis_port), Connection(cluster.redis_port)
    assert client.pipeline([("KATAKV", "READS"), ("KATAKV", "LEVEL")]) == [b"session", b"all"]
    client("KATAKV", "LEVEL", "quorum")
    answers = [client("SET", f"{{t}}{number}", 1, "EX", 600) for number in range(3)]
    assert answers[:2] == ["+OK"] * 2 and answers[2].startswith("-OOM") and "ttl_keys_max" in answers[2]
    assert client.pipeline([("SET", "foo", 1), ("SET", "bar", 2), ("GET", "foo")]) == ["+OK", "+OK", b"1"]
    assert idle.read() == "-closed"
    time.sleep(1)
    assert client("KATAKV", "LEVEL") == b"quorum"
    until(lambda: fields(client("INFO")).get("db0") == "keys=4,expires=2")
    before, after = fields(client("INFO", "stats")), fields(client("INFO"))
    assert int(after["total_commands_processed"]) == int(before["total_commands_processed"]) + 1
    assert after["connected_clients"] == "1" and int(after["used_memory"]) > 1 << 20


def test_redis_cli_follows_moved_over_ipv6(processes):
    with open("/proc/net/if_inet6") as interfaces:
        if "0" * 31 + "1" not in interfaces.read():
            pytest.skip("this machine has no IPv6")
    cluster = processes.cluster(host="[::1]")
    cluster.place_leaders(leader_of=lambda _: 1)
    until(lambda: str(Connection(cluster.node_ports[0], "::1")("GET", "k")).startswith("-MOVED"))
    command = ["redis-cli", "-c", "-h", "::1", "-p", str(cluster.node_ports[0]), "SET", "k", "v"]
    assert subprocess.run(command, check=True, capture_output=True).stdout == b"OK\n"


def test_a_router_names_itself_as_its_certificate_does(processes):
    port = free_ports(6)[0]
    processes.start(KATAKV, "dev", "--tls", "--split-transactions", "--data", "data", "--port", port)
    until(lambda: "ready" in (processes.folder / "log").read_text())
    own = processes.folder / "data/credentials/write"
    context = ssl.create_default_context(cafile=own / "ca.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    client = Connection(port + 4, wrap=lambda plain: context.wrap_socket(plain, server_hostname="localhost"))
    assert client("AUTH", (own / "token").read_text().strip()) == "+OK"
    assert client("CLUSTER", "SLOTS")[0][2][0] == b"localhost"
    assert client.pipeline([("MULTI",), ("SET", "foo", 1), ("SET", "bar", 1), ("EXEC",)])[-1] == ["+OK"] * 2
