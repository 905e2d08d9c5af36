"""The Limiter."""

import asyncio
import atexit
import math
import os
import ssl
import sys
import weakref
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

from ._call import Steps, run, run_async
from ._decision import Decision, Limit, Policy, validate_age, validate_cost, validate_id
from ._decision import Key as Key
from ._engine import DEFAULT_TIMEOUT, Engine, wait_for_abandoned
from ._errors import StoreError
from ._local import Local
from ._mistakes import LimitRecord
from ._report import Hooks, Reporter
from ._request import Request, check
from ._reservation import Reservation
from ._rule import MAX_TOKENS
from ._store import Store
from ._triples import Cost, RuleTriple, Triple, make_triples
from ._url import parse_url
from ._waiting import wait

_MAX_UNPICKLED = 16  # Limiters that a pool's worker keeps between its tasks

_NO_URL: Any = sentinel("_NO_URL")  # None would also be what an unset variable gives


class Limiter:
    """Decides on calls. Make one for the program: threads, event loops and forks can share it.

    It connects at the first call, and a store that fails raises nothing: see Decision.error.

    Args:
        url: `redis://user:password@host:6379/0`, `rediss://...` or `unix:///path`. Further nodes of
            a cluster or Sentinels go in `addr` parameters, and Sentinel needs `master_set`.
            Leave it out to count in this process, and decide a policy by its fallback. None and
            an empty text raise ValueError.
        timeout: the seconds that the store may take. Connecting may take a second besides.
            By default it is 0.1, and up to 0.5 for each try of a call that waits.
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
        url: str = _NO_URL,
        *,
        timeout: float | None = None,
        tls: ssl.SSLContext | None = None,
        prefix: str = "rl:",
        local_share: float = 1.0,
        max_local_keys: int = 20_000,
        on_decision: Callable[[Decision], object] | None = None,
        on_charge_dropped: Callable[[str, int, StoreError], object] | None = None,
    ) -> None:
        if timeout is not None and not 0.001 <= timeout <= 3600:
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
        self._new_reporter: Callable[[Hooks], Reporter] = Reporter
        self._target = None if url is _NO_URL else parse_url(url, tls)
        self._timeout = timeout
        self._prefix = prefix.encode()
        self._local_share = local_share if self._target else 1.0
        self._max_local_keys = max_local_keys
        self._id = os.urandom(16)  # which its copies in other processes share
        self._register()

    def _register(self) -> None:
        self._engines: dict[int, Engine] = {}  # by process ID, since not all servers run fork hooks
        weakref.finalize(self, _abandon, self._engines).atexit = False
        _limiters[self._id] = self

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle the settings. All copies that reach one process are one Limiter there."""
        settings = {name: value for name, value in vars(self).items() if name != "_engines"}
        return _unpickle, (type(self), settings)

    def check(self, key: Key, *limits: Limit | Policy | str, cost: Cost | None = None) -> Decision:
        """Take tokens from all of the limits, or from none. A str is the name of a policy.

        `key` identifies the caller, for each limit that has no key of its own. `cost`, if given,
        replaces that of each limit, or of those that it names, as in `{"tokens": 600}`.
        """
        return run(self._check(key, limits, cost))

    async def acheck(
        self, key: Key, *limits: Limit | Policy | str, cost: Cost | None = None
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
        id: Key | None = None,
    ) -> Decision:
        """Take a cost that is known only afterwards, even if that overdraws the limit.

        A negative cost is a refund. Do not repeat a charge that has an error: it is sent later.
        For a policy, `ago` is the seconds since the call that the charge corrects. Each limit then
        takes only what would still count, so a refund for last month leaves this month alone.

        With an `id`, such as that of a webhook's event, it is safe to repeat: for three days, a
        caller's limit takes each ID once.
        """
        return run(self._charge(key, limit, cost, ago, id))

    async def acharge(
        self,
        key: Key,
        limit: Limit | Policy | str,
        cost: int,
        *,
        ago: float | timedelta | None = None,
        id: Key | None = None,
    ) -> Decision:
        """`charge` for asyncio. Once it has begun, cancelling it does not stop the charge."""
        return await run_async(self._charge(key, limit, cost, ago, id))

    def reserve(
        self, key: Key, *limits: Limit | Policy | str, cost: Cost | None = None, wait: float = 0
    ) -> Reservation:
        """Return a Reservation for work whose cost is known afterwards. `cost` is the estimate.

        Nothing is taken until its `with` block is entered, or its `take` or `atake` is called.
        In a policy on requests in flight, it holds a place until it is settled.

        Taking it waits up to `wait` seconds for its places and tokens, in order within this
        process, and holds nothing meanwhile. It is refused at once if waiting cannot help.
        """
        if not isinstance(wait, (int, float)) or isinstance(wait, bool):
            raise TypeError(f"wait must be seconds, not {type(wait).__name__}")
        if not wait >= 0:
            raise ValueError("wait must be seconds from 0, or math.inf")
        return Reservation(self._engine, make_triples(self._prefix, key, limits, cost), cost, wait)

    def wait(
        self,
        key: Key,
        *limits: Limit | Policy | str,
        cost: Cost | None = None,
        timeout: float | None = None,
    ) -> Decision:
        """`check`, but sleep until the call is allowed. Calls are served in order.

        In a bucket that holds across processes, and a cancelled call leaves its turn to the next.

        It raises Refused as soon as it is clear that the call cannot pass within `timeout` seconds,
        or at all, when a limit fails closed, and when the limiter is closed.
        """
        return run(self._wait(key, limits, cost, timeout, None))

    async def wait_async(
        self,
        key: Key,
        *limits: Limit | Policy | str,
        cost: Cost | None = None,
        timeout: float | None = None,
    ) -> Decision:
        """`wait` for asyncio."""
        return await run_async(self._wait(key, limits, cost, timeout, asyncio.get_running_loop()))

    def reset(self, key: Key, *limits: Limit | Policy | str) -> bool:
        """Forget what one caller has used of the limits, its bans and its unsent charges.

        It returns False, and logs why, if the store has not confirmed that. It is not tried again.
        """
        return run(self._reset(key, limits))

    async def areset(self, key: Key, *limits: Limit | Policy | str) -> bool:
        """`reset` for asyncio."""
        return await run_async(self._reset(key, limits))

    def close(self) -> None:
        """Settle the open reservations, send the charges that wait, and end the connections.

        It tries for a second, and reports the rest as dropped. A normal exit closes too. A later
        call starts afresh.
        """
        run(self._close())

    async def aclose(self) -> None:
        """`close` for asyncio. If it is cancelled, what still waits is dropped at once."""
        await run_async(self._close())

    def __enter__(self) -> Limiter:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Limiter:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def _begin(
        self, key: Key, given: Sequence[Limit | Policy | str], cost: Cost | None
    ) -> tuple[Engine, list[Triple]]:
        triples = make_triples(self._prefix, key, given, cost)
        engine = self._engine()
        engine.reporter.compare(triples)
        return engine, triples

    def _check(
        self, key: Key, given: Sequence[Limit | Policy | str], cost: Cost | None
    ) -> Steps[Decision]:
        return check(*self._begin(key, given, cost))

    def _check_undoable(
        self, key: Key, given: Sequence[Limit | Policy | str]
    ) -> tuple[Decision, Callable[[], list[Decision]]]:
        """`check`, with a function that gives its tokens back and returns how the limits stand."""
        engine, triples = self._begin(key, given, None)
        request = Request(engine, triples, reserving=False)
        decision = engine.reporter.decided(run(request.take(undoable=True)))
        return decision, lambda: run(request.undo())

    def _wait(
        self,
        key: Key,
        given: Sequence[Limit | Policy | str],
        cost: Cost | None,
        timeout: float | None,
        loop: asyncio.AbstractEventLoop | None,
    ) -> Steps[Decision]:
        if timeout is not None and not timeout >= 0:
            raise ValueError("timeout must be seconds from 0, or None")
        engine, triples = self._begin(key, given, cost)
        return wait(engine, triples, math.inf if timeout is None else timeout, loop)

    def _charge(
        self,
        key: Key,
        given: Limit | Policy | str,
        cost: int,
        ago: float | timedelta | None,
        id_: Key | None,
    ) -> Steps[Decision]:
        validate_cost(cost, -MAX_TOKENS)
        engine, [triple] = self._begin(key, [given], None)
        if ago is not None and isinstance(triple, RuleTriple):
            raise ValueError("only a charge to a policy can have ago")
        age = 0 if ago is None else validate_age(ago) / 1000
        return engine.charge(triple, cost, age, None if id_ is None else validate_id(id_))

    def _reset(self, key: Key, given: Sequence[Limit | Policy | str]) -> Steps[bool]:
        return self._engine().reset(make_triples(self._prefix, key, given))

    def _close(self) -> Steps[None]:
        if engine := self._engines.pop(os.getpid(), None):
            yield from engine.close()

    @contextmanager
    def _redirected(
        self, url: str, timeout: float, new_reporter: Callable[[Hooks], Reporter]
    ) -> Iterator[None]:
        """Use a test's server for a while. What the Limiter knew before is set aside until then."""
        settings = self._target, self._timeout, self._new_reporter
        self._target = parse_url(url, None)
        self._timeout, self._new_reporter = timeout, new_reporter
        former = self._engines.pop(os.getpid(), None)
        try:
            yield
        finally:
            self.close()
            self._target, self._timeout, self._new_reporter = settings
            self.close()  # a thread that the test has left running may have connected again
            if former:
                self._engines[os.getpid()] = former

    def _engine(self) -> Engine:
        """Return this process's. A forked child must not send its parent's charges."""
        pid = os.getpid()
        if engine := self._engines.get(pid):
            return engine
        for other in set(self._engines) - {pid}:  # a later child may get that ID again
            self._engines.pop(other, None)
        store = Store(self._target, self._timeout or DEFAULT_TIMEOUT) if self._target else None
        local = Local(self._local_share, self._max_local_keys)
        engine = Engine(
            store,
            local,
            self._target.limits if self._target else LimitRecord(),
            self._new_reporter(self._hooks),
            self._max_local_keys,
            default_timeout=not self._timeout,
            # An outage fails an application's test anyway, and so would a rejected question.
            learns=self._new_reporter is Reporter,
        )
        if sys.is_finalizing():  # starting a thread would hang
            run(engine.close())
        else:
            _close_with_child(pid)
        return self._engines.setdefault(pid, engine)


_limiters = weakref.WeakValueDictionary[bytes, Limiter]()  # by their IDs
_unpickled = deque[Limiter](maxlen=_MAX_UNPICKLED)


def _unpickle(kind: type[Limiter], settings: dict[str, Any]) -> Limiter:
    if (limiter := _limiters.get(settings["_id"])) is None:
        limiter = kind.__new__(kind)
        vars(limiter).update(settings)
        limiter._register()
        _unpickled.append(limiter)
    return limiter


def _abandon(engines: dict[int, Engine]) -> None:
    if engine := engines.pop(os.getpid(), None):
        engine.abandon()


@atexit.register
def _close_all() -> None:
    for limiter in list(_limiters.values()):
        limiter.close()
    wait_for_abandoned()


_finalizers: dict[int, Any] = {}  # by process ID


def _close_with_child(pid: int) -> None:
    """A child of multiprocessing ends by os._exit, and runs its finalizers in place of atexit."""
    util: Any = sys.modules.get("multiprocessing.util")
    if util and util.process.parent_process() and pid not in _finalizers:
        # This priority is above that of queues, so a hook can still use one.
        _finalizers[pid] = util.Finalize(None, _close_all, exitpriority=20)
