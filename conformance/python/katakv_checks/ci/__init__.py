"""What `.ci/run` does: `parts` says what there is, `plan` what a change calls for, and `lanes` runs it."""
