"""Decides in this process while the store does not, going on from the store's last answers."""

import math
from collections.abc import Container, Hashable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from ._backlog import Backlog
from ._counters import ROUNDING, Answer, Counter, new_counter, still_counting
from ._decision import Decision, FailureMode, Figures, Source, Status, stored_status
from ._errors import StoreError, concurrent_error
from ._policies import PolicyMemory
from ._rule import Rule
from ._table import Table
from ._triples import PolicyTriple, RuleTriple, Triple

PLACE_RETRY = 1.0  # seconds to wait for a place: one may be freed at any moment
_WITHOUT_COUNTING: dict[FailureMode, FailureMode] = {"local": "closed"}

# The caller, the limit's name, the rule's key suffix, and `least`, which keeps policies apart.
_CounterID = tuple[bytes, str, str, int]


class Wanted(NamedTuple):
    """One limit that is to be decided here."""

    key: bytes
    least: int
    status: Status
    charge: int = 0  # the tokens that a charge takes, or gives back
    age: float = 0.0  # the seconds since the call that it corrects


class Local:
    """One process's counts, and what it remembers of policies.

    In all methods, `least` is what a limit must hold for a call without a cost: 0 tokens, or 1.
    """

    def __init__(self, share: float, size: int) -> None:
        self._share = share
        self.backlog = Backlog()
        self._lock = self.backlog.lock
        # Answers are apart from local counts, so that a store which answers now and then does not
        # undo what was counted here in between.
        self._answers: Table[_CounterID, tuple[Rule, Figures, int, float]] = Table(size)
        self._counts: Table[_CounterID, Counter] = Table(size)
        self._holders: dict[tuple[bytes, str], set[str]] = {}  # of places, by caller and policy
        self._ids: Table[Hashable, None] = Table(size)  # of the latest charges that had one
        self.policies = PolicyMemory(size, self.backlog)

    def remember(
        self, which: _CounterID, rule: Rule, figures: Figures, need: int, now: float
    ) -> None:
        """Keep the store's answer to a call that needed so many tokens of a limit that counts.

        This is a write for the backlog.
        """
        self._answers.put(which, (rule, figures, need, now))

    def reset(self, triple: Triple) -> None:
        """Forget a caller's counts, ban and places."""
        key = triple.identity
        if isinstance(triple, RuleTriple):
            least, counters = 0, [(triple.name, triple.rule.key_suffix)]
        else:
            least, counters = 1, self.policies.reset(key, triple.limit)
            self._holders.pop((key, triple.name), None)
        with self._lock:
            self.backlog.catch_up()
            for name, suffix in counters:
                self._answers.entries.pop((key, name, suffix, least), None)
                self._counts.entries.pop((key, name, suffix, least), None)

    def is_new(self, charge: Hashable) -> bool:
        """Report whether this process has yet to see a charge with an ID, and note that it has."""
        with self._lock:
            new = charge not in self._ids.entries
            self._ids.put(charge, None)
        return new

    def hold(self, holder: str, triples: Iterable[Triple]) -> None:
        """Count an open reservation in each of its policies."""
        with self._lock:
            for triple in triples:
                if isinstance(triple, PolicyTriple):
                    self._holders.setdefault((triple.identity, triple.name), set()).add(holder)

    def release(self, holder: str, triples: Iterable[Triple]) -> None:
        if not self._holders:
            return
        with self._lock:
            for which in [(triple.identity, triple.name) for triple in triples]:
                holders = self._holders.get(which, set())
                holders.discard(holder)
                if not holders:
                    self._holders.pop(which, None)

    def fail(
        self,
        triples: Sequence[Triple],
        error: StoreError | None,
        now: float,
        holder: str = "",
        charges: Sequence[tuple[int, float]] | None = None,
        *,
        mistaken: Container[Triple] = (),
    ) -> Decision:
        """Decide without the store. Without an error there is none, and all limits count here.

        `holder` names a reservation, which may take places. With `charges`, each triple takes so
        many tokens in place of its cost, for a call that was made so many seconds ago. For the
        `mistaken` triples, the failure mode `local` acts as `closed`.
        """
        has_url = error is not None
        if charges is None and (refusal := self._blocked(triples, error, now)) is not None:
            return refusal
        wanted = []
        for triple, charge in zip(triples, charges or [(0, 0.0)] * len(triples), strict=True):
            modes = _WITHOUT_COUNTING if triple in mistaken else {}
            if isinstance(triple, RuleTriple):
                fail = modes.get(triple.limit.fail, triple.limit.fail) if has_url else "local"
                status = Status(triple.name, triple.rule, triple.cost, fail, key=triple.key)
                wanted.append(Wanted(triple.identity, 0, status, *charge))
                continue
            for each in self.policies.limits(triple, places=bool(holder), has_url=has_url):
                cost = 1 if each.rule and each.rule.algorithm == "concurrent" else triple.cost
                fail = modes.get(each.fail, each.fail)
                status = Status(each.name, each.rule, cost, fail, key=triple.key)
                wanted.append(Wanted(triple.identity, 1, status, *charge))
            if not holder and self.policies.has_places(triple):
                error = concurrent_error(triple.name)
            elif not error and triple.limit.fallback == "closed":
                error = StoreError(
                    f"a Limiter without a URL has no policies: give {triple.name!r} a fallback"
                )
        with self._lock:
            decision = self.decide(wanted, now, error, charges is not None)
            if holder and decision.allowed and charges is None:
                self.hold(holder, triples)
        return decision

    def _blocked(
        self, triples: Sequence[Triple], error: StoreError | None, now: float
    ) -> Decision | None:
        for triple in triples:
            if isinstance(triple, PolicyTriple):
                until = self.policies.recall(triple, places=True).blocked_until
                if until > now:
                    return blocked(triple, until - now if until < math.inf else None, error)
        return None

    def decide(
        self, limits: Sequence[Wanted], now: float, error: StoreError | None, charging: bool = False
    ) -> Decision:
        """Take the limits' costs, all or nothing, or else their charges, which may overdraw."""
        results = [_uncounted(each.status) for each in limits]
        enforced = [i for i, s in enumerate(results) if not (s.rule and s.rule.unlimited)]
        counters, places = {}, []
        with self._lock:
            self.backlog.catch_up()
            for i, (key, least, status, charge, age) in enumerate(limits):
                if status.fail != "local" or not (rule := status.rule) or not rule.count:
                    continue
                if rule.algorithm == "concurrent":
                    results[i] = self._judge_place(key, status, rule, charging)
                    places.append(i)
                    continue
                counter = self._counter((key, status.name, rule.key_suffix, least), rule, now)
                need = max(status.cost, least)
                if charging:
                    tokens = still_counting(charge, age, counter.used, counter.rule, now)
                    counter.charge(tokens / self._share)
                    need = 0
                results[i] = self._judge(status, counter, need)
                counters[i] = counter
            allowed = not any(
                results[i].exceeded or results[i].source == "fail_closed" for i in enforced
            )
            for i, counter in counters.items():
                if allowed and not charging:
                    counter.charge(self._scale(results[i].cost, counter.rule))
                left = (counter.rule.burst - counter.used) * self._share
                results[i] = replace(
                    results[i],
                    remaining=max(0, math.floor(left + ROUNDING)),
                    reset_after=_time_until(counter, 0),
                )
        for i in places if allowed and not charging else ():
            results[i] = replace(results[i], remaining=results[i].remaining - 1)
        shown = tuple(results[i] for i in enforced)
        decisive = max(shown, key=rank, default=None)
        wait = decisive.retry_after if decisive else None
        return Decision(allowed, shown, decisive, wait, error=error)

    def _judge_place(self, key: bytes, status: Status, rule: Rule, charging: bool) -> Status:
        """A share never rounds down to no place at all."""
        held = len(self._holders.get((key, status.name.partition("/")[0]), ()))
        free = max(max(math.floor(rule.count * self._share + ROUNDING), 1) - held, 0)
        full = not free and not charging
        wait = PLACE_RETRY if full else None
        return replace(status, source="local", exceeded=full, remaining=free, retry_after=wait)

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
        if remembered := self._answers.entries.pop(which, None):
            its_rule, figures, need, at = remembered
            status = stored_status(which[1], its_rule, need, "local", figures, None)
            answer = Answer(status, its_rule, need, at)
            answered = new_counter(answer.rule, answer.at)
            answered.resume(answer)
            answered.advance(rule, now)
            if answered.used > counter.used:
                counter = answered
        self._counts.put(which, counter)
        return counter


def blocked(triple: Triple, wait: float | None, error: StoreError | None) -> Decision:
    """Return the refusal of a caller that is blocked or banned."""
    source: Source = "local" if error else "store"
    status = Status(triple.name, None, triple.cost, "local", source, True, 0, wait, key=triple.key)
    return Decision(False, (status,), status, wait, blocked=True, error=error)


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


def rank(status: Status) -> tuple[int, float]:
    """Order limits as the server does. An exceeded one would refuse with a working store too."""
    if status.exceeded:
        return 3, math.inf if status.retry_after is None else status.retry_after
    if status.source == "fail_closed":
        return 2, 0
    # A place says nothing about a caller's quota, so any other limit with figures comes first.
    has_quota = status.counted and not is_place(status)
    return has_quota, -status.share_left


def is_place(status: Status) -> bool:
    return status.rule is not None and status.rule.algorithm == "concurrent"
