"""Lets waiting calls sleep, and keep the time for their queue. Times are monotonic."""

import asyncio
import math
from collections import OrderedDict

from ._call import Call, wake
from ._process import monotonic

LONGEST_SLEEP = 0.25  # seconds, after which a wait looks whether the limiter was closed

_LONGEST_WAIT = 3600.0  # seconds; a lock takes no infinite timeout


class Sleeper(Call):
    """A step that sends nothing. It ends when any thread calls it, or at a given time."""

    def __init__(self) -> None:
        super().__init__(())

    def reset(self) -> None:
        """Do this before looking at the reason to sleep, so that no call is missed."""
        self.done = self.left = False

    def until(self, end: float) -> Sleeper:
        self.max_wait = min(max(end - monotonic(), 0), _LONGEST_WAIT)
        return self

    def flush(self) -> None:
        """There is nothing to send."""

    def call(self) -> None:
        self.tell(None)
        wake([self])

    async def wait_async(self) -> None:
        timer = asyncio.get_running_loop().call_later(self.max_wait, self.call)
        try:
            await super().wait_async()
        finally:
            timer.cancel()


class Alarm:
    """A queue's timer, which needs no thread: one of the queue's calls wakes up to do what is due.

    That is the first call of each event loop, since any loop may be blocked. Threads count as the
    loop None. The queue's owner has the lock.
    """

    def __init__(self) -> None:
        self._at = math.inf
        self._sleepers: dict[object, OrderedDict[Sleeper, None]] = {}

    def add(self, sleeper: Sleeper, loop: object) -> None:
        self._sleepers.setdefault(loop, OrderedDict())[sleeper] = None

    def remove(self, sleeper: Sleeper, loop: object) -> None:
        was_first = sleeper is self._first(loop)
        del self._sleepers[loop][sleeper]
        if not (first := self._first(loop)):
            del self._sleepers[loop]
        elif was_first:
            first.call()

    def set(self, at: float) -> None:
        earlier, self._at = at < self._at, at
        for loop in list(self._sleepers) if earlier else ():
            if first := self._first(loop):
                first.call()

    def due(self, sleeper: Sleeper, loop: object) -> float:
        """Return when this call must wake up for the queue's sake."""
        if sleeper is not self._first(loop):
            return math.inf
        return min(self._at, monotonic() + LONGEST_SLEEP)

    def _first(self, loop: object) -> Sleeper | None:
        return next(iter(self._sleepers[loop]), None)
