"""Which parts `.ci/run` chooses, and that it fails if one of them does."""

import math
import os
import subprocess

import pytest
from katakv_checks.ci import plan
from katakv_checks.ci.lanes import Run
from katakv_checks.ci.parts import BUILD_SECONDS, PARTS, Part

ALWAYS = {"tests", "sweeps", "pages", "lints", "main"}
OTHERS = {
    "upgrades",
    "commands",
    "faults",
    "operators",
    "documents",
    "examples",
    "redis",
    "golden",
    "explorer",
    "library",
    "node",
    "libraries",
    "cvc5",
    "portable",
    "recipes",
    "scope",
    "guarantees",
    "long",
}


def chosen(*paths, commits=0):
    return plan.called_for(plan.Change("base", list(paths), commits))


@pytest.mark.parametrize(
    ("path", "parts"),
    [
        ("specs/model.md", set()),
        ("specs/running/redis.md", {"documents"}),
        ("impl/redis/src/request.rs", {"redis", "documents", "long", "mutate"}),
        ("impl/storage/src/wal/log.rs", {"upgrades", "faults", "operators", "guarantees", "long", "mutate"}),
        (
            "model/core/src/step.rs",
            {"upgrades", "faults", "operators", "golden", "explorer", "scope", "guarantees", "long", "mutate"},
        ),
        ("impl/storage/Cargo.toml", {"upgrades", "faults", "operators", "guarantees", "long"}),
        ("model/cli/src/cli/keys.txt", {"commands", "examples", "golden", "explorer"}),
        ("model/page/worker.js", {"explorer"}),
        ("model/proof/src/protocol.txt", {"golden", "explorer", "cvc5", "long"}),
        ("Cargo.lock", OTHERS | {"mutate"}),
        (".ci/compatibility", OTHERS | {"mutate"}),
    ],
)
def test_a_path_calls_for_its_parts_and_one_other_has_its_turn(path, parts):
    reasons = chosen(path)
    assert {name for name, why in reasons.items() if why != "its turn"} == ALWAYS | parts
    assert len(reasons) == len(ALWAYS | parts) + (not OTHERS <= parts)


def test_every_part_gets_its_turn():
    assert {name for commits in range(len(OTHERS)) for name in chosen(commits=commits)} == ALWAYS | OTHERS


def test_a_part_comes_after_all_that_it_needs():
    for part in PARTS:
        names = list(plan.completed({part.name: "named"}))
        assert names[-1] == part.name
        assert {need for other in PARTS if other.name in names for need in other.needs} <= set(names)


def test_the_change_is_what_is_recent_or_not_committed_and_else_unknown(tmp_path, monkeypatch):
    def commit(name, hour):
        (tmp_path / name).write_text(name)
        date = {"GIT_COMMITTER_DATE": f"2020-01-01T{hour:02}:00:00Z"}
        for words in ["add", name], ["-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "-m", name]:
            subprocess.run(["git", *words], env=os.environ | date, check=True, capture_output=True)

    monkeypatch.chdir(tmp_path)
    subprocess.run(["git", "init", "-q"], check=True)
    commit("old", 1)
    assert plan.called_for(plan.find_change(None)).keys() == plan.everything().keys()
    commit("recent", 9)
    commit("last", 12)
    (tmp_path / "new").touch()
    assert plan.find_change(None).paths == ["last", "recent", "new"]
    assert plan.find_change("HEAD~1").paths == ["last", "new"]
    assert plan.find_change("0" * 40).paths is None


@pytest.mark.parametrize("command", ["true", "false", "false | true", "false; true", "no-such-program"])
def test_a_failure_fails_the_run_and_stops_only_what_needs_it(tmp_path, command):
    parts = [
        Part("first", "", "computing", (command, "echo 'NOT CHECKED: something'")),
        Part("needs-it", "", "waiting", ("true",), needs=("first",)),
        Part("other", "", "alone", ('[ "$given" = 1 ]',)),
        Part("unused", "", "alone", ("false",)),
    ]
    run = Run(parts[:3], {"given": "1"}, tmp_path)
    assert run.all() == (command == "true")
    rows = run.table(parts, {part.name: "named" for part in parts}).splitlines()
    verdicts = ["passed", "passed"] if command == "true" else ["FAILED", "not run"]
    assert [row[20:28].strip() for row in rows[1:5]] == [*verdicts, "passed", "not run"]
    assert rows[-1] == "first: NOT CHECKED: something"


def test_lanes_run_side_by_side(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    ends = {"waiting": f"timeout 60 cat {tmp_path}/pipe", "computing": f"timeout 60 tee {tmp_path}/pipe"}
    assert Run([Part(lane, "", lane, (command,)) for lane, command in ends.items()], {}, tmp_path).all()


def verdicts(run):
    return {name: result.verdict for name, result in run.results.items()}


def test_an_optional_part_starts_only_if_it_can_end_in_time_and_the_others_always_run(tmp_path):
    parts = [
        Part("long", "", "computing", ("false",), seconds=2000),
        Part("needs-it", "", "waiting", ("false",), needs=("long",)),
        Part("short", "", "computing", (f"test -e {tmp_path}/ran",), seconds=10),
        Part("always", "", "alone", (f"touch {tmp_path}/ran",), is_always_run=True, seconds=2000),
    ]
    run = Run(parts, {}, tmp_path, limit=1000)
    assert run.all()
    assert verdicts(run) == {"long": "not run", "needs-it": "not run", "short": "passed", "always": "passed"}
    assert "run `.ci/run long`" in run.table(parts, {part.name: "named" for part in parts})
    assert not Run(parts, {}, tmp_path).all()


@pytest.mark.parametrize(("slowness", "verdict"), [(0, "passed"), (1, "passed"), (2, "not run")])
def test_a_slow_build_lengthens_the_estimates(tmp_path, slowness, verdict):
    build, optional = Part("build", "", "waiting", ("true",)), Part("optional", "", "alone", ("true",), seconds=350)
    run = Run([build, optional], {}, tmp_path, limit=1000)
    run.results["build"].seconds = slowness * BUILD_SECONDS
    run.lane([optional])
    assert verdicts(run)["optional"] == verdict


@pytest.mark.parametrize("limit", [1000, math.inf])
def test_a_part_that_hangs_has_failed(tmp_path, limit):
    run = Run([Part("endless", "", "waiting", ("sleep 600",), seconds=0.01)], {}, tmp_path, limit)
    assert not run.all()
    assert verdicts(run) == {"endless": "FAILED"}


def test_a_part_that_has_started_and_reaches_the_limit_has_failed(tmp_path):
    part = Part("endless", "", "waiting", ("sleep 600",), seconds=100)
    run = Run([part], {}, tmp_path, limit=0)
    run.one(part, run.results["endless"])
    assert verdicts(run) == {"endless": "FAILED"}


def test_a_part_that_always_runs_fails_at_the_limit(tmp_path):
    run = Run([Part("endless", "", "waiting", ("sleep 20",), is_always_run=True)], {}, tmp_path, limit=0)
    assert not run.all()
    assert verdicts(run) == {"endless": "FAILED"}


def test_the_first_optional_part_and_what_it_needs_start_without_a_margin(tmp_path):
    parts = [
        Part("needed", "", "waiting", ("true",), seconds=600),
        Part("first", "", "waiting", ("true",), needs=("needed",), paths=".", seconds=600),
        Part("second", "", "waiting", ("true",), paths=".", seconds=600),
    ]
    run = Run(parts, {}, tmp_path, limit=1000)
    assert run.all()
    assert verdicts(run) == {"needed": "passed", "first": "passed", "second": "not run"}


@pytest.mark.parametrize(("limit", "verdict"), [(0, "cut off"), (1000, "FAILED")])
def test_the_first_optional_part_is_excused_only_if_it_had_no_time(tmp_path, limit, verdict):
    part = Part("first", "", "waiting", ("sleep 600",), paths=".", seconds=0.01)
    run = Run([part], {}, tmp_path, limit)
    run.one(part, run.results["first"])
    assert verdicts(run) == {"first": verdict}


def test_an_interrupted_part_is_named(tmp_path):
    part = Part("busy", "", "waiting", ("true",))
    run = Run([part], {}, tmp_path)
    run.is_stopped = True
    run.one(part, run.results["busy"])
    assert verdicts(run) == {"busy": "stopped"}


def test_each_optional_part_is_the_first_in_turn_and_follows_what_it_needs():
    firsts = set()
    for commits in range(len(OTHERS) + 1):
        parts = plan.in_order(plan.completed(plan.everything()), commits)
        assert set(parts) == set(PARTS)
        for place, part in enumerate(parts):
            assert set(part.needs) <= {earlier.name for earlier in parts[:place]}
        firsts.add(next(part.name for part in parts if part.paths))
    assert firsts == OTHERS | {"mutate"}


def test_a_part_that_runs_alone_keeps_its_place(tmp_path):
    lanes = ["computing", "alone", "waiting"]
    assert Run([Part(lane, "", lane, (f"echo {lane} >> {tmp_path}/order",)) for lane in lanes], {}, tmp_path).all()
    assert (tmp_path / "order").read_text().split() == lanes


def test_every_optional_part_has_an_estimate():
    required = Run(PARTS, {}, None).required
    assert [part.name for part in PARTS if part.name not in required and not part.seconds] == []
