"""Lets compat_test/library/alike_test.go compare this package with the other libraries.

It takes a URL and a timeout in milliseconds, of which 0 is the default. Each line of its input is a
step of reservations.json, and gets a line in reply. The steps in a list "together" run at the same
time, in threads. A check or a charge with "asyncio" runs in an event loop.
"""

import asyncio
import collections
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from cellserver import Limit, Limiter, Policy, Refused

dropped, reservations = collections.Counter(), {}
threads, loop = ThreadPoolExecutor(16), asyncio.new_event_loop()
threading.Thread(target=loop.run_forever, daemon=True).start()


def limits(entries):
    return [Policy(e.pop("policy"), **e) if "policy" in e else Limit(**e) for e in entries]


async def decide_in_loop(key, step):
    if "check" in step:
        return await limiter.acheck(key, *limits(step["check"]))
    return await limiter.acharge(key, *limits(step["charge"]), step["tokens"])


def decide(step):
    key = step.get("key")
    if step.get("asyncio"):
        return asyncio.run_coroutine_threadsafe(decide_in_loop(key, step), loop).result()
    if "check" in step:
        return limiter.check(key, *limits(step["check"]))
    if "wait" in step:
        return limiter.wait(key, *limits(step["wait"]))
    if "charge" in step:
        return limiter.charge(key, *limits(step["charge"]), step["tokens"], id=step.get("id"))
    reservations[step["as"]] = limiter.reserve(key, *limits(step["reserve"])).take()
    return reservations[step["as"]].decision


def do(step):
    if "together" in step:
        return {"together": list(threads.map(do, step["together"]))}
    if "settle" in step:
        reservations.pop(step["settle"]).settle(step["cost"])
        return {}
    if "dropped" in step:
        return {"dropped": dict(dropped)}
    try:
        decision = decide(step)
    except Refused as refused:
        decision = refused.decision
    return {"status": decision.status_code, "failed": decision.error is not None}


options = {"timeout": int(sys.argv[2]) / 1000} if int(sys.argv[2]) else {}
with Limiter(
    sys.argv[1], on_charge_dropped=lambda name, n, _: dropped.update({name: n}), **options
) as limiter:
    for line in sys.stdin:
        print(json.dumps(do(json.loads(line))), flush=True)
