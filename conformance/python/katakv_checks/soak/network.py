"""Network cuts between nodes, without privileges.

Nodes tell each other their addresses, so they would find a way around a link that only one of them is given. Instead,
all connections to a node pass one link, which reads from a connection's hello who has opened it.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager

from katakv_checks.faulty_cluster import Link

#: The frame `Hello::Peer { cluster, from, to }`, for a cluster id of one byte. See specs/formats.md.
PEER_HELLO = re.compile(rb"\x05\0\0\0\x0c\0.(.)(.)", re.DOTALL)
#: Each is the id of a sender, and that of a receiver.
Pairs = set[tuple[int, int]]


class Cuts:
    def __init__(self) -> None:
        self.pairs = Pairs()
        #: The pairs whose bytes the last cut has really held back.
        self.blocked = Pairs()

    @contextmanager
    def of(self, pairs: Pairs) -> Iterator[None]:
        self.blocked, self.pairs = Pairs(), pairs
        try:
            yield
        finally:
            self.pairs = Pairs()


class PeerLink(Link):
    def __init__(self, host: str, port: int, own_port: int, cuts: Cuts) -> None:
        self.cuts = cuts
        super().__init__(host, port, own_port)

    def blocks(self, opening: bytearray) -> bool:
        hello = PEER_HELLO.search(bytes(opening))
        if hello and (pair := (ord(hello[1]), ord(hello[2]))) in self.cuts.pairs:
            self.cuts.blocked.add(pair)
            return True
        return False
