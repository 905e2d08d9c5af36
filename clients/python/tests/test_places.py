"""Requests in flight: renewals, local counts and headers."""

import gc
import subprocess
import sys
import threading

import pytest
from network import Network
from servers import LONG, eventually

from cellserver import Limiter, Policy, Refused, _renewals, response_headers


@pytest.fixture
def advance(monkeypatch):
    """Return a function that moves the renewals' clock, which otherwise stands still."""
    passed = []
    monkeypatch.setattr(_renewals, "uptime", lambda: sum(passed))
    monkeypatch.setattr(_renewals, "_TICK", 0.002)
    return passed.append


def answered(limiter):
    """Wait until the only ticket's renewal has an outcome."""
    [ticket] = limiter._engine().renewals._held
    return eventually(lambda: ticket.renewal and ticket.renewal.done)


def test_a_place_is_renewed_every_third_of_its_lease(server, network, advance):
    with Limiter(network.url, timeout=LONG) as far:
        with far.reserve("a", "streams", Policy("tokens", cost=2000)):
            for renewals in 1, 2:
                advance(10)
                eventually(lambda n=renewals: network.received.count(b"CL.RESERVE") == 1 + n)
                answered(far)
            assert (server.used("a", "streams"), server.used("a", "tokens")) == (1, 2000)
        eventually(lambda: not far._engine().renewals._running)
    assert network.received.count(b"CL.RESERVE") == 3


def test_a_renewal_that_fails_is_repeated_sooner(network, advance, caplog):
    with Limiter(network.url, timeout=LONG) as far, far.reserve("a", "streams"):
        network.set("down")
        advance(10)
        answered(far)
        network.set("up")
        advance(1)
        eventually(lambda: network.received.count(b"CL.RESERVE") == 2)
    assert "could not be renewed" in caplog.text


def test_a_refused_renewal_is_logged_and_the_work_goes_on(limiter, server, advance, caplog):
    with limiter.reserve("a", "streams", Policy("tokens", cost=2000)) as reservation:
        server.call("CL.RESET", "a", "streams")
        for ticket in range(5):
            server.call("CL.RESERVE", ticket, 60000, "a", "streams", 1)
        advance(10)
        answered(limiter)
        advance(1)
        eventually(lambda: "lost its place" in caplog.text)
        reservation.add(750)
    assert server.used("a", "tokens") == 750


def test_a_place_outlasts_its_real_lease(processes):
    policies = processes.folder / "policies.conf"
    policies.write_text("streams open 1 concurrent lease 1s\n")
    server = processes.server("--policy-file", policies)
    with Network(server.port) as network, Limiter(network.url, timeout=LONG) as far:
        with far.reserve("a", "streams"):
            eventually(lambda: network.received.count(b"CL.RESERVE") > 4)
            eventually(lambda: server.used("a", "streams") == 1)
        assert server.used("a", "streams") == 0


def test_a_forgotten_reservation_frees_its_place_and_its_thread(limiter, server):
    limiter.check("a", "api")
    before = set(threading.enumerate())
    cycle = [limiter.reserve("a", "streams").take()]
    cycle.append(cycle)
    del cycle
    gc.collect()
    eventually(lambda: server.used("a", "streams") == 0)
    eventually(lambda: set(threading.enumerate()) <= before)


@pytest.mark.usefixtures("limiter")
def test_a_place_keeps_no_process_alive(server):
    code = f"""
from cellserver import Limiter, _outbox
_outbox._CLOSE_TIMEOUT = {LONG}
held = Limiter("{server.url}", timeout={LONG}).reserve("a", "streams").take()
"""
    subprocess.run([sys.executable, "-c", code], check=True, timeout=LONG)
    assert server.used("a", "streams") == 0


def admitted(limiter, policy, held):
    for count in range(100):
        try:
            held.append(limiter.reserve("a", policy).take())
        except Refused:
            return count


@pytest.mark.parametrize(("share", "more"), [(1, 4), (0.5, 1), (0.01, 0)])
def test_an_outage_counts_a_share_of_the_places(network, share, more):
    dropped = []
    hook = {"on_charge_dropped": lambda *report: dropped.append(report)}
    with Limiter(network.url, timeout=LONG, local_share=share, **hook) as far:
        held = [far.reserve("a", "streams").take()]
        network.set("down")
        assert admitted(far, "streams", held) == more
        held.pop(0).settle()
        assert admitted(far, "streams", held) == 1
        network.set("up")
    assert dropped == []
    assert not held[0]._request.engine.local._holders


def test_a_place_that_this_process_did_not_know_for_one_drops_nothing(network):
    dropped = []
    with Limiter(network.url, timeout=LONG, on_charge_dropped=lambda *r: dropped.append(r)) as far:
        network.set("down")
        far.reserve("a", Policy("streams", fallback="open")).take().settle()
        network.set("up")
        eventually(lambda: not far._engine().outbox.busy)
    assert dropped == []


def test_a_reset_frees_the_local_places():
    limiter, streams, held = Limiter(), Policy("streams", fallback="2 concurrent"), []
    assert admitted(limiter, streams, held) == 2
    limiter.reset("a", streams)
    held[0].settle()
    assert admitted(limiter, streams, held) == 2


@pytest.mark.parametrize("has_url", [True, False])
def test_only_a_reservation_takes_a_place(limiter, server, caplog, has_url):
    limiter, streams = limiter if has_url else Limiter(), Policy("streams", fallback="5 concurrent")
    limiter.reserve("a", streams).take().settle()
    for decision in (
        limiter.check("a", streams),
        limiter.check("a", streams, Policy("api", fallback="open", key="b")),
        limiter.charge("a", streams, 1),
        limiter.charge("a", streams, 1, id="event"),
    ):
        assert decision.status_code == 503
        assert "needs reserve()" in str(decision.error)
    assert "only reserve() can take a place" in caplog.text
    assert server.used("a", "streams") == 0


@pytest.mark.parametrize("has_url", [True, False])
def test_headers(limiter, has_url):
    limiter, name = (limiter, '"streams/open"') if has_url else (Limiter(), '"streams/fallback"')
    streams = Policy("streams", fallback="5 concurrent", cost=2000)
    held = [limiter.reserve("a", streams).take() for _ in range(5)]
    assert response_headers(held[0].decision) == {
        "RateLimit-Policy": f'{name};q=5;qu="concurrent-requests"',
        "RateLimit": f"{name};r=4;a=4",
        "X-RateLimit-Limit": "5",
        "X-RateLimit-Remaining": "4",
    }
    with pytest.raises(Refused) as caught:
        limiter.reserve("a", streams).take()
    headers = response_headers(caught.value.decision)
    assert (caught.value.decision.retry_after, headers["RateLimit"]) == (1, f"{name};r=0;a=0")
    assert headers["Retry-After"] in ("1", "2")


@pytest.mark.parametrize("has_url", [True, False])
def test_a_place_is_decisive_only_if_it_refuses(limiter, has_url):
    limiter = limiter if has_url else Limiter()
    call = "a", Policy("streams", fallback="5 concurrent"), Policy("tokens", fallback="1M/month")
    held = [limiter.reserve(*call).take() for _ in range(5)]
    assert held[-1].decision.decisive.name.startswith("tokens/")
    with pytest.raises(Refused, match="streams/"):
        limiter.reserve(*call).take()


def test_a_longer_wait_than_that_for_a_place_decides(limiter, server):
    server.call("CL.ASSIGN", "a", "LIMIT", "api", "minute", "5/100s")
    held = [limiter.reserve("a", "streams", "api").take() for _ in range(5)]
    limiter.charge("a", "api", 1)
    with pytest.raises(Refused, match="api/minute") as caught:
        limiter.reserve("a", "streams", "api").take()
    assert caught.value.decision.retry_after > 1
    assert len(held) == server.used("a", "streams")
