"""Takes the steps under "Limiter libraries" in ../README.md with the strategy of the library limits
that the argument names, as in limits/fixed-window."""

import asyncio
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import limits.aio.strategies
import limits.strategies
from limits import RateLimitItemPerDay, RateLimitItemPerSecond
from limits.storage import storage_from_string

STRATEGY = sys.argv[1].split("/")[1]
URL = os.environ["CELLSERVER_URL"]
DAY = 86400

storage = storage_from_string(URL)
limiter = limits.strategies.STRATEGIES[STRATEGY](storage)


def want(got, wanted):
    if got != wanted:
        raise AssertionError(f"got {got!r}, want {wanted!r}")


def until(condition):
    """Waits for a condition. The test ends a program that waits too long."""
    while not condition():
        time.sleep(0.02)


def api():
    ten = RateLimitItemPerDay(10)
    want(storage.check(), True)
    want(limiter.get_window_stats(ten, "a").remaining, 10)
    want(limiter.hit(ten, "a", cost=4), True)
    want([limiter.test(ten, "a", cost=cost) for cost in (6, 7)], [True, False])
    time.sleep(0.002)  # in a window's first millisecond, the sliding counter reports that it ends now
    reset, remaining = limiter.get_window_stats(ten, "a")
    want(remaining, 6)
    want(0 < reset - time.time() <= DAY, True)
    want([limiter.hit(ten, "a", cost=cost) for cost in (6, 1)], [True, False])
    limiter.clear(ten, "a")
    want(limiter.get_window_stats(ten, "a").remaining, 10)
    want(limiter.hit(ten, "a", cost=11), False)

    # reset deletes the keys with its storage's prefix, and no others.
    apart = limits.strategies.STRATEGIES[STRATEGY](storage_from_string(URL, key_prefix="APART"))
    want([apart.hit(ten, key, cost=10) for key in "abcde"], [True] * 5)
    if "CELLSERVER_USER" not in os.environ:  # reset sends KEYS, by which app could list all callers
        want(apart.storage.reset(), 5)
        want([apart.test(ten, key, cost=10) for key in "abcde"], [True] * 5)


async def asynchronous_api():
    two = RateLimitItemPerDay(2)
    store = storage_from_string("async+" + URL, implementation="redispy")
    asynchronous = limits.aio.strategies.STRATEGIES[STRATEGY](store)
    want([await asynchronous.hit(two, "async") for _ in range(3)], [True, True, False])
    want(await asynchronous.test(two, "async"), False)
    await asynchronous.clear(two, "async")
    want((await asynchronous.get_window_stats(two, "async")).remaining, 2)


def expiry():
    short = RateLimitItemPerSecond(2)
    until(lambda: not limiter.hit(short, "expiry"))
    until(lambda: limiter.hit(short, "expiry"))
    if STRATEGY == "sliding-window-counter":
        # The library renames the current window's key, with its expiry, to the previous one's.
        def has_previous_window():
            limiter.hit(short, "expiry")
            count, seconds_left, _, _ = storage.get_sliding_window(short.key_for("expiry"), 1)
            return count > 0 and seconds_left > 0

        until(has_previous_window)


def main():
    three = RateLimitItemPerDay(3)
    want([limiter.hit(three, "limit") for _ in range(5)], [True, True, True, False, False])
    want(limiter.hit(three, "other"), True)
    print("ok limit")

    api()
    asyncio.run(asynchronous_api())
    print("ok api")

    twenty = RateLimitItemPerDay(20)
    with ThreadPoolExecutor(10) as callers:
        want(sum(callers.map(lambda _: limiter.hit(twenty, "concurrent"), range(50))), 20)
    print("ok concurrent")

    expiry()
    print("ok expiry")

    print("restart", flush=True)
    sys.stdin.readline()
    until(storage.check)
    want(limiter.hit(three, "limit"), False)
    want([limiter.hit(three, "other") for _ in range(3)], [True, True, False])
    print("ok kept")


main()
