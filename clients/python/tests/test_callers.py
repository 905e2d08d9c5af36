"""Calls that name several callers, or mix rules and policies."""

import asyncio
import json
from dataclasses import replace

import pytest
from network import Network
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, Refused, _outbox, response_headers
from cellserver._http import refusal

DAILY = Limit("daily", "50/100d")
TOKENS = Policy("tokens", fallback="1M/month")
ACME = replace(TOKENS, key="acme")


@pytest.fixture(params=["store", "no URL"])
def either(request, limiter):
    return limiter if request.param == "store" else Limiter()


def standing(decision):
    assert decision.error is None
    return [(status.key, status.remaining) for status in decision.limits]


def test_every_call_goes_by_a_limits_own_key(either):
    limits = DAILY, replace(DAILY, key=7), ACME
    assert standing(either.check("a", *limits)) == [("a", 49), (7, 49), ("acme", 999_999)]
    assert standing(either.wait("b", *limits)) == [("b", 49), (7, 48), ("acme", 999_998)]
    assert standing(either.charge("a", limits[1], 8)) == [(7, 40)]
    assert standing(either.charge("a", ACME, 8)) == [("acme", 999_990)]
    assert not either.check("a", *limits, cost={"daily": 41})
    assert standing(either.check("a", *limits, cost=0)) == [("a", 49), (7, 40), ("acme", 999_990)]
    assert either.reset("a", *limits[1:])
    assert standing(either.check("a", *limits, cost=0)) == [("a", 49), (7, 50), ("acme", 10**6)]


def test_rules_of_0_and_unlimited_ones_mix_with_policies(either):
    counted = Limit("all", "unlimited/year", cost=5)
    assert standing(either.check("a", counted, ACME)) == [("acme", 999_999)]
    assert standing(either.check("a", Limit("all", "9/year"), cost=0)) == [("a", 4)]
    with pytest.raises(Refused, match="'off'"):
        either.reserve("a", ACME, Limit("off", "0/1m")).take()
    assert standing(either.check("a", ACME, cost=0)) == [("acme", 999_999)]


def test_the_commands_of_a_check(limiter, server):
    for limits, command in [
        ([DAILY], b"CL.PTHROTTLE"),
        ([DAILY, Limit("other", "1/1s", key="a")], b"CL.MTHROTTLE"),
        (["api", "tokens"], b"CL.CHECK"),
        ([DAILY, "api"], b"CL.MCHECK"),
        (["api", ACME], b"CL.MCHECK"),
    ]:
        with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=LONG) as far:
            assert far.check("a", *limits).error is None
        assert [word for word in proxy.received.split() if word[:3] == b"CL."] == [command]


def test_headers_show_the_tightest_of_a_limits_callers(limiter):
    limiter.charge("acme", "tokens", 10**6 - 10)
    headers = response_headers(limiter.check("a", TOKENS, ACME, cost=4))
    assert headers["RateLimit"].partition(";t=")[0] == '"tokens/month";r=6'
    assert "," not in headers["RateLimit"] + headers["RateLimit-Policy"]
    refused = limiter.check("a", TOKENS, ACME, cost=10**7)
    assert json.loads(refusal(refused, [])[1])["violated-policies"] == ["tokens/month"]


def test_a_block_holds_in_an_outage_and_spares_colleagues(limiter, server):
    server.call("CL.ASSIGN", "blocked", "BLOCK")
    with Network(server.port) as network, Limiter(network.url, timeout=LONG) as far:
        assert far.check("colleague", ACME, "api")
        decision = far.check("blocked", ACME, "api")
        assert (decision.blocked, decision.decisive.key) == (True, "blocked")
        assert [bool(far.check("banned", ACME, "login", cost=6)) for _ in range(2)] == [0, 0]
        assert far.check("banned", ACME, "login").decisive.key == "banned"
        network.set("down")
        assert far.check("blocked", ACME, "api").blocked
        assert far.check("banned", "login").blocked
        assert far.check("colleague", ACME, "api").allowed


def test_a_settlement_is_split_for_a_store_that_turns_out_to_be_a_cluster(processes):
    async def cancel():
        task = asyncio.create_task(limiter.reserve("a", TOKENS, ACME, cost=2000).atake())
        await asyncio.sleep(0)
        task.cancel()

    server, dropped = processes.server("--cluster-enabled", "yes"), []
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    eventually(lambda: "cluster_state:ok" in server.call("CLUSTER", "INFO"))
    with Limiter(
        server.url, timeout=LONG, on_charge_dropped=lambda *r: dropped.append(r)
    ) as limiter:
        asyncio.run(cancel())
        eventually(lambda: server.call("DBSIZE") == 2)  # a settled ticket in each slot
    assert (server.used("acme", "tokens"), dropped) == (0, [])


def test_callers_on_different_masters(processes, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    first, second, _ = nodes = processes.cluster(2)
    for node in nodes:
        node.call("CONFIG", "SET", "cluster-require-full-coverage", "no")
    on_first, on_second = "b", replace(TOKENS, key="a")
    with Limiter(first.url, timeout=LONG) as limiter:
        for _ in range(2):  # the first call learns that this is a cluster
            limiter.reserve(on_first, TOKENS, on_second, cost=2000).take().settle(750)
        assert standing(limiter.check(on_first, TOKENS, on_second)) == [
            ("b", 998_499),
            ("a", 998_499),
        ]
        assert not limiter.check(on_first, TOKENS, replace(on_second, cost=10**6))
        assert (first.used("b", "tokens"), second.used("a", "tokens")) == (1501, 1501)
        assert not any("MOVED" in node.call("INFO", "errorstats") for node in nodes)

        second.kill()
        decision = limiter.check(on_first, TOKENS, on_second)
        assert [status.source for status in decision.limits] == ["store", "local"]
        assert decision.allowed
        assert decision.error
        closed = Limit("closed", "5/1d", fail="closed", key="a")
        assert limiter.check(on_first, TOKENS, closed).status_code == 503
        eventually(lambda: first.used("b", "tokens") == 1502)
