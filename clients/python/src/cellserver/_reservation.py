"""Takes an estimate before some work, and settles the difference after it."""

import math
import os
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Any

from ._call import Call, Steps, run, run_async, run_without_waiting
from ._commands import Command, PolicyCommand, RuleCommand
from ._decision import Decision, Limit, Policy, Refused, Status, validate_cost
from ._engine import Engine
from ._errors import NotRun, Rejected, StoreError
from ._rule import read_rule

_REFUND_MARGIN = 0.005  # seconds that a refund is allowed for reaching the store in its window


class Reservation:
    """An estimate that is taken once and settled once. `Limiter.reserve` makes one.

        with limiter.reserve("acme", "tokens", cost=2000) as reservation:
            reservation.add(tokens_used)

    The block takes the estimate, unless `take` has, and settles however it ends. If no cost was
    reported by then, the estimate stands. One that is left open is settled when it is
    garbage collected, or at a normal exit.
    """

    def __init__(
        self,
        engine: Callable[[], Engine],
        prefix: bytes,
        key: bytes,
        limits: Sequence[Limit],
        policies: Sequence[Policy],
    ) -> None:
        self._engine = engine
        self._prefix = prefix
        self._key = key
        self._limits = limits
        self._policies = policies
        self._lock = threading.RLock()
        self._cost: int | None = None
        self._decision: Decision | None = None
        self._call: Call | None = None
        self._asked = 0.0  # the Unix times of the call and of its decision
        self._answered = 0.0
        self._pid = 0  # of the process that has taken it
        self._settled = False

    @property
    def decision(self) -> Decision:
        """The decision on the estimate."""
        if self._decision is None:
            raise RuntimeError("the reservation has not been taken: enter it, or call take()")
        return self._decision

    @property
    def cost(self) -> int:
        """The cost that has been reported so far. Set it to 0 to get the whole estimate back."""
        return self._cost or 0

    @cost.setter
    def cost(self, cost: int) -> None:
        validate_cost(cost)
        with self._lock:
            if self._settled:
                raise RuntimeError("the reservation has ended: use charge() for a further cost")
            self._cost = cost

    def add(self, cost: int) -> None:
        """Report more cost."""
        validate_cost(cost)
        with self._lock:
            self.cost += cost

    def take(self) -> "Reservation":
        """Take the estimate and return the reservation, or raise Refused."""
        run(self._take())
        return self

    async def atake(self) -> "Reservation":
        """`take` for asyncio. If it is cancelled, whatever the store takes is refunded."""
        await run_async(self._take())
        return self

    def settle(self, cost: int | None = None) -> None:
        """Charge or refund the difference, to `cost` if that is given. Further calls do nothing."""
        run(self._settle(cost))

    async def asettle(self, cost: int | None = None) -> None:
        """`settle` for asyncio. Once it has begun, cancelling it does not stop the settling."""
        await run_async(self._settle(cost))

    def __enter__(self) -> "Reservation":
        return self.take()

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        (run_without_waiting if kind is GeneratorExit else run)(self._settle(None))

    async def __aenter__(self) -> "Reservation":
        return await self.atake()

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is GeneratorExit:  # a coroutine that is being closed must not be suspended
            run_without_waiting(self._settle(None))
        else:
            await self.asettle()

    def _abandon(self) -> None:
        if self._pid == os.getpid() and self._decision is not None:
            run_without_waiting(self._settle(None))

    __del__ = _abandon

    def _take(self) -> Steps[None]:
        with self._lock:
            first = not self._pid and not self._settled
            self._pid = self._pid or os.getpid()
        if first:
            yield from self._check()
        if self._decision is not None and not self._decision.allowed:
            raise Refused(self._decision)
        if self._decision is None or self._settled:
            raise RuntimeError("a reservation is used once: call reserve() again")

    def _check(self) -> Steps[None]:
        engine = self._engine()
        engine.reporter.compare(self._limits)
        command: Command = PolicyCommand(self._key, self._policies, None)
        if self._limits:
            command = RuleCommand(self._prefix, self._key, self._limits, None)
        self._asked = time.time()
        self._call = engine.start(command)
        try:
            self._decision = yield from engine.check(command, self._call)
        finally:
            self._answered = time.time()
            if not self._decision:
                self._settled = True
                # No work will be done. But the store may take the estimate of a caller that has
                # left, or that was refused after a timeout.
                self._owe(engine, 0)
        if self._decision.allowed:
            _taken[id(self)] = self
        engine.reporter.decided(self._decision)

    def _settle(self, cost: int | None) -> Steps[None]:
        if cost is not None:
            validate_cost(cost)
        with self._lock:
            if self._settled:
                return
            decision = self.decision
            if self._pid != os.getpid():
                raise RuntimeError("only the process that has taken a reservation can settle it")
            self._settled = True
            if cost is not None:
                self._cost = cost
        engine = self._engine()
        by_store = not any(status.source != "store" for status in decision.limits)
        if self._call and isinstance(self._call.outcome, StoreError):
            by_store = False
        direct = []
        for limit in self._counted(engine):
            tokens = (limit.cost if self._cost is None else self._cost) - limit.cost
            if not (command := self._correction(limit, tokens, time.time())):
                continue
            if by_store or not engine.backlog or _is_unlimited(limit):
                direct.append(command)
            else:
                command.fail(decision.error, engine.local, time.time())
        if not by_store:
            self._owe(engine, self._cost)
        yield from engine.charge(direct)

    def _counted(self, engine: Engine) -> Sequence[Limit | Policy]:
        command = PolicyCommand(self._key, self._policies, None)
        return self._limits or [p for p in self._policies if not command.exempts(p, engine.local)]

    def _owe(self, engine: Engine, cost: int | None) -> None:
        """Settle a call that the store has not decided, once it is known what it did with it."""
        backlog = engine.backlog
        if not backlog or not self._call:
            return
        now = time.time()
        # An unlimited rule is not in the check: its estimate went as a charge.
        limits = [limit for limit in self._counted(engine) if not _is_unlimited(limit)]

        def pay(result: Any) -> None:
            for limit in limits:
                tokens, doubtful = _split(result, limit.cost, limit.cost if cost is None else cost)
                if command := self._correction(limit, tokens, now):
                    backlog.keep(command.as_charge(engine.local, now))
                name = limit.name if isinstance(limit, Limit) else limit.base_name
                engine.reporter.dropped(name, doubtful, _in_doubt(result))

        backlog.watch(self._call, pay)

    def _correction(self, limit: Limit | Policy, tokens: int, now: float) -> Command | None:
        """Return the charge or refund, if there is one to make.

        A further charge counts from now, since a full bucket would ignore an old one.
        """
        if not tokens:
            return None
        if isinstance(limit, Policy):
            age_ms = max(math.ceil((now - self._asked) * 1000), 1) if tokens < 0 else 0
            return PolicyCommand(self._key, [limit], tokens, age_ms)
        send_by = self._window_end(limit) - _REFUND_MARGIN if tokens < 0 else math.inf
        command = RuleCommand(self._prefix, self._key, [limit], tokens, send_by)
        return command if command.words and now < send_by else None

    def _window_end(self, limit: Limit) -> float:
        """Return the time until which a refund reaches the tokens of the estimate."""
        rule = read_rule(limit.rule)
        if rule.algorithm == "bucket":
            return math.inf
        if rule.algorithm == "log":
            return self._asked + rule.period
        end = rule.window(self._asked)[1]
        statuses: Sequence[Status] = self._decision.limits if self._decision is not None else ()
        for status in statuses:
            if status.name == limit.name and status.source == "store":
                # The store's clock counts, but its time is rounded up, perhaps to a second.
                left = status.reset_after - (rule.period if rule.algorithm == "sliding" else 0)
                earliest = self._asked + left - (1 if len(statuses) > 1 else 0.001)
                return end if earliest <= end <= self._answered + left else earliest
        return end


_taken = weakref.WeakValueDictionary[int, Reservation]()


def settle_all() -> None:
    """Settle the reservations that are still open, since the program is about to end."""
    for reference in _taken.valuerefs():
        if reservation := reference():
            reservation._abandon()


def _is_unlimited(limit: Limit | Policy) -> bool:
    return isinstance(limit, Limit) and read_rule(limit.rule).unlimited


def _split(result: Any, estimate: int, cost: int) -> tuple[int, int]:
    """Return the tokens to send after a check with this result, and those the store may have."""
    if isinstance(result, NotRun | Rejected):
        return cost, 0
    if isinstance(result, list) and result:  # a reply begins with 0 if the call has passed
        return cost - estimate if result[0] == 0 else cost, 0
    return max(cost - estimate, 0), min(cost, estimate)  # a refund might be for nothing


def _in_doubt(result: Any) -> StoreError:
    return StoreError(f"the store may or may not have taken the estimate: {result}")
