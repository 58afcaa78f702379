"""Clients of Redis that increment a counter each. A counter then shows whether a command was executed and not answered."""

import contextlib
import socket
import threading
from collections.abc import Callable
from typing import Self

from katakv_checks.cluster import until

#: How many commands each client sends at a time.
PIPELINES = (1, 20) * 16
KEYS = [f"counter-{client}" for client in range(len(PIPELINES))]


class Counters:
    """The clients run within a `with` block. They connect again when a connection ends, and repeat no command."""

    def __init__(self, connect: Callable[[], socket.socket]) -> None:
        self.connect = connect
        self.answered = [0] * len(KEYS)
        self.errors: list[bytes] = []
        self.refusals: list[OSError] = []
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self.count, args=(client,), daemon=True) for client in range(len(KEYS))]

    def __enter__(self) -> Self:
        for thread in self.threads:
            thread.start()
        until("each client has an answer", lambda: all(self.answered))
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def count(self, client: int) -> None:
        while not self.is_over.wait(0.05):
            try:
                connection = self.connect()
            except OSError as error:
                self.refusals.append(error)
                continue
            with contextlib.suppress(OSError), connection:
                self.converse(client, connection)

    def converse(self, client: int, connection: socket.socket) -> None:
        with connection.makefile("rb") as answers:
            while not self.is_over.is_set():
                connection.sendall(f"INCR {KEYS[client]}\r\n".encode() * PIPELINES[client])
                for _ in range(PIPELINES[client]):
                    answer = answers.readline()
                    if not answer:
                        return
                    if answer.startswith(b":"):
                        self.answered[client] += 1
                    else:
                        self.errors.append(answer)
