"""Checks and charges with a store that works."""

import asyncio
import gc
import os
import threading
import traceback
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from servers import LONG, eventually

from cellserver import ClientAddress, Header, Limit, Limiter, Policy

DAILY = Limit("daily", "50/100d")


def remaining(decision):
    assert decision.error is None
    return [status.remaining for status in decision.limits]


def test_several_limits_are_all_or_nothing(limiter):
    limits = DAILY, Limit("login", "5/1d log", cost=3)
    assert remaining(limiter.check("a", *limits)) == [49, 2]
    refused = limiter.check("a", *limits)
    assert (bool(refused), refused.status_code, refused.decisive.name) == (False, 429, "login")
    assert 86000 < refused.retry_after <= 86400
    assert remaining(limiter.check("a", *limits, cost=2)) == [47, 0]


@pytest.mark.parametrize(
    "rule", ["9/100d", "9/9999d window", "9/9999d sliding", "9/1d log", "9/year"]
)
def test_huge_costs_are_refused_and_charged(limiter, rule):
    limit = Limit("api", rule, fail="open")
    refused = limiter.check("a", limit, cost=10**15)
    assert (refused.status_code, refused.retry_after, refused.error) == (429, None, None)
    assert remaining(limiter.charge("a", limit, 10**15)) == [0]
    assert not limiter.check("a", limit, cost=0)


def test_charge_and_refund(limiter):
    assert not limiter.charge("a", DAILY, 60)
    assert remaining(asyncio.run(limiter.acharge("a", DAILY, -30))) == [20]


def test_any_key_has_its_own_count(limiter):
    for key in "", "%e", "\ud800", "?", b"\xff", 7, "a" * 70000, "a" * 70001, "{a}", "a\r\nb":
        assert remaining(limiter.check(key, DAILY)) == [49]
        assert remaining(limiter.check(key, "login")) == [4]


def test_policies(limiter, server):
    decision = limiter.check("acme", "API:pro", Policy("tokens", cost=0), "search")
    assert [(s.name, str(s.rule), s.remaining) for s in decision.limits] == [
        ("api/minute", "1000/1m burst 200", 199),
        ("api/month", "10000/month", 9999),
        ("tokens/month", "1000000/month", 1000000),
    ]
    assert decision.decisive.name == "api/minute"
    assert limiter.charge("acme", "tokens", 10**6)
    assert limiter.check("acme", "tokens", cost=0).status_code == 429

    server.call("CL.ASSIGN", "acme", "EXEMPT")
    assert (decision := limiter.check("acme", "tokens"))
    assert decision.limits == ()
    server.call("CL.ASSIGN", "acme", "BLOCK")
    decision = limiter.check("acme", "api")
    assert (decision.status_code, decision.blocked, decision.retry_after) == (429, True, None)


def test_a_rule_of_0_refuses_and_an_unlimited_one_counts(limiter, unreachable):
    def plan(count):
        return Limit("plan", f"{count}/36500d window", cost=3)

    for each in limiter, unreachable:
        off = each.check("a", DAILY, Limit("off", "0/1m", fail="open"), cost=0)
        assert (off.status_code, off.retry_after, off.decisive.name) == (429, None, "off")
        assert not each.charge("a", plan(0), 1)
        decisions = [each.check("a", plan("unlimited"), DAILY, cost=20) for _ in range(3)]
        assert [(d.allowed, len(d.limits)) for d in decisions] == [(True, 1), (True, 1), (False, 1)]
        for decision in (
            each.charge("a", plan("unlimited"), 10),
            asyncio.run(each.acheck("a", plan("unlimited"))),
            each.check("a", Limit("bucket", "unlimited/1s")),
            each.check("a", Limit("closed", "unlimited/day", fail="closed")),
        ):
            assert (decision.allowed, decision.limits) == (True, ())
        assert each.check("a", plan(100)).decisive.remaining == 44
    assert unreachable.check("a", Policy("api", fallback="0/month")).status_code == 429
    assert unreachable.check("a", Policy("api", fallback="unlimited/month"), cost=10**15)


def test_a_billing_day_a_top_up_and_a_late_charge(limiter, unreachable, server):
    server.call("CL.ASSIGN", "a", "CYCLE", "15")
    server.call("CL.ASSIGN", "a", "EXTRA", "tokens", "month", 500)
    tokens = Policy("tokens", fallback="1000500/month:15")
    for each in limiter, unreachable:
        assert str(each.charge("a", tokens, 300, ago=0.001).decisive.rule) == "1000500/month:15"
        refund = asyncio.run(each.acharge("a", tokens, -900, ago=timedelta(days=40)))
        assert refund.decisive.remaining == 1000200


def test_threads_and_event_loops_share_a_limiter(limiter):
    async def several():
        return await asyncio.gather(*(limiter.acheck("a", DAILY) for _ in range(10)))

    def work(i):
        return asyncio.run(several()) if i % 2 else [limiter.check("a", DAILY) for _ in range(10)]

    with ThreadPoolExecutor(6) as pool:
        decisions = [decision for some in pool.map(work, range(12)) for decision in some]
    assert sorted(remaining(decision)[0] for decision in decisions if decision) == list(range(50))


def test_a_cancelled_call_gives_nobody_its_reply(limiter):
    async def run():
        tasks = [asyncio.create_task(limiter.acheck(i, DAILY, cost=i)) for i in range(40)]
        await asyncio.sleep(0)
        for task in tasks[::2]:
            task.cancel()
        return await asyncio.gather(*tasks[1::2])

    assert [remaining(decision)[0] for decision in asyncio.run(run())] == list(range(49, 10, -2))


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_has_its_own_connection(limiter):
    assert remaining(limiter.check("a", DAILY)) == [49]
    if not (child := os.fork()):
        left = 0
        try:
            left = remaining(limiter.check("a", DAILY))[0]
            limiter.close()
        finally:
            os._exit(left)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 48
    assert remaining(limiter.check("a", DAILY)) == [47]


def test_threads_end_with_the_limiter(server):
    before = set(threading.enumerate())
    limiter = Limiter(server.url, timeout=LONG)
    for _ in range(2):
        assert limiter.check("b", DAILY).error is None
        limiter.close()
        eventually(lambda: set(threading.enumerate()) <= before)
    assert limiter.check("b", DAILY).error is None
    del limiter
    gc.collect()
    eventually(lambda: set(threading.enumerate()) <= before)


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda limiter: limiter.check(None, DAILY), "a key must be"),
        (lambda limiter: limiter.check("a"), "from 1 to 64"),
        (lambda limiter: limiter.check("a", *(f"p{i}" for i in range(65))), "from 1 to 64"),
        (lambda limiter: limiter.check("a", "100/1m"), r"Limit\(name, rule\)"),
        (lambda limiter: limiter.check(7, "api", Policy("api", key="7")), "name of its own"),
        (lambda limiter: limiter.check("a", DAILY, cost={"dayly": 1}), "are 'daily'"),
        (lambda limiter: limiter.reserve("a", "api:pro", cost={"api:pro": 1}), "are 'api'"),
        (lambda limiter: limiter.reserve("a", "api", cost={"api": 1, "API": 2}), "two costs"),
        (lambda limiter: limiter.reserve("a", "api", cost={"api": -1}), "from 0"),
        (lambda limiter: limiter.charge("a", "api", 1, id=""), "must not be empty"),
        (lambda limiter: limiter.charge("a", "api", 1, id=1.5), "an id must be"),
        (lambda _: Limit("a", "1/1s", key=1.5), "a key must be"),
        (lambda _: Policy("api", key=lambda request: "a"), "let a function return the limits"),
        (lambda _: Policy("api", fail="close"), "fail must be"),
        (lambda _: Limit("a", "5 concurrent"), "only a policy"),
        (lambda _: Policy("api", fallback="1001 concurrent"), "at most 1000"),
        (lambda _: Policy("api", fallback="5 concurrent burst 2"), "such as '5 concurrent'"),
        (lambda limiter: limiter.check("a", DAILY, DAILY), "name of its own"),
        (lambda limiter: limiter.check("a", "api", "API:pro"), "name of its own"),
        (lambda limiter: limiter.check("a", DAILY, cost=-1), "from 0"),
        (lambda limiter: limiter.check("a", "api", cost=10**15 + 1), "from 0"),
        (lambda limiter: limiter.charge("a", DAILY, 1.5), "an int"),
        (lambda limiter: limiter.charge("a", DAILY, 1, ago=0), "only a charge to a policy"),
        (lambda limiter: limiter.charge("a", "api", 1, ago="5"), "seconds or a timedelta"),
        (lambda limiter: limiter.charge("a", "api", 1, ago=-1), "ago must be from 0"),
        (lambda limiter: limiter.charge("a", "api", 1, ago=float("nan")), "ago must be from 0"),
        (lambda limiter: limiter.charge("a", "api", 1, ago=1_800_000_000), "ago must be from 0"),
        (lambda _: Limit("", "1/1s"), "needs a name"),
        (lambda _: Limit("a", "1/1s", fail="close"), "fail must be"),
        (lambda _: Policy("api", fallback="local"), "want COUNT/PERIOD"),
        (lambda _: Limiter(6379), "must be a str"),
        (lambda _: Limiter("redis://localhost", timeout=0), "timeout"),
        (lambda _: Limiter("redis://localhost", prefix="{a}"), "prefix"),
        (lambda _: Limiter("redis://localhost", local_share=2), "local_share"),
        (lambda _: Limiter("redis://localhost", tls=True), "SSLContext"),
        (lambda _: Limiter(None), "leave the argument out"),
        (lambda _: Limiter(url=""), "leave the argument out"),
        (lambda _: Limiter(" \n"), "leave the argument out"),
        (lambda _: ClientAddress(["*"]), "network"),
        (lambda _: ClientAddress(["10.0.0.0/8", "0.0.0.0/0"]), "list your proxies' own networks"),
        (lambda _: ClientAddress("::/0"), "list your proxies' own networks"),
        (lambda _: ClientAddress("::ffff:0:0/96"), "list your proxies' own networks"),
        (lambda _: Header("Host"), "cannot identify"),
    ],
)
def test_mistakes_raise(unreachable, mistake, message):
    with pytest.raises((TypeError, ValueError), match=message):
        mistake(unreachable)


@pytest.mark.parametrize(
    "url",
    [
        "",
        "localhost:6379",
        "http://:{}@localhost",
        "redis://:{}#x@localhost",
        "redis://:{}/x@localhost",
        "redis://user:{}?x@localhost",
        "redis://:[{}@localhost",
        "redis://localhost:{}",
        "redis://localhost:0",
        "redis://localhost,localhost",
        "redis://localhost/{}",
        "redis://localhost/1?db=1",
        "redis://localhost?password={}",
        "redis://localhost?master_set=",
        "redis://localhost?addr=",
        "redis://localhost?sentinel_password={}",
        "unix://{}/socket",
    ],
)
def test_a_faulty_url_is_not_quoted(url):
    url = url.format("hunter2")
    with pytest.raises(ValueError, match=r"URL|want|need") as caught:
        Limiter(url)
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))
