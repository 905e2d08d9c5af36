"""Books turns in the store's buckets, when their TurnQueue says so.

All threads and event loops of a process share a bucket's queue. Whichever of them runs sends the
next booking, and the node's thread takes the reply. So a booking outlives a cancelled call.
"""

import math
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Protocol
from weakref import WeakValueDictionary

from ._call import Call, Steps
from ._commands import lacks_command
from ._errors import StoreError
from ._local import Local
from ._process import monotonic
from ._replies import remember_rule
from ._resp import Words
from ._store import Store
from ._table import Table
from ._triples import RuleTriple
from ._turn_queue import ENDED, Booking, TurnQueue, TurnWaiter

_NO_DEADLINE = 10**9  # seconds
_MAX_KEPT = 4096  # queues that stay without a call, for their spare turns


class Host(Protocol):
    """What booking needs of the engine."""

    store: Store | None
    local: Local
    closed: bool

    def grace(self, deadline: float) -> float: ...
    def note_lack(self, command: object, error: StoreError) -> None: ...


class Turns:
    """A process's buckets. Each lasts while a call or a booking has it, or while it is kept."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._buckets: WeakValueDictionary[Words, _Bucket] = WeakValueDictionary()
        self._kept: Table[Words, _Bucket] = Table(_MAX_KEPT)

    def wait(
        self,
        host: Host,
        triple: RuleTriple,
        waiter: TurnWaiter,
        pause: float | None,
        expect: Callable[[float], None],
    ) -> Steps[None]:
        """Wait until the state of a call that was refused for `pause` seconds is one of ENDED.

        `expect` is told how many seconds that is likely to take.
        """
        name = triple.words(0)
        with self._lock:
            if not (bucket := self._buckets.get(name)):
                bucket = self._buckets[name] = _Bucket(host, triple)
        served = False
        try:
            yield from bucket.wait(waiter, pause, expect)
            served = waiter.state == "served"
        finally:
            if not served:
                with self._lock:
                    self._kept.put(name, bucket)


class _Bucket:
    """No method of the store is called under its lock."""

    def __init__(self, host: Host, triple: RuleTriple) -> None:
        self._host = host
        self._triple = triple
        self._lock = threading.RLock()
        self._queue = TurnQueue(triple.rule)

    def wait(
        self, waiter: TurnWaiter, pause: float | None, expect: Callable[[float], None]
    ) -> Steps[None]:
        with self._lock:
            self._queue.add(waiter, pause, monotonic())
        try:
            while until := self._next_sleep(waiter):
                expect(waiter.expected - monotonic())
                yield waiter.until(until)
        except BaseException:
            with self._lock:
                self._queue.cancel(waiter, monotonic())
            raise
        finally:
            self._advance()

    def _next_sleep(self, waiter: TurnWaiter) -> float | None:
        """Do what is due. Return until when the call sleeps, or None if it has ended."""
        now = monotonic()  # first, so that a turn at the deadline is served
        self._advance()
        with self._lock:
            if waiter.state in ENDED:
                return None
            # A booking has a timeout of its own, and may yet serve the call.
            deadline = math.inf if waiter.state == "booking" else waiter.deadline
            if self._host.closed or now >= deadline:
                self._queue.cancel(waiter, now)
                return None
            waiter.reset()
            return min(deadline, self._queue.alarm.due(waiter, waiter.loop))

    def _advance(self) -> None:
        while not self._host.closed:
            with self._lock:
                booking = self._queue.advance(monotonic())
            if not booking:
                return
            try:
                self._send(booking)
            finally:
                self._queue.sending = False

    def _send(self, booking: Booking) -> None:
        assert self._host.store
        key, rule, waiter = self._triple.caller, self._triple.rule, booking.waiter
        longest_ms = int(min(booking.max_wait, _NO_DEADLINE) * 1000)
        call = Call(("CL.PSCHEDULE", key, *rule.arguments(1), waiter.cost, longest_ms), key)
        call.grace = self._host.grace(waiter.deadline)
        call.keep = True
        waiter.command = call
        self._host.store.submit(call)
        call.then(partial(self._answered, booking, call, longest_ms))

    def _answered(self, booking: Booking, call: Call, longest_ms: int) -> None:
        if lacks_command(call.outcome):
            self._host.note_lack("CL.PSCHEDULE", call.outcome)
        match call.outcome:
            case [0, int(wait_ms)]:
                self._remember(wait_ms)
                with self._lock:
                    self._queue.granted(booking, wait_ms / 1000, monotonic())
            case [_, int(wait_ms)] if wait_ms > longest_ms:
                with self._lock:
                    self._queue.too_far(booking, monotonic() + wait_ms / 1000)
            case _:
                with self._lock:
                    self._queue.failed(booking)
        self._advance()

    def _remember(self, wait_ms: int) -> None:
        """Let an outage go on from a bucket that is empty until the turn."""
        triple, rule = self._triple, self._triple.rule
        full_after_ms = wait_ms + round(rule.burst * rule.period_ms / rule.count)
        debt = 1, rule.burst, 0, wait_ms, full_after_ms
        remember_rule(triple, debt, True, self._host.local, time.time())
