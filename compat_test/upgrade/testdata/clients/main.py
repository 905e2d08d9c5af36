"""Lets clients_test.go make calls with a release's Python package."""

import sys

import cellserver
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
        verb, key, digits, name = line.strip().split(" ", 3)
        cost = int(digits)
        limit = Limit("own", name) if verb.endswith("rule") else name
        if verb == "charge":
            answer = describe(limiter.charge(key, name, cost))
        elif verb == "charge-late":
            answer = describe(limiter.charge(key, name, cost, ago=48 * 3600))
        elif verb.startswith("reserve"):
            reservation = limiter.reserve(key, limit, cost=cost)
            try:
                answer = describe(reservation.take().decision)
            except cellserver.Refused as refused:
                answer = describe(refused.decision)
        elif verb == "charge-once":
            answer = describe(limiter.charge(key, name, cost, id="invoice"))
        elif verb == "hold":
            budget = cellserver.Policy(name, cost=cost, key="org")
            try:
                reservation = limiter.reserve(key, "streams", budget).take()
                answer = describe(reservation.decision)
            except cellserver.Refused as refused:
                answer = describe(refused.decision)
        elif verb in ("settle", "release"):
            reservation.settle(cost)
            answer = "settled"
        elif verb == "reset":
            answer = "reset" if limiter.reset(key, name) else "not reset"
        else:
            answer = describe(limiter.check(key, limit, cost=cost))
        print(answer, flush=True)
