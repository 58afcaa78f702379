"""Processes on the loopback interface, which end with their test."""

import os
import subprocess
from pathlib import Path

import pytest
from katakv_checks.cluster import NODES, ROUTER, Cluster

KATAKV = Path(os.environ["KATAKV"])
ROOT = Path(__file__).parents[4]


def started(folder):
    with Cluster(folder, KATAKV, "disk.reserve_bytes = 0\n") as cluster:
        for process in (*NODES, ROUTER):
            cluster.start(process)
        cluster.settle()
        yield cluster


@pytest.fixture
def cluster(tmp_path):
    yield from started(tmp_path / "cluster")


@pytest.fixture(scope="session")
def shared(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("shared"))


@pytest.fixture
def start(tmp_path):
    """Starts other programs."""
    children = []

    def one(*words, **how):
        with (tmp_path / f"{Path(words[0]).name}.log").open("a") as log:
            children.append(subprocess.Popen(list(map(str, words)), cwd=tmp_path, stdout=log, stderr=log, **how))
        return children[-1]

    yield one
    for child in children:
        child.kill()
        child.wait()


def katakv(*words, code=0, folder=None, **environment):
    command = [KATAKV, *map(str, words)]
    ended = subprocess.run(command, cwd=folder, env=os.environ | environment, capture_output=True, text=True, timeout=300, check=False)
    assert ended.returncode == code, ended.stderr
    return ended
