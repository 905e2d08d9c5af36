"""Waiting for turns and places among real threads, event loops and processes."""

import asyncio
import math
import multiprocessing
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, Refused, _alarm, _place_line, _place_lines

ONE = Policy("streams", fallback="1 concurrent")


@pytest.fixture
def limiter(limiter, server):
    server.call("CL.ASSIGN", "a", "LIMIT", "streams", "open", "1 concurrent")
    return limiter


@pytest.fixture(params=["store", "outage", "no URL"])
def anywhere(request, limiter, unreachable):
    return {"store": limiter, "outage": unreachable, "no URL": Limiter()}[request.param]


@pytest.fixture
def no_polls(monkeypatch):
    monkeypatch.setattr(_place_line, "_MIN_POLL", LONG)
    monkeypatch.setattr(_place_line, "_MAX_POLL", LONG)
    monkeypatch.setattr(_place_line, "_LONGEST_TRY", LONG)


def await_queue(limiter, length):
    lines = limiter._engine().place_lines._lines
    eventually(lambda: sum(len(line.queue) for line in list(lines.values())) == length)


def test_a_settlement_wakes_other_threads_and_loops_in_order(anywhere, no_polls, monkeypatch):
    def job(i):
        reservation = anywhere.reserve("a", ONE, wait=LONG)
        with asyncio.run(reservation.atake()) if i % 2 else reservation:
            order.append(i)

    order = []
    monkeypatch.setattr(_alarm, "LONGEST_SLEEP", LONG)
    with ThreadPoolExecutor(4) as pool, anywhere.reserve("a", ONE):
        for i in range(4):
            pool.submit(job, i)
            await_queue(anywhere, i + 1)
    assert order == [0, 1, 2, 3]


def test_the_deadline_brings_an_ordinary_refusal(anywhere):
    decisions = []
    with anywhere.reserve("a", ONE):
        for wait in 0, 0.03:
            with pytest.raises(Refused) as caught:
                anywhere.reserve("a", ONE, wait=wait).take()
            decisions.append(repr(caught.value.decision))
    assert decisions[0] == decisions[1]


def test_closing_ends_the_waits(anywhere, server, no_polls):
    with ThreadPoolExecutor(3) as pool, anywhere.reserve("a", ONE):
        waits = [pool.submit(anywhere.reserve("a", ONE, wait=math.inf).take) for _ in range(3)]
        await_queue(anywhere, 3)
        anywhere.close()
        assert all("was closed" in str(wait.exception(LONG)) for wait in waits)
    eventually(lambda: server.used("a", "streams") == 0)


def test_cancelling_in_the_middle_of_a_command_holds_nothing(limiter, server):
    async def cancel():
        task = asyncio.create_task(far.reserve("a", ONE, wait=LONG).atake())
        await asyncio.to_thread(eventually, lambda: server.used("a", "streams") == 1)
        task.cancel()

    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=LONG) as far:
        far.reserve("a", ONE, wait=LONG).take().settle()
        proxy.open.clear()
        asyncio.run(cancel())
        eventually(lambda: server.used("a", "streams") == 0)
        proxy.open.set()
        far.reserve("a", ONE, wait=LONG).take().settle()


def test_a_stopped_loop_is_passed_over(monkeypatch):
    monkeypatch.setattr(_place_line, "_LONGEST_TRY", 0.01)
    with Limiter() as limiter, closing(asyncio.new_event_loop()) as loop:
        with limiter.reserve("a", ONE):
            first = loop.create_task(limiter.reserve("a", ONE, wait=math.inf).atake())
            loop.run_until_complete(asyncio.sleep(0))
        limiter.reserve("a", ONE, wait=LONG).take().settle()
        loop.run_until_complete(first).settle()


def test_a_forked_child_does_not_stand_behind_its_parents_calls(limiter, no_polls):
    def job():
        limiter.reserve("a", ONE, wait=LONG).take().settle()

    with ThreadPoolExecutor() as pool, limiter.reserve("a", ONE):
        pool.submit(job)
        await_queue(limiter, 1)
        limiter.reset("a", ONE)
        child = multiprocessing.get_context("fork").Process(target=job)
        child.start()
        child.join()
    assert child.exitcode == 0


def test_lines_that_are_over_are_forgotten():
    limiter = Limiter()
    for key in range(200):
        limiter.reserve(key, Policy("jobs", fallback="2 concurrent"), wait=1).take().settle()
    assert len(limiter._engine().place_lines._lines) <= _place_lines._MIN_SWEEP


@pytest.mark.parametrize("wait", [-1, math.nan, True, None, "5"])
def test_a_faulty_wait(wait):
    with pytest.raises((TypeError, ValueError), match="wait must be seconds"):
        Limiter().reserve("a", ONE, wait=wait)


def test_wait_points_to_the_option(limiter):
    with pytest.raises(Refused, match="wait=SECONDS"):
        limiter.wait("a", "streams")


def test_a_cancelled_check_serves_a_call_in_another_thread(limiter, server):
    async def cancel():
        task = asyncio.create_task(far.wait_async("twice", once))
        await asyncio.to_thread(eventually, lambda: b"twice" in proxy.received)
        second = pool.submit(far.wait, "twice", once, timeout=LONG)
        eventually(lambda: proxy.received.count(b"twice") == 2)
        task.cancel()
        return second

    once = Limit("once", "1/1h log")
    with (
        ThreadPoolExecutor() as pool,
        Proxy(server.port) as proxy,
        Limiter(proxy.url, timeout=LONG) as far,
    ):
        far.check("a", once)
        proxy.open.clear()
        second = asyncio.run(cancel())
        proxy.open.set()
        assert second.result().decisive.source == "store"


def test_a_turn_outlives_its_event_loop_and_closing_ends_the_wait_for_it(limiter, server):
    async def cancel():
        task = asyncio.create_task(far.wait_async("a", hourly))
        await asyncio.to_thread(eventually, lambda: b"CL.PSCHEDULE" in proxy.received)
        task.cancel()

    hourly = Limit("hourly", "1/1h")
    with ThreadPoolExecutor() as pool, Proxy(server.port) as proxy:
        with Limiter(proxy.url, timeout=LONG) as far:
            far.check("a", hourly)
            asyncio.run(cancel())
            [bucket] = far._engine().turns._buckets.values()
            second = pool.submit(far.wait, "a", hourly, timeout=3700)
            eventually(lambda: bucket._queue._queued)
        assert "was closed" in str(second.exception(LONG))
        assert proxy.received.count(b"CL.PSCHEDULE") == 1


def wait_briefly(limiter, *limits):
    return limiter.wait("a", *limits, timeout=1)


def wait_briefly_async(limiter, *limits):
    return asyncio.run(limiter.wait_async("a", *limits, timeout=1))


def reserve_briefly(limiter, *limits):
    with limiter.reserve("a", *limits, wait=1) as reservation:
        return reservation.decision


WAITS = pytest.mark.parametrize("wait", [wait_briefly, wait_briefly_async, reserve_briefly])
OTHERS = pytest.mark.parametrize("others", [[], [Limit("plenty", "1000/1s")]])


@WAITS
@OTHERS
def test_waiting_starts_no_ban(limiter, wait, others):
    assert limiter.check("a", "login", cost=5)
    for _ in range(2):
        with pytest.raises(Refused) as caught:
            wait(limiter, "login", *others)
        assert (caught.value.decision.blocked, caught.value.decision.error) == (False, None)
    assert [limiter.check("a", "login").blocked for _ in range(2)] == [False, True]
