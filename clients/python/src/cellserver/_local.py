"""Decides in this process while the store does not, going on from the store's last answers.

A window keeps its tokens until it ends. Every other limit becomes a bucket with the rule's rate.
"""

import math
import threading
from collections import OrderedDict
from collections.abc import Hashable, Sequence
from dataclasses import replace
from typing import Generic, TypeVar

from ._connect import StoreError
from ._decision import Decision, Policy, Status
from ._rule import Rule, read_rule

_Value = TypeVar("_Value")
_Count = tuple[float, float]  # the tokens left, negative for a debt, and at which Unix time

_ROUNDING = 1e-9  # tokens; it keeps three thirds from falling short of one


class _Table(Generic[_Value]):
    """A dict that forgets the entry which was written longest ago."""

    def __init__(self, size: int) -> None:
        self.entries: OrderedDict[Hashable, _Value] = OrderedDict()
        self._size = size

    def put(self, key: Hashable, value: _Value) -> None:
        self.entries[key] = value
        self.entries.move_to_end(key)
        if len(self.entries) > self._size:
            self.entries.popitem(last=False)


class Local:
    """One process's counts, and what it remembers of policies.

    In all methods, `least` is what a limit must hold for a call without a cost: 0 tokens, or 1.
    """

    def __init__(self, share: float, size: int) -> None:
        self._share = share
        self._lock = threading.Lock()
        # Answers are apart from local counts, so that a store which answers now and then does not
        # undo what was counted here in between.
        self._answers = _Table[_Count](size)
        self._counts = _Table[_Count](size)
        # By identity and policy: the limits, and the end of a block or ban.
        self._identities = _Table[tuple[Sequence[Status], float]](size)
        self._policies = _Table[Sequence[Status]](size)  # the limits of all other identities

    def remember(self, key: bytes, limits: Sequence[Status], least: int, now: float) -> None:
        with self._lock:
            for status in limits:
                if status.fail != "local" or not (rule := status.rule):
                    continue
                tokens: float = status.remaining
                if status.retry_after is not None:  # a refusal must last as long as it was told to
                    need = max(status.cost, least)
                    if rule.algorithm == "window":
                        tokens = min(tokens, need - 1)
                    else:
                        tokens = min(tokens + 0.999, need - status.retry_after * rule.rate)
                self._answers.put((key, status.name, rule.key_suffix), (tokens, now))

    def remember_policy(
        self, key: bytes, policy: Policy, limits: Sequence[Status], until: float, *, common: bool
    ) -> None:
        with self._lock:
            self._identities.put((key, policy.base_name), (limits, until))
            if common:
                self._policies.put(_with_plan(policy), limits)

    def recall_policy(self, key: bytes, policy: Policy) -> tuple[list[Status], float]:
        """Return the limits that stand for a policy, and the end of a block or ban."""
        with self._lock:
            common = self._policies.entries.get(_with_plan(policy))
            limits, until = self._identities.entries.get((key, policy.base_name), (common, 0.0))
        if limits is not None:
            return [Status(s.name, s.rule, policy.cost, s.fail) for s in limits], until
        if policy.fallback in ("open", "closed"):
            allow = policy.fallback == "open"
            return [Status(policy.base_name, None, policy.cost, "open" if allow else "closed")], 0
        rule = read_rule(policy.fallback)
        return [Status(f"{policy.base_name}/fallback", rule, policy.cost, "local")], 0

    def decide(
        self,
        key: bytes,
        limits: Sequence[Status],
        least: int,
        now: float,
        error: StoreError,
        charge: int | None = None,
    ) -> Decision:
        """Take the limits' costs, all or nothing, or else a `charge`, which may overdraw them."""
        results = [
            replace(s, source="fail_open" if s.fail == "open" else "fail_closed") for s in limits
        ]
        local = [(i, s, s.rule) for i, s in enumerate(limits) if s.fail == "local" and s.rule]
        with self._lock:
            held, needs = {}, {}
            for i, status, rule in local:
                held[i] = self._tokens((key, status.name, rule.key_suffix), rule, now)
                if charge is not None:
                    held[i] = min(held[i] - charge / self._share, rule.burst)
                needs[i] = self._scale(max(status.cost, least) if charge is None else 0, rule)
            short = {i for i in held if held[i] + _ROUNDING < needs[i]}
            allowed = not short and all(s.fail != "closed" for s in limits)
            for i, status, rule in local:
                if allowed and charge is None:
                    held[i] -= self._scale(status.cost, rule)
                self._counts.put((key, status.name, rule.key_suffix), (held[i], now))
                can_pass = i in short and needs[i] <= rule.burst
                results[i] = replace(
                    status,
                    source="local",
                    exceeded=i in short,
                    remaining=max(0, math.floor(held[i] * self._share + _ROUNDING)),
                    retry_after=_time_for(needs[i] - held[i], rule, now) if can_pass else None,
                    reset_after=_time_for(rule.burst - held[i], rule, now),
                )
        decisive = max(results, key=_rank, default=None)
        wait = decisive.retry_after if decisive else None
        return Decision(allowed, tuple(results), decisive, wait, error=error)

    def _scale(self, cost: int, rule: Rule) -> float:
        """A share makes each token cost more, but never more than a full limit can pay."""
        return min(cost / self._share, rule.burst) if cost <= rule.burst else cost

    def _tokens(self, counter: Hashable, rule: Rule, now: float) -> float:
        tokens: float = rule.burst
        for count in self._counts.entries.get(counter), self._answers.entries.pop(counter, None):
            if count and rule.algorithm != "window":
                tokens = min(tokens, count[0] + max(0, now - count[1]) * rule.rate)
            elif count and now < rule.window(count[1])[1]:
                tokens = min(tokens, count[0])
        return tokens


def _with_plan(policy: Policy) -> bytes:
    """A plan may come from a request, so it is cut to a length that no known one reaches."""
    return policy.name[:256].encode(errors="replace").lower()


def _time_for(tokens: float, rule: Rule, now: float) -> float:
    if tokens <= 0:
        return 0.0
    seconds = rule.window(now)[1] - now if rule.algorithm == "window" else tokens / rule.rate
    return math.ceil(round(seconds * 1000, 3)) / 1000


def _rank(status: Status) -> tuple[int, float]:
    """Order limits as the server does. An exceeded one would refuse with a working store too."""
    if status.exceeded:
        return 2, math.inf if status.retry_after is None else status.retry_after
    return status.source == "fail_closed", -status.share_left
