"""Says when a process books turns in a bucket, and who gets the turn of a cancelled call.

The store cannot take a turn back. So a process holds few turns, and its further calls queue here.
The turn of a cancelled call is spare, and serves the first calls that it suffices for.

It is a port of Go's limiter/internal/turns, whose doc.go has the rules. The check that has refused
a call takes the place of Go's probe. It has no lock or I/O. Times are monotonic seconds.
"""

import math
from bisect import bisect_left, insort
from dataclasses import dataclass
from operator import attrgetter
from typing import Literal

from ._alarm import Alarm, Sleeper
from ._call import Call
from ._rule import Rule

_BOOK_AHEAD = 0.25  # how much of a bucket's time a process may hold before it stops booking
_CAUTION_TIME = 60.0  # for which it expects cancellations after the last, once it lost tokens
_RESET_MARGIN = 1.0  # an offer that is so much earlier than a granted turn shows a reset or refund
_MAX_SKIPPED = 100  # calls, in the search for one that spare tokens suffice for, or that stays

_ARRIVAL = attrgetter("arrival")

# queued:  it waits for its time to book.
# booking: its booking is on its way.
# holding: it has a turn.
# served:  it has its tokens.
# late:    it cannot pass in time, or was cancelled.
# failed:  the store has not decided on its booking.
State = Literal["queued", "booking", "holding", "served", "late", "failed"]
ENDED = ("served", "late", "failed")


class TurnWaiter(Sleeper):
    """One call in one bucket."""

    def __init__(
        self, arrival: int, since: float, deadline: float, cost: int, loop: object
    ) -> None:
        super().__init__()
        self.arrival = arrival
        self.since = since
        self.deadline = deadline
        self.cost = cost
        self.loop = loop
        self.state: State = "queued"
        self.expected = 0.0  # when it is likely to pass
        self.command: Call | None = None  # of its latest booking
        self.turn: _Turn | None = None


@dataclass(frozen=True, slots=True)
class Booking:
    waiter: TurnWaiter
    sent: float
    max_wait: float


@dataclass(eq=False, slots=True)
class _Turn:
    at: float
    tokens: int
    weight: int = 0  # as which it counts in the queue's sums: its tokens, or 0 after a reset
    holder: TurnWaiter | None = None  # None if it is spare


class TurnQueue:
    """What a process has of one bucket. Call `advance` after each change."""

    def __init__(self, rule: Rule) -> None:
        self.alarm = Alarm()
        self.sending = False  # the next booking waits until the last cannot be overtaken
        self._rule = rule
        self._holders: list[TurnWaiter] = []  # booking or holding, by arrival
        self._queued: list[TurnWaiter] = []  # by arrival
        self._turns: list[_Turn] = []  # to come, by time
        self._left_over: list[_Turn] = []  # spare turns that have come

        self._wanted = 0  # tokens of the queued calls
        self._in_flight = 0  # of bookings
        self._booked = 0  # of turns to come
        self._spare = 0  # of those turns that have no holder

        self._booked_until = -math.inf  # by all processes, as of the latest reply
        self._stuck_since = 0.0  # when it was last empty, became cautious or got a turn in time
        self._cancelled_after = 0.0
        self._cautious_until = -math.inf

    def add(self, waiter: TurnWaiter, pause: float | None, now: float) -> None:
        """Take a call that the bucket has just refused for so many seconds, or has not seen."""
        self._serve(now)  # an empty queue has had nobody to keep its time
        if not (self._holders or self._queued):
            self._stuck_since = now
        offered = now + (pause or 0)
        if pause is not None:
            self._booked_until = offered - self._time_for(waiter.cost)
        elif self._turns:
            offered = self._turns[-1].at
        ahead = self._wanted + self._in_flight
        self._wanted += waiter.cost
        insort(self._queued, waiter, key=_ARRIVAL)
        self.alarm.add(waiter, waiter.loop)
        self._note_offer(waiter, offered, ahead)
        if waiter.expected > waiter.deadline:
            self._move(waiter, "late")

    def granted(self, booking: Booking, wait: float, now: float) -> None:
        """Counting from the reply makes a call late by the reply's way, and never early."""
        waiter = booking.waiter
        turn = _Turn(now + wait, waiter.cost, waiter.cost)
        self._note_offer(waiter, turn.at)
        self._booked_until = turn.at
        if wait < self._cancelled_after:
            self._stuck_since = now
        insort(self._turns, turn, key=attrgetter("at"))
        self._booked += turn.weight
        if waiter.state == "booking":
            waiter.turn, turn.holder = turn, waiter
            if booking.sent + wait <= waiter.deadline:  # the round trip must not cost it the turn
                waiter.deadline = max(waiter.deadline, turn.at)
        else:
            self._spare += turn.weight
        self._end_booking(waiter, "holding")

    def too_far(self, booking: Booking, offered: float) -> None:
        waiter = booking.waiter
        self._note_offer(waiter, offered)
        self._booked_until = offered - self._time_for(waiter.cost)
        self._end_booking(waiter, "queued" if waiter.expected < waiter.deadline else "late")

    def failed(self, booking: Booking) -> None:
        self._end_booking(booking.waiter, "failed")

    def cancel(self, waiter: TurnWaiter, now: float) -> None:
        self._cancelled_after = now - waiter.since
        if now < self._cautious_until:
            self._cautious_until = now + _CAUTION_TIME
        if waiter.state == "served":  # but it has not woken up since
            self._hand_on(_Turn(now, waiter.cost), now)
        elif waiter.state not in ENDED:
            self._move(waiter, "late")

    def advance(self, now: float) -> Booking | None:
        """Serve the turns that have come, set the alarm, and return the next booking to send."""
        self._serve(now)
        booking, retry_at = self._book_next(now)
        self.alarm.set(min(retry_at, self._turns[0].at) if self._turns else retry_at)
        return booking

    def _time_for(self, tokens: int) -> float:
        return tokens / self._rule.rate

    def _end_booking(self, waiter: TurnWaiter, to: State) -> None:
        self._in_flight -= waiter.cost
        if waiter.state == "booking":
            self._move(waiter, to)

    def _move(self, waiter: TurnWaiter, to: State) -> None:
        """Change the state of a call that has not ended, and keep the lists and sums right."""
        former = self._queued if waiter.state == "queued" else self._holders
        del former[bisect_left(former, waiter.arrival, key=_ARRIVAL)]
        if waiter.state == "queued":
            self._wanted -= waiter.cost
        elif waiter.state == "holding" and waiter.turn:
            self._spare += waiter.turn.weight
            waiter.turn.holder = None
        if to == "queued":
            self._wanted += waiter.cost
        if to in ENDED:
            self.alarm.remove(waiter, waiter.loop)
            if waiter.command:  # its reply is still read, but it is not repeated
                waiter.command.left = True
        else:
            insort(self._queued if to == "queued" else self._holders, waiter, key=_ARRIVAL)
        waiter.state = to
        if to != "booking":
            waiter.call()

    def _note_offer(self, waiter: TurnWaiter, at: float, ahead: int = 0) -> None:
        for turn in reversed(self._turns):  # those from before a reset must hold up no booking
            if turn.at <= at + _RESET_MARGIN:
                break
            self._discount(turn)
        waiter.expected = at + self._time_for(ahead - self._spare)

    def _discount(self, turn: _Turn) -> None:
        if not turn.holder:
            self._spare -= turn.weight
        self._booked -= turn.weight
        turn.weight = 0

    def _serve(self, now: float) -> None:
        while self._turns and self._turns[0].at <= now:
            turn = self._turns.pop(0)
            self._discount(turn)
            if turn.holder:
                self._move(turn.holder, "served")
            elif self._holders or self._queued:
                self._hand_on(turn, now)
            else:
                self._note_loss(turn.at)

    def _hand_on(self, spare: _Turn, now: float) -> None:
        """Give a spare turn, and what is left of earlier ones, to the first calls that fit."""
        self._left_over = [
            turn
            for turn in self._left_over
            if turn.tokens and now <= turn.at + self._time_for(self._rule.burst - turn.tokens)
        ]
        self._left_over.append(spare)
        tokens, used = sum(turn.tokens for turn in self._left_over), 0
        for waiters in self._holders, self._queued:
            i = 0
            while i < min(len(waiters), _MAX_SKIPPED) and used < tokens:
                if used + waiters[i].cost <= tokens:
                    used += waiters[i].cost
                    self._move(waiters[i], "served")
                else:
                    i += 1
        for turn in self._left_over:
            part = min(turn.tokens, used)
            turn.tokens -= part
            used -= part
        if spare.tokens:
            self._note_loss(now)

    def _note_loss(self, at: float) -> None:
        """Become cautious, since spare tokens have found no call."""
        if at >= self._cautious_until:
            self._stuck_since = at
        self._cautious_until = at + _CAUTION_TIME

    def _book_next(self, now: float) -> tuple[Booking | None, float]:
        """Return the next booking, or else when to try again."""
        held = self._time_for(self._booked + self._in_flight)
        if self._wanted <= self._spare or self.sending or held >= _BOOK_AHEAD:
            return None, math.inf
        first = self._queued[0]
        proven = min(
            first.since + 2 * self._cancelled_after, self._stuck_since + 10 * self._cancelled_after
        )
        if now >= min(self._cautious_until, proven):
            return self._book(first, math.inf, now), math.inf
        retry_at, equal_costs = proven, True
        for waiter in self._queued[-_MAX_SKIPPED:]:
            equal_costs &= waiter.cost == first.cost  # then the first call's turn would fit it
            at = self._booked_until + self._time_for(waiter.cost)
            gone = waiter.since + 0.9 * self._cancelled_after
            if at <= max(gone, now):
                return self._book(first if equal_costs else waiter, gone, now), math.inf
            retry_at = min(retry_at, at)
        return None, retry_at

    def _book(self, waiter: TurnWaiter, latest: float, now: float) -> Booking:
        # Spare turns will serve it before its own.
        latest = min(latest, waiter.deadline + self._time_for(self._spare))
        self._move(waiter, "booking")
        self._in_flight += waiter.cost
        self.sending = True
        return Booking(waiter, now, max(latest - now, 0))
