"""An event loop whose time jumps to its next timer, and a store that lives in that time."""

import asyncio
import math
import random
import selectors
import time

from cellserver import Limiter, Rule, _limiter
from cellserver._call import wake
from cellserver._login import LoginRecord
from cellserver._renewals import Renewals
from cellserver._resp import decode, encode


class Simulation:
    """Its store has buckets, logs, windows that never end, and two policies.

    `jobs` has so many places, and `paced` is a bucket.
    """

    clustered = False
    logins = LoginRecord()
    PACED = "10/1s burst 1"

    def __init__(self, monkeypatch, now_ms, round_trip_ms=0, places=0):
        self.now, self.round_trip, self.places = 0.0, round_trip_ms / 1000, places
        self.keys, self.tickets, self.commands, self.limiters = {}, set(), 0, []
        monkeypatch.setattr(time, "time", lambda: now_ms / 1000 + self.now)
        monkeypatch.setattr(time, "monotonic", lambda: self.now)
        monkeypatch.setattr(random, "random", random.Random(1).random)
        monkeypatch.setattr(_limiter, "Store", lambda *_: self)
        monkeypatch.setattr(Renewals, "add", lambda *_, **__: None)

    def limiter(self):
        self.limiters.append(Limiter("unix:///simulated"))
        return self.limiters[-1]

    def run(self, main):
        def select(timeout):
            assert self.now < 1000, "a call never ends"
            self.now += timeout + 1e-8
            return []

        selector = selectors.SelectSelector()
        selector.select = select
        self.loop = asyncio.SelectorEventLoop(selector)
        self.loop._write_to_self = lambda: None
        try:
            return self.loop.run_until_complete(main)
        finally:
            for limiter in self.limiters:
                self.loop.run_until_complete(limiter.aclose())
            self.loop.close()

    def close(self, abort=False):
        pass

    def submit(self, call):
        def execute():
            self.now += 1e-8
            self.loop.call_later(self.round_trip / 2, answer, self.reply(*words_of(call)))

        def answer(reply):
            call.finish(reply)
            wake([call])

        self.commands += 1
        self.now += 1e-8  # timers with equal times have no order
        call.written, call.flush = True, lambda: None
        self.loop.call_later(self.round_trip / 2, execute)

    def reply(self, command, key, *rest):
        match command:
            case "DEL":
                return int(bool(self.keys.pop(key, None)))
            case "CL.PTHROTTLE":
                return self.throttle(key, *rest)
            case "CL.PDEBIT":
                return self.throttle(key, *rest, longest=math.inf)
            case "CL.PSCHEDULE":
                wait = self.throttle(key, *rest[:-1], take=False)[3]
                return [self.throttle(key, *rest[:-1], longest=rest[-1])[0], max(wait, 0)]
            case "CL.MTHROTTLE":
                return self.several([key, *rest])
            case "CL.CHECK":
                answer = self.throttle(key, *Rule.parse(self.PACED).arguments(1), rest[1])
                return policy_reply("paced", self.PACED, answer)
            case "CL.SETTLE":
                self.tickets.discard(key)
                return self.jobs(refused=False)
            case "CL.RESERVE":
                if len(self.tickets) < self.places:
                    self.tickets.add(key)
                return self.jobs(refused=key not in self.tickets)

    def jobs(self, refused):
        free, wait = self.places - len(self.tickets), 60_000 if refused else -1
        answer = [int(refused), self.places, free, wait, 60_000]
        return policy_reply("jobs", f"{self.places} concurrent", answer)

    def several(self, words):
        limits = [words[i : i + 5] for i in range(0, len(words), 5)]
        for limit in limits:
            limit[3] *= 1000
        answers = [self.throttle(*limit, take=False) for limit in limits]
        waits = [answer[3] for answer in answers]
        if max(waits) < 0:
            answers = [self.throttle(*limit) for limit in limits]
        return [int(max(waits) > 0), waits.index(max(waits)), max(waits), answers]

    def throttle(self, key, kind, count, period_ms, cost, *, longest=0, take=True):
        now = self.now * 1000
        if isinstance(kind, int):
            size, interval = kind + 1, period_ms / count
            full_at = max(self.keys.get(key, 0), now)
            left, after = size - (full_at - now) / interval, full_at + cost * interval
            wait = (cost - left) * interval
        else:
            lasts = period_ms if kind == "LOG" else 10**9
            ends = [end for end in self.keys.get(key, ()) if end > now]
            size, left, after = count, count - len(ends), ends + [now + lasts] * cost
            wait = ends[cost - left - 1] - now if cost > left else 0
        if (wait := math.ceil(wait - 0.01)) > longest:
            return [1, size, int(left), wait, 0]
        if take:
            self.keys[key], left = after, left - cost
        return [0, size, int(left), -1, 0]


def words_of(call):
    [words], _ = decode(encode(call.words))
    return [int(word) if word.lstrip(b"-").isdigit() else word.decode() for word in words]


def policy_reply(name, rule, answer):
    limit = [name.encode(), b"limit", rule.encode(), b"local", 0, *answer, 0, 0, 0]
    return [answer[0], 0, answer[3], [limit]]


async def gather_in_order(calls, make):
    """Begin and cancel the calls of a shared scenario at their times, and return their results."""
    tasks = []
    for call in calls:
        await asyncio.sleep(max(call["at_ms"] / 1000 - time.monotonic(), 0) + 1e-5)
        tasks.append(asyncio.create_task(make(call)))
        if "cancel_ms" in call:
            asyncio.get_running_loop().call_at(call["cancel_ms"] / 1000, tasks[-1].cancel)
    return await asyncio.gather(*tasks)
