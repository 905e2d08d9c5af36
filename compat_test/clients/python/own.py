"""Checks or reserves with cellserver's own package, for each line of standard input: see ../README.md."""

import os
import sys

from cellserver import Limiter, Refused


def check(limiter, key):
    decision = limiter.check(key, "tokens")
    return int(decision.allowed and not decision.error), decision


def reserve(limiter, key):
    try:
        with limiter.reserve(key, "tokens", cost=20) as reservation:
            reservation.add(7)
    except Refused as refused:
        return 0, refused.decision
    return 7, reservation.decision


def note_dropped(_name, tokens, _cause):
    dropped.append(max(tokens, 0))


dropped = []
call, options = {
    "check": (check, {"timeout": 60}),
    "default": (check, {}),
    "reserve": (reserve, {"on_charge_dropped": note_dropped}),
}[sys.argv[1]]
login = f"{sys.argv[2]}@" if len(sys.argv) > 2 else ""
address = "{CELLSERVER_HOST}:{CELLSERVER_PORT}".format_map(os.environ)
with Limiter(f"redis://{login}{address}", **options) as limiter:
    for line in sys.stdin:
        tokens, decision = call(limiter, line.strip())
        while dropped:
            tokens -= dropped.pop()
        print(tokens, decision.error or "", flush=True)
