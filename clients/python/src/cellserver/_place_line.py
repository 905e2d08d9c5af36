"""Says when the reservations that wait for a place ask the store.

The store has no queue for places. So the first call asks at once when this process has freed one,
and otherwise polls. Now and then a process yields some places, so that other processes find them.

It is a port of Go's limiter/internal/placeline, whose doc.go has the rules. It has no lock or I/O.
Times are monotonic seconds.
"""

import math
import random
from bisect import insort

from ._alarm import Alarm, Sleeper
from ._decision import Status

_GUESSED_JOB_TIME = 0.4  # until a job of this process has ended

# The pause between polls has these bounds, and then varies by a quarter.
_MIN_POLL = 0.005
_MAX_POLL = 5.0

_POLLS_PER_JOB = 12  # of a process that has no place
_LATE_POLLS_PER_JOB = 48  # once half of the timeout is over, so that the oldest call mostly wins
_POLLS_PER_WAIT = 256  # so polls get rarer while a line does not move, but not within many yields
_MIN_TRIES = 4  # of the first in line before its deadline, whatever the pauses

_YIELD_DIVISOR = 8  # of a job's time
_MAX_YIELD = _MAX_POLL * 5 / 4

# A process yields once in so many jobs' times.
_YIELD_EVERY = 1.5
_MIN_YIELD_LAST_EVERY = 3
_MAX_YIELD_LAST_EVERY = 8

_IDLE_TIME = 10.0  # for which the line of a full limit lasts, for a worker between two jobs
_LONGEST_TRY = 1.0  # after which a call is passed over, since its event loop may be blocked


class PlaceWaiter(Sleeper):
    """One call."""

    def __init__(self, arrival: int, since: float, deadline: float, loop: object) -> None:
        super().__init__()
        self.arrival = arrival
        self.since = since
        self.deadline = deadline
        self.loop = loop
        self.line: PlaceLine | None = None
        self.queued = False  # or else it may ask
        self.taken_before = 0  # places that the process held or was asking for when it asked
        self.freed_before = 0


class PlaceLine:
    """What a process knows of one caller's places in one policy."""

    def __init__(self, status: Status, now: float) -> None:
        self.status = status  # in the latest reply
        self.alarm = Alarm()
        self.queue: list[PlaceWaiter] = []  # by arrival
        self._asking: dict[PlaceWaiter, float] = {}  # since when
        self._held: dict[object, float] = {}  # since when, by holder
        self._share = 0  # places that it holds, or has freed and expects to get back
        self._freed_by_others = 0  # places of this process's calls that did not wait
        self._job_time = 0.0  # a moving average, or 0
        self._timeout = math.inf  # of the latest call

        self._used_at = self._moved_at = self._asked_at = now
        self._poll_at = self._yielded_at = self._yield_until = -math.inf
        self._keep = 0  # places that it may have while it yields
        self._contended = False  # since it last yielded, other processes have had all places

    @property
    def _free(self) -> float:
        return math.inf if self.status.source == "fail_open" else self.status.remaining

    def is_over(self, now: float) -> bool:
        """Report whether it has nothing that a new call should go by."""
        idle = not (self.queue or self._asking or self._held)
        return idle and (self._free > 0 or now >= self._used_at + _IDLE_TIME)

    def arrive(self, waiter: PlaceWaiter, now: float) -> None:
        if not (self.queue or self._asking):  # nobody has been polling
            self._poll_at, self._moved_at = -math.inf, now
        self._join(waiter)

    def refused(self, waiter: PlaceWaiter, status: Status, now: float) -> None:
        """Queue a call of this line or of none, ahead of later arrivals."""
        self._contended |= not (self._held or waiter.taken_before)
        self._note(waiter, status, now)
        if waiter.line:  # a place that was freed since it asked is still to be had
            self._share = max(min(self._share, waiter.taken_before), len(self._held))
            if self._freed_by_others != waiter.freed_before:
                self._poll_at = -math.inf
            self.leave(waiter, now)
        self._join(waiter)

    def leave(self, waiter: PlaceWaiter, now: float) -> None:
        if waiter.queued:
            self._dequeue(waiter)
        self._asking.pop(waiter, None)
        self._used_at = now
        waiter.line = None

    def hold(self, waiter: PlaceWaiter, holder: object, status: Status, now: float) -> None:
        self._held[holder] = self._moved_at = now
        self._share = max(self._share, len(self._held))
        self._note(waiter, status, now)

    def freed(self, holder: object, now: float) -> None:
        """The garbage collector may do this within any other method, so it moves no call itself."""
        if holder in self._held:
            self._end_job(now - self._held.pop(holder), now)
        else:
            self._poll_at = -math.inf
            self._freed_by_others += 1
        self._used_at = now
        self.alarm.set(-math.inf)

    def advance(self, now: float) -> None:
        """Call those who may ask now, and set the alarm for the next."""
        while self._asking:
            oldest, since = next(iter(self._asking.items()))
            if now < since + _LONGEST_TRY:
                break
            del self._asking[oldest]
        while (due := self._due()) <= now:
            waiter = self.queue[0]
            waiter.taken_before = len(self._held) + len(self._asking)
            waiter.freed_before = self._freed_by_others
            self._dequeue(waiter)
            self._asking[waiter] = self._asked_at = now
            waiter.call()
        self.alarm.set(due)

    def _due(self) -> float:
        """Return when the first call may ask."""
        if not self.queue:
            return math.inf
        first, taken, due = self.queue[0], len(self._held) + len(self._asking), -math.inf
        if taken >= self._share:
            if len(self._asking) >= max(self._free, 1):
                return math.inf
            due = self._poll_at
        if taken >= self._keep:
            due = max(due, self._yield_until)
        longest_pause = max((first.deadline - first.since) / _MIN_TRIES, _MIN_POLL)
        return min(due, max(first.since, self._asked_at) + longest_pause)

    def _join(self, waiter: PlaceWaiter) -> None:
        insort(self.queue, waiter, key=lambda each: each.arrival)
        self.alarm.add(waiter, waiter.loop)
        waiter.line, waiter.queued = self, True

    def _dequeue(self, waiter: PlaceWaiter) -> None:
        self.queue.remove(waiter)
        self.alarm.remove(waiter, waiter.loop)
        waiter.queued = False

    def _note(self, waiter: PlaceWaiter, status: Status, now: float) -> None:
        self.status, self._timeout = status, waiter.deadline - waiter.since
        if self._free > 0:
            self._poll_at = -math.inf
            return
        pause = self._job_time or _GUESSED_JOB_TIME
        if not self._held:
            is_late = self._job_time and now - self._moved_at > self._timeout / 2
            pause /= _LATE_POLLS_PER_JOB if is_late else _POLLS_PER_JOB
        pause = min(max(pause, (now - self._moved_at) / _POLLS_PER_WAIT, _MIN_POLL), _MAX_POLL)
        self._poll_at = now + pause * (0.75 + random.random() / 2)

    def _end_job(self, took: float, now: float) -> None:
        """Note that a place was held for so long, and yield if it is time."""
        is_first = not self._job_time
        self._job_time += (took - self._job_time) / (1 if is_first else 4)
        every = self._jobs_between_yields()
        if is_first and every == _MAX_YIELD_LAST_EVERY:
            self._yielded_at = now
        shared = self.status.source == "store"
        if shared and not self._free and now - self._yielded_at >= every * self._job_time:
            self._yielded_at, self._contended = now, False
            self._yield_until = now + min(self._job_time / _YIELD_DIVISOR, _MAX_YIELD)
            self._keep = self._share - (self._share + 3) // 4

    def _jobs_between_yields(self) -> float:
        if self._share != 1:
            return _YIELD_EVERY
        if self._contended:
            return 0
        # Two jobs are left for the one that is running when a yield is due, and as a margin.
        jobs = self._timeout / self._job_time - 2 if self._job_time else math.inf
        return min(max(jobs, _MIN_YIELD_LAST_EVERY), _MAX_YIELD_LAST_EVERY)
