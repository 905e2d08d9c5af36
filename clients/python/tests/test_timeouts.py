"""A call that is willing to wait also waits longer for the store."""

import math
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, _engine

PLENTY = Limit("plenty", "100000/100d")


@pytest.mark.parametrize(("left", "timeout"), [(0, 0.1), (0.6, 0.3), (5, 0.5), (math.inf, 0.5)])
def test_a_try_gets_half_of_the_time_that_is_left(monkeypatch, left, timeout):
    monkeypatch.setattr(time, "monotonic", lambda: 0)
    assert 0.1 + Limiter()._engine().grace(left) == pytest.approx(timeout)
    assert Limiter(timeout=0.1)._engine().grace(left) == 0


def test_checks_time_out_while_waits_go_on(server, monkeypatch):
    monkeypatch.setattr(_engine, "_MAX_WAITING_TIMEOUT", LONG)
    with ThreadPoolExecutor() as pool, Proxy(server.port) as proxy, Limiter(proxy.url) as limiter:
        limiter.wait("a", PLENTY)
        [node] = limiter._engine().store._nodes.values()
        proxy.open.clear()
        waits = [pool.submit(limiter.wait, "early", PLENTY, cost=7)]
        eventually(lambda: b"early" in proxy.received)
        eventually(lambda: limiter.check("a", PLENTY).error and node._breaker._cause)
        waits.append(pool.submit(limiter.wait, "late", PLENTY, cost=9))
        eventually(lambda: b"late" in proxy.received)
        proxy.open.set()
        statuses = [wait.result().decisive for wait in waits]
    assert [(s.source, s.remaining) for s in statuses] == [("store", 99993), ("store", 99991)]
