"""After an outage, what is kept for a caller reaches the server before the caller's next call."""

import asyncio
import math
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
from servers import LONG, eventually, free_port

from cellserver import Limit, Limiter, Policy, Refused, _breaker, _node, _outbox
from cellserver._call import run

BUDGET = Limit("budget", "10/month")
TOKENS = Policy("tokens", cost=100_000, fallback="1M/month")


@pytest.fixture(autouse=True)
def only_calls_send(monkeypatch):
    monkeypatch.setattr(_outbox.Outbox, "_start_thread", lambda _: None)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    monkeypatch.setattr(_outbox, "_HANDOVER_LOOKS", 1000 * LONG)
    monkeypatch.setattr(_breaker, "_TRIP_FAILURES", math.inf)
    monkeypatch.setattr(_node, "_DEAD_AFTER", 100 * LONG)


@pytest.fixture
def used_up(network):
    """A limiter whose caller `a` has used up BUDGET in an outage, which has ended."""
    with Limiter(network.url, timeout=LONG) as limiter:
        network.set("down")
        assert all(limiter.check("a", BUDGET) for _ in range(10))
        network.set("up")
        yield limiter


def reserve(limiter, *call):
    with suppress(Refused), limiter.reserve(*call):
        return True
    return False


def wait(limiter, *call):
    with suppress(Refused):
        return limiter.wait(*call, timeout=0)
    return False


def in_loop(limiter, *call):
    async def together():
        return any(await asyncio.gather(*(limiter.acheck(*call) for _ in range(5))))

    return asyncio.run(together())


@pytest.mark.parametrize("limit", [BUDGET, TOKENS])
@pytest.mark.parametrize("call", [Limiter.check, reserve, wait, in_loop])
def test_a_caller_who_is_used_up_gets_no_further_call(processes, call, limit):
    port = free_port()
    with Limiter(f"redis://127.0.0.1:{port}", timeout=LONG) as limiter:
        assert sum(bool(limiter.check("a", limit)) for _ in range(12)) == 10
        processes.server(port=port)
        with ThreadPoolExecutor(8) as threads:
            assert not any(threads.map(lambda _: call(limiter, "a", limit), range(32)))
        assert limiter.check("a", limit).error is None
        assert not limiter._engine().owing


def test_a_call_does_not_overtake_what_another_thread_is_sending(used_up, monkeypatch):
    outbox, taken, go_on = used_up._engine().outbox, threading.Event(), threading.Event()
    submit = outbox._submit
    monkeypatch.setattr(outbox, "_submit", lambda *a: (taken.set(), go_on.wait(), submit(*a)))
    with ThreadPoolExecutor() as threads:
        first = threads.submit(used_up.check, "a", BUDGET)
        taken.wait()
        second = used_up._check("a", [BUDGET], None)
        step = next(second)
        go_on.set()
        assert isinstance(step, float)
        assert [run(second).allowed, first.result().allowed] == [False, False]


def test_a_refund_goes_first_too_and_other_callers_send_nothing(network, server):
    with Limiter(network.url, timeout=LONG) as limiter:
        network.set("down")
        limiter.charge("a", "tokens:pro", 900)
        limiter.charge("a", "tokens", -400)
        network.set("up")
        assert limiter.check("b", "tokens")
        assert server.used("a", "tokens") == 0
        assert limiter.check("a", "tokens")
        assert server.used("a", "tokens") == 501


def test_a_silent_server_gets_no_charge_and_costs_one_timeout(used_up, network):
    used_up.check("other", BUDGET)
    network.set("stalled")
    steps = used_up._check("a", [BUDGET], None)
    probe = next(steps)
    probe.flush()
    eventually(lambda: b"CL.PDEBIT" in network.received)
    probe.deadline = 0
    probe.wait()
    assert next(steps).done
    assert run(steps).decisive.source == "local"
    assert (probe.words[-1], len(used_up._engine().owing)) == (0, 1)


def test_the_check_has_what_the_probe_has_left_of_the_timeout(used_up):
    steps = used_up._check("a", [BUDGET], None)
    probe = next(steps)
    probe.wait()
    probe.deadline -= LONG / 3
    check = next(steps)
    check.wait()
    assert check.deadline - check.node._clock <= LONG * 2 / 3
    assert run(steps).error is None
