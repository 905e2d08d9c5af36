"""Decides in this process while the store does not, going on from the store's last answers."""

import math
import threading
from collections.abc import Iterable, Sequence
from dataclasses import replace

from ._counters import ROUNDING, Answer, Counter, new_counter, still_counting
from ._decision import Decision, Status
from ._errors import StoreError
from ._policies import PolicyMemory
from ._rule import Rule
from ._table import Table

# The caller, the limit's name, the rule's key suffix, and `least`, which keeps policies apart.
_CounterID = tuple[bytes, str, str, int]


class Local:
    """One process's counts, and what it remembers of policies.

    In all methods, `least` is what a limit must hold for a call without a cost: 0 tokens, or 1.
    """

    def __init__(self, share: float, size: int) -> None:
        self._share = share
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        # Answers are apart from local counts, so that a store which answers now and then does not
        # undo what was counted here in between.
        self._answers = Table[_CounterID, Answer](size)
        self._counts = Table[_CounterID, Counter](size)
        self.policies = PolicyMemory(size)

    def remember(self, key: bytes, limits: Sequence[Status], least: int, now: float) -> None:
        with self._lock:
            for status in limits:
                if status.fail == "local" and (rule := status.rule) and rule.count:
                    answer = Answer(status, rule, max(status.cost, least), now)
                    self._answers.put((key, status.name, rule.key_suffix, least), answer)

    def forget(self, key: bytes, counters: Iterable[tuple[str, str]], least: int) -> None:
        """Forget the counts with these names and key suffixes."""
        with self._lock:
            for name, suffix in counters:
                self._answers.entries.pop((key, name, suffix, least), None)
                self._counts.entries.pop((key, name, suffix, least), None)

    def decide(
        self,
        key: bytes,
        limits: Sequence[Status],
        least: int,
        now: float,
        error: StoreError | None,
        charge: int | None = None,
        age: float = 0.0,
    ) -> Decision:
        """Take the limits' costs, all or nothing, or else a `charge`, which may overdraw them.

        The charge corrects a call that was made `age` seconds ago.
        """
        results = [_uncounted(status) for status in limits]
        enforced = [i for i, s in enumerate(limits) if not (s.rule and s.rule.unlimited)]
        with self._lock:
            counters = {
                i: self._counter((key, s.name, s.rule.key_suffix, least), s.rule, now)
                for i, s in enumerate(limits)
                if s.fail == "local" and s.rule and s.rule.count
            }
            for i, counter in counters.items():
                need = max(limits[i].cost, least)
                if charge is not None:
                    tokens = still_counting(charge, age, counter.used, counter.rule, now)
                    counter.charge(tokens / self._share)
                    need = 0
                results[i] = self._judge(limits[i], counter, need)
            allowed = not any(
                results[i].exceeded or results[i].source == "fail_closed" for i in enforced
            )
            for i, counter in counters.items():
                if allowed and charge is None:
                    counter.charge(self._scale(limits[i].cost, counter.rule))
                left = (counter.rule.burst - counter.used) * self._share
                results[i] = replace(
                    results[i],
                    remaining=max(0, math.floor(left + ROUNDING)),
                    reset_after=_time_until(counter, 0),
                )
        shown = tuple(results[i] for i in enforced)
        decisive = max(shown, key=_rank, default=None)
        wait = decisive.retry_after if decisive else None
        return Decision(allowed, shown, decisive, wait, error=error)

    def _judge(self, status: Status, counter: Counter, need: int) -> Status:
        room = counter.rule.burst - self._scale(need, counter.rule)
        short = counter.used > room + ROUNDING
        wait = max(_time_until(counter, room), 0.001) if short and room >= 0 else None
        return replace(status, source="local", exceeded=short, retry_after=wait)

    def _scale(self, cost: int, rule: Rule) -> float:
        """A share makes each token cost more, but never more than a full limit can pay."""
        return min(cost / self._share, rule.burst) if cost <= rule.burst else cost

    def _counter(self, which: _CounterID, rule: Rule, now: float) -> Counter:
        """Return the local count, or the store's last answer if that has used more."""
        counter = self._counts.entries.get(which) or new_counter(rule, now)
        counter.advance(rule, now)
        if answer := self._answers.entries.pop(which, None):
            answered = new_counter(answer.rule, answer.at)
            answered.resume(answer)
            answered.advance(rule, now)
            if answered.used > counter.used:
                counter = answered
        self._counts.put(which, counter)
        return counter


def _uncounted(status: Status) -> Status:
    """Apply a failure mode. A rule of 0 needs no count to know that a call is over it."""
    if status.fail == "open":
        return replace(status, source="fail_open")
    if status.rule and not status.rule.count:
        return replace(status, source="local", exceeded=True)
    return replace(status, source="fail_closed")


def _time_until(counter: Counter, tokens: float) -> float:
    seconds = counter.until(tokens) if counter.used > tokens else 0
    return math.ceil(round(seconds * 1000, 3)) / 1000


def _rank(status: Status) -> tuple[int, float]:
    """Order limits as the server does. An exceeded one would refuse with a working store too."""
    if status.exceeded:
        return 2, math.inf if status.retry_after is None else status.retry_after
    return status.source == "fail_closed", -status.share_left
