"""A process of callers for bench/compare: callers.py PORT KEYS CALLERS

For each length of time on its input, in nanoseconds, it calls for that long and prints the number
of calls. A single caller makes blocking calls.
"""

import asyncio
import itertools
import sys
import time

from cellserver import Decision, Limit, Limiter

PORT, KEYS, CALLERS = (int(argument) for argument in sys.argv[1:])
LIMIT = Limit("api", "1000000/day")
limiter = Limiter(f"redis://127.0.0.1:{PORT}", timeout=10)
keys = itertools.cycle([f"user{key}" for key in range(KEYS)])


def require_allowed(decision: Decision) -> None:
    if decision.error or not decision.allowed:
        sys.exit(f"the store did not allow a call: {decision}")


async def call_until(end: int) -> int:
    calls = 0
    while time.monotonic_ns() < end:
        if CALLERS == 1:
            require_allowed(limiter.check(next(keys), LIMIT))
        else:
            require_allowed(await limiter.acheck(next(keys), LIMIT))
        calls += 1
    return calls


async def main() -> None:
    for line in sys.stdin:
        end = time.monotonic_ns() + int(line)
        print(sum(await asyncio.gather(*(call_until(end) for _ in range(CALLERS)))), flush=True)


asyncio.run(main())
