"""Lets a reservation wait: for tokens as a call of `wait` that books no turn, and for places."""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace

from ._call import Steps
from ._decision import Decision, Status
from ._engine import Engine
from ._local import PLACE_RETRY, is_place
from ._place_line import PlaceWaiter
from ._process import monotonic
from ._triples import Triple, owner
from ._waiting import InLine, closed_refusal, never_passes

Attempt = Callable[[float], Steps[Decision]]  # tries once, for a wait with that deadline


class WaitingReservation(InLine):
    """One call. It holds nothing between its tries."""

    def __init__(
        self, engine: Engine, triples: Sequence[Triple], timeout: float, loop: object
    ) -> None:
        super().__init__(engine, triples, timeout, loop)
        self._for_place = PlaceWaiter(self._waiter.arrival, self._since, self._deadline, loop)

    def run(self, attempt: Attempt, holder: object) -> Steps[Decision]:
        """If it is allowed, PlaceLines.freed must get the holder in the end."""
        engine, left = self._engine, 0
        try:
            if never_passes(self._triples):
                return (yield from attempt(self._deadline))
            decision = yield from self._decide(attempt)
            if decision.allowed:
                left = self._tokens_left(decision)
                engine.place_lines.granted(self._for_place, holder, self._places(decision))
            return decision
        finally:
            engine.place_lines.leave(self._for_place)
            engine.lines.leave(self._waiter, left)

    def _decide(self, attempt: Attempt) -> Steps[Decision]:
        engine, waiter = self._engine, self._waiter
        no_place = None  # its last refusal, if that was for a place
        while True:
            yield from self._stand_in_line()
            if engine.closed and waiter.line:
                return closed_refusal(waiter.line.refusal)
            late = waiter.queued  # so it asks once, out of order
            if full := (yield from self._await_place()):
                if engine.closed:
                    return closed_refusal(full)
                return Decision(False, (full,), full, PLACE_RETRY) if no_place is None else no_place
            decision = yield from attempt(self._deadline)
            if not (decision.retry_after and (by := decision.decisive)):
                return decision
            if is_place(by) and decision.retry_after <= PLACE_RETRY:  # a longer wait is a ban's
                no_place, self._retry_at = decision, -math.inf
                engine.lines.leave(waiter)
                engine.place_lines.refused(self._for_place, owner(by, self._triples), by)
                if monotonic() >= self._deadline:
                    return decision
            elif late or not (pause := self._pause(decision)):
                return decision
            else:
                no_place = None
                engine.place_lines.leave(self._for_place)
                self._join_line(self._line_of(by), by, pause)

    def _await_place(self) -> Steps[Status | None]:
        """Return None when it is time to ask, or the full limit if the wait ends before that."""
        engine, waiter = self._engine, self._for_place
        while True:
            until = engine.place_lines.stand(waiter, self._triples)
            if not waiter.line or (until is None and not engine.closed):
                return None
            if until is None or engine.closed or monotonic() >= self._deadline:
                status = waiter.line.status
                return replace(status, exceeded=True, remaining=0, retry_after=PLACE_RETRY)
            engine.lines.leave(self._waiter)  # it must not hold up calls that need only its tokens
            yield waiter.until(min(until, self._deadline))

    def _places(self, decision: Decision) -> dict[Triple, Status]:
        """Return the limit with the fewest free places in each policy."""
        places = sorted(filter(is_place, decision.limits), key=lambda status: -status.remaining)
        return {owner(status, self._triples): status for status in places}
