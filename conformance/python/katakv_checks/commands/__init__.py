"""Scripts that worked with a release keep working: command lines keep their exit codes and JSON keys.

`lines` generates the command lines, `outcomes` runs them, and `differences` checks the results by `permitted.toml`.
"""
