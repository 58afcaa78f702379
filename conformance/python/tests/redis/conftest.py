"""Processes on the loopback interface, which end with their test."""

import json
import os
import socket
import subprocess
from collections.abc import Iterable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

import katakv_checks.cluster
import pytest
import redis
from katakv_checks.cluster import NODES, ROUTER, Cluster

KATAKV = Path(os.environ["KATAKV"])


def free_ports(count):
    """Below those that the system gives to outgoing connections."""
    found = []
    while len(found) < count:
        free_ports.next += 1
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", free_ports.next)) != 0:
                found.append(free_ports.next)
    return found


free_ports.next = 26000


def until(holds):
    def holds_without_error():
        with suppress(OSError, redis.RedisError):
            return holds()

    katakv_checks.cluster.until("the test's condition holds", holds_without_error)


class Processes:
    def __init__(self, folder):
        self.folder, self.children, self.clusters = folder, [], ExitStack()

    def start(self, *words, **how):
        with open(self.folder / "log", "a") as log:
            self.children.append(subprocess.Popen(list(map(str, words)), cwd=self.folder, stdout=log, stderr=log, **how))
        return self.children[-1]

    def redis(self, *options):
        [port] = free_ports(1)
        self.start("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", *options)
        until(redis.Redis(port=port).ping)
        return port

    def cluster(self, settings="", host=None):
        cluster = self.clusters.enter_context(ClusterForRedis(self.folder / "cluster", settings, host))
        for node in NODES:
            cluster.start_node(node)
        cluster.start(ROUTER, "--redis", f"127.0.0.1:{cluster.redis_port}")
        until(lambda: ask(cluster.redis_port, "CLUSTER", "INFO").count(b"cluster_state:ok"))
        return cluster

    def end(self):
        self.clusters.close()
        for child in self.children:
            child.terminate()
        for child in self.children:
            child.wait(60)


class ClusterForRedis(Cluster):
    """The router has a Redis port. With `host`, each node has one there too, and its own slots."""

    def __init__(self, folder, settings, host):
        self.redis_port, *self.node_ports = free_ports(4)
        self.url = f"redis://127.0.0.1:{self.redis_port}"
        self.redis_nodes = [f"{host}:{port}" for port in self.node_ports] if host else []
        super().__init__(folder, KATAKV, f"redis_nodes = {json.dumps(self.redis_nodes)}\n{settings}\n")

    def start_node(self, node):
        self.start(node, *(["--redis", self.redis_nodes[node]] if self.redis_nodes else []))


class Connection:
    """One connection that gives the answers as they come: a list, bytes, a number, None, or a line as a text."""

    def __init__(self, port, host="127.0.0.1", wrap=lambda plain: plain):
        self.file = wrap(socket.create_connection((host, port), 30)).makefile("rwb")

    def close(self) -> None:
        self.file.close()

    def send(self, commands: Iterable[Sequence[object]]) -> None:
        for words in commands:
            self.file.write(b"*%d\r\n" % len(words))
            for word in words:
                self.file.write(b"$%d\r\n%s\r\n" % (len(str(word).encode()), str(word).encode()))
        self.file.flush()

    def pipeline(self, commands):
        self.send(commands)
        return [self.read() for _ in commands]

    def __call__(self, *words):
        return self.pipeline([words])[0]

    def read(self):
        line = self.file.readline().decode().rstrip("\r\n") or "-closed"
        if line in ("$-1", "*-1"):
            return None
        if line[0] == "$":
            return self.file.read(int(line[1:]) + 2)[:-2]
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "=":
            return ["=", self.file.read(int(line[1:]) + 2)[:-2]]
        if line[0] in "%~":
            return [line, *(self.read() for _ in range(int(line[1:]) * (2 if line[0] == "%" else 1)))]
        return int(line[1:]) if line[0] == ":" else line


def ask(port, *words):
    return Connection(port)(*words)


def assert_nothing_is_held(port: int) -> None:
    """All other clients have left, so every budget has to return to zero."""
    until(lambda: {b"connected_clients:1", b"mem_clients_normal:0"} <= set(ask(port, "INFO", "clients", "memory").split()))


@pytest.fixture
def processes(tmp_path):
    started = Processes(tmp_path)
    yield started
    started.end()


def shared(folders, settings):
    started = Processes(folders.mktemp("cluster"))
    try:
        cluster = started.cluster(settings)
        yield cluster
        until(lambda: b"mem_clients_normal:0" in ask(cluster.redis_port, "INFO", "memory").split())
    finally:
        started.end()


# The pools of libraries stay connected, so the comparisons with Redis get a cluster of their own.
@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    yield from shared(tmp_path_factory, "")


@pytest.fixture(scope="session")
def for_caches(tmp_path_factory):
    yield from shared(tmp_path_factory, "redis.split_transactions = true")
