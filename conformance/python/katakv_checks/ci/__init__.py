"""What `.ci/run` does: `parts` says what there is, `plan` what a change calls for, and `lanes` runs it.

`skips` names the checks that a machine may be unable to run.
"""
