"""Waiting, resetting, hooks, and a Limiter without a URL."""

import asyncio
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxy import Proxy
from servers import LONG

from cellserver import Limit, Limiter, Policy, Refused

DAILY = Limit("daily", "50/100d", fail="closed")


@pytest.fixture
def clock(monkeypatch):
    """Time passes only by this thread's sleeps. It is the list of those."""
    slept, start, thread, sleep = [], time.time(), threading.get_ident(), time.sleep

    def fake_sleep(seconds):
        (slept.append if threading.get_ident() == thread else sleep)(seconds + 1e-6)

    monkeypatch.setattr(time, "sleep", fake_sleep)
    monkeypatch.setattr(time, "time", lambda: start + sum(slept))
    monkeypatch.setattr(time, "monotonic", lambda: sum(slept))
    return slept


def test_without_a_url_all_counts_in_the_process(caplog):
    threads = set(threading.enumerate())
    limiter = Limiter(local_share=0.5)
    for fail in "local", "open", "closed":
        decisions = [limiter.check("a", Limit(fail, "2/1d", fail=fail)) for _ in range(3)]
        assert [(d.status_code, d.error) for d in decisions] == [(200, None)] * 2 + [(429, None)]
    assert not limiter.charge("a", DAILY, 51)
    assert limiter.reset("a", DAILY)
    assert limiter.check("a", DAILY).decisive.remaining == 49
    assert caplog.messages == ["this Limiter has no URL, so each process counts by itself"]
    assert set(threading.enumerate()) <= threads


def test_without_a_url_a_policy_needs_a_fallback(caplog):
    limiter, api = Limiter(), Policy("api:pro", fallback="1/1d")
    decisions = [limiter.check("a", api), limiter.check("a", api)]
    limiter.reset("a", "api")
    decisions += [limiter.check("a", api), limiter.check("a", Policy("api", fallback="open"))]
    assert [(d.status_code, d.error) for d in decisions] == [
        (c, None) for c in (200, 429, 200, 200)
    ]
    assert limiter.check("a", "api").status_code == 503
    assert "give 'api' a fallback" in caplog.text
    with pytest.raises(Refused, match="give 'api' a fallback"):
        limiter.wait("a", "api")


def test_a_policys_failure_mode_replaces_its_fallback_only_with_a_url(unreachable):
    for fail, codes in ("local", [200, 429]), ("closed", [503, 503]), ("open", [200, 200]):
        login = Policy("login", fallback="1/15m log", fail=fail)
        for limiter, wanted in (unreachable, codes), (Limiter(), [200, 429]):
            assert [limiter.check(fail, login).status_code for _ in range(2)] == wanted


def test_an_id_is_its_text(limiter):
    key = uuid.uuid4()
    keys = key, str(key), str(key).encode(), 10**20, str(10**20)
    assert [limiter.check(each, DAILY).decisive.remaining for each in keys] == [49, 48, 47, 49, 48]


def test_reset(limiter, server):
    rules = DAILY, Limit("log", "5/1d log"), Limit("all", "unlimited/year"), Limit("off", "0/1s")
    for key in "a", "b", "c" * 2000:
        limiter.check(key, *rules[:3])
        limiter.check(key, "tokens")
        limiter.check(key, "login", cost=6)
    for key in "a", "c" * 2000:
        assert limiter.reset(key, *rules)
        assert asyncio.run(limiter.areset(key, "LOGIN:any"))
        assert [s.remaining for s in limiter.check(key, *rules[:2]).limits] == [49, 4]
        assert [s.remaining for s in limiter.check(key, "login", "tokens").limits] == [4, 999_998]
    assert server.call("KEYS", "rl:*:all:*") == ["rl:{b}:all:w/year"]
    assert limiter.check("b", "login").blocked


def test_a_reset_that_fails_says_so(limiter, caplog):
    assert not limiter.reset("a", "nope")
    assert "unknown policy" in caplog.text


def test_wait_paces(clock):
    decisions = []
    limiter = Limiter(on_decision=decisions.append)
    for turn in range(4):
        assert limiter.wait("a", Limit("pace", "1/2s"), timeout=2.5)
        assert 2 * turn <= sum(clock) <= 2.06 * turn
    assert [decision.allowed for decision in decisions] == [True] * 4


def test_wait_with_a_store(limiter):
    async def several():
        pace = Limit("pace", "50/1s burst 1")
        return await asyncio.gather(*(limiter.wait_async("a", pace) for _ in range(5)))

    start = time.monotonic()
    assert [(d.allowed, d.error) for d in asyncio.run(several())] == [(True, None)] * 5
    assert time.monotonic() - start >= 0.079


def test_waiting_calls_take_turns_at_the_store(limiter, server):
    async def several():
        pace = Limit("pace", "200/1s burst 1")
        return await asyncio.gather(*(far.wait_async("a", pace) for _ in range(100)))

    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=LONG) as far:
        assert all(asyncio.run(several()))
        assert proxy.received.count(b"CL.PTHROTTLE") <= 400
        assert not far._engine().lines


def test_a_line_goes_on_without_those_who_leave():
    async def several():
        await limiter.acheck("a", pace)
        first, hasty, last = (
            asyncio.create_task(limiter.wait_async("a", pace, timeout=timeout))
            for timeout in (None, 3601, None)
        )
        await asyncio.sleep(0)
        limiter.charge("a", pace, 1)  # which the next in line learns when it is called
        first.cancel()
        with pytest.raises(Refused):
            await hasty
        limiter.close()
        with pytest.raises(Refused, match="was closed"):
            await last

    limiter, pace = Limiter(), Limit("pace", "1/1h")
    asyncio.run(asyncio.wait_for(several(), LONG))


def test_threads_wait_in_a_line(limiter):
    pace = Limit("pace", "100/1s burst 2")
    with ThreadPoolExecutor(10) as pool:
        assert all(pool.map(lambda _: limiter.wait("a", pace, timeout=LONG), range(30)))


def test_wait_fails_at_once_if_it_cannot_succeed(limiter, server, clock):
    server.call("CL.ASSIGN", "blocked", "BLOCK")
    limiter.check("used", DAILY, cost=50)
    for key, limit, options in [
        ("a", DAILY, {"cost": 51}),
        ("a", Limit("off", "0/1s"), {}),
        ("a", "nope", {}),
        ("blocked", "api", {}),
        ("used", DAILY, {"timeout": 3600}),
    ]:
        with pytest.raises(Refused):
            limiter.wait(key, limit, **options)
    assert clock == []
    with pytest.raises(ValueError, match="timeout"):
        limiter.wait("a", DAILY, timeout=float("nan"))


def test_wait_ends_at_once_if_the_limit_fails_closed(unreachable, clock):
    with pytest.raises(Refused) as caught:
        unreachable.wait("a", DAILY, timeout=10)
    assert caught.value.decision.status_code == 503
    assert clock == []


def test_wait_can_be_cancelled():
    async def end(how):
        await limiter.acheck("a", DAILY, cost=50)
        task = asyncio.create_task(limiter.wait_async("a", DAILY))
        await asyncio.sleep(0)
        how(task)
        await task

    limiter = Limiter()
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(end(lambda task: task.cancel()))
    with pytest.raises(Refused, match="was closed"):
        asyncio.run(end(lambda _: limiter.close()))


def test_hooks_that_raise_change_nothing(server, caplog):
    def hook(*arguments):
        seen.append(arguments)
        raise ZeroDivisionError

    seen = []
    with Limiter(server.url, timeout=LONG, on_decision=hook, on_charge_dropped=hook) as limiter:
        checked = limiter.check("hooks", DAILY)
        with limiter.reserve("hooks", DAILY) as reservation:
            reservation.add(3)
        error = limiter.charge("hooks", "nope", 7).error
    assert checked.allowed
    assert seen == [(checked,), (reservation.decision,), ("nope", 7, cause := seen[2][2])]
    assert str(error).startswith(f"{cause}; check its name")
    assert "ZeroDivisionError" in caplog.text
    for wrong in "metrics", asyncio.sleep:
        with pytest.raises(TypeError, match="on_decision must be a function"):
            Limiter(on_decision=wrong)


def test_windows_that_share_a_counter_are_logged_once(limiter, caplog):
    for rule in "20/1h window", "20/1h", "1/1h", "1/2h window", "unlimited/1h window":
        limiter.check("a", Limit("api", rule))
    assert caplog.messages == []
    for rule in "1/1h window", "2/1h window", "1/1h window":
        limiter.check("a", Limit("api", rule))
    assert ["'api' with the counts 20 and 1" in line for line in caplog.messages] == [True]
