"""Puts off remembering the store's answers until a call has to wait anyway."""

import threading
from collections import deque
from collections.abc import Callable
from typing import Any

_MAX_WRITES = 16  # so that no call has much to catch up on


class Backlog:
    """Writes to the tables that an outage reads, and the lock of those tables.

    The tables are too large for the CPU's caches, so a write takes a good part of a call's time.
    Whoever reads them must first `catch_up`.
    """

    def __init__(self) -> None:
        self.lock = threading.RLock()  # the garbage collector may settle at any point
        self._writes: deque[tuple[Callable[..., None], tuple[Any, ...]]] = deque()

    def add(self, write: Callable[..., None], *arguments: Any) -> None:
        """Have a write made later, under the lock and in order. It must not raise."""
        self._writes.append((write, arguments))
        if len(self._writes) >= _MAX_WRITES:
            self.catch_up()

    def catch_up(self) -> None:
        writes = self._writes
        with self.lock:
            while writes:
                write, arguments = writes.popleft()
                write(*arguments)
