"""Remembers what the store has said about policies, for an outage to go on from."""

import threading
from collections.abc import Sequence
from typing import NamedTuple

from ._decision import Policy, Status
from ._rule import Rule, read_rule
from ._table import Table

_MAX_COUNTERS = 4096  # the limits of all policies, under all plans and assignments


class Terms(NamedTuple):
    """How an identity stood in a policy."""

    limits: Sequence[Status]  # those that are enforced
    rules: Sequence[Rule]  # of all that count, also shadow ones; an exempt identity has none
    assigned: bool  # they are this identity's own, and must apply to no other
    blocked_until: float = 0.0
    banned: bool = False  # that is the end of a ban


class PolicyMemory:
    def __init__(self, size: int) -> None:
        self._lock = threading.RLock()
        self._identities = Table[tuple[bytes, str], Terms](size)
        self._plans = Table[bytes, Terms](size)
        self._counters = Table[tuple[str, str], None](_MAX_COUNTERS)

    def remember(self, key: bytes, policy: Policy, terms: Terms) -> None:
        with self._lock:
            self._identities.put((key, policy.base_name), terms)
            if not terms.assigned:
                self._plans.put(_with_plan(policy), terms)
            self._note(terms.limits)

    def recall(self, key: bytes, policy: Policy) -> Terms:
        """Return the identity's assigned terms, or else its plan's, its last, or the fallback."""
        with self._lock:
            own = self._identities.entries.get((key, policy.base_name))
            plan = self._plans.entries.get(_with_plan(policy))
        if own and (own.assigned or not plan):
            return own
        if own and plan:
            return own._replace(limits=plan.limits, rules=plan.rules)
        if plan:
            return Terms(plan.limits, plan.rules, False)
        fallback = [_fallback(policy)]
        self._note(fallback)
        return Terms(fallback, (), False)

    def reset(self, key: bytes, policy: Policy) -> list[tuple[str, str]]:
        """End the identity's ban. Return the name and key suffix of each count that it may have."""
        with self._lock:
            own = self._identities.entries.get((key, policy.base_name))
            if own and own.banned:
                lifted = own._replace(blocked_until=0.0, banned=False)
                self._identities.put((key, policy.base_name), lifted)
            counters = list(self._counters.entries)
        return [each for each in counters if each[0].startswith(policy.base_name + "/")]

    def _note(self, limits: Sequence[Status]) -> None:
        """Let a reset find these counts, under whatever plan or fallback it names the policy."""
        with self._lock:
            for status in limits:
                if status.rule:
                    self._counters.put((status.name, status.rule.key_suffix), None)


def _fallback(policy: Policy) -> Status:
    if policy.fallback in ("open", "closed"):
        allow = policy.fallback == "open"
        return Status(policy.base_name, None, policy.cost, "open" if allow else "closed")
    return Status(f"{policy.base_name}/fallback", read_rule(policy.fallback), policy.cost, "local")


def _with_plan(policy: Policy) -> bytes:
    """A plan may come from a request, so it is cut to a length that no known one reaches."""
    return policy.name[:256].encode(errors="replace").lower()
