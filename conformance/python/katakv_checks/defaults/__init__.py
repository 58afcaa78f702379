"""By default, a client gets the right answer or an error: `conformance/redis/programs -k defaults`.

- `history`: what clients have seen; `checker`: whether that is right
- `client`: the commands, without options; `load`: who sends which
- `situations`: what is done to the cluster meanwhile; `disk`: what a full disk needs
"""
