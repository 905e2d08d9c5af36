"""The Limiter."""

import math
import os
import ssl
import time
import weakref
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from ._commands import PolicyCommand, RuleCommand, to_bytes
from ._connect import StoreError, parse_url, store_error
from ._decision import Decision, Limit, Policy, validate_cost, validate_limits
from ._local import Local
from ._node import Call, log
from ._rule import MAX_TOKENS
from ._store import Store

Key = str | bytes | int

_LOG_INTERVAL = 10.0  # seconds between warnings


@dataclass
class _State:
    """All that belongs to one process. A forked child must not touch its parent's."""

    store: Store
    local: Local
    warned: float = -math.inf
    failed_checks: int = 0  # since the last warning
    failed_charges: int = 0


class Limiter:
    """Decides on calls. Make one for the program: threads, event loops and forks can share it.

    It connects at the first call, and a store that fails raises nothing: see Decision.error.

    Args:
        url: `redis://user:password@host:6379/0`, `rediss://...` or `unix:///path`. Further nodes of
            a cluster or Sentinels go in `addr` parameters, and Sentinel needs `master_set`.
        timeout: the seconds that the store may take, connecting included.
        tls: certificates and settings. It turns TLS on, whatever the scheme.
        prefix: begins the stored keys of a Limit.
        local_share: the share of each limit that this process grants in an outage.
        max_local_keys: how many counts, and how many identities, it remembers for an outage.
    """

    def __init__(
        self,
        url: str,
        *,
        timeout: float = 0.1,
        tls: ssl.SSLContext | None = None,
        prefix: str = "rl:",
        local_share: float = 1.0,
        max_local_keys: int = 20_000,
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
        self._target = parse_url(url, tls)
        self._timeout, self._prefix = timeout, prefix.encode()
        self._local_share, self._max_local_keys = local_share, max_local_keys
        self._states: dict[int, _State] = {}  # by process ID, since not all servers run fork hooks
        weakref.finalize(self, _close, self._states, wait=False)

    def check(self, key: Key, *limits: Limit | Policy | str, cost: int | None = None) -> Decision:
        """Take tokens from all of the limits, or from none. A str is the name of a policy.

        `key` identifies the caller. `cost`, if given, replaces that of each limit.
        """
        command, state = self._command(key, limits, cost, None), self._state()
        call = Call(command.words, self._timeout, keep=False)
        return _conclude(command, call.wait(state.store.submit), state)

    async def acheck(
        self, key: Key, *limits: Limit | Policy | str, cost: int | None = None
    ) -> Decision:
        """`check` for asyncio. If it is cancelled, the tokens may have been taken."""
        command, state = self._command(key, limits, cost, None), self._state()
        call = Call(command.words, self._timeout, keep=False)
        return _conclude(command, await call.wait_async(state.store.submit), state)

    def charge(self, key: Key, limit: Limit | Policy | str, cost: int) -> Decision:
        """Take a cost that is known only afterwards, even if that overdraws the limit.

        A negative cost is a refund. Do not repeat a charge that has an error: it may have arrived.
        """
        validate_cost(cost, -MAX_TOKENS)
        command, state = self._command(key, [limit], None, cost), self._state()
        call = Call(command.words, self._timeout, keep=True)
        return _conclude(command, call.wait(state.store.submit), state)

    async def acharge(self, key: Key, limit: Limit | Policy | str, cost: int) -> Decision:
        """`charge` for asyncio. Once it has begun, cancelling it does not stop the charge."""
        validate_cost(cost, -MAX_TOKENS)
        command, state = self._command(key, [limit], None, cost), self._state()
        call = Call(command.words, self._timeout, keep=True)
        return _conclude(command, await call.wait_async(state.store.submit), state)

    def close(self) -> None:
        """End this process's threads and connections. A later call starts afresh."""
        _close(self._states, wait=True)

    def __enter__(self) -> "Limiter":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _command(
        self, key: Key, given: Sequence[Limit | Policy | str], cost: int | None, charge: int | None
    ) -> RuleCommand | PolicyCommand:
        limits, policies = validate_limits(given)
        if cost is not None:
            limits = [replace(limit, cost=cost) for limit in limits]
            policies = [replace(policy, cost=cost) for policy in policies]
        if limits:
            return RuleCommand(self._prefix, to_bytes(key), limits, charge)
        return PolicyCommand(to_bytes(key), policies, charge)

    def _state(self) -> _State:
        pid = os.getpid()
        if state := self._states.get(pid):
            return state
        local = Local(self._local_share, self._max_local_keys)
        return self._states.setdefault(pid, _State(Store(self._target, self._timeout), local))


def _close(states: dict[int, _State], *, wait: bool) -> None:
    if state := states.pop(os.getpid(), None):
        state.store.close(wait=wait)


def _conclude(command: RuleCommand | PolicyCommand, outcome: Any, state: _State) -> Decision:
    if not isinstance(outcome, StoreError):
        try:
            return command.read(outcome, state.local, time.time())
        except (AttributeError, LookupError, TypeError, ValueError):
            outcome = store_error(None, f"unexpected reply to {command.words[0]}")
    state.failed_checks += command.charge is None
    state.failed_charges += command.charge is not None
    if time.monotonic() >= state.warned + _LOG_INTERVAL:
        state.warned = time.monotonic()
        log.warning(
            "the store did not decide, so failure modes did (checks: %d, charges at risk: %d): %r",
            state.failed_checks,
            state.failed_charges,
            str(outcome),
        )
        state.failed_checks = state.failed_charges = 0
    return command.fail(outcome, state.local, time.time())
