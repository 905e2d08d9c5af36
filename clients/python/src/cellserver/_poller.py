"""Lets a thread sleep until its socket is ready or another thread has work for it."""

import selectors
import socket
import threading
from collections.abc import Callable
from contextlib import ExitStack, suppress

from ._process import park_if_forked


class Poller:
    """Any thread may call `wake`. The rest is for the one that sleeps."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        with ExitStack() as stack:
            self._selector = stack.enter_context(selectors.DefaultSelector())
            self._alarm, self._button = map(stack.enter_context, socket.socketpair())
            self._alarm.setblocking(False)
            self._button.setblocking(False)
            self._resources = stack.pop_all()
        self._lock = threading.RLock()  # so that nobody writes to a descriptor that was reused
        self._asleep = False
        self._socket: socket.socket | None = None
        self._events = 0

    def start(self) -> None:
        """Call it first. Under gevent, a selector serves the thread that registers with it."""
        self._selector.register(self._alarm, selectors.EVENT_READ)

    def watch(self, watched: socket.socket | None, *, writing: bool = False) -> None:
        """Set the socket to wait for. Call it with None before closing that."""
        events = selectors.EVENT_READ | (selectors.EVENT_WRITE if writing else 0)
        if watched is self._socket and events == self._events:
            return
        if self._socket:
            self._selector.unregister(self._socket)
            self._socket = None
        if watched:
            self._selector.register(watched, events)
        self._socket = watched
        self._events = events

    def sleep(self, seconds: float | None, has_work: Callable[[], bool]) -> bool:
        """Wait unless there is work, and report whether the socket is ready."""
        self._asleep = True  # before the look, or work that arrives in between would wake nobody
        ready = self._selector.select(0 if has_work() else seconds)
        park_if_forked(self._pid)  # a child must not take the byte that wakes its parent
        self._asleep = False
        sockets = [key.fileobj for key, _ in ready]
        if self._alarm in sockets:
            with suppress(BlockingIOError):
                self._alarm.recv(4096)
        return self._socket in sockets

    def wake(self) -> None:
        if self._asleep:
            self._asleep = False
            with self._lock, suppress(OSError):
                self._button.send(b"!")

    def close(self) -> None:
        with self._lock:
            self._resources.close()
