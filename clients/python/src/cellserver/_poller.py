"""Lets a thread sleep until its socket is ready or another thread has work for it."""

import selectors
import socket
import threading
from collections.abc import Callable
from contextlib import ExitStack

from ._process import park_if_forked


class Bell:
    """A socket that any thread can make readable."""

    def __init__(self) -> None:
        self.socket, self._button = socket.socketpair()
        self.socket.setblocking(False)
        self._button.setblocking(False)
        # So that nobody uses a descriptor that was reused. Each end has its own lock, since a
        # signal's handler that has interrupted one side may wait for the other.
        self._socket_lock = threading.RLock()
        self._button_lock = threading.RLock()
        self._closed = False

    def release(self) -> None:
        """Ring it. A lock, on which a caller may wait instead, has the same method."""
        with self._button_lock:
            try:
                if not self._closed:
                    self._button.send(b"!")
            except BlockingIOError:  # it is full of rings
                pass

    def clear(self) -> bool:
        """Report whether it was rung."""
        with self._socket_lock:
            try:
                return not self._closed and bool(self.socket.recv(4096))
            except BlockingIOError:
                return False

    def close(self) -> None:
        with self._socket_lock, self._button_lock:
            self._closed = True
            self._button.close()
            self.socket.close()


class Poller:
    """Any thread may call `wake`. The rest is for the one that sleeps."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        with ExitStack() as stack:
            self._selector = stack.enter_context(selectors.DefaultSelector())
            self._bell = Bell()
            stack.pop_all()
        self._asleep = False
        self._socket: socket.socket | None = None
        self._events = 0

    def start(self) -> None:
        """Call it first. Under gevent, a selector serves the thread that registers with it."""
        self._selector.register(self._bell.socket, selectors.EVENT_READ)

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
        if self._bell.socket in sockets:
            self._bell.clear()
        return self._socket in sockets

    def wake(self) -> None:
        if self._asleep:
            try:
                self._asleep = False
                self._bell.release()
            except BaseException:  # from a signal's handler; no later call would ring again
                self._bell.release()
                raise

    def close(self) -> None:
        self._selector.close()
        self._bell.close()
