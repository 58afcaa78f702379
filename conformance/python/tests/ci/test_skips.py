"""`.ci/run --all` fails if a check could not run, unless the caller has excluded it."""

import re
import sys
from pathlib import Path

import pytest
from katakv_checks.ci import __main__ as ci
from katakv_checks.ci import plan
from katakv_checks.ci.parts import PARTS, REPORT_MISSING_Z3, Part
from katakv_checks.ci.skips import CHECKS, not_excluded

ROOT = Path(__file__).parents[4]


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Returns the exit code of a CI whose part `first` runs `command`. The part `second` needs `first`."""

    def run(command, *arguments):
        parts = [
            Part("first", "", "waiting", (command,), is_always_run=True),
            Part("second", "", "waiting", ("touch second",), needs=("first",), is_always_run=True),
        ]
        for module in ci, plan:
            monkeypatch.setattr(module, "PARTS", parts)
        monkeypatch.setattr(sys, "argv", [".ci/run", *arguments])
        return ci.main()

    monkeypatch.chdir(tmp_path)
    return run


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("echo NOT CHECKED: real power failures", "power"),
        ("echo NOT INSTALLED: Go 1.26", "go-kit"),
        ("echo NOT RUN: something new", "first"),
        ("echo NOT CHECKED in a browser: no chromedriver", "first"),
        (f"PATH=; {REPORT_MISSING_Z3}", "proof"),
        (f"{sys.executable} -m pytest --quiet test_it.py", "ipv6"),
    ],
)
def test_a_skip_fails_only_under_all_and_stops_no_other_part(run, capsys, command, name):
    Path("test_it.py").write_text("import pytest\ndef test_it(): pytest.skip('this machine has no IPv6')")
    assert run(command, "--all", "--except", "advisories") == 1
    assert re.search(f"first .* FAILED .*`--except {name}`\nsecond .* passed", capsys.readouterr().out)
    assert run(command, "--all", "--except", f"second,{name}") == 0
    assert run(command) == 0


def test_an_excluded_part_does_not_run_and_an_excluded_check_hides_no_failure(run, capsys):
    assert run("true", "--all", "--except", "second") == 0
    assert not Path("second").exists()
    assert re.search("second +not run +excluded", capsys.readouterr().out)
    assert run("echo NOT CHECKED: advisories; false", "--all", "--except", "advisories") == 1


@pytest.mark.parametrize("arguments", ["--except second", "--all --except third", "--all --except first"])
def test_an_exclusion_that_cannot_work_is_wrong_usage(run, arguments):
    with pytest.raises(SystemExit, match="2"):
        run("true", *arguments.split())


def test_each_skip_in_the_sources_has_a_name_and_each_name_a_skip():
    files = [*ROOT.glob(".ci/*"), ROOT / "conformance/examples/libraries/check"]
    tests = ["python/tests/redis/*.py", "python/tests/operators/*.py"]
    for pattern in "*/run", "python/katakv_checks/*.py", "mutate/src/**/*.rs", *tests:
        files += ROOT.glob(f"conformance/{pattern}")
    sources = "\n".join(file.read_text() for file in files)
    sources = re.sub(r'(pytest\.skip\(|skipif\(.*reason=)"', '"SKIPPED: ', sources)
    lines = [re.sub("{.*?}", "1", line) for line in re.findall('"((?:NOT [A-Z]+|SKIPPED): .*)', sources)]
    assert not_excluded([*lines, REPORT_MISSING_Z3], "unnamed", []) == sorted(CHECKS)
    assert CHECKS.keys().isdisjoint(part.name for part in PARTS)
