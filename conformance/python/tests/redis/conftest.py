"""Processes on the loopback interface, which end with their test."""

import json
import os
import socket
import subprocess
import time
from collections.abc import Iterable, Sequence

import pytest
import redis

KATAKV = os.environ["KATAKV"]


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


def until(holds, seconds=60):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        try:
            if holds():
                return
        except (OSError, redis.RedisError):
            pass
        time.sleep(0.05)
    raise TimeoutError


class Processes:
    def __init__(self, folder):
        self.folder, self.children = folder, []

    def start(self, *words, **how):
        with open(self.folder / "log", "a") as log:
            self.children.append(subprocess.Popen(list(map(str, words)), cwd=self.folder, stdout=log, stderr=log, **how))
        return self.children[-1]

    def redis(self, *options):
        [port] = free_ports(1)
        self.start("redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "", *options)
        until(redis.Redis(port=port).ping)
        return port

    def end(self):
        for child in self.children:
            child.terminate()
        for child in self.children:
            child.wait(60)


class Cluster:
    """Three nodes and a router. With `host`, the nodes listen there for clients of Redis, and each has its own slots."""

    def __init__(self, processes, settings="", host=None):
        self.processes, self.host = processes, host
        *nodes, router, self.port = free_ports(5)
        self.ports = free_ports(3)
        own = f"redis_nodes = {json.dumps([f'{host}:{port}' for port in self.ports])}" if host else ""
        (processes.folder / "c.toml").write_text(
            f'cluster = "1"\nnodes = {json.dumps([f"127.0.0.1:{port}" for port in nodes])}\n{own}\n'
            f'router = {{ listen = ["127.0.0.1:{router}"], redis = "127.0.0.1:{self.port}" }}\n{settings}\n'
        )
        for node in range(3):
            assert self.run("init", "--id", node, "--data", f"n{node}")
        self.nodes = [self.serve(node) for node in range(3)]
        processes.start(KATAKV, "router", "--config", "c.toml")
        self.url = f"redis://127.0.0.1:{self.port}"
        until(lambda: ask(self.port, "CLUSTER", "INFO").count(b"cluster_state:ok"))

    def run(self, *words):
        command = [KATAKV, *map(str, words), "--config", "c.toml"]
        return subprocess.run(command, cwd=self.processes.folder, capture_output=True, check=False).returncode == 0

    def serve(self, node):
        listens = ["--redis", f"{self.host}:{self.ports[node]}"] if self.host else []
        return self.processes.start(KATAKV, "serve", "--config", "c.toml", "--id", node, "--data", f"n{node}", *listens)

    def lead(self, leader_of):
        for partition in range(10):
            until(lambda p=partition: self.run("transfer-leadership", f"p{p}", "--to", leader_of(p)))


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
        cluster = Cluster(started, settings)
        yield cluster
        until(lambda: b"mem_clients_normal:0" in ask(cluster.port, "INFO", "memory").split())
    finally:
        started.end()


# The pools of libraries stay connected, so the comparisons with Redis get a cluster of their own.
@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    yield from shared(tmp_path_factory, "")


@pytest.fixture(scope="session")
def for_caches(tmp_path_factory):
    yield from shared(tmp_path_factory, "redis.split_transactions = true")
