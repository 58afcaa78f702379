"""The same commands go to Redis and to this store, and get the same answers. SEEDS=500 tries more of them."""

import os
import random
import signal
import subprocess

import pytest
from conftest import ClusterForRedis, Connection, Processes, ask, assert_nothing_is_held, free_ports, until

TOGETHER = ["{t}a", "{t}b", "{t}c"]
VALUES = ["0", "7", "-3", "word", "", "9223372036854775807", "1.5"]
SCRIPTS = [
    "return redis.call('incrby', KEYS[1], ARGV[1])",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
    "redis.call('set', KEYS[2], ARGV[1]) return {redis.pcall('incr', KEYS[1]), redis.call('mget', unpack(KEYS)), 2.5}",
    "redis.call('append', KEYS[1], 'x') redis.call('decr', KEYS[2]) return redis.call('set', KEYS[2], #ARGV[1], 'nx')",
]


def command(draw, keys, values=VALUES):
    key, value, number = draw.choice(keys), draw.choice(values), draw.randint(-4, 9)
    one, other = draw.choice(TOGETHER), draw.choice(TOGETHER)
    options = draw.sample(["NX", "XX", "GET", "KEEPTTL"], draw.randint(0, 2))
    # Far away, and whole seconds: the clocks do not matter.
    deadline = 2_100_000_000 + 1000 * draw.randrange(10**5)
    return draw.choice([
        ("GET", key), ("GET", key), ("STRLEN", key), ("TYPE", key), ("GETDEL", key),
        ("SET", key, value, *options), ("SETNX", key, value), ("GETSET", key, value), ("APPEND", key, value),
        ("INCR", key), ("DECRBY", key, number), ("GETRANGE", key, draw.randint(0, 3), number),
        ("SETRANGE", key, number, value), ("MGET", key, one), ("MSET", other, value, one, number), ("DEL", key, one),
        ("EXISTS", key, one, key), ("MSETNX", one, value, other, number), ("RENAME", one, other),
        ("RENAMENX", one, other), ("COPY", one, other), ("EXPIRE", key, deadline % 10**8 + 1000, draw.choice(["NX", "XX"])),
        ("PERSIST", key), ("EXPIRE", key, 0), ("GETEX", key, "PERSIST"),
        ("EVAL", draw.choice(SCRIPTS), 2, one, other, value),
    ])  # fmt: skip


def alike(answer):
    """Of an error only its code. Redis gives a number of Lua beyond 64 bits whatever sign the processor does."""
    if answer == -(2**63):
        return 2**63 - 1
    if isinstance(answer, list):
        return [alike(item) for item in answer]
    return answer.split()[0] if isinstance(answer, str) else answer


def test_floats_and_deadlines_are_those_of_redis(plain, processes):
    draw, commands = random.Random(1), []
    odd = ["inf", "-0", "1e5000", "1e-5000", "1e4000", ".5", "5.", " 1", "", "nan", "0.000000000000000005", "9" * 5200]
    for _ in range(600):
        digits = f"{draw.choice(['', '-'])}{draw.randrange(10 ** draw.randint(1, 22))}"
        number = draw.choice([digits, f"{digits}.{draw.randrange(1000)}", f"{digits}e{draw.randint(-40, 40)}", draw.choice(odd)])
        commands += [("DEL", "f")] * (draw.random() < 0.3) + [("INCRBYFLOAT", "f", number)]
    for deadline in range(2_100_000_000_000, 2_100_000_001_000, 250):
        commands += [("SET", "{t}a", 1, "PXAT", deadline), ("RENAME", "{t}a", "{t}b"), ("EXPIRETIME", "{t}b"), ("PEXPIRETIME", "{t}b")]
    commands = [("DEL", "f"), ("DEL", "f"), *commands]
    ours, theirs = (Connection(port).pipeline(commands)[1:] for port in (plain.redis_port, processes.redis()))
    for command, got, expected in zip(commands[1:], ours, theirs, strict=True):
        assert got == expected, command


@pytest.mark.parametrize("name", ["plain", "for_caches"])
def test_random_pipelines(name, request, processes):
    port = request.getfixturevalue(name).redis_port
    ours, theirs = Connection(port), Connection(processes.redis())
    keys = [*TOGETHER, "x", "y", "z"]
    for seed in range(int(os.environ.get("SEEDS", "40"))):
        draw, commands = random.Random(seed), [("FLUSHALL",)]
        for _ in range(80):
            if draw.random() < 0.1:
                queued = [command(draw, TOGETHER if name == "plain" else keys) for _ in range(draw.randint(1, 5))]
                commands += [("MULTI",), *queued, ("EXEC",)]
            else:
                commands.append(command(draw, keys))
        commands += [("DBSIZE",), ("MGET", *keys), *[("PERSIST", key) for key in keys]]
        for place, (got, expected) in enumerate(zip(ours.pipeline(commands), theirs.pipeline(commands))):
            assert alike(got) == alike(expected), f"seed {seed}: {commands[max(0, place - 6) : place + 1]}"
    ours.close()
    assert_nothing_is_held(port)


def leave_early(draw: random.Random, port: int) -> Connection:
    """A client with keys of its own, which reads only the beginning of its answers. The caller closes it."""
    client = Connection(port)
    assert client("SET", "left", "v" * 10**6) == "+OK"
    reads = draw.choice([[("GET", "left")] * 40, [("MGET", *["left"] * 200)], [("EVAL", "return redis.call('get', 'left')", 0)] * 9])
    client.send([*reads, ("MULTI",), ("SET", "left", "w" * 10**5)])
    client.file.write(b"*3\r\n$3\r\nSET\r\n$4\r\nleft\r\n$900000\r\n" + b"v" * draw.choice([0, 10**5]))
    client.file.flush()
    client.file.read(draw.choice([0, 1, 2 * 10**6]))
    return client


def test_long_pipelines_of_large_values_while_other_clients_leave(plain: ClusterForRedis, processes: Processes) -> None:
    ours, theirs = Connection(plain.redis_port), Connection(processes.redis())
    keys = [*TOGETHER, "x", "y", "z"]
    for seed in range(int(os.environ.get("SEEDS", "40")) // 10):
        draw, commands = random.Random(seed), [("FLUSHALL",)]
        for _ in range(10):
            # No value and no transaction reaches a limit that Redis does not have.
            values = [*VALUES, draw.choice("abc") * draw.choice([70_000, 300_000])]
            drawn = (command(draw, keys, values) for _ in range(200))
            commands += [words for words in drawn if words[0] != "APPEND" or len(words[2]) < 100]
        leaving = [leave_early(draw, plain.redis_port) for _ in range(2)]
        leaving[0].close()
        for place, (got, expected) in enumerate(zip(ours.pipeline(commands), theirs.pipeline(commands))):
            is_same = alike(got) == alike(expected)
            assert is_same, f"seed {seed}, command {place}: {commands[place]!s:.200}: {got!s:.200}"
        leaving[1].close()
    ours.close()
    assert_nothing_is_held(plain.redis_port)


def fields(text):
    return dict(line.split(":", 1) for line in text.decode().split() if ":" in line)


def described(port):
    """What a server says of its cluster, without the names and numbers that depend on it."""
    shards = [dict(zip(shard[::2], shard[1::2])) for shard in ask(port, "CLUSTER", "SHARDS")]
    servers = [dict(zip(node[::2], node[1::2])) for shard in shards for node in shard[b"nodes"]]
    lines = [line.split() for line in ask(port, "CLUSTER", "NODES").decode().splitlines()]
    state, hello = fields(ask(port, "CLUSTER", "INFO")), ask(port, "HELLO", 2)
    return {
        "slots": sum(last + 1 - first for first, last, *_ in ask(port, "CLUSTER", "SLOTS")),
        "shards": sorted((server[b"role"], server[b"health"], server[b"ip"]) for server in servers),
        "fields": [[(name, type(value)) for name, value in server.items()] for server in servers],
        "nodes": sorted((len(line[0]), line[2], line[3], line[7]) for line in lines),
        "state": [state[f"cluster_{key}"] for key in ("state", "slots_ok", "slots_fail", "known_nodes", "size")],
        "mode": [fields(ask(port, "INFO"))["redis_mode"], hello[hello.index(b"mode") + 1]],
        "slot": ask(port, "CLUSTER", "KEYSLOT", "a{b}c"),
    }


def test_a_cluster_describes_itself_as_redis_cluster_does(processes):
    options = ["--cluster-enabled", "yes", "--cluster-node-timeout", 1000, "--cluster-config-file"]
    ports = [processes.redis(*options, f"{bus}.conf", "--cluster-port", bus) for bus in free_ports(3)]
    servers = processes.children[1:]
    create = ["redis-cli", "--cluster", "create", *[f"127.0.0.1:{port}" for port in ports], "--cluster-yes"]
    subprocess.run(create, check=True, capture_output=True)
    cluster = processes.cluster(host="127.0.0.1")
    cluster.place_leaders()
    until(lambda: fields(ask(ports[0], "CLUSTER", "INFO"))["cluster_state"] == "ok")
    assert described(cluster.node_ports[0]) == described(ports[0])
    ours = set(fields(ask(cluster.node_ports[0], "INFO"))) - set(fields(ask(ports[0], "INFO")))
    assert ours == {"server_name", "katakv_version"}
    for process in servers:
        process.kill()
    for node in (1, 2):
        cluster.stop(node, signal.SIGKILL)
    for port in (ports[0], cluster.node_ports[0], cluster.redis_port):
        until(lambda port=port: fields(ask(port, "CLUSTER", "INFO"))["cluster_state"] == "fail")
