"""One command on its way to the store, and the ways of waiting for it.

Whatever waits is written once, as a generator of steps: it yields a Call to wait for that, or a
float to sleep. `run` drives it in a thread, and `run_async` in an event loop. If the caller is
cancelled, the generator is closed, so its `finally` runs.
"""

import asyncio
import math
import threading
import time
from collections.abc import Callable, Generator, Iterable
from contextlib import closing, suppress
from itertools import filterfalse
from operator import methodcaller
from typing import Any, Protocol

from ._errors import NotRun, Unanswered
from ._report import log
from ._resp import Command


class Carrier(Protocol):
    """What a call needs of the node that has queued it."""

    def flush(self) -> None: ...
    def time_taken(self, call: Call) -> float: ...
    def drive(self, call: Call) -> None: ...
    def drive_async(self, call: Call, loop: asyncio.AbstractEventLoop) -> None: ...


class Call:
    """One command. If the peer closes its connection without the notice, it is sent once more.

    `outcome` is what its caller is told: a reply or a StoreError. After a timeout the reply may
    still come, so `result` is apart: it is what became of the command, once that is known.
    """

    keep = False  # send it even if the caller has left
    attended = False  # although it is kept, it stays queued until its caller waits or flushes
    may_probe = True  # it may be the call that tries a store which is failing
    urgent = False  # it passes an open circuit breaker
    incidental = False  # its failure does not count against the store
    repeatable = True  # it may be sent again although the store may have run it
    grace = 0.0  # seconds that the store may take beyond the timeout
    spent = 0.0  # seconds of the timeout that its caller has used already
    send_by = math.inf  # the uptime from which it must not be written
    meanwhile: Callable[[], None] | None = None  # work for its caller, if that writes it itself

    done = False  # it has an outcome
    ended = False  # it has a result
    left = False  # nobody waits for it any more
    written = False  # to a connection, unless the closing notice has undone that
    outcome: Any = None
    result: Any = None

    # These belong to the transport.
    asking: Call | None = None  # the ASKING that goes before it
    requeued = False  # the peer has closed a connection under it, without the closing notice
    in_doubt = False  # the store may have run it on that connection
    notices = 0  # how many connections under it have ended with the closing notice
    redirects = 0
    redirected_at = 0.0
    deadline = 0.0  # on its node's clock
    max_wait = 0.0  # the seconds after which a thread stops waiting, whatever its node does
    node: Carrier | None = None
    waiter: Any = None  # a lock or a bell to release, or a future to complete

    _callbacks: list[Callable[[], None]] | None = None  # at most one; whoever pops it runs it

    def __init__(self, words: Command, key: bytes = b"") -> None:
        self.words = words
        self.key = key  # whose hash slot it goes to

    def finish(self, result: Any) -> None:
        if self.in_doubt and isinstance(result, NotRun):
            result = Unanswered(str(result))
        self.result = result
        self.ended = True
        if not self.done:
            self.outcome = result
            self.done = True

    def tell(self, outcome: Any) -> None:
        if not self.done:
            self.outcome = outcome
            self.done = True

    def flush(self) -> None:
        """Have the node's thread send what is queued, and read the replies."""
        if self.node:
            self.node.flush()

    def then(self, callback: Callable[[], None]) -> None:
        """Run it once the submitted call is done: now, or in the node's thread without blocking."""
        self._callbacks = [callback]
        if self.done:
            self._run_callback()

    def _run_callback(self) -> None:
        try:
            callback = (self._callbacks or []).pop()
        except IndexError:
            return
        try:
            callback()
        except Exception:  # the node's thread must go on
            log.exception("the reply to a waiting call could not be used")

    def wait(self) -> None:
        try:
            if self.node and not self.done:
                self.node.drive(self)
            if not self.done:
                self._wait_for_node()
            self.left = True
        except BaseException:
            self.left = True
            self.flush()
            raise

    def _wait_for_node(self) -> None:
        lock = threading.Lock()
        lock.acquire()
        self.waiter = lock
        if not self.done:
            self.flush()
            # The node's thread ends the wait, unless it cannot run: at the interpreter's end,
            # or if the garbage collector has made this call in that very thread.
            if not lock.acquire(timeout=self.max_wait):
                self.tell(Unanswered("store: no reply within the timeout"))

    async def wait_async(self) -> None:
        try:
            loop = asyncio.get_running_loop()
            self.waiter = future = loop.create_future()
            if not self.done:
                if self.node:
                    self.node.drive_async(self, loop)
                await future
            self.left = True
        except BaseException:
            self.left = True
            self.flush()
            raise


_is_done, _complete = methodcaller("done"), methodcaller("set_result", None)


def wake(calls: Iterable[Call]) -> None:
    """Wake the callers of the calls that are done, and each event loop only once."""
    futures: dict[asyncio.AbstractEventLoop, list[asyncio.Future[None]]] = {}
    for call in calls:
        if call._callbacks and call.done:
            call._run_callback()
        waiter = call.waiter
        if not call.done or call.left or waiter is None:
            continue
        if isinstance(waiter, asyncio.Future):
            futures.setdefault(waiter.get_loop(), []).append(waiter)
        else:
            try:
                waiter.release()
            except RuntimeError:  # a call can be woken twice
                continue
    for loop, waiting in futures.items():
        with suppress(RuntimeError):  # the loop was closed
            # The loop runs no bytecode for this, so a signal handler that raises loses no wake-up.
            loop.call_soon_threadsafe(list, map(_complete, filterfalse(_is_done, waiting)))


def wake_in_loop(calls: Iterable[Call], loop: asyncio.AbstractEventLoop) -> list[Call]:
    """Wake the tasks of the running loop whose calls are done, and return the other calls."""
    others = []
    for call in calls:
        future = call.waiter
        is_own = isinstance(future, asyncio.Future) and future.get_loop() is loop
        if is_own and call.done and not future.done():
            future.set_result(None)
        else:
            others.append(call)
    return others


type Steps[Result] = Generator[Call | float, None, Result]


def run[Result](steps: Steps[Result]) -> Result:
    try:
        while True:
            step = next(steps)
            if isinstance(step, Call):
                step.wait()
            else:
                time.sleep(step)
    except StopIteration as end:
        result: Result = end.value
        return result
    finally:
        steps.close()


async def run_async[Result](steps: Steps[Result]) -> Result:
    try:
        while True:
            step = next(steps)
            if isinstance(step, Call):
                await step.wait_async()
            else:
                await asyncio.sleep(step)
    except StopIteration as end:
        result: Result = end.value
        return result
    finally:
        steps.close()


def run_without_waiting(steps: Steps[Any]) -> None:
    """Take the steps up to the first that would wait, and then leave as if cancelled."""
    with closing(steps):
        for step in steps:
            if not (isinstance(step, Call) and step.done):
                return
