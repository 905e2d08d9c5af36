"""How a process learns a policy's own limits, on a real server. See also outages.json."""

import asyncio
import time

import pytest
from servers import LONG, eventually

from cellserver import Limiter, Policy, _breaker, _outbox
from cellserver._call import Call

NOBODY = b":cellserver-nobody"


@pytest.fixture
def clock(monkeypatch):
    now = [time.time()]
    monkeypatch.setattr(time, "time", lambda: now[0])
    return now


@pytest.fixture
def far(network, clock, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    with Limiter(network.url, timeout=LONG) as limiter:
        yield limiter


def questions(network, far):
    far.reset("flush", "api")  # it follows them on the connection
    return network.received.count(NOBODY)


def knows(limiter, policy):
    return limiter._engine().local.policies.told_at(policy)


@pytest.mark.parametrize("in_loop", [False, True])
def test_fail_closed_is_learned_from_a_caller_with_a_billing_day(far, network, server, in_loop):
    login = Policy("login", fallback="9/1m")
    server.call("CL.ASSIGN", "acme", "LIMIT", "login", "tries", "50/15m log")
    assert asyncio.run(far.acheck("acme", login)) if in_loop else far.check("acme", login)
    eventually(lambda: knows(far, "login"))
    assert not [key for key in server.call("KEYS", "*") if "nobody" in key]
    network.set("down")
    assert far.check("other", login).status_code == 503


def test_places_are_learned_from_an_exempt_caller_without_an_error_reply(far, network, server):
    server.call("CL.ASSIGN", "acme", "EXEMPT")
    with far.reserve("acme", "streams"):
        eventually(lambda: knows(far, "streams"))
    assert b"CL.CHARGE" not in network.received
    network.set("down")
    with far.reserve("other", "streams") as reservation:
        assert str(reservation.decision.decisive.rule) == "5 concurrent"


def test_it_asks_at_most_once_a_second_and_only_if_no_reply_has_told(far, network, server, clock):
    server.call("CL.ASSIGN", "acme", "PLAN", "pro")
    for callers, asked in (["a", "b"], 0), (["a", "acme"], 0), (["acme"] * 3, 1), (["acme"], 2):
        clock[0] += 1.5
        for caller in callers:
            far.check(caller, "api")
        assert questions(network, far) == asked


def test_after_noperm_it_waits_a_minute_and_reports_nothing(processes, clock, caplog):
    server = processes.server()
    server.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "+cl.check")
    with Limiter(server.url.replace("//", "//app:pw@"), timeout=LONG) as limiter:
        for seconds in 0, 0, 59, 0:
            clock[0] += seconds
            assert limiter.check("a", "api:pro").error is None
            eventually(lambda: limiter._engine()._learner._forbidden)
        info = server.call("INFO", "commandstats")
        assert "rejected_calls=1," in info.partition("cmdstat_cl.charge:")[2].splitlines()[0]
        clock[0] += 2
        limiter.check("a", "api:pro")
        eventually(lambda: limiter._engine()._learner._forbidden["api"] == clock[0])
    assert caplog.text == ""


def test_a_failed_question_opens_no_breaker(unreachable, monkeypatch):
    monkeypatch.setattr(_breaker, "_TRIP_FAILURES", 1)
    monkeypatch.setattr(_breaker, "_TRIP_SPAN", 0)
    store = unreachable._engine().store
    for incidental in True, False:
        call = Call(("PING",))
        call.incidental = incidental
        store.submit(call)
        call.wait()
        assert call.node.in_outage != incidental
