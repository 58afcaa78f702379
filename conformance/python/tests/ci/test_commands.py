"""How the command lines of two releases are compared."""

import pytest
from katakv_checks.commands.differences import Permit, check_outcomes
from katakv_checks.commands.outcomes import Outcome, json_keys

PERMIT = Permit("--mutant", was=0, now=3, why="It says that an untriggered mutant holds.")


@pytest.mark.parametrize(
    ("line", "was", "now", "failures"),
    [
        ("check --mutant", 0, 3, []),
        ("check --mutant", 3, 0, ["EXIT", "UNUSED:"]),
        ("check --mutant", 0, 1, ["EXIT", "UNUSED:"]),
        ("check --only", 0, 3, ["EXIT", "UNUSED:"]),
        ("check --mutant", 0, 0, ["UNUSED:"]),
        ("check --mutant", "hangs", "hangs", ["EXIT", "UNUSED:"]),
    ],
)
def test_a_permit_covers_one_change_of_its_own_lines(line, was, now, failures):
    found, _ = check_outcomes({line: Outcome(was)}, {line: Outcome(now)}, [PERMIT])
    assert [failure.split()[0] for failure in found] == failures


@pytest.mark.parametrize(
    ("printed", "passes"),
    [
        ('{\n"a": [{"b": 2, "new": 1}]\n}', True),
        ('{"new": 1}\n{"a": [{"b": 1}]}', True),
        ('{"a": [], "b": 1}', False),
        ('a warning\n{"a": [{"b": 1}]}', False),
    ],
)
def test_keys_may_only_be_added_even_if_the_exit_code_may_change(printed, passes):
    released = {"--mutant": Outcome(0, json_keys('{"a": [{"b": 1}]}'))}
    failures, _ = check_outcomes(released, {"--mutant": Outcome(3, json_keys(printed))}, [PERMIT])
    assert (not failures) == passes


@pytest.mark.parametrize(("gone", "passes"), [([".a"], False), ([".a", ".b"], True)])
def test_a_permit_covers_only_the_keys_that_it_names(gone, passes):
    released = {"status": Outcome(0, json_keys('{"a": 1, "b": 1}'))}
    failures, _ = check_outcomes(released, {"status": Outcome(0)}, [Permit("status", was=0, now=0, why="", gone=gone)])
    assert (not failures) == passes
