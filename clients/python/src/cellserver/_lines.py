"""Has one process serve its waiting calls in the order of their arrival.

A limit has a line while calls that it has refused are waiting. A new call with that limit joins the
line without asking the store, so cheap calls cannot starve an expensive one. A call stands in one
line at a time, and so holds up only those that need the limit which it is waiting for.
"""

import itertools
import threading
from bisect import insort
from collections.abc import Hashable, Mapping
from dataclasses import dataclass, field

from ._alarm import Sleeper
from ._decision import Decision, Status
from ._process import monotonic

_NOTICE = 0.25  # a pause of more seconds is told to those who cannot wait for so long


@dataclass(eq=False, slots=True)
class Line:
    name: Hashable
    refusal: Status  # the latest
    retry_at: float = 0.0
    queue: list[Waiter] = field(default_factory=list)  # by arrival
    called: int = 0  # those that have left the queue to ask the store


class Waiter(Sleeper):
    """One call. Waiting for it ends when it is called, or at its deadline. Times are monotonic."""

    def __init__(self, arrival: int, deadline: float) -> None:
        super().__init__()
        self.arrival = arrival
        self.deadline = deadline
        self.line: Line | None = None
        self.cost = 0  # in that line's limit
        self.queued = False
        self.books_for: Decision | None = None  # a bucket's refusal, while it may take a turn

    def must_wait(self) -> bool:
        """Report whether others are ahead, who may pass in time. It can then be waited for."""
        now = monotonic()
        self.reset()
        self.until(self.deadline)
        line = self.line
        return bool(self.queued and line and max(line.retry_at, now) < self.deadline)


class Lines:
    def __init__(self) -> None:
        self._lock = threading.RLock()  # the garbage collector may end a wait at any point
        self._arrivals = itertools.count()
        self._lines: dict[Hashable, Line] = {}
        self._booked: dict[Hashable, int] = {}  # calls that hold a turn, by all their limits

    def __len__(self) -> int:
        return len(self._lines) + len(self._booked)

    def arrive(self, costs: Mapping[Hashable, int], deadline: float) -> Waiter:
        """Return a call that must leave in the end. It joins a line that one of its limits has."""
        with self._lock:
            waiter = Waiter(next(self._arrivals), deadline)
            for name, cost in costs.items():
                if line := self._lines.get(name):
                    _join(waiter, line, cost)
                    break
        return waiter

    def refused(self, waiter: Waiter, name: Hashable, cost: int, by: Status, until: float) -> None:
        """Put it into the line of the limit that has refused it, ahead of later arrivals."""
        with self._lock:
            if (former := _detach(waiter)) and former.name != name:
                self._advance(former, 0)
            line = self._lines.setdefault(name, Line(name, by))
            _join(waiter, line, cost)
            if not line.called:
                line.refusal, line.retry_at = by, until
                for other in list(line.queue) if until > monotonic() + _NOTICE else ():
                    if other.deadline <= until:
                        other.call()
            self._advance(line, 0)

    def leave(self, waiter: Waiter, tokens: int = 0) -> None:
        """Take it out of its line, whose limit has so many tokens left."""
        with self._lock:
            if line := _detach(waiter):
                self._advance(line, tokens)

    def _advance(self, line: Line, tokens: int) -> None:
        """Once none is asking, call the first, and with it all for whom the tokens suffice."""
        if line.called:
            return
        while line.queue and (not line.called or line.queue[0].cost <= tokens):
            waiter = line.queue.pop(0)
            tokens -= waiter.cost
            line.called += 1
            waiter.queued = False
            waiter.call()
        if not line.called:
            self._lines.pop(line.name, None)

    def book(self, waiter: Waiter, name: Hashable, refusal: Decision, room: float) -> bool:
        """Count a call that takes a turn in a bucket, if its other limits have room for it."""
        with self._lock:
            if waiter.books_for is not None:  # it has replaced a call while it was asking
                return True
            booked = self._booked.get(name, 0)
            if booked >= max(room, 1):
                return False
            self._booked[name] = booked + 1
            waiter.books_for = refusal
        return True

    def unbook(self, waiter: Waiter, name: Hashable, *, cancelled: bool) -> None:
        """Stop counting it. The next in line replaces a cancelled call, so its turn is used."""
        with self._lock:
            refusal, waiter.books_for = waiter.books_for, None
            if refusal is None:
                return
            if cancelled and (line := self._lines.get(name)) and line.queue:
                successor = line.queue[0]
                successor.books_for = refusal
                _detach(successor)
                successor.call()
            elif booked := self._booked.pop(name) - 1:
                self._booked[name] = booked


def _join(waiter: Waiter, line: Line, cost: int) -> None:
    insort(line.queue, waiter, key=lambda each: each.arrival)
    waiter.line, waiter.cost, waiter.queued = line, cost, True


def _detach(waiter: Waiter) -> Line | None:
    line = waiter.line
    if line and waiter.queued:
        line.queue.remove(waiter)
    elif line:
        line.called -= 1
    waiter.line, waiter.queued = None, False
    return line
