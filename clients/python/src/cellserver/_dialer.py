"""Connects in a thread of its own, since DNS and a handshake can block beyond any deadline."""

import threading
from collections.abc import Callable

from ._connect import Connection
from ._process import start_thread


class Dialer:
    """One attempt at a time, for one owner.

    The thread stays for later attempts. Python would start none at exit, and under gevent each
    that ends leaves descriptors behind.
    """

    def __init__(self, connect: Callable[[], Connection], on_result: Callable[[], None]) -> None:
        self._connect = connect
        self._on_result = on_result
        self._requests = threading.Semaphore(0)
        self._thread: threading.Thread | None = None
        self._closed = False
        self.busy = False  # from `start` until the result is taken
        self.result: Connection | Exception | None = None

    def start(self) -> None:
        self.busy = True
        try:
            if not self._thread:
                self._thread = start_thread(self._run)
            self._requests.release()
        except RuntimeError as error:
            self.result = error

    def take(self) -> Connection | Exception | None:
        """Return the result of the attempt, once it has one."""
        result = self.result
        if result:
            self.result = None
            self.busy = False
        return result

    def close(self) -> None:
        self._closed = True
        self._requests.release()

    def _run(self) -> None:
        while self._requests.acquire() and not self._closed:
            try:
                self.result = self._connect()
            except Exception as error:
                self.result = error
            self._on_result()
        if isinstance(self.result, Connection):
            self.result.close()
