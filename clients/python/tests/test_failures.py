"""A store that is gone, silent or refuses the client, and a process that is late."""

import asyncio
import ctypes
import socket
import socketserver
import threading
import time

import pytest
from servers import LONG, eventually, free_port

from cellserver import Limit, Limiter, Policy, _breaker, _node, _report

DAILY = Limit("daily", "50/100d")
HOURLY = Limit("hourly", "50/1h log")  # too short for an outage's usage to be charged


@pytest.fixture(params=["sync", "async"])
def check(request):
    if request.param == "sync":
        return Limiter.check
    return lambda *arguments: asyncio.run(Limiter.acheck(*arguments))


def test_an_outage_gives_no_fresh_allowance(processes, check):
    port = free_port()
    with Limiter(f"redis://127.0.0.1:{port}", timeout=LONG) as limiter:
        assert check(limiter, "early", DAILY).decisive.source == "local"
        server = processes.server(port=port)
        eventually(lambda: not check(limiter, "early", DAILY).error)
        limiter.charge("a", DAILY, 47)
        server.kill()
        assert [check(limiter, "a", DAILY).status_code for _ in range(4)] == [200, 200, 200, 429]
        assert check(limiter, "a", Limit("b", "1/1h", fail="open", cost=2))
        assert check(limiter, "a", Limit("b", "1/1h", fail="closed")).status_code == 503


def test_policies_in_an_outage(processes):
    server = processes.server()
    server.call("CL.ASSIGN", "raised", "LIMIT", "tokens", "month", "7000000/month")
    server.call("CL.ASSIGN", "exempt", "EXEMPT")
    server.call("CL.ASSIGN", "blocked", "BLOCK", "EX", 9999)
    with Limiter(server.url, timeout=LONG) as limiter:
        limiter.charge("used", "tokens", 999_998)
        for key in "raised", "blocked", "exempt":
            limiter.check(key, "tokens", cost=0)
        limiter.check("a", "search")
        assert [bool(limiter.check("banned", "login")) for _ in range(6)] == [1, 1, 1, 1, 1, 0]
        limiter.charge("blocked", "tokens", 1)
        server.kill()

        assert [bool(limiter.check("used", "tokens")) for _ in range(3)] == [1, 1, 0]
        assert not limiter.check("used", "tokens", cost=0)
        assert limiter.check("raised", "tokens", cost=6_000_000)
        assert limiter.check("new", "tokens").decisive.remaining == 999_999
        assert limiter.check("exempt", "tokens", cost=10**9)
        assert limiter.check("new", "search", cost=10**9)
        for key, policy, wait in ("blocked", "tokens", 9999), ("banned", "login", 3600):
            decision = limiter.check(key, policy)
            assert (decision.status_code, decision.blocked) == (429, True)
            assert wait - 2 * LONG < decision.retry_after <= wait
        assert limiter.check("new", "login").status_code == 503

        assert limiter.check("new", "api").status_code == 503
        assert limiter.check("new", Policy("api", fallback="open"))
        fallback = Policy("api", fallback="1/1d")
        assert [limiter.check("new", fallback).status_code for _ in range(2)] == [200, 429]


def test_an_unknown_policy_harms_no_other_call(limiter, monkeypatch, caplog):
    monkeypatch.setattr(_breaker, "_TRIP_SPAN", 0)
    monkeypatch.setattr(_report, "_LOG_INTERVAL", 9999)
    for _ in range(5):
        decision = limiter.check("a", "nope")
        assert decision.status_code == 503
        assert "unknown policy 'nope'" in str(decision.error)
    assert limiter.check("a", "api").error is None
    assert ["unknown policy" in record.message for record in caplog.records] == [True]


@pytest.mark.parametrize(
    ("login", "cause"),
    [("app:hunter3", "invalid username-password"), ("app:hunter2", "permissions")],
)
def test_a_refused_user_is_logged(processes, monkeypatch, caplog, login, cause):
    server = processes.server()
    server.call("ACL", "SETUSER", "app", "on", ">hunter2", "~rl:*", "+cl.throttle")
    monkeypatch.setattr(_report, "_MISTAKE_INTERVAL", 9999)
    with Limiter(server.url.replace("//", f"//{login}@"), timeout=LONG) as limiter:
        decisions = [limiter.check("a", DAILY) for _ in range(3)]
        [record] = caplog.records
        assert (record.levelname, cause in record.message) == ("ERROR", True)
        limiter._engine().reporter._next_mistake = 0
        limiter.check("a", DAILY)
    assert caplog.messages == [record.message] * 2
    assert "hunter" not in f"{caplog.text} {decisions} {limiter} {vars(limiter)}"


def test_an_outage_is_logged_with_the_number_of_its_calls(unreachable, monkeypatch, caplog):
    monkeypatch.setattr(_report, "_LOG_INTERVAL", 9999)
    for _ in range(3):
        unreachable.check("a", DAILY)
    monkeypatch.setattr(_report, "_LOG_INTERVAL", 0)
    unreachable.charge("a", DAILY, 1)
    _, second = (line for line in caplog.messages if "did not decide" in line)
    assert "checks: 2, charges: 1" in second


def fastest(call):
    """Return the least of several durations, which a pause of the machine does not lengthen."""
    durations = []
    for _ in range(3):
        start = time.monotonic()
        assert "no reply within the timeout" in str(call().error)
        durations.append(time.monotonic() - start)
    return min(durations)


def test_a_silent_store_gets_the_timeout_and_then_the_breaker(processes, monkeypatch, check):
    monkeypatch.setattr(_breaker, "_PROBE_INTERVAL", 9999)
    monkeypatch.setattr(_node, "_DEAD_AFTER", 9999)
    server = processes.server()
    with Limiter(server.url, timeout=0.2) as limiter:
        with monkeypatch.context() as patch:
            patch.setattr(_breaker, "_PROBE_INTERVAL", 0)
            eventually(lambda: not check(limiter, "b", DAILY).error)
        server.pause()
        assert 0.2 <= fastest(lambda: check(limiter, "a", HOURLY)) < 1
        assert fastest(lambda: check(limiter, "a", HOURLY)) < 0.2
        server.resume()
    with Limiter(
        server.url, timeout=LONG
    ) as limiter:  # calls that gave up in the queue are not sent
        eventually(lambda: limiter.check("a", HOURLY, cost=0).decisive.remaining == 49)


def test_the_timeout_covers_the_name_lookup(server, monkeypatch, check):
    answer, lookup = threading.Event(), socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda *query: answer.wait() and lookup(*query))
    with Limiter(server.url, timeout=0.05) as limiter:
        assert fastest(lambda: check(limiter, "a", DAILY)) < 1
        answer.set()
        eventually(lambda: not check(limiter, "a", DAILY).error)


def test_of_cancelled_calls_only_a_charge_is_still_sent(limiter, monkeypatch):
    async def cancel(call):
        task = asyncio.create_task(call)
        await asyncio.sleep(0)
        task.cancel()

    answer, lookup = threading.Event(), socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda *query: answer.wait() and lookup(*query))
    asyncio.run(cancel(limiter.acheck("a", DAILY)))
    asyncio.run(cancel(limiter.acharge("a", DAILY, 8)))
    answer.set()
    assert limiter.check("a", DAILY, cost=0).decisive.remaining == 42


def test_a_busy_process_is_not_a_failed_store(server):
    async def run():
        await limiter.acheck("a", DAILY)
        call = asyncio.create_task(limiter.acheck("a", DAILY))
        await asyncio.sleep(0)
        ctypes.PyDLL(None).sleep(3)  # it holds the interpreter's lock, as a long computation can
        return await call

    with Limiter(server.url, timeout=1.8) as limiter:
        assert asyncio.run(run()).error is None


def test_a_connection_that_was_closed_while_idle_loses_no_call(limiter, server):
    for _ in range(3):
        assert limiter.check("a", DAILY).error is None
        server.call("CLIENT", "KILL", "TYPE", "normal")
        eventually(lambda: len(server.call("CLIENT", "LIST").splitlines()) == 1)


@pytest.mark.parametrize(("loss", "checks"), [("closed", 2), ("silent", 1)])
def test_a_lost_reply_charges_once(limiter, server, monkeypatch, check, loss, checks):
    class Proxy(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", server.port)) as upstream:
                while command := self.request.recv(65536):
                    upstream.sendall(command)
                    reply = upstream.recv(65536)
                    if b"lost" not in command:
                        self.request.sendall(reply)
                        continue
                    forwarded.append(command)
                    if loss == "closed":
                        return

    forwarded = []
    monkeypatch.setattr(_node, "_DEAD_AFTER", 0)
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        url = f"redis://127.0.0.1:{proxy.server_address[1]}"
        with Limiter(url, timeout=LONG if loss == "closed" else 0.3) as lossy:
            calls = 0
            for call in lambda: check(lossy, "lost", DAILY), lambda: lossy.charge("lost", DAILY, 1):
                eventually(lambda: not check(lossy, "other", DAILY).error)
                assert call().error
                calls += 1
                eventually(lambda calls=calls: len(forwarded) >= calls)
            eventually(lambda: not check(lossy, "other", DAILY).error)
        proxy.shutdown()
    assert limiter.check("lost", DAILY, cost=0).decisive.remaining == 49 - checks
    assert sum(b"CL.PDEBIT" in command for command in forwarded) == 1
