"""A process of callers for bench/compare, whose callers.go describes the argument and the input."""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from random import random

from cellserver import Decision, Limit, Limiter

JOB = json.loads(sys.argv[1])
KEYS: int = JOB["Keys"]
CALLERS: int = JOB["Callers"]
LIMIT: Limit | str = {
    "rule": Limit("api", "1000/1m"),
    "closed": Limit("api", "1000/1m", fail="closed"),
}.get(JOB["Call"], "api")

# The timeout is long, so that a pause of the machine does not end the run.
limiter = Limiter(JOB["URL"], timeout=1)


def allowed(decision: Decision) -> bool:
    return decision.allowed and not decision.error


def check(key: str) -> bool:
    return allowed(limiter.check(key, LIMIT))


async def acheck(key: str) -> bool:
    return allowed(await limiter.acheck(key, LIMIT))


def reserve(key: str) -> bool:
    reservation = limiter.reserve(key, LIMIT, cost=2).take()
    reservation.settle(1)
    return allowed(reservation.decision)


async def areserve(key: str) -> bool:
    reservation = await limiter.reserve(key, LIMIT, cost=2).atake()
    await reservation.asettle(1)
    return allowed(reservation.decision)


def peer() -> Callable[[str], bool]:
    import limits

    url = JOB["URL"].replace("://", "+cluster://") if JOB["Cluster"] else JOB["URL"]
    window = limits.strategies.FixedWindowRateLimiter(limits.storage.storage_from_string(url))
    limit = limits.parse("1000/minute")
    return lambda key: window.hit(limit, key)


def call_until(end: int, decide: Callable[[str], bool]) -> int:
    calls = 0
    while not calls or time.monotonic_ns() < end:
        if not decide(f"user{int(random() * KEYS)}"):
            sys.exit("the store did not allow a call")
        calls += 1
    return calls


async def acall_until(end: int, decide: Callable[[str], Awaitable[bool]]) -> int:
    calls = 0
    while not calls or time.monotonic_ns() < end:
        if not await decide(f"user{int(random() * KEYS)}"):
            sys.exit("the store did not allow a call")
        calls += 1
    return calls


def in_threads(decide: Callable[[str], bool], threads: int) -> None:
    with ThreadPoolExecutor(threads) as pool:
        for line in sys.stdin:
            end = time.monotonic_ns() + int(line)
            print(sum(pool.map(call_until, [end] * threads, [decide] * threads)), flush=True)


async def in_tasks(decide: Callable[[str], Awaitable[bool]]) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        end = time.monotonic_ns() + int(line)
        counts = await asyncio.gather(*(acall_until(end, decide) for _ in range(CALLERS)))
        print(sum(counts), flush=True)


match JOB["Interface"], JOB["Call"]:
    case "asyncio", "peer":  # a blocking call holds up the loop, so only one is under way
        in_threads(peer(), 1)
    case "asyncio", call:
        asyncio.run(in_tasks(areserve if call == "reserve" else acheck))
    case _, "peer":
        in_threads(peer(), CALLERS)
    case _, call:
        in_threads(reserve if call == "reserve" else check, CALLERS)
