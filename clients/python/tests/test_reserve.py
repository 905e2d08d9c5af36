"""Reservations. test_outages.py has those that meet a failing store."""

import asyncio
import gc
import os
import pickle
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, Refused, _node

BUDGET = Limit("budget", "1000/36500d window")
RULES = ["1000/36500d", "1000/36500d window", "1000/18250d sliding", "1000/1d log", "1000/year"]


@pytest.fixture(params=["store", "no URL"])
def either(request, limiter):
    return limiter if request.param == "store" else Limiter()


def used(limiter, limit=BUDGET):
    decision = limiter.check("a", limit, cost=0)
    assert decision.error is None
    return decision.decisive.rule.burst - decision.decisive.remaining


@pytest.mark.parametrize(
    "limit", [*(Limit("a", rule) for rule in RULES), Policy("tokens", fallback="1M/month")], ids=str
)
def test_the_difference_is_charged_or_refunded(either, limit):
    with either.reserve("a", limit, cost=200) as reservation:
        assert reservation.decision.allowed
        assert used(either, limit) == 200
        reservation.add(30)
        reservation.add(40)
    assert used(either, limit) == 70
    with either.reserve("a", limit, cost=200) as reservation:
        reservation.cost = 300
    assert used(either, limit) == 370
    with either.reserve("a", limit, cost=5):
        pass
    assert used(either, limit) == 375


def test_each_limit_is_settled(either):
    others = Limit("other", "1000/year", cost=50), Limit("all", "unlimited/year", cost=70)
    with either.reserve("a", BUDGET, *others) as reservation:
        reservation.add(20)
    limits = BUDGET, others[0], Limit("all", "1000/year")
    assert [used(either, limit) for limit in limits] == [20, 20, 20]


def test_a_refusal_raises_and_settles_nothing(either):
    reservation = either.reserve("a", BUDGET, cost=1001)
    with pytest.raises(Refused, match=r"^refused by 'budget'$") as caught, reservation:
        pytest.fail("the block has run")
    assert caught.value.decision is reservation.decision
    assert pickle.loads(pickle.dumps(caught.value)).decision.status_code == 429
    reservation.settle(5)
    assert used(either) == 0


def test_it_is_settled_once(limiter):
    reservation = limiter.reserve("a", BUDGET, cost=200).take()
    with reservation, ThreadPoolExecutor(4) as pool:
        list(pool.map(reservation.settle, [150] * 4))
    asyncio.run(reservation.asettle(10))
    assert used(limiter) == 150
    for mistake in reservation.take, lambda: reservation.add(1):
        with pytest.raises(RuntimeError, match=r"used once|has ended"):
            mistake()


def test_mistakes(limiter):
    reservation = limiter.reserve("a", BUDGET, cost=200)
    with pytest.raises(RuntimeError, match="has not been taken"):
        reservation.settle(1)
    with reservation:
        reservation.add(7)
        for cost in -1, 1.5, "3", 10**15 + 1:
            for report in reservation.add, reservation.settle:
                with pytest.raises((TypeError, ValueError), match="a cost must be"):
                    report(cost)
    assert used(limiter) == 7


def test_an_exception_settles(limiter):
    def work():
        with limiter.reserve("a", BUDGET, cost=200) as reservation:
            reservation.add(7)
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        work()
    assert used(limiter) == 7


def test_cancellation_at_every_await_settles(limiter):
    async def work(started):
        async with limiter.reserve("a", BUDGET, cost=200) as reservation:
            reservation.add(7)
            started.set()
            await asyncio.Event().wait()

    async def cancel():
        task = asyncio.create_task(work(started := asyncio.Event()))
        await started.wait()
        for _ in range(5):  # as anyio does
            task.cancel()
            await asyncio.sleep(0)

    asyncio.run(cancel())
    assert used(limiter) == 7


def test_an_estimate_whose_caller_was_cancelled_is_refunded(limiter, server):
    async def cancel():
        task = asyncio.create_task(far.reserve("a", BUDGET, cost=200).atake())
        await asyncio.to_thread(eventually, lambda: used(limiter) == 200)
        task.cancel()

    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=LONG) as far:
        used(far)
        proxy.open.clear()
        asyncio.run(cancel())
        proxy.open.set()
        eventually(lambda: used(limiter) == 0)


def test_an_estimate_that_is_taken_after_a_refusal_is_refunded(limiter, server, monkeypatch):
    monkeypatch.setattr(_node, "_DEAD_AFTER", 9999)
    closed = Limit(BUDGET.name, BUDGET.rule, fail="closed")
    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=0.05) as far:
        eventually(lambda: not far.check("b", closed, cost=0).error)
        proxy.open.clear()
        with pytest.raises(Refused, match="no reply"):
            far.reserve("a", closed, cost=200).take()
        eventually(lambda: used(limiter) == 200)
        proxy.open.set()
        eventually(lambda: used(limiter) == 0)


def test_streams_that_are_dropped_settle(limiter):
    def stream(reservation):
        with reservation:
            reservation.add(7)
            yield

    async def coroutine(reservation):
        async with reservation:
            reservation.add(7)
            await asyncio.sleep(0)

    def taken():
        reservation = limiter.reserve("a", BUDGET, cost=200).take()
        reservation.cost = 0
        return reservation

    stream(taken())  # it never starts
    next(stream(taken()))
    suspended = coroutine(taken())
    suspended.send(None)
    suspended.close()
    gc.collect()
    assert used(limiter) == 14


def test_a_refund_goes_by_the_stores_window(limiter, monkeypatch):
    """This process's clock is 10 years behind, and the work lasts beyond the store's window."""
    now = time.time() - 10 * 365 * 86400
    monkeypatch.setattr(time, "time", lambda: now)
    with limiter.reserve("a", BUDGET, cost=200) as reservation:
        reservation.cost = 0
        now += reservation.decision.decisive.reset_after
    assert used(limiter) == 200


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_does_not_settle(limiter):
    with limiter.reserve("a", BUDGET, cost=200) as reservation:
        reservation.add(300)
        if not (child := os.fork()):
            try:
                reservation.__del__()
                reservation.settle()
            except RuntimeError:
                limiter.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
    assert used(limiter) == 300
