"""How long calls wait for the store. One that is willing to wait for tokens waits longer."""

import math
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle
from unittest import mock

import pytest
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, _breaker, _engine, _node, _outbox, _store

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


def test_few_calls_wait_for_a_store_that_hangs(monkeypatch):
    """The node's loop runs in this thread. Each of its sleeps takes 1 ms, and brings one call."""
    kinds = cycle([PLENTY, Policy("api", fallback="1/1s"), Limit("login", "5/15m", fail="closed")])
    now_ms, waited_ms, pending = 0, [], {}

    def sleep(*_):
        nonlocal now_ms
        for call in [call for call in pending if call.done]:
            waited_ms.append(now_ms - pending.pop(call)[0])
        if now_ms < 60_000:
            steps = limiter._check("a", [next(kinds)], None)
            pending[next(steps)] = now_ms, steps
        elif not pending:
            node.close(abort=True)
        now_ms += 1
        return True

    # The first connection never answers, and no later handshake ends.
    connections = [mock.Mock(receive=list, unsent=b"")]
    dialer = mock.Mock(busy=True, take=lambda: connections.pop() if connections else None)
    monkeypatch.setattr(_node, "Dialer", lambda *_: dialer)
    monkeypatch.setattr(_node, "Poller", lambda _: mock.Mock(sleep=sleep))
    monkeypatch.setattr(_store.Store, "_start", lambda *_: None)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    for module in _node, _breaker:
        monkeypatch.setattr(module, "uptime", lambda: now_ms / 1000)
    with Limiter("unix:///simulated") as limiter:
        next(limiter._check("a", [PLENTY], None))
        [node] = limiter._engine().store._nodes.values()
        node._run()
    slow = [ms for ms in waited_ms if ms >= 100]
    assert len(waited_ms) == 60_000
    assert 100 <= len(slow) <= 600
    assert max(slow) <= 105
