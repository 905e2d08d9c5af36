"""A cost that is known afterwards, or a refund, and how it ages while it waits for the store."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from ._counters import still_counting
from ._resp import Words
from ._rule import MAX_TOKENS, Rule, read_rule

# Charges are never added up across the end of a window that is this long, in seconds. Keeping them
# apart by the minute too would fill the backlog within a long outage.
_EXACT_PERIOD = 3600

_UNKNOWN_RULES = (read_rule("1/1d sliding"),)  # they have a policy's charge kept for a day


@dataclass(frozen=True, slots=True)
class Charge:
    """Tokens for one stored key, or for an identity in a policy. Times are Unix seconds."""

    name: str  # of the limit or policy
    head: Words  # its command, up to the tokens
    rules: Sequence[Rule]  # those that count it; none for a policy that the store has not told
    tokens: int
    at: float  # when the tokens were used
    late: bool = False  # a policy is told how long ago that is
    send_by: float = math.inf  # the end of the window that a rule's charge belongs to

    @property
    def to_policy(self) -> bool:
        return self.head[0] == "CL.CHARGE"

    def words(self, now: float) -> Words:
        # Rounding up errs towards the period that has ended.
        age_ms = math.ceil(round((now - self.at) * 1000, 3))
        age = ("AGO", age_ms) if self.late and age_ms > 0 else ()
        return *self.head, self.tokens, *age

    def without_age(self, now: float) -> "Charge":
        """Return the charge for a server that lacks AGO, and takes it now in every limit.

        A refund is cut to what one of the limits that are known here would still take.
        """
        tokens = self.tokens
        if tokens < 0 and self.rules:
            tokens = min(still_counting(tokens, now - self.at, 0, rule, now) for rule in self.rules)
        return replace(self, tokens=tokens, late=False)

    def kept(self) -> "Charge":
        """Return the charge as it waits in the backlog."""
        if self.to_policy:
            return replace(self, late=True)
        if self.rules[0].algorithm != "window":
            return self
        return replace(self, send_by=min(self.send_by, self.rules[0].window(self.at)[1]))

    def interval_end(self) -> float:
        """Return the end of the time whose charges may be added up with this one."""
        rules = self.rules or _UNKNOWN_RULES
        longest = max(rules, key=_span)
        if longest.algorithm != "bucket":
            end = longest.window(self.at)[1]
        elif self.to_policy:
            span = max(_span(longest), 1)
            end = (self.at // span + 1) * span
        else:
            return math.inf
        exact = [r for r in rules if r.algorithm != "bucket" and r.period >= _EXACT_PERIOD]
        return min([end, *(rule.window(self.at)[1] for rule in exact)])

    def plus(self, other: "Charge", now: float) -> "Charge":
        """Return the sum. A policy's has the age of the older, so a short limit may miss some."""
        first = self._drained(now)
        second = other._drained(now)
        most = MAX_TOKENS if self.to_policy else self.rules[0].max_charge
        return replace(
            first,
            tokens=max(-most, min(first.tokens + second.tokens, most)),
            at=(min if self.to_policy else max)(first.at, second.at),
            send_by=max(first.send_by, second.send_by),
        )

    def due(self, now: float) -> "Charge | None":
        """Return what is left to send, or None if no limit would still count it."""
        charge = self._drained(now)
        counts_until = max(self._counts_until(rule) for rule in self.rules or _UNKNOWN_RULES)
        return charge if charge.tokens and now < min(counts_until, self.send_by) else None

    def _counts_until(self, rule: Rule) -> float:
        if rule.algorithm == "bucket":
            return self.at + (rule.burst + abs(self.tokens)) / rule.rate
        return rule.window(self.at)[1] if rule.algorithm == "window" else self.at + rule.period

    def _drained(self, now: float) -> "Charge":
        """Take off what a rule's bucket would have gained since. For a policy, the store does."""
        if self.to_policy or self.rules[0].algorithm != "bucket":
            return self
        rate = self.rules[0].rate
        gained = min(int(max(now - self.at, 0) * rate), abs(self.tokens))
        tokens = self.tokens - gained if self.tokens > 0 else self.tokens + gained
        return replace(self, tokens=tokens, at=self.at + gained / rate if tokens else now)


def _span(rule: Rule) -> float:
    """Return the seconds for which a token counts at most, unless the limit is overdrawn."""
    return rule.burst / rule.rate if rule.algorithm == "bucket" else rule.period
