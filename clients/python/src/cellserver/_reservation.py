"""Takes an estimate before some work, and settles what the work has cost after it."""

import asyncio
import os
import threading
import weakref
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import partial

from ._call import Call, Steps, run, run_async, run_without_waiting
from ._decision import Decision, Refused, validate_cost
from ._engine import Engine
from ._errors import StoreError
from ._request import Request
from ._reserve_wait import WaitingReservation
from ._triples import Cost, Triple, by_name, is_by_name, variable


class Reservation:
    """An estimate that is taken once and settled once. `Limiter.reserve` makes one.

        with limiter.reserve("acme", "tokens", cost=2000) as reservation:
            reservation.add({"tokens": tokens_used})

    The block takes the estimate, unless `take` has, and settles however it ends. A limit for which
    no cost was reported keeps its estimate. One that is left open is settled when it is garbage
    collected, or when the limiter is closed.

    A cost is a number, or numbers by name, as in `{"tokens": 750}`. A bare number goes to the
    limits whose estimate is not 1, or else to those that were given one, or else to all. It raises
    ValueError if those have several names. A policy with a fallback such as `5 concurrent` is
    not among them.
    """

    def __init__(
        self,
        engine: Callable[[], Engine],
        triples: Sequence[Triple],
        estimate: Cost | None = None,
        wait: float = 0,
    ) -> None:
        self._engine = engine
        self._triples = triples
        self._wait = wait  # seconds
        self._variable = variable(triples, estimate)
        self._lock = threading.RLock()
        self._reported: dict[int, int] = {}  # by the index of the triple
        self._decision: Decision | None = None
        self._request: Request | None = None
        self._pid = 0  # of the process that has taken it
        self._settled = False
        self._closed = False  # it was the closing of the limiter that settled it
        self._booked: dict[Triple, int] | None = None  # the costs at the end of its response
        self._unawaited: Call | None = None  # that has settled those, if its caller has left

    @property
    def decision(self) -> Decision:
        """The decision on the estimate."""
        if self._decision is None:
            raise RuntimeError("the reservation has not been taken: enter it, or call take()")
        return self._decision

    @property
    def lost(self) -> bool:
        """Whether it has lost a place: a lease has ended without a renewal, or one was refused."""
        return bool(self._request and self._request.lost)

    @property
    def cost(self) -> int:
        """What has been reported so far, for the limits that a bare number goes to."""
        return max(self._reported.get(i, 0) for i in self._variable)

    @cost.setter
    def cost(self, cost: Cost) -> None:
        self._report(self._by_triple(cost))

    def add(self, cost: Cost) -> None:
        """Report more cost."""
        more = self._by_triple(cost)
        with self._lock:
            costs = {i: self._reported.get(i, 0) + tokens for i, tokens in more.items()}
            for tokens in costs.values():
                validate_cost(tokens)
            self._report(costs, more)

    def take(self) -> Reservation:
        """Take the estimate and return the reservation, or raise Refused."""
        run(self._take(None))
        return self

    async def atake(self) -> Reservation:
        """`take` for asyncio. If it is cancelled, whatever the store takes is refunded."""
        await run_async(self._take(asyncio.get_running_loop() if self._wait else None))
        return self

    def settle(self, cost: Cost | None = None) -> None:
        """Book what was reported, or `cost` in its place. Further calls do nothing."""
        run(self._settle(cost))

    async def asettle(self, cost: Cost | None = None) -> None:
        """`settle` for asyncio. Once it has begun, cancelling it does not stop the settling."""
        await run_async(self._settle(cost))

    def __enter__(self) -> Reservation:
        return self.take()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        (run_without_waiting if kind is GeneratorExit else run)(self._settle(None))

    async def __aenter__(self) -> Reservation:
        return await self.atake()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is GeneratorExit:  # a coroutine that is being closed must not be suspended
            run_without_waiting(self._settle(None))
        else:
            await self.asettle()

    def __del__(self) -> None:
        if not self._settled and self._decision is not None and self._pid == os.getpid():
            run_without_waiting(self._settle(None))

    def _cancel(self) -> None:
        """Give every estimate back without waiting, since the work will not begin."""
        with self._lock:
            if not self._settled:
                self._reported = dict.fromkeys(range(len(self._triples)), 0)
        run_without_waiting(self._settle(None))

    def _end(self) -> Steps[None]:
        """Settle because the response has ended, although the application may go on.

        A background task may still report costs, and settling once more then books the difference.
        """
        with self._lock:
            if self._settled or self._booked is not None:
                return
            self._booked = costs = self._costs()
        with closing(self._settlement(costs)) as steps:
            for step in steps:
                try:
                    yield step
                except GeneratorExit:
                    self._unawaited = step if isinstance(step, Call) else None
                    raise

    def _close(self) -> None:
        with self._lock:
            if not self._decision or self._settled:
                return
            self._settled = True
            self._closed = True
            costs = self._costs()
        run_without_waiting(self._book(costs))

    def _by_triple(self, cost: Cost) -> dict[int, int]:
        """Return a reported cost by the index of its triple."""
        if is_by_name(cost):
            return by_name(self._triples, cost)
        validate_cost(cost)
        chosen = [self._triples[i] for i in self._variable] if len(self._variable) > 1 else []
        if chosen and len(names := sorted({triple.name for triple in chosen})) > 1:
            named = {max(chosen, key=lambda triple: triple.cost).name: cost}
            raise ValueError(f"each of {names} could take it, so name the cost, as in {named}")
        return dict.fromkeys(self._variable, cost)

    def _costs(self) -> dict[Triple, int]:
        return {t: self._reported.get(i, t.cost) for i, t in enumerate(self._triples)}

    def _report(self, costs: dict[int, int], added: dict[int, int] | None = None) -> None:
        """Set the costs of some triples, which may come from adding to them."""
        with self._lock:
            if self._settled and not self._closed:
                raise RuntimeError("the reservation has ended: use charge() for a further cost")
            if self._closed:
                booked = list(self._costs().values())
                self._drop(added or {i: tokens - booked[i] for i, tokens in costs.items()})
            self._reported |= costs

    def _drop(self, changes: dict[int, int]) -> None:
        assert self._request
        engine = self._request.engine
        for i, tokens in changes.items():
            triple = self._triples[i]
            if engine.local.policies.counts_tokens(triple):
                cause = StoreError("it was reported after the limiter was closed")
                engine.reporter.dropped(triple.name, tokens, cause)

    def _take(self, loop: object) -> Steps[None]:
        with self._lock:
            first = not self._pid
            self._pid = self._pid or os.getpid()
        if first:
            engine = self._engine()
            engine.reporter.compare(self._triples)
            try:
                if self._wait:
                    waiting = WaitingReservation(engine, self._triples, self._wait, loop)
                    self._decision = yield from waiting.run(partial(self._try, engine), id(self))
                else:
                    self._decision = yield from self._try(engine, None)
            finally:
                if not self._decision:
                    self._settled = True
                    engine.reservations.pop(id(self), None)
            if engine.closed:
                self._close()
            engine.reporter.decided(self._decision)
        if self._decision is not None and not self._decision.allowed:
            raise Refused(self._decision)
        if self._decision is None or (self._settled and not self._closed):
            raise RuntimeError("a reservation is used once: call reserve() again")

    def _try(self, engine: Engine, deadline: float | None) -> Steps[Decision]:
        self._request = Request(engine, self._triples, reserving=True, deadline=deadline)
        engine.reservations[id(self)] = weakref.ref(self)  # closing waits for the decision
        decision = yield from self._request.take()
        if not decision.allowed:
            del engine.reservations[id(self)]
        return decision

    def _settle(self, cost: Cost | None) -> Steps[None]:
        with self._lock:
            if self._closed and self._pid == os.getpid() and cost is not None:
                self._report(self._by_triple(cost))
            if self._settled:
                return
            if self._decision is None or self._request is None:
                raise RuntimeError("the reservation has not been taken: enter it, or call take()")
            if self._pid != os.getpid():
                raise RuntimeError("only the process that has taken a reservation can settle it")
            if cost is not None:
                self._report(self._by_triple(cost))
            self._settled = True
        yield from self._book(self._costs())

    def _book(self, costs: dict[Triple, int]) -> Steps[None]:
        assert self._request
        try:
            if self._booked is None:
                yield from self._settlement(costs)
                return
            if costs != self._booked:
                yield from self._request.correct(self._booked, costs)
            if call := self._unawaited:  # a test of the application may look at the store next
                call.left = False
                yield call
        finally:
            # Only now, or closing could end before the settlement has reached the outbox.
            self._request.engine.reservations.pop(id(self), None)

    def _settlement(self, costs: dict[Triple, int]) -> Steps[None]:
        assert self._request
        engine = self._request.engine
        with closing(self._request.settle(costs)) as steps:
            first = next(steps, None)
            if engine.place_lines:  # the settlement is queued, so no try can overtake it
                engine.place_lines.freed(id(self), self._triples)
            if first is not None:
                yield first
                yield from steps
