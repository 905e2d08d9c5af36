"""Lets a call wait for tokens: by a turn that the store books in a bucket, or else in a line.

clients/README.md has the algorithm, which the Go and Node libraries share.
"""

import math
import random
from collections.abc import Hashable, Sequence
from dataclasses import replace

from ._alarm import LONGEST_SLEEP
from ._call import Steps
from ._decision import Decision, Refused, Status
from ._engine import Engine
from ._errors import StoreError
from ._process import monotonic
from ._request import check, joined
from ._successors import with_costs
from ._triples import RuleTriple, Triple, owner
from ._turn_queue import TurnWaiter

_LINE_PAUSE = 1.0  # the most seconds that a call holds up its line without asking the store
_MAX_JITTER = 0.05  # seconds, which keep processes that wait for the same token apart


def wait(
    engine: Engine, triples: Sequence[Triple], timeout: float, loop: object
) -> Steps[Decision]:
    """Each event loop has lines of its own, so one that is blocked holds up nobody else."""
    if never_passes(triples):
        decision = yield from check(engine, triples, monotonic() + timeout)
    else:
        decision = yield from _Waiting(engine, triples, timeout, loop).run()
    if not engine.reporter.decided(decision).allowed:
        raise Refused(decision)
    return decision


def never_passes(triples: Sequence[Triple]) -> bool:
    return any(isinstance(t, RuleTriple) and (t.zero or t.cost > t.rule.burst) for t in triples)


class InLine:
    """A call that may stand in its limits' lines, and must leave them. Times are monotonic."""

    def __init__(
        self, engine: Engine, triples: Sequence[Triple], timeout: float, loop: object
    ) -> None:
        self._engine = engine
        self._triples = triples
        self._names: dict[Triple, Hashable] = {t: (loop, t.words(0)) for t in triples}
        # The line of calls with all these limits.
        self._all: Hashable = tuple((t.key, name) for t, name in self._names.items())
        self._costs = {name: t.cost for t, name in self._names.items()} | {self._all: 1}
        self._loop = loop
        self._since = monotonic()
        self._deadline = self._since + timeout
        self._waiter = engine.lines.arrive(self._costs, self._deadline)
        self._retry_at = -math.inf

    def _line_of(self, status: Status) -> Hashable:
        return self._names[owner(status, self._triples)]

    def _tokens_left(self, decision: Decision) -> int:
        """Return what a call that has passed leaves to those behind it."""
        line = self._waiter.line
        own = [s for s in decision.limits if line and self._line_of(s) == line.name]
        return min((status.remaining for status in own), default=0)

    def _join_line(self, line: Hashable, by: Status, pause: float) -> None:
        until = monotonic() + pause
        jitter = random.random() * min(pause / 10, _MAX_JITTER)
        self._retry_at = min(until + jitter, self._deadline)
        self._engine.lines.refused(self._waiter, line, self._costs[line], by, until)

    def _pause(self, decision: Decision) -> float | None:
        """Return the seconds after which a refused call can pass, if it can wait for so long."""
        pause = decision.retry_after if decision.status_code == 429 else None
        return pause if pause and monotonic() + pause <= self._deadline else None

    def _stand_in_line(self) -> Steps[None]:
        waiter = self._waiter
        while waiter.must_wait():
            yield waiter
            self._retry_at = -math.inf  # those ahead have asked since its own refusal
        while not (waiter.queued or self._engine.closed) and monotonic() < self._retry_at:
            yield from self._sleep(min(self._retry_at, monotonic() + _LINE_PAUSE))
            if waiter.line and waiter.line.queue:  # a reset or a refund may have ended their wait
                break

    def _sleep(self, until: float) -> Steps[None]:
        while not self._engine.closed and (left := until - monotonic()) > 0:
            yield min(left, LONGEST_SLEEP)


class _Waiting(InLine):
    """One call of `wait`."""

    def __init__(
        self, engine: Engine, triples: Sequence[Triple], timeout: float, loop: object
    ) -> None:
        super().__init__(engine, triples, timeout, loop)
        self._first = triples[0]  # is asked first, since a cluster asks no other after a refusal

    def run(self) -> Steps[Decision]:
        left = 0
        try:
            decision = yield from self._engine.successors.wait(self._triples, self._decide())
            if decision.allowed:
                left = self._tokens_left(decision)
            return decision
        finally:
            self._engine.lines.leave(self._waiter, left)
            self._engine.lines.unbook(self._waiter, self._all, cancelled=True)

    def _decide(self) -> Steps[Decision]:
        engine, waiter = self._engine, self._waiter
        while True:
            yield from self._stand_in_line()
            if engine.closed and (stands_in := waiter.line):
                return closed_refusal(stands_in.refusal)
            late = waiter.queued  # so it asks once, out of order
            line = None
            if waiter.books_for is not None:  # it has replaced a cancelled call
                decision = with_costs(waiter.books_for, self._triples)
                decision = yield from self._take_turns(decision, None)
            elif self._bucket(decision := (yield from self._ask({}))):
                if engine.lines.book(waiter, self._all, decision, _room(decision)):
                    decision = yield from self._take_turns(decision, decision.retry_after)
                else:
                    line = self._all
            engine.lines.unbook(waiter, self._all, cancelled=False)
            if late or not (pause := self._pause(decision)) or not (by := decision.decisive):
                return decision
            self._first = owner(by, self._triples)
            self._join_line(line or self._line_of(by), by, pause)

    def _ask(self, turns: dict[Triple, Status]) -> Steps[Decision]:
        return self._engine.successors.check(self._triples, self._check(turns))

    def _check(self, turns: dict[Triple, Status]) -> Steps[Decision]:
        """Decide on the limits in which the call has had no turn."""
        rest = [triple for triple in self._triples if triple not in turns]
        rest.sort(key=lambda triple: triple is not self._first)
        decision = (
            (yield from check(self._engine, rest, self._deadline)) if rest else Decision(True)
        )
        if rest == self._triples:
            return decision
        whole = joined([decision, Decision(True, tuple(turns.values()))], self._triples)
        return whole if decision.allowed else replace(decision, limits=whole.limits)

    def _bucket(self, decision: Decision) -> RuleTriple | None:
        """Return the bucket to book a turn in: it has the longest wait."""
        status = decision.decisive
        if not (status and status.source == "store" and decision.retry_after):
            return None
        triple = owner(status, self._triples)
        if isinstance(triple, RuleTriple) and triple.rule.algorithm == "bucket" and triple.cost:
            return None if self._engine.lacks("CL.PSCHEDULE") else triple
        return None

    def _take_turns(self, decision: Decision, pause: float | None) -> Steps[Decision]:
        """Book a turn in each bucket that refuses, and ask the other limits at that turn.

        If one of those refuses, the turns are lost: using them later would break the buckets' pace.
        `pause` is the refusal's wait, or None if the refusal is an old one of another call.
        """
        turns: dict[Triple, Status] = {}
        while (triple := self._bucket(decision)) and (status := decision.decisive):
            waiter = yield from self._await_turn(triple, pause)
            if self._engine.closed:
                return closed_refusal(status)
            if waiter.state == "failed":
                break
            if waiter.state == "late":
                pause = max(waiter.expected, self._deadline) - monotonic()
                return replace(decision, retry_after=max(math.ceil(pause * 1000), 1) / 1000)
            refill = triple.rule.burst / triple.rule.rate
            turns[triple] = replace(
                status, exceeded=False, remaining=0, retry_after=None, reset_after=refill
            )
            decision = yield from self._ask(turns)
            pause = decision.retry_after
        return decision

    def _await_turn(self, triple: RuleTriple, pause: float | None) -> Steps[TurnWaiter]:
        def expect(wait: float) -> None:
            # In the line of another limit it keeps its place for a moment, to find those tokens.
            line = self._waiter.line
            if line and (line.name in (self._names[triple], self._all) or wait > _LINE_PAUSE):
                engine.lines.leave(self._waiter)

        engine, arrival = self._engine, self._waiter.arrival
        waiter = TurnWaiter(arrival, self._since, self._deadline, triple.cost, self._loop)
        yield from engine.turns.wait(engine, triple, waiter, pause, expect)
        return waiter


def _room(decision: Decision) -> float:
    """Return for how many such calls the limits beside the decisive one have tokens."""
    others = [s for s in decision.limits if s is not decision.decisive and s.counted and s.cost]
    return min((status.remaining // status.cost for status in others), default=math.inf)


def closed_refusal(status: Status) -> Decision:
    error = StoreError("the limiter was closed")
    return Decision(False, (status,), status, status.retry_after, error=error)
