"""By default, a client gets the right answer or an error."""

import math

import pytest
from conftest import KATAKV
from katakv_checks.defaults.checker import wrong_answers
from katakv_checks.defaults.history import Operation, Outage, expiry
from katakv_checks.defaults.load import Load
from katakv_checks.defaults.situations import SITUATIONS
from katakv_checks.faulty_cluster import FaultyCluster


@pytest.mark.parametrize("situation", SITUATIONS)
def test_answers_are_right(situation, tmp_path):
    with FaultyCluster(tmp_path, KATAKV) as cluster:
        load = Load(cluster)
        situation(cluster, load)
    if wrong := wrong_answers(load.history, load.outages):
        (tmp_path / "history").write_text("".join(f"{of}\n" for of in [*load.outages, *load.history]))
        lines = [f"{what}, {len(found)} times. The first: {found[0]!s:.300}" for what, found in wrong.items()]
        pytest.fail("\n".join([*lines, f"The history and the logs are in {tmp_path}"]), pytrace=False)


def write(began, ended, **values):
    return Operation("write", began, ended, writes=values)


def read(began, ended, **values):
    return Operation("read", began, ended, reads=values)


def executed(watched_at, began, **values):
    return Operation("EXEC", began, began + 1, reads=values, writes={"z": "1"}, watched_at=watched_at)


BRIEF = [write(0, 1, a="1"), expiry(write(0, 1, a="1"), 10)]
COMES_AND_GOES = [write(2, 3, a="1"), write(4, 5, a=None)]
RIGHT = {
    "writes overlap": [write(0, 5, a="1"), write(1, 2, a="2"), read(3, 4, a="2"), read(6, 7, a="1")],
    "an unknown write comes late": [write(0, math.inf, a="1"), read(1, 2, a=None), read(3, 4, a="1")],
    "an unknown deletion never comes": [write(0, 1, a="1"), write(2, math.inf, a=None), read(3, 4, a="1")],
    "a key expires": [*BRIEF, read(10, 10.1, a="1"), read(10.2, 10.3, a=None)],
    "WATCH follows the changes": [*COMES_AND_GOES, executed(6, 7, a=None)],
}
WRONG = {
    "stale": [write(0, 1, a="1"), read(2, 3, a=None)],
    "never written": [read(0, 1, a="1")],
    "an unknown write is undone": [write(0, math.inf, a="1"), read(1, 2, a="1"), read(3, 4, a=None)],
    "half of a write": [write(0, 3, a="1", b="1"), read(1, 2, a="1", b=None)],
    "two moments": [write(1, 2, a="1"), write(3, 4, b="2"), read(0, 5, a=None, b="2")],
    "overdue": [*BRIEF, read(12, 13, a="1")],
    "expires early": [*BRIEF, read(2, 3, a=None)],
    "reappears": [*BRIEF, read(10, 10.1, a=None), read(10.2, 10.3, a="1")],
    "a watched key comes and goes": [*COMES_AND_GOES, executed(1, 7, a=None)],
    "a watched key is deleted": [*COMES_AND_GOES, executed(3.5, 7, a="1")],
}


@pytest.mark.parametrize("name", RIGHT)
def test_the_checker_accepts(name):
    assert not wrong_answers(RIGHT[name])


@pytest.mark.parametrize("name", WRONG)
def test_the_checker_rejects(name):
    assert list(wrong_answers(WRONG[name]).values()) == [WRONG[name][-1:]]


@pytest.mark.parametrize("began, followers, is_wrong", [(1, 2, False), (3, 2, True), (3, 1, False), (9, 2, False)])
def test_the_checker_knows_when_a_follower_is_dead(began, followers, is_wrong):
    wait = Operation("WAIT", began, began + 2, followers=followers)
    assert bool(wrong_answers([wait], [Outage(0, 10)])) == is_wrong
