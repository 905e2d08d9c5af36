"""The server's four algorithms, for counting in this process. Times are Unix seconds.

A counter holds the tokens in use, which outlast a change of a window's count. They are floats,
since a local share makes each token cost more.
"""

from abc import ABC, abstractmethod
from bisect import bisect_right, insort
from typing import NamedTuple

from ._decision import Status
from ._rule import Rule

ROUNDING = 1e-9  # tokens; it keeps three thirds from falling short of one

_MAX_LOG_TOKENS = 2000  # that an overdrawn log remembers, as on the server
_LOG_STEPS = 16  # the instants over which the tokens in an answer are spread
_MAX_STRICT_LOG = 16  # the largest count of a log that must never admit too many, as a login's


class Answer(NamedTuple):
    """How a limit stood in the store."""

    status: Status
    rule: Rule
    need: int  # the tokens for which a refusal has its wait
    at: float

    @property
    def used(self) -> int:
        """The tokens in use. Only an overdrawn limit refuses a call that needs none."""
        overdrawn = self.status.exceeded and not self.need
        return self.rule.burst - self.status.remaining + overdrawn


class Counter(ABC):
    """One key's count. Call `advance` before any other method."""

    __slots__ = ("now", "rule", "used")

    def __init__(self, rule: Rule, now: float) -> None:
        self.rule = rule
        self.now = now
        self.used = 0.0

    def advance(self, rule: Rule, now: float) -> None:
        """Go on to a later time, under a rule with the same key. A clock that goes back is held."""
        self.rule = rule
        before = self.now
        self.now = max(before, now)
        self._release(before)

    @abstractmethod
    def _release(self, before: float) -> None:
        """Take off the tokens that have ceased to count since then."""

    def charge(self, tokens: float) -> None:
        self.used = max(self.used + tokens, 0)

    @abstractmethod
    def until(self, tokens: float) -> float:
        """Return the seconds until only so many tokens are in use, which is fewer than now."""

    def resume(self, answer: Answer) -> None:
        """Take over an answer, as a new counter of the answer's time."""
        self.charge(answer.used)


class _Bucket(Counter):
    __slots__ = ()

    def _release(self, before: float) -> None:
        self.charge((before - self.now) * self.rule.rate)

    def until(self, tokens: float) -> float:
        return (self.used - tokens) / self.rule.rate

    def resume(self, answer: Answer) -> None:
        # The time is exact where the tokens are rounded, and it shows a debt. But it may itself be
        # rounded to seconds.
        status = answer.status
        self.used = status.reset_after * self.rule.rate
        if status.retry_after is not None:
            waited_for = self.rule.burst - answer.need + status.retry_after * self.rule.rate
            self.used = min(self.used, waited_for)
        elif status.remaining or not status.exceeded:
            self.used = min(self.used, answer.used)


class _Window(Counter):
    __slots__ = ()

    def _release(self, before: float) -> None:
        if self.now >= self.rule.window(before)[1]:
            self.used = 0

    def until(self, tokens: float) -> float:
        return self.rule.window(self.now)[1] - self.now


class _Sliding(Counter):
    __slots__ = ("_current", "_previous")

    def __init__(self, rule: Rule, now: float) -> None:
        super().__init__(rule, now)
        self._previous = 0.0
        self._current = 0.0

    def _left(self) -> float:
        return self.rule.window(self.now)[1] - self.now

    def _release(self, before: float) -> None:
        windows = self.now // self.rule.period - before // self.rule.period
        if windows:
            self._previous = self._current if windows == 1 else 0
            self._current = 0
        self.charge(0)

    def charge(self, tokens: float) -> None:
        self._current += tokens
        if self._current < 0:
            self._previous = max(self._previous + self._current, 0)
            self._current = 0
        self.used = self._previous * self._left() / self.rule.period + self._current

    def until(self, tokens: float) -> float:
        if tokens >= self._current:
            return self._left() - self.rule.period * (tokens - self._current) / self._previous
        return self._left() + self.rule.period * (1 - tokens / self._current)

    def resume(self, answer: Answer) -> None:
        """Assume a steady caller, or after a refusal one whose wait ends when the store said."""
        period = self.rule.period
        left = self._left()
        wait = answer.status.retry_after
        room = self.rule.burst - answer.need
        used = float(answer.used)
        if wait is None or not 0 < room < used or wait >= left + period:
            current = used * (1 - left / period) if answer.status.remaining else used
        elif wait >= left:
            current = room * period / (left + period - wait)
        else:
            used = min(used, room * left / (left - wait))
            current = used - (used - room) * left / wait
        self._previous = max(used - current, 0) * period / left
        self.charge(current)


class _Log(Counter):
    __slots__ = ("_entries",)

    def __init__(self, rule: Rule, now: float) -> None:
        super().__init__(rule, now)
        self._entries: list[tuple[float, float]] = []  # when tokens come back, and how many

    def _release(self, before: float) -> None:
        del self._entries[: bisect_right(self._entries, self.now, key=lambda entry: entry[0])]
        self.charge(0)

    def charge(self, tokens: float) -> None:
        if tokens > 0:
            insort(self._entries, (self.now + self.rule.period, min(tokens, _MAX_LOG_TOKENS)))
            del self._entries[:-_MAX_LOG_TOKENS]
        while tokens < 0 and self._entries:  # the latest come back first
            end, latest = self._entries.pop()
            tokens += latest
            if tokens > 0:
                self._entries.append((end, tokens))
        self.used = sum(entry[1] for entry in self._entries)

    def until(self, tokens: float) -> float:
        later = 0.0
        for end, some in reversed(self._entries):
            later += some
            if later > tokens + ROUNDING:
                return end - self.now
        return 0

    def resume(self, answer: Answer) -> None:
        """The tokens come back evenly until the reset, but none before a refusal's wait is over.

        In a strict log they come back as late as they could.
        """
        steps = min(answer.used, _LOG_STEPS)
        last = answer.status.reset_after
        for i in range(steps):
            first = min(answer.status.retry_after or last / steps, last)
            after = last - (last - first) * (steps - 1 - i) / max(steps - 1, 1)
            if self.rule.count <= _MAX_STRICT_LOG and (i or not answer.status.retry_after):
                after = last
            self._entries.append((self.now + after, (answer.used + i) // steps))
        self.charge(0)


_ALGORITHMS: dict[str, type[Counter]] = {
    "bucket": _Bucket,
    "window": _Window,
    "sliding": _Sliding,
    "log": _Log,
}


def new_counter(rule: Rule, now: float) -> Counter:
    return _ALGORITHMS[rule.algorithm](rule, now)


def still_counting(charge: int, age: float, used: float, rule: Rule, now: float) -> int:
    """Return the part of a late charge or refund that a limit takes, as the server reckons it."""
    if rule.algorithm == "log":
        return charge if age < rule.period else 0
    if rule.algorithm != "bucket":
        earliest = rule.window(now)[0] - (rule.period if rule.algorithm == "sliding" else 0)
        return charge if now - age >= earliest else 0
    tokens = abs(charge)
    # The tokens that may have drained before those of the call.
    queue = max(0, rule.burst - tokens) if charge < 0 else rule.burst if used else 0
    drained = round(age * 1000) * rule.count // rule.period_ms
    tokens = max(0, min(queue + tokens - drained, tokens))
    return tokens if charge > 0 else -tokens
