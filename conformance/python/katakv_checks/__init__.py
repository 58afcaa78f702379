"""The checks that drive real processes and foreign clients. `conformance/python/run -m katakv_checks.NAME` starts one.

- `cluster`: three nodes and a router; `faulty_cluster`: the same, with faults
- `sick`, `power`, `moves`: sick nodes, power failures, and what a move costs
- `defaults`: clients that use only defaults, and whether their history is linearizable
- `soak`: an hour of load and faults on gigabytes of data
- `speed`: this store against Redis and etcd
- `cost`, with `upkeep`: what operations and background work cost
- `rolling`, `samples`: an upgrade from the last release, and the samples of what a release stores
- `baseline`: what a refactoring must leave as it is
- `commands`: the same command lines on the last release and on today's programs
- `ci`: which parts CI runs, and how
"""
