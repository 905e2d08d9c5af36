"""Sends commands to one master: in batches, at most once, and within each caller's deadline.

A thread owns the connection, so that threads and event loops all share its pipelines, and no caller
is ever held up in DNS, a handshake or a socket. A caller only waits for its Call, and may leave.

A process that is short of CPU must not give up on a store that answers at once. So the thread waits
for replies in short slices, and adds up those that passed with nothing to read. A call that is past
its deadline goes on waiting unless that silence accounts for most of the time.
"""

import asyncio
import logging
import math
import queue
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from redis import exceptions

from ._connect import Address, StoreError, store_error

log = logging.getLogger("cellserver")

_MAX_PENDING = 10_000  # calls in one master's queue
_MAX_BATCH = 256  # commands, so that a write fits the socket's buffer
_DEAD_AFTER = 5.0  # seconds of silence, past the timeout, after which a connection is replaced

_STORE_SHARE = 0.8  # of the timeout: the silence that puts the blame on the store
_RECHECK = 0.005  # seconds after which an overdue call looks again
_MAX_RECHECKS = 200  # a count, since one long pause of the process must not use up the extension

# The breaker opens after so many failures in a row, which span so many seconds. A count alone would
# let one short pause open it, by failing all calls in flight.
_TRIP_FAILURES, _TRIP_SPAN = 3, 0.1
_PROBE_INTERVAL = 0.25  # seconds between the calls that pass an open breaker

_PROMPT_REDIRECTS = 2  # MOVED and then ASK; more mean that the cluster is in flux
_REDIRECT_PAUSE = 0.001

# Older versions of redis-py know these only in their cluster client.
_CLUSTER_ERRORS: dict[str, type[Exception]] = {
    "MOVED": exceptions.MovedError,
    "ASK": exceptions.AskError,
    "TRYAGAIN": exceptions.TryAgainError,
    "CLUSTERDOWN": exceptions.ClusterDownError,
    "MASTERDOWN": exceptions.MasterDownError,
}


class Call:
    """One command. Its outcome is a reply or a StoreError."""

    def __init__(self, command: tuple[Any, ...], timeout: float, *, keep: bool) -> None:
        self.command, self.timeout = command, timeout
        self.keep = keep  # send it even if the caller has left
        self.deadline = time.monotonic() + timeout
        self.outcome: Any = None
        self.done = self.left = self.asking = False
        self.redirects = self._rechecks = 0
        self.node: Node | None = None
        self.silence_before = 0.0  # the node's, when the call was queued
        self.waiter: Any = None  # a lock to release or a future to complete

    def wait(self, submit: Callable[["Call"], None]) -> Any:
        self.waiter = threading.Lock()
        self.waiter.acquire()
        try:
            submit(self)
            while seconds := self._patience():
                self.waiter.acquire(timeout=seconds)
        finally:
            self.left = True
        return self.outcome

    async def wait_async(self, submit: Callable[["Call"], None]) -> Any:
        loop = asyncio.get_running_loop()
        self.waiter = loop.create_future()
        self._timer = loop.call_later(self.timeout, self._look, loop)
        try:
            submit(self)
            if not self.done:
                await self.waiter
        finally:
            self.left = True
            self._timer.cancel()
        return self.outcome

    def _look(self, loop: asyncio.AbstractEventLoop) -> None:
        if seconds := self._patience():
            self._timer = loop.call_later(seconds, self._look, loop)
        else:
            _complete([self.waiter])

    def _patience(self) -> float:
        """Return the seconds to wait before looking again, or 0 once there is an outcome."""
        node = self.node
        if self.done or node is None:
            return 0
        if (seconds := self.deadline - time.monotonic()) > 0:
            return seconds
        self._rechecks += 1
        if self._rechecks <= _MAX_RECHECKS and node.delay_of(self) < _STORE_SHARE * self.timeout:
            return _RECHECK
        self.left = True
        self.finish(node.failed("no reply within the timeout"))
        return 0

    def finish(self, outcome: Any) -> None:
        if not self.done:
            self.outcome, self.done = outcome, True


def _wake(calls: list[Call]) -> None:
    """Wake the callers of the calls that are done, and each event loop only once."""
    futures: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
    for call in calls:
        if not call.done or call.left:
            continue
        if isinstance(call.waiter, asyncio.Future):
            futures.setdefault(call.waiter.get_loop(), []).append(call.waiter)
        else:
            with suppress(RuntimeError):  # a redirected call can be woken by two nodes
                call.waiter.release()
    for loop, waiting in futures.items():
        with suppress(RuntimeError):  # the loop was closed
            loop.call_soon_threadsafe(_complete, waiting)


def _complete(futures: list[asyncio.Future[None]]) -> None:
    for future in futures:
        if not future.done():
            future.set_result(None)


class Node:
    """One master's queue, connection and circuit breaker."""

    def __init__(
        self,
        address: Address | None,
        timeout: float,
        connect: Callable[["Node"], Any],
        redirect: Callable[["Node", Call, Exception], None],
        on_failure: Callable[[], None],
    ) -> None:
        self.address = address  # None until the store is discovered
        self._connect, self._redirect, self._on_failure = connect, redirect, on_failure
        self._slice = min(max(timeout / 10, 0.001), 0.01)
        self._dead_after = timeout + _DEAD_AFTER
        self._queue: queue.SimpleQueue[Call | None] = queue.SimpleQueue()
        self._connection: Any = None
        self._connecting: tuple[float, float] | None = None  # since this time and CPU time
        self._silence = 0.0  # seconds

        # The breaker has no lock: a race costs at most a further probe.
        self._failures, self._first_failure, self._next_probe = 0, 0.0, 0.0
        self._open: StoreError | None = None

        self.thread = threading.Thread(target=self._run, name="cellserver", daemon=True)
        self.thread.start()

    def submit(self, call: Call) -> None:
        """Queue the call, or finish it at once."""
        if cause := self._open:
            if time.monotonic() < self._next_probe:
                return call.finish(cause)
            self._next_probe = time.monotonic() + _PROBE_INTERVAL
        if self._queue.qsize() >= _MAX_PENDING:
            return call.finish(store_error(self.address, "too many calls are waiting"))
        call.silence_before, call.node = self._silence, self
        self._queue.put(call)

    def close(self) -> None:
        """End the thread once it has sent what is queued."""
        self._queue.put(None)

    def delay_of(self, call: Call) -> float:
        """Return the seconds for which the store, and not this process, has held up the call."""
        if call.redirects > _PROMPT_REDIRECTS:
            return math.inf
        delay = self._silence - call.silence_before
        if since := self._connecting:  # it has no slices, so the process's idle time counts
            delay += max(0, (time.monotonic() - since[0]) - (time.process_time() - since[1]))
        return delay

    def failed(self, cause: object) -> StoreError:
        """Tell the breaker of a failure, and return it as an error."""
        error = cause if isinstance(cause, StoreError) else store_error(self.address, cause)
        now = time.monotonic()
        if not self._failures:
            self._first_failure = now
        self._failures += 1
        if self._failures >= _TRIP_FAILURES and now - self._first_failure >= _TRIP_SPAN:
            self._next_probe, self._open = now + _PROBE_INTERVAL, error
        self._on_failure()
        return error

    def _run(self) -> None:
        while first := self._queue.get():
            calls = [first]
            try:
                self._ensure_connection()
                self._exchange(self._take(calls))
            except Exception as cause:  # what was written may have been charged, so is not resent
                error = self.failed(cause)
                for call in calls if self._connection else self._take(calls):
                    call.finish(error)
                self._disconnect()
            _wake(calls)
        self._disconnect()

    def _take(self, calls: list[Call]) -> list[Call]:
        """Fill up a batch from the queue, and return those of its calls that are still wanted."""
        while len(calls) < _MAX_BATCH and not self._queue.empty():
            if not (call := self._queue.get()):
                self._queue.put(None)  # it is the last item
                break
            calls.append(call)
        return [call for call in calls if call.keep or not call.left]

    def _ensure_connection(self) -> None:
        """Replace a connection that was closed while idle, before a write is lost in it."""
        with suppress(exceptions.RedisError, OSError):
            if self._connection and not self._connection.can_read(0):
                return
        self._disconnect()
        self._connecting = time.monotonic(), time.process_time()
        try:
            self._connection = self._connect(self)
        finally:
            self._connecting = None

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.disconnect()
            self._connection = None

    def _exchange(self, calls: list[Call]) -> None:
        commands: list[tuple[Any, ...]] = []
        for call in calls:
            commands += [("ASKING",), call.command] if call.asking else [call.command]
        self._connection.send_packed_command(self._connection.pack_commands(commands))
        redirected, demoted = [], None
        for call in calls:
            asked = self._read() if call.asking else None
            reply = self._read()
            if isinstance(reply, Exception) and isinstance(asked, Exception):
                reply = asked
            if isinstance(reply, exceptions.ReadOnlyError | exceptions.ClusterDownError):
                demoted = self.failed(reply)
                call.finish(demoted)
                continue
            if not call.left:  # an error too is a prompt answer, which may concern this call alone
                self._answered()
            if isinstance(reply, exceptions.AskError | exceptions.TryAgainError):
                redirected.append((call, reply))
            elif isinstance(reply, Exception):
                call.finish(store_error(self.address, reply))
            else:
                call.finish(reply)
        if demoted:  # the same name may lead to the new master
            self._disconnect()
        if any(call.redirects >= _PROMPT_REDIRECTS for call, _ in redirected):
            time.sleep(_REDIRECT_PAUSE)
        for call, reply in redirected:
            call.redirects += 1
            if not call.left or time.monotonic() < call.deadline + _DEAD_AFTER:
                self._redirect(self, call, reply)

    def _read(self) -> Any:
        give_up = self._silence + self._dead_after
        while not self._connection.can_read(self._slice):
            self._silence += self._slice
            if self._silence > give_up:
                raise store_error(self.address, "no reply within the timeout")
        try:
            return self._connection.read_response()
        except exceptions.ResponseError as error:
            code, _, rest = str(error).partition(" ")
            return _CLUSTER_ERRORS[code](rest) if code in _CLUSTER_ERRORS else error

    def _answered(self) -> None:
        if self._open:
            log.info("%s", store_error(self.address, "it answers again"))
        self._failures, self._open = 0, None
