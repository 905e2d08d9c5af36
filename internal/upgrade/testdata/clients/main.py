"""Lets clients_test.go make calls with a release's Python package."""

import sys

from cellserver import Decision, Limit, Limiter, response_headers


def describe(decision: Decision) -> str:
    response_headers(decision)  # must not raise
    verdicts = {200: "allowed", 429: "over", 503: "failed"}
    text = "blocked" if decision.blocked else verdicts[decision.status_code]
    if decision.retry_after:
        text += " for a while"
    if decision.error:
        return text + " without the server"
    limits = () if decision.blocked else decision.limits
    return text + "".join(f", {status.name} has {status.remaining}" for status in limits)


with Limiter(sys.argv[1], timeout=60) as limiter:
    for line in sys.stdin:
        verb, key, cost, name = line.strip().split(" ", 3)
        if verb == "charge":
            decision = limiter.charge(key, name, int(cost))
        else:
            limit = name if verb == "check" else Limit("own", name)
            decision = limiter.check(key, limit, cost=int(cost))
        print(describe(decision), flush=True)
