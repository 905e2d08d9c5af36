"""Remembers what the store has said about policies, for an outage to go on from."""

from collections.abc import Sequence
from typing import NamedTuple

from ._backlog import Backlog
from ._decision import Policy, Status
from ._rule import Rule, is_concurrent, read_policy_rule
from ._table import Table
from ._triples import PolicyTriple, Triple

_MAX_COUNTERS = 4096  # the limits of all policies, under all plans and assignments


class Terms(NamedTuple):
    """How an identity stood in a policy."""

    limits: Sequence[Status]  # those that are enforced
    rules: Sequence[Rule]  # of all that count, also shadow ones; an exempt identity has none
    assigned: bool  # they are this identity's own, and must apply to no other
    blocked_until: float = 0.0
    banned: bool = False  # that is the end of a ban

    @property
    def has_places(self) -> bool:
        return any(rule.algorithm == "concurrent" for rule in self.rules)


_UNKNOWN = Terms((), (), False)
_NEVER_TOLD = None, 0.0


class PolicyMemory:
    def __init__(self, size: int, backlog: Backlog) -> None:
        self._backlog = backlog
        self._lock = backlog.lock
        self._identities: Table[tuple[bytes, str], Terms] = Table(size)
        self._plans: Table[str, tuple[Terms, float]] = Table(size)  # with when they were told
        self._counters: Table[tuple[str, str], None] = Table(_MAX_COUNTERS)

    def remember(self, triple: PolicyTriple, terms: Terms, now: float) -> None:
        """This is a write for the backlog."""
        self._identities.put((triple.identity, triple.name), terms)
        self.learn(triple.form.plan, terms, now)

    def learn(self, plan: str, terms: Terms, now: float) -> None:
        """Take them for the plan's, unless they are assigned. This is a write for the backlog."""
        if self._plans.entries.get(plan, _NEVER_TOLD)[0] is not terms:
            self._note(terms.limits)
        if not terms.assigned:
            self._plans.put(plan, (terms, now))

    def told_at(self, plan: str) -> float:
        """Return the Unix time at which a reply last showed a plan's limits, or 0."""
        with self._lock:
            self._backlog.catch_up()
            return self._plans.entries.get(plan, _NEVER_TOLD)[1]

    def recall(self, triple: PolicyTriple, *, places: bool = False, exact: bool = False) -> Terms:
        """Return the identity's assigned terms, or else its plan's, its last, or the policy's own.

        They are empty if none is known. The policy's own are not `exact` for a plan, which may have
        longer limits. Unless the call can take `places`, a policy on requests in flight is as good
        as unknown.
        """
        with self._lock:
            self._backlog.catch_up()
            terms = self._identities.entries.get((triple.identity, triple.name))
            plan, _ = self._plans.entries.get(triple.form.plan, _NEVER_TOLD)
            if not (plan or terms or exact):
                plan, _ = self._plans.entries.get(triple.name, _NEVER_TOLD)
        if plan and not terms:
            terms = Terms(plan.limits, plan.rules, False)
        elif plan and terms and not terms.assigned:
            terms = terms._replace(limits=plan.limits, rules=plan.rules)
        return terms if terms and (places or not terms.has_places) else _UNKNOWN

    def limits(self, triple: PolicyTriple, *, places: bool, has_url: bool) -> Sequence[Status]:
        """Return the limits to decide by in this process, which may be the fallback."""
        if (terms := self.recall(triple, places=places)) is not _UNKNOWN:
            self._note(terms.limits)
            return terms.limits
        policy = triple.limit
        fallback = policy.fail if has_url and policy.fail != "local" else policy.fallback
        if fallback == "open":
            return [Status(triple.name, None, 0, "open")]
        if fallback == "closed" or (is_concurrent(fallback) and not places):
            return [Status(triple.name, None, 0, "closed")]
        limits = [Status(f"{triple.name}/fallback", read_policy_rule(fallback), 0, "local")]
        self._note(limits)
        return limits

    def has_places(self, triple: PolicyTriple) -> bool:
        terms = self.recall(triple, places=True)
        return is_concurrent(triple.limit.fallback) if terms is _UNKNOWN else terms.has_places

    def counts_tokens(self, triple: Triple) -> bool:
        """Report whether a cost means anything to it, as far as this process knows."""
        if not isinstance(triple, PolicyTriple):
            return triple.stored
        terms = self.recall(triple)
        exempt = terms.assigned and not terms.rules
        return not exempt and not self.has_places(triple)

    def reset(self, key: bytes, policy: Policy) -> list[tuple[str, str]]:
        """End the identity's ban. Return the name and key suffix of each count that it may have."""
        with self._lock:
            self._backlog.catch_up()
            own = self._identities.entries.get((key, policy.base_name))
            if own:
                self._note(own.limits)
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
