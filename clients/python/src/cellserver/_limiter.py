"""The Limiter."""

import atexit
import math
import os
import ssl
import sys
import weakref
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import timedelta

from ._call import Steps, run, run_async
from ._commands import Command, PolicyCommand, RuleCommand, to_bytes
from ._commands import Key as Key
from ._decision import Decision, Limit, Policy, validate_age, validate_cost, validate_limits
from ._engine import Engine
from ._errors import StoreError
from ._local import Local
from ._report import Hooks, Reporter
from ._reservation import Reservation, settle_all
from ._rule import MAX_TOKENS
from ._store import Store
from ._url import parse_url


class Limiter:
    """Decides on calls. Make one for the program: threads, event loops and forks can share it.

    It connects at the first call, and a store that fails raises nothing: see Decision.error.

    Args:
        url: `redis://user:password@host:6379/0`, `rediss://...` or `unix:///path`. Further nodes of
            a cluster or Sentinels go in `addr` parameters, and Sentinel needs `master_set`.
            Without a URL it counts in this process, and decides a policy by its fallback.
        timeout: the seconds that the store may take. Connecting may take a second besides.
        tls: certificates and settings. It turns TLS on, whatever the scheme.
        prefix: begins the stored keys of a Limit.
        local_share: the share of each limit that this process grants in an outage.
        max_local_keys: how many counts, identities and unsent charges it keeps, of each.
        on_decision: is given the decision of each check, reservation and wait.
        on_charge_dropped: is given the name of the limit or policy, the tokens and the cause, for a
            charge or refund that the store will not get. It may be called in any thread.
    """

    def __init__(
        self,
        url: str | None = None,
        *,
        timeout: float = 0.1,
        tls: ssl.SSLContext | None = None,
        prefix: str = "rl:",
        local_share: float = 1.0,
        max_local_keys: int = 20_000,
        on_decision: Callable[[Decision], object] | None = None,
        on_charge_dropped: Callable[[str, int, StoreError], object] | None = None,
    ) -> None:
        if not 0.001 <= timeout <= 3600:
            raise ValueError("timeout must be from 0.001 to 3600 seconds")
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise TypeError("tls must be an ssl.SSLContext")
        if "{" in prefix or "}" in prefix or len(prefix.encode()) > 256:
            raise ValueError("prefix must have no braces and at most 256 bytes")
        if not 0.0001 <= local_share <= 1:
            raise ValueError("local_share must be from 0.0001 to 1")
        if max_local_keys < 1:
            raise ValueError("max_local_keys must be at least 1")
        self._hooks = Hooks(on_decision, on_charge_dropped)
        self._target = None if url is None else parse_url(url, tls)
        self._timeout = timeout
        self._prefix = prefix.encode()
        self._local_share = local_share if self._target else 1.0
        self._max_local_keys = max_local_keys
        self._engines: dict[int, Engine] = {}  # by process ID, since not all servers run fork hooks
        weakref.finalize(self, _close, self._engines, wait=False).atexit = False
        _limiters.add(self)

    def check(self, key: Key, *limits: Limit | Policy | str, cost: int | None = None) -> Decision:
        """Take tokens from all of the limits, or from none. A str is the name of a policy.

        `key` identifies the caller. `cost`, if given, replaces that of each limit.
        """
        return run(self._check(key, limits, cost))

    async def acheck(
        self, key: Key, *limits: Limit | Policy | str, cost: int | None = None
    ) -> Decision:
        """`check` for asyncio. If it is cancelled, the tokens may have been taken."""
        return await run_async(self._check(key, limits, cost))

    def charge(
        self,
        key: Key,
        limit: Limit | Policy | str,
        cost: int,
        *,
        ago: float | timedelta | None = None,
    ) -> Decision:
        """Take a cost that is known only afterwards, even if that overdraws the limit.

        A negative cost is a refund. Do not repeat a charge that has an error: it is sent later.
        For a policy, `ago` is the seconds since the call that the charge corrects. Each limit then
        takes only what would still count, so a refund for last month leaves this month alone.
        """
        return run(self._charge(key, limit, cost, ago))

    async def acharge(
        self,
        key: Key,
        limit: Limit | Policy | str,
        cost: int,
        *,
        ago: float | timedelta | None = None,
    ) -> Decision:
        """`charge` for asyncio. Once it has begun, cancelling it does not stop the charge."""
        return await run_async(self._charge(key, limit, cost, ago))

    def reserve(
        self, key: Key, *limits: Limit | Policy | str, cost: int | None = None
    ) -> Reservation:
        """Return a Reservation for work whose cost is known afterwards. `cost` is the estimate.

        Nothing is taken until its `with` block is entered, or its `take` or `atake` is called.
        """
        rules, policies = _with_cost(limits, cost)
        return Reservation(self._engine, self._prefix, to_bytes(key), rules, policies)

    def wait(
        self,
        key: Key,
        *limits: Limit | Policy | str,
        cost: int | None = None,
        timeout: float | None = None,
    ) -> Decision:
        """`check`, but sleep until the call is allowed. Waiting callers are served in no order.

        It raises Refused as soon as it is clear that the call cannot pass within `timeout` seconds,
        or at all, when a limit fails closed, and when the limiter is closed.
        """
        return run(self._wait(key, limits, cost, timeout))

    async def wait_async(
        self,
        key: Key,
        *limits: Limit | Policy | str,
        cost: int | None = None,
        timeout: float | None = None,
    ) -> Decision:
        """`wait` for asyncio."""
        return await run_async(self._wait(key, limits, cost, timeout))

    def reset(self, key: Key, *limits: Limit | Policy | str) -> bool:
        """Forget what one caller has used of the limits, its bans and its unsent charges.

        It returns False, and logs why, if the store has not confirmed that. It is not tried again.
        """
        return run(self._reset(key, limits))

    async def areset(self, key: Key, *limits: Limit | Policy | str) -> bool:
        """`reset` for asyncio."""
        return await run_async(self._reset(key, limits))

    def close(self) -> None:
        """Send the charges that wait, and end this process's threads and connections.

        A normal exit does so too. A later call starts afresh.
        """
        _close(self._engines, wait=True)

    def __enter__(self) -> "Limiter":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _command(
        self, engine: Engine, key: Key, given: Sequence[Limit | Policy | str], cost: int | None
    ) -> Command:
        limits, policies = _with_cost(given, cost)
        if policies:
            return PolicyCommand(to_bytes(key), policies, None)
        engine.reporter.compare(limits)
        return RuleCommand(self._prefix, to_bytes(key), limits, None)

    def _check(
        self, key: Key, given: Sequence[Limit | Policy | str], cost: int | None
    ) -> Steps[Decision]:
        engine = self._engine()
        command = self._command(engine, key, given, cost)
        decision = yield from engine.check(command, engine.start(command))
        return engine.reporter.decided(decision)

    def _wait(
        self,
        key: Key,
        given: Sequence[Limit | Policy | str],
        cost: int | None,
        timeout: float | None,
    ) -> Steps[Decision]:
        if timeout is not None and not timeout >= 0:
            raise ValueError("timeout must be seconds from 0, or None")
        engine = self._engine()
        command = self._command(engine, key, given, cost)
        return engine.wait(command, math.inf if timeout is None else timeout)

    def _charge(
        self, key: Key, given: Limit | Policy | str, cost: int, ago: float | timedelta | None
    ) -> Steps[Decision]:
        validate_cost(cost, -MAX_TOKENS)
        limits, policies = validate_limits([given])
        command: Command
        if policies:
            age_ms = 0 if ago is None else validate_age(ago)
            command = PolicyCommand(to_bytes(key), policies, cost, age_ms)
        elif ago is None:
            command = RuleCommand(self._prefix, to_bytes(key), limits, cost)
        else:
            raise ValueError("only a charge to a policy can have ago")
        decisions = yield from self._engine().charge([command])
        return decisions[0]

    def _reset(self, key: Key, given: Sequence[Limit | Policy | str]) -> Steps[bool]:
        limits, policies = validate_limits(given)
        engine = self._engine()
        by_rule = RuleCommand(self._prefix, to_bytes(key), limits, None)
        by_policy = PolicyCommand(to_bytes(key), policies, None)
        commands = [by_rule.reset(limit, engine.local) for limit in limits]
        commands += [by_policy.reset(policy, engine.local) for policy in policies]
        return engine.reset(commands)

    def _engine(self) -> Engine:
        """Return this process's. A forked child must not send its parent's charges."""
        pid = os.getpid()
        if engine := self._engines.get(pid):
            return engine
        for other in set(self._engines) - {pid}:  # a later child may get that ID again
            self._engines.pop(other, None)
        store = Store(self._target, self._timeout) if self._target else None
        local = Local(self._local_share, self._max_local_keys)
        engine = Engine(store, local, Reporter(self._hooks), self._max_local_keys)
        if sys.is_finalizing():  # starting a thread would hang
            engine.close(wait=True)
        return self._engines.setdefault(pid, engine)


def _with_cost(
    given: Sequence[Limit | Policy | str], cost: int | None
) -> tuple[list[Limit], list[Policy]]:
    limits, policies = validate_limits(given)
    if cost is None:
        return limits, policies
    limits = [replace(limit, cost=cost) for limit in limits]
    return limits, [replace(policy, cost=cost) for policy in policies]


def _close(engines: dict[int, Engine], *, wait: bool) -> None:
    if engine := engines.pop(os.getpid(), None):
        engine.close(wait=wait)


_limiters = weakref.WeakSet[Limiter]()


@atexit.register
def _close_all() -> None:
    settle_all()
    for limiter in list(_limiters):
        limiter.close()
