"""A cost that is known afterwards, or a refund, and how it ages while it waits for the store."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import pairwise

from ._policies import PolicyMemory
from ._resp import Words
from ._rule import MAX_TOKENS, Rule
from ._triples import RuleTriple, Triple

# Charges are never added up across the end of a window that is this long, in seconds. Keeping them
# apart by the minute too would fill the memory within a long outage.
_EXACT_PERIOD = 3600

_MAX_PARTS = 16  # of one key's kept tokens, between two such ends
_DAY = 86400  # seconds for which a charge is kept if the policy's limits are not known


@dataclass(frozen=True, slots=True)
class Charge:
    """Tokens for one stored key, or for an identity in a policy. Times are Unix seconds."""

    triple: Triple
    rules: Sequence[Rule]  # those that count it; none for a policy that the store has not told
    tokens: int
    at: float  # when the tokens were used
    late: bool = False  # a policy is told how long ago that is
    send_by: float = math.inf  # from then on it must not be sent
    settles: bool = False  # it ends a reservation

    # These are set once it is kept.
    since: float = 0.0  # when the oldest tokens of a sum were used
    interval_end: float = 0.0  # of the time whose charges may be added up with this one

    @staticmethod
    def of(
        triple: Triple, tokens: int, policies: PolicyMemory, now: float, age: float = 0.0
    ) -> Charge:
        """Return a charge that is handed in now, for a call that was made `age` seconds ago."""
        if isinstance(triple, RuleTriple):
            return Charge(triple, [triple.rule], _bounded(tokens, triple), now - age)
        rules = policies.recall(triple, exact=True).rules
        return Charge(triple, rules, tokens, now - age, age > 0, math.inf if rules else now + _DAY)

    @property
    def to_policy(self) -> bool:
        return not isinstance(self.triple, RuleTriple)

    @property
    def may_be_long(self) -> bool:
        """Whether a long limit counts it, or its policy's limits are unknown."""
        return not self.rules or any(rule.is_long for rule in self.rules)

    @property
    def caller(self) -> bytes:
        return self.triple.caller

    @property
    def target(self) -> Words:
        """Its command, up to the tokens. The outbox keeps charges by this."""
        if isinstance(self.triple, RuleTriple):
            return "CL.PDEBIT", self.caller, *self.triple.rule.arguments(1)
        return "CL.CHARGE", self.caller, self.triple.argument

    def words(self, now: float) -> Words:
        # Rounding up errs towards the period that has ended.
        age_ms = math.ceil(round((now - self.at) * 1000, 3))
        age = ("AGO", age_ms) if self.late and age_ms > 0 else ()
        return *self.target, self.tokens, *age

    def probe(self) -> Words:
        """Return a command that tries the store in its place, and can be repeated."""
        return *self.target, 0

    def add_to(self, parts: list[Charge], now: float) -> list[Charge]:
        """Add it to the tokens that wait for its key, which are in the order of their times.

        Each part ages by itself. Beyond their bound, the two that span least for their age become
        one with the later time, so no token expires early. Return the parts that had expired.
        """
        expired, added = [], self._kept()
        while parts and not parts[0].due(now):
            expired.append(parts.pop(0))
        parts.append(added)
        parts.sort(key=lambda part: part.at)
        gaps = [
            (first._gap(second, now), i)
            for i, (first, second) in enumerate(pairwise(parts))
            if first.interval_end == second.interval_end == added.interval_end
        ]
        if gaps and (len(gaps) >= _MAX_PARTS or not min(gaps)[0]):
            i = min(gaps)[1]
            parts[i : i + 2] = [parts[i]._plus(parts[i + 1], now)]
        return expired

    def _kept(self) -> Charge:
        send_by = self.send_by
        if not self.to_policy and self.rules[0].algorithm == "window":
            send_by = min(send_by, self.rules[0].window(self.at)[1])
        since, end = self.since or self.at, self._interval_end()
        return replace(self, late=self.to_policy, send_by=send_by, since=since, interval_end=end)

    def _interval_end(self) -> float:
        if not self.rules:
            return (self.at // _DAY + 1) * _DAY
        longest = max(self.rules, key=_span)
        windows = [r for r in self.rules if r.algorithm in ("window", "sliding")]
        exact = [r for r in windows if r is longest or r.period >= _EXACT_PERIOD]
        return min((rule.window(self.at)[1] for rule in exact), default=math.inf)

    def _gap(self, later: Charge, now: float) -> float:
        """Return how much younger a sum would make the tokens, or 0 if that does not matter."""
        exact = not self.to_policy and self.rules[0].algorithm in ("bucket", "window")
        if exact or later.at - self.since < 1:
            return 0
        return (later.at - self.since) / (max(now - later.at, 0) + 1)

    def _plus(self, later: Charge, now: float) -> Charge:
        first = self._drained(now)
        second = later._drained(now)
        tokens = _bounded(first.tokens + second.tokens, self.triple)
        # A younger refund could reach a short window that was never charged.
        at = (min if self.to_policy and tokens < 0 else max)(first.at, second.at)
        send_by = max(first.send_by, second.send_by)
        return replace(first, tokens=tokens, at=at, send_by=send_by)

    def due(self, now: float) -> Charge | None:
        """Return what is left to send, or None if no limit would still count it."""
        charge = self._drained(now)
        counts_until = max(map(self._counts_until, self.rules), default=math.inf)
        return charge if charge.tokens and now < min(counts_until, self.send_by) else None

    def is_loss(self, now: float) -> bool:
        """Report whether giving it up, now that it is not due, is to be reported.

        A refund is a loss only while its tokens could still count, which in a sliding counter they
        do throughout the next period.
        """
        sliding = [rule for rule in self.rules if rule.algorithm == "sliding"]
        weighs = any(now < rule.window(self.at)[1] + rule.period for rule in sliding)
        return self.tokens > 0 or not self.rules or weighs

    def _counts_until(self, rule: Rule) -> float:
        if rule.algorithm == "bucket":
            return self.at + (rule.burst + abs(self.tokens)) / rule.rate
        return rule.window(self.at)[1] if rule.algorithm == "window" else self.at + rule.period

    def _drained(self, now: float) -> Charge:
        """Take off what a rule's bucket would have gained since. For a policy, the store does."""
        if self.to_policy or self.rules[0].algorithm != "bucket":
            return self
        rate = self.rules[0].rate
        gained = min(int(max(now - self.at, 0) * rate), abs(self.tokens))
        tokens = self.tokens - gained if self.tokens > 0 else self.tokens + gained
        return replace(self, tokens=tokens, at=self.at + gained / rate if tokens else now)


def _bounded(tokens: int, triple: Triple) -> int:
    most = triple.rule.max_charge if isinstance(triple, RuleTriple) else MAX_TOKENS
    return max(-most, min(tokens, most))


def _span(rule: Rule) -> float:
    """Return the seconds for which a token counts at most, unless the limit is overdrawn."""
    return rule.burst / rule.rate if rule.algorithm == "bucket" else rule.period
