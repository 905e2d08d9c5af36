"""Keeps a policy's own limits current in this process, whoever its callers are.

A reply for a caller with assignments or with a plan does not show them. So the store is asked about
a caller that nobody has, with a cost of 0. No call waits for that, and a failure has no effect.
"""

from contextlib import suppress
from functools import partial

from ._call import Call
from ._commands import lacks_permission, needs_reserve
from ._local import Local
from ._renewals import new_ticket_name
from ._replies import terms_in
from ._resp import Words
from ._store import Store
from ._triples import PolicyTriple

_NOBODY = b":cellserver-nobody"  # follows the caller's name, so it fits the same ACL key patterns
_FRESH = 1.0  # seconds for which limits are current
_FORBIDDEN = 60.0  # seconds for which a policy is left alone after NOPERM
_MAX_NAMES = 4096  # a plan may come from a request


class Learner:
    """It has no lock: a race costs at most a further question. Times are Unix seconds."""

    def __init__(self, store: Store, local: Local) -> None:
        self._store = store
        self._local = local
        self._current: dict[str, float] = {}  # when each plan was last told or asked for
        self._forbidden: dict[str, float] = {}  # when each policy got NOPERM

    def refresh(self, triple: PolicyTriple, now: float, reserved: bool) -> None:
        """Follow a reply for the triple. It is `reserved` if a ticket's command has worked."""
        for plan in triple.form.plans:
            if not 0 <= now - self._current.get(plan, 0) < _FRESH:
                self._renew(triple, plan, now, reserved)

    def _renew(self, triple: PolicyTriple, plan: str, now: float, reserved: bool) -> None:
        policies = self._local.policies
        told = policies.told_at(plan)
        is_current = 0 <= now - told < _FRESH
        _put(self._current, plan, told if is_current else now)
        if is_current or 0 <= now - self._forbidden.get(triple.name, 0) < _FORBIDDEN:
            return
        # The reply for an exempt caller has no limits, so they may be on requests in flight.
        terms = policies.recall(triple, places=True)
        self._ask(triple, plan, now, places=terms.has_places or (reserved and not terms.rules))

    def _ask(self, triple: PolicyTriple, plan: str, now: float, *, places: bool) -> None:
        caller = triple.caller + _NOBODY
        start: Words = ("CL.SETTLE", new_ticket_name(), 1, 0) if places else ("CL.CHARGE",)
        call = Call((*start, caller, plan, 0), caller)
        call.keep = call.incidental = True
        call.may_probe = False
        self._store.submit(call)
        call.then(partial(self._answered, call, triple, plan, now, places))

    def _answered(
        self, call: Call, triple: PolicyTriple, plan: str, now: float, places: bool
    ) -> None:
        if lacks_permission(call.outcome):
            _put(self._forbidden, triple.name, now)
        elif needs_reserve(call.outcome) and not places:  # a full store has not shown the limits
            self._ask(triple, plan, now, places=True)
        else:
            with suppress(AttributeError, LookupError, TypeError, ValueError):  # it is an error
                terms = terms_in(call.outcome, triple.name)
                self._local.backlog.add(self._local.policies.learn, plan, terms, now)


def _put(times: dict[str, float], name: str, at: float) -> None:
    if len(times) >= _MAX_NAMES:
        times.clear()
    times[name] = at
