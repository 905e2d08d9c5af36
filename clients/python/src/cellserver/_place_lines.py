"""Keeps a process's lines for places, which all its threads and event loops share."""

import threading
from collections.abc import Iterable, Mapping

from ._decision import Status
from ._place_line import PlaceLine, PlaceWaiter
from ._process import monotonic
from ._triples import PolicyTriple, Triple

_MIN_SWEEP = 64  # lines, from which those that are over are removed


class PlaceLines:
    """A caller has a line in a policy, whatever its plan, once a reply has shown places there."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        self._lines: dict[tuple[bytes, str], PlaceLine] = {}
        self._sweep_at = _MIN_SWEEP

    def __bool__(self) -> bool:
        return bool(self._lines)

    def stand(self, waiter: PlaceWaiter, triples: Iterable[Triple]) -> float | None:
        """Put a call into its longest line, unless it stands in one.

        Return the monotonic time until which it sleeps, or None if it may ask.
        """
        with self._lock:
            now = monotonic()
            waiter.reset()
            if not waiter.line and (lines := self._find(triples, now)):
                max(lines, key=lambda line: len(line.queue)).arrive(waiter, now)
            if not (line := waiter.line):
                return None
            line.advance(now)
            return line.alarm.due(waiter, waiter.loop) if waiter.queued else None

    def refused(self, waiter: PlaceWaiter, triple: Triple, status: Status) -> None:
        """Put a call into the line of the policy that had no place."""
        with self._lock:
            now = monotonic()
            line = self._line_of(triple, status, now)
            if waiter.line is not line:
                self.leave(waiter)
            line.refused(waiter, status, now)
            line.advance(now)

    def granted(self, waiter: PlaceWaiter, holder: object, places: Mapping[Triple, Status]) -> None:
        """Take a call out of its line, with the places that it has got."""
        with self._lock:
            now = monotonic()
            for triple, status in places.items():
                self._line_of(triple, status, now).hold(waiter, holder, status, now)
            self.leave(waiter)
            for line in self._find(places, now):
                line.advance(now)

    def leave(self, waiter: PlaceWaiter) -> None:
        with self._lock:
            if line := waiter.line:
                line.leave(waiter, monotonic())
                line.advance(monotonic())

    def freed(self, holder: object, triples: Iterable[Triple]) -> None:
        """Note the end of a reservation, also of one that did not wait."""
        with self._lock:
            now = monotonic()
            for line in self._find(triples, now):
                line.freed(holder, now)

    def _find(self, triples: Iterable[Triple], now: float) -> list[PlaceLine]:
        names = ((t.identity, t.name) for t in triples if isinstance(t, PolicyTriple))
        return [line for line in map(self._lines.get, names) if line and not line.is_over(now)]

    def _line_of(self, triple: Triple, status: Status, now: float) -> PlaceLine:
        if found := self._find([triple], now):
            return found[0]
        if len(self._lines) >= self._sweep_at:
            self._lines = {name: ln for name, ln in self._lines.items() if not ln.is_over(now)}
            self._sweep_at = max(2 * len(self._lines), _MIN_SWEEP)
        line = self._lines[triple.identity, triple.name] = PlaceLine(status, now)
        return line
