"""The connection: its protocol, a store that is far away, and unusual processes."""

import asyncio
import re
import socket
import ssl
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxy import Proxy
from servers import LONG, certificate, eventually, free_port, heavy

from cellserver import Limit, Limiter, _node
from cellserver._resp import ReplyError, decode
from cellserver._store import key_slot

PLENTY = Limit("plenty", "100000/100d", fail="closed")


def test_replies_may_be_cut_anywhere():
    data = b"*3\r\n:-1\r\n*2\r\n$4\r\na\r\nb\r\n$-1\r\n*0\r\n+OK\r\n-ERR no\r\n"
    for cut in range(len(data)):
        first, rest = decode(data[:cut])
        second, rest = decode(rest + data[cut:])
        *values, error = first + second
        assert (values, rest) == ([[-1, [b"a\r\nb", None], []], b"OK"], b"")
        assert (type(error), error.code) == (ReplyError, "ERR")
    with pytest.raises(ValueError, match="does not speak"):
        decode(b"HTTP/1.1 400 Bad Request\r\n")


def test_slots(processes):
    server = processes.server("--cluster-enabled", "yes")
    for key in b"", b"a", b"{a}b", b"x{a}{b}", b"{}a}", b"a{", b"}{a", b"{{a}}", b"\xff{\r\n}":
        assert key_slot(key) == server.call("CLUSTER", "KEYSLOT", key)


def test_calls_are_written_while_earlier_ones_wait(server):
    with (
        ThreadPoolExecutor(6) as pool,
        Proxy(server.port) as proxy,
        Limiter(proxy.url, timeout=LONG) as limiter,
    ):
        limiter.check("a", PLENTY)
        proxy.open.clear()
        calls = []
        for i in range(3):
            calls.append(pool.submit(limiter.check, f"thread{i}", PLENTY))
            eventually(lambda i=i: b"thread%d" % i in proxy.received)
            calls.append(pool.submit(asyncio.run, limiter.acheck(f"loop{i}", PLENTY)))
            eventually(lambda i=i: b"loop%d" % i in proxy.received)
        proxy.open.set()
        assert [call.result().error for call in calls] == [None] * 6


def test_a_burst_that_fills_the_socket(limiter):
    async def burst():
        calls = (limiter.acheck(f"{i:1000}", "tokens", cost=i) for i in range(3000))
        return [decision.decisive.remaining for decision in await asyncio.gather(*calls)]

    assert asyncio.run(burst()) == [10**6 - i for i in range(3000)]


def test_a_healthy_server_decides_every_call_of_a_burst(limiter):
    async def burst():
        limit = Limit("burst", "100/36500d window")
        return await asyncio.gather(*(limiter.acheck("a", limit) for _ in range(15_000)))

    decisions = asyncio.run(burst())
    assert {decision.error for decision in decisions} == {None}
    assert sum(decision.allowed for decision in decisions) == 100


def test_the_timeout_does_not_run_while_a_call_waits_for_its_turn(server, monkeypatch):
    monkeypatch.setattr(_node, "_MAX_IN_FLIGHT", 1)
    with (
        ThreadPoolExecutor(2) as pool,
        Proxy(server.port) as proxy,
        Limiter(proxy.url, timeout=LONG) as limiter,
    ):
        limiter.check("a", PLENTY)
        [node] = limiter._engine().store._nodes.values()
        proxy.open.clear()
        calls = [pool.submit(limiter.check, "a", PLENTY) for _ in range(2)]
        eventually(lambda: node._sent and node._unsent)
        node._unsent[0].deadline, clock = 0, node._clock
        eventually(lambda: node._clock > clock + 0.05)
        proxy.open.set()
        assert [call.result().error for call in calls] == [None] * 2


def test_the_queue_of_a_stalled_server_is_bounded(limiter, monkeypatch):
    answer, lookup = threading.Event(), socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda *query: answer.wait(LONG) and lookup(*query))
    monkeypatch.setattr(_node, "_MAX_STALLED_CALLS", 3)
    monkeypatch.setattr(_node, "_STALLED_AFTER", 0)
    nodes, calls = limiter._engine().store._nodes, []
    with ThreadPoolExecutor(3) as pool:
        for _ in range(3):
            calls.append(pool.submit(limiter.check, "a", PLENTY))
            eventually(lambda: None in nodes and len(nodes[None]._unsent) == len(calls))
        assert "too many calls are waiting" in str(limiter.check("a", PLENTY).error)
        answer.set()
        assert [call.result().error for call in calls] == [None] * 3


def test_a_long_timeout_holds_while_connecting(server):
    with Proxy(server.port, 1.2) as proxy, Limiter(proxy.url, timeout=LONG) as limiter:
        assert limiter.reset("a", Limit("none", "1/1s"))


def test_a_first_call_waits_for_the_connection(server, monkeypatch):
    lookup = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda *query: time.sleep(0.3) or lookup(*query))
    monkeypatch.setattr(_node, "CONNECT_TIMEOUT", LONG)
    with Proxy(server.port) as proxy, Limiter(proxy.url) as limiter:
        limiter.check("first", PLENTY)
        eventually(lambda: b"first" in proxy.received)


def test_a_password_for_a_server_without_one(server):
    with Limiter(server.url.replace("//", "//:secret@"), timeout=LONG) as limiter:
        assert limiter.check("a", PLENTY).error is None


@pytest.mark.parametrize(
    ("parameter", "hint"),
    [
        ("ssl_cert_reqs", "verifies certificates; to change that, use Limiter(tls="),
        ("ssl_ca_certs", "use Limiter(tls="),
        ("socket_timeout", "use Limiter(timeout="),
        ("dial_timeout", "use Limiter(timeout="),
        ("password", "user:password@"),
        ("ssl", "rediss://"),
        ("health_check_interval", "remove it"),
    ],
)
def test_a_parameter_of_another_client_gets_a_hint(parameter, hint):
    with pytest.raises(ValueError, match=f"parameter {parameter}: .*{re.escape(hint)}") as caught:
        Limiter(f"redis://localhost?{parameter}=hunter2")
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("url", "fault"),
    [
        ("unix://:hunter2@/s?password=hunter2", "twice"),
        ("unix:///s?password=", "one value"),
        ("unix:///s?password=hunter2&password=hunter2", "one value"),
        ("redis://user:1?ssl_hunter2=@localhost", "unknown parameter"),
    ],
)
def test_faulty_parameters(url, fault):
    with pytest.raises(ValueError, match=fault) as caught:
        Limiter(url)
    assert "hunter2" not in str(caught.value)


@pytest.fixture
def tls_server(processes, tmp_path):
    """A server, its port for TLS, and a context that trusts it."""
    (cert, key), port = certificate(tmp_path), free_port()
    flags = "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key
    server = processes.server(*flags, "--tls-auth-clients", "no")
    return server, port, ssl.create_default_context(cafile=cert)


def test_session_tickets_are_no_closed_connection(tls_server):
    server, port, tls = tls_server
    with (
        Proxy(port, 0.06) as proxy,
        Limiter(f"rediss://localhost:{proxy.port}", timeout=LONG, tls=tls) as limiter,
    ):
        for _ in range(2):
            assert [limiter.check("a", PLENTY).error for _ in range(2)] == [None, None]
            server.call("CLIENT", "KILL", "TYPE", "normal")
            eventually(
                lambda: not any(n._connection for n in limiter._engine().store._nodes.values())
            )


@heavy
@pytest.mark.parametrize("secure", [False, True])
def test_a_store_60_ms_away_decides_with_the_default_settings(tls_server, secure):
    async def paced():
        calls = []
        for _ in range(1000):
            calls.append(asyncio.create_task(limiter.acheck("a", PLENTY)))
            await asyncio.sleep(0.01)
        return await asyncio.gather(*calls)

    server, port, tls = tls_server
    server.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
    with Proxy(port if secure else server.port, 0.06) as proxy:
        url = f"redis://app:secret@localhost:{proxy.port}/1"
        with Limiter(url, tls=tls if secure else None) as limiter:
            failed = [i for i, decision in enumerate(asyncio.run(paced())) if decision.error]
    print("calls that the store did not decide:", failed)
    assert len(failed) <= 10
    assert 0 not in failed


PROLOGUES = {
    "many files": """
import os, resource
resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
files = [os.dup(0) for _ in range(1100)]
""",
    "gevent": "from gevent import monkey; monkey.patch_all()",
    "gevent with real threads": "from gevent import monkey; monkey.patch_all(thread=False)",
}


@pytest.mark.parametrize("prologue", PROLOGUES)
def test_unusual_processes(server, prologue):
    code = f"""{PROLOGUES[prologue]}
from cellserver import Limit, Limiter
limiter, limit = Limiter("{server.url}", timeout={LONG}), Limit("{prologue}", "50/100d")
for _ in range(2):
    decisions = [limiter.check("a", limit) for _ in range(20)]
    print({{each.error for each in decisions}}, decisions[-1].decisive.remaining)
    limiter.close()
"""
    run = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, timeout=LONG, input=""
    )
    assert (run.stdout, run.stderr) == ("{None} 30\n{None} 10\n", "")
