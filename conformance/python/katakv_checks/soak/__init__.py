"""The soak test: `conformance/faults/run soak --help`.

- `writer`: the load; `oracle`: what a read may return
- `watched`: the cluster, and what is checked all the time; `faults`: what is done to it
- `disks`, `network`: what power failures and network cuts need
- `control`: shows that the test fails on a server that does not sync
- `resources`: whether memory, descriptors and disk space level off
- `verdict`: whether a run has exercised enough to count
"""
