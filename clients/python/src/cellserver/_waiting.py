"""Lets calls wait for tokens. Equal calls stand in a line, and only its first asks the store."""

import asyncio
import random
import time
from collections.abc import Hashable, Sequence
from dataclasses import replace
from itertools import islice

from ._call import Call, Steps, wake
from ._decision import Decision, Refused
from ._engine import Engine
from ._errors import StoreError
from ._request import check
from ._triples import Triple

_LONGEST_SLEEP = 0.25  # seconds, after which a wait looks whether the limiter was closed
_LONGEST_TURN = 3600.0  # seconds; a lock takes no infinite timeout
_MAX_JITTER = 0.05  # seconds, which keep processes that wait for the same token apart


class _Turn(Call):
    """The wait of a caller in a line. It ends when that is called, or at its deadline."""

    def __init__(self, deadline: float) -> None:
        super().__init__(())
        self.deadline = deadline
        self.renew()

    def renew(self) -> None:
        self.done = self.left = False
        self.max_wait = min(max(self.deadline - time.monotonic(), 0), _LONGEST_TURN)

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


def wait(
    engine: Engine, triples: Sequence[Triple], timeout: float, loop: object
) -> Steps[Decision]:
    """Each event loop has lines of its own, so one that is blocked holds up nobody else."""
    turn = _Turn(time.monotonic() + timeout)
    which = loop, *(triple.words(triple.cost) for triple in triples)
    line: dict[_Turn, None] = {}
    following = 1
    try:
        while not (decision := (yield from check(engine, triples))).allowed:
            pause = decision.retry_after if decision.status_code == 429 else None
            if pause is None or time.monotonic() + pause > turn.deadline:
                raise Refused(engine.reporter.decided(decision))
            with engine.lines_lock:
                line = engine.lines.setdefault(which, line)
                line[turn] = None
                turn.renew()
                first = next(iter(line)) is turn
            if first:
                yield from _sleep(engine, line, turn.deadline, pause)
            else:
                yield turn
            if engine.closed:
                decision = replace(decision, error=StoreError("the limiter was closed"))
                raise Refused(engine.reporter.decided(decision))
        following = _room(decision)
        return engine.reporter.decided(decision)
    finally:
        _leave(engine, which, line, turn, following)


def _sleep(engine: Engine, line: dict[_Turn, None], deadline: float, pause: float) -> Steps[None]:
    end = time.monotonic() + pause
    if pause > _LONGEST_SLEEP:  # those who cannot wait for so long are to learn that now
        with engine.lines_lock:
            hopeless = [turn for turn in list(line) if turn.deadline < end]
        for turn in hopeless:
            turn.call()
    end = min(end + random.random() * min(pause / 10, _MAX_JITTER), deadline)
    while not engine.closed and (left := end - time.monotonic()) > 0:
        yield min(left, _LONGEST_SLEEP)


def _leave(
    engine: Engine, which: Hashable, line: dict[_Turn, None], turn: _Turn, following: int
) -> None:
    """Leave the line. Its first calls so many of those who follow."""
    with engine.lines_lock:
        first = next(iter(line), None) is turn
        line.pop(turn, None)
        if not line and engine.lines.get(which) is line:
            del engine.lines[which]
        for other in list(islice(line, following if first else 0)):
            other.call()


def _room(decision: Decision) -> int:
    """Return how many more such calls could pass now, and at least 1."""
    counts = [each.remaining // each.cost for each in decision.limits if each.counted and each.cost]
    return max(min(counts, default=1), 1)
