"""How a thread or an event loop waits for the replies to the calls that it has written itself.

Either waits for about one tick, and only while all goes well. It then leaves its calls to the
node's thread, which alone keeps the timeouts, reconnects and follows redirections.
"""

import os
import select
import socket
import weakref
from asyncio import AbstractEventLoop
from collections import deque
from collections.abc import Callable
from contextvars import Context

from ._call import Call
from ._loan import Loan
from ._poller import Bell


class ThreadWatch:
    """For one blocking call at a time. If another thread reads the reply, it rings the bell."""

    def __init__(self, bell: Bell, tick: float, pid: int) -> None:
        self.call: Call | None = None  # the watch is taken until that call's caller has left
        self.descriptor = -1  # of the connection's socket
        self._bell = bell
        self._bell_descriptor = bell.socket.fileno()
        self._tick_ms = tick * 1000
        self._pid = pid

    def wait(self, call: Call) -> bool:
        """Report whether the socket has become readable, and nothing else has happened."""
        # Unlike select(), it takes descriptors above 1023. Under gevent, it serves only one thread.
        poll = select.poll()
        poll.register(self.descriptor, select.POLLIN)
        poll.register(self._bell_descriptor, select.POLLIN)
        call.waiter = self._bell
        while not call.done:
            ready = poll.poll(self._tick_ms)
            if ready == [(self.descriptor, select.POLLIN)]:
                call.waiter = None
                return True
            # A ring may be left over from an earlier call. A forked child must not take it.
            if os.getpid() != self._pid or not self._bell.clear():
                break
        return False


class LoopWatch:
    """For the calls of one event loop, in that loop's thread. Only the loop's callbacks hold it.

    The socket stays registered between calls, since registering costs as much as a short call.
    Another thread may close the socket, but cannot unregister it, and its number would be reused.
    So the loop gets a duplicate, which a close leaves readable.
    """

    def __init__(
        self,
        loop: AbstractEventLoop,
        loan: Loan,
        write: Callable[[LoopWatch], bool],
        read: Callable[[AbstractEventLoop], bool],
        tick: float,
    ) -> None:
        self.loop = loop
        self.socket: socket.socket | None = None  # whose duplicate is registered
        self._loan = loan
        self._write = write
        self._read = read
        self._tick = tick
        self._calls: deque[Call] = deque()  # the oldest first; done ones go when they are first
        self._write_is_due = False
        self._timed: Call | None = None  # that the timer will look at

    def add(self, call: Call) -> None:
        """Write a lone call at once. The others of one turn of the loop share a write."""
        alone = not self._first()
        self._calls.append(call)
        if alone and self._loan.step(self._write, self):
            if not self._timed:
                self._set_timer()
            if call.meanwhile:
                call.meanwhile()
        elif not self._write_is_due:
            self._write_is_due = True
            self.loop.call_soon(self._write_queued)

    def watch(self, watched: socket.socket) -> None:
        """Raise NotImplementedError if the loop cannot watch sockets, as a proactor cannot."""
        self._unwatch()
        self._descriptor = os.dup(watched.fileno())
        self._close = weakref.finalize(self, os.close, self._descriptor)
        self._close.atexit = False
        self.socket = watched
        try:
            # The loop would keep the context of this request for all later callbacks.
            Context().run(self.loop.add_reader, self._descriptor, self._read_replies)
        except NotImplementedError, OSError:
            self.socket = None
            self._close()
            raise

    def forget_callbacks(self) -> None:
        """Expect none that is pending, since a signal's handler may have ended it at its start.

        This is for the node's thread, which has all calls while it holds the connection.
        """
        self._write_is_due = False
        self._timed = None

    def _unwatch(self) -> None:
        if self.socket:
            self.loop.remove_reader(self._descriptor)
            self.socket = None
            self._close()

    def _first(self) -> Call | None:
        """Return the oldest call that is not done."""
        calls = self._calls
        while calls:
            if not calls[0].done:
                return calls[0]
            calls.popleft()
        return None

    def _write_queued(self) -> None:
        self._write_is_due = False
        if self._first() and self._loan.step(self._write, self):
            self._set_timer()
        else:
            self._hand_over()

    def _read_replies(self) -> None:
        if not (self._first() and self._loan.step(self._read, self.loop)):
            self._hand_over()

    def _set_timer(self) -> None:
        """One timer serves all calls, since a timer for each would cost more than its write."""
        if not self._timed and (first := self._first()):
            self._timed = first
            self.loop.call_later(self._tick, self._check, first, context=Context())

    def _check(self, call: Call) -> None:
        if call is not self._timed:
            return
        self._timed = None
        if call.done:
            self._set_timer()
        else:
            self._hand_over()

    def _hand_over(self) -> None:
        """Leave the calls to the node's thread, and stop waking up for replies that others read."""
        if self._first():
            self._loan.recall()
        self._calls.clear()
        self._unwatch()
