"""Processes that fork under gevent, are frozen or have their clock stopped, and sidecar proxies."""

import socket
import socketserver
import subprocess
import sys
import threading
import time
from contextlib import contextmanager, suppress
from itertools import repeat

import pytest
from proxy import Proxy
from servers import LONG, certificate, eventually, free_port

from cellserver import Limit, Limiter, _breaker, _node
from cellserver._call import Call
from cellserver._errors import NotRun, Unanswered
from cellserver._store import Store
from cellserver._url import parse_url

BUDGET = Limit("budget", "1000/36500d window", fail="closed")

# `fork` leaves children that wait in gevent's loop until the parent ends, and never use the store.
GEVENT = f"""
from gevent import monkey; monkey.patch_all()
import os, ssl, sys, gevent, gevent.os
from cellserver import Limit, Limiter
from cellserver._call import Call
limit = {BUDGET!r}
ended, alive = os.pipe()
gevent.os.make_nonblocking(ended)

def fork():
    for _ in range(3):
        started, starting = os.pipe()
        if not os.fork():
            os.close(alive)
            gevent.sleep(0.01)
            os.write(starting, b"!")
            gevent.os.nb_read(ended, 1)
            os._exit(0)
        os.read(started, 1)  # it blocks the parent's loop, so the child is first at the sockets

def pause(word):
    print(word, flush=True)
    gevent.os.tp_read(0, 1)
"""


@contextmanager
def under_gevent(code):
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    with subprocess.Popen([sys.executable, "-c", GEVENT + code], text=True, **pipes) as program:
        try:
            yield program
        finally:
            program.kill()


def used(server):
    with Limiter(server.url, timeout=LONG) as limiter:
        return 1000 - limiter.check("a", BUDGET, cost=0).decisive.remaining


@pytest.mark.usefixtures("limiter")
def test_children_under_gevent_take_no_reply_or_wake_up(server):
    code = f"""
limiter = Limiter("{server.url}", timeout={LONG})
errors = {{limiter.check("a", limit).error}}
fork()
errors |= {{limiter.check("a", limit).error for _ in range(200)}}
print(errors)
"""
    with under_gevent(code) as program:
        assert program.communicate(timeout=LONG) == ("{None}\n", "")
    assert used(server) == 201


@pytest.mark.parametrize("connected", [True, False])
def test_children_under_gevent_send_no_queued_call(server, connected):
    server.call("DEL", "queued")
    code = f"""
limiter = Limiter("{server.url}", timeout={LONG})
if {connected}:
    limiter.check("b", limit)
call = Call(("CL.THROTTLE", b"queued", 999, 1, 86400, 100))
call.keep = True
limiter._engine().store.submit(call)
fork()
call.wait()
print(call.outcome[2])
"""
    with under_gevent(code) as program:
        assert program.communicate(timeout=LONG) == ("900\n", "")
    assert server.call("CL.THROTTLE", "queued", 999, 1, 86400, 0)[2] == 900


@pytest.mark.usefixtures("limiter")
def test_children_under_gevent_take_no_reply_that_a_caller_reads_itself(server):
    with Proxy(server.port) as proxy:
        code = f"""
from cellserver import _loan
_loan._TERM = {LONG}
limiter = Limiter("{proxy.url}", timeout={LONG})
limiter.check("b", limit)
[node] = limiter._engine().store._nodes.values()
node._thread_watch._tick_ms = 1000 * {LONG}
pause("connected")
check = gevent.spawn(limiter.check, "a", limit)
gevent.sleep(0)
fork()
print("forked", flush=True)
os.read(0, 1)  # meanwhile only the children could read the reply
print(check.get().error)
"""
        with under_gevent(code) as program:
            assert program.stdout.readline() == "connected\n"
            proxy.open.clear()
            print(end="!", file=program.stdin, flush=True)
            assert program.stdout.readline() == "forked\n"
            proxy.open.set()
            time.sleep(0.1)
            assert program.communicate("!", timeout=LONG) == ("None\n", "")
    assert used(server) == 1


@pytest.mark.parametrize("secure", [False, True])
def test_children_under_gevent_leave_a_handshake_alone(processes, tmp_path, secure):
    (cert, key), port = certificate(tmp_path), free_port()
    flags = "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key
    server = processes.server(*flags, "--tls-auth-clients", "no")
    with Proxy(port if secure else server.port) as proxy:
        code = f"""
tls = ssl.create_default_context(cafile="{cert}") if {secure} else None
limiter = Limiter("redis://localhost:{proxy.port}", timeout={LONG}, tls=tls)
check = gevent.spawn(limiter.check, "a", limit)
pause("connecting")
fork()
print("forked", flush=True)
os.read(0, 1)  # meanwhile only the children could read the server's answer
print(check.get().error)
"""
        proxy.open.clear()
        with under_gevent(code) as program:
            assert program.stdout.readline() == "connecting\n"
            eventually(lambda: proxy.received)
            print(end="!", file=program.stdin, flush=True)
            assert program.stdout.readline() == "forked\n"
            proxy.open.set()
            time.sleep(0.1)
            assert program.communicate("!", timeout=LONG) == ("None\n", "")
    assert used(server) == 1


def test_a_child_keeps_no_closed_connection_open(processes):
    server = processes.server()
    code = f"""
with Limiter("{server.url}", timeout={LONG}) as limiter:
    limiter.check("a", limit)
    fork()
pause("closed")
"""
    with under_gevent(code) as program:
        assert program.stdout.readline() == "closed\n"
        eventually(lambda: len(server.call("CLIENT", "LIST").splitlines()) == 1)


def test_time_in_which_the_process_was_frozen_counts_against_a_silent_connection(
    server, monkeypatch
):
    frozen, uptime = [0], _node.uptime
    monkeypatch.setattr(_node, "uptime", lambda: uptime() + frozen[0])
    monkeypatch.setattr(_node, "_DEAD_AFTER", 100 * LONG)
    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=0.1) as limiter:
        eventually(lambda: not limiter.check("b", BUDGET, cost=0).error)
        [node] = limiter._engine().store._nodes.values()
        proxy.open.clear()
        assert limiter.check("b", BUDGET, cost=0).error
        eventually(lambda: node._overdue)
        frozen[0] = 100 * LONG
        eventually(lambda: not node._connection)
        proxy.open.set()
        eventually(lambda: not limiter.check("b", BUDGET, cost=0).error)


class Sidecar(socketserver.ThreadingTCPServer):
    """A proxy that accepts each connection, and closes it later if its server is down."""

    daemon_threads = True

    def __init__(self, upstream):
        super().__init__(("127.0.0.1", 0), None)
        self.upstream, self.url = upstream, f"redis://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def finish_request(self, client, _):
        def copy(source, target):
            with suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
                target.shutdown(socket.SHUT_RDWR)

        with suppress(OSError):
            first = client.recv(65536)
            with socket.create_connection(("127.0.0.1", self.upstream)) as upstream:
                upstream.sendall(first)
                threading.Thread(target=copy, args=[client, upstream], daemon=True).start()
                copy(upstream, client)


def test_charges_are_kept_behind_a_proxy_whose_server_is_down(processes):
    server, dropped = processes.server(), []
    with (
        Sidecar(server.port) as sidecar,
        Limiter(
            sidecar.url, timeout=LONG, on_charge_dropped=lambda *c: dropped.append(c)
        ) as limiter,
    ):
        assert limiter.check("a", BUDGET, cost=0).error is None
        [node] = limiter._engine().store._nodes.values()
        server.kill()
        eventually(lambda: not node._connection)
        assert all(limiter.charge("a", BUDGET, 100).error for _ in range(10))
        assert dropped == []
        server = processes.server(port=server.port)
        eventually(lambda: used(server) == 1000)
    assert dropped == []


def submit(store, key):
    call = Call(("CL.THROTTLE", key, 999, 1, 86400, 1))
    call.keep = True
    store.submit(call)
    return call


@pytest.fixture
def stopped_clock(monkeypatch):
    """As under freezegun."""

    def stop():
        for name in "time", "monotonic", "perf_counter":
            monkeypatch.setattr(time, name, repeat(getattr(time, name)()).__next__)

    return stop


@pytest.mark.parametrize("connected", [True, False])
def test_closing_ends_each_call_whatever_the_timeout_and_the_clock(
    server, stopped_clock, connected
):
    with Proxy(server.port) as proxy:
        store = Store(parse_url(proxy.url, None), 3600)
        if connected:
            submit(store, b"first").wait()
        proxy.open.clear()
        call = submit(store, b"last")
        eventually(lambda: (b"last" if connected else b"HELLO") in proxy.received)
        [node] = store._nodes.values()
        stopped_clock()
        store.close(abort=True)
        node._thread.join(LONG)
        assert type(call.result) is (Unanswered if connected else NotRun)
        assert not node._thread.is_alive()
    assert (b"last" in proxy.received) == connected


def test_closing_waits_for_a_reply(server):
    with Proxy(server.port, 0.05) as proxy:
        store = Store(parse_url(proxy.url, None), LONG)
        submit(store, b"first").wait()
        call = submit(store, b"last")
        store.close()
        eventually(lambda: call.ended)
    assert call.result[:2] == [0, 1000]


def test_the_timeout_and_the_breaker_work_while_the_clock_is_stopped(
    server, stopped_clock, monkeypatch
):
    monkeypatch.setattr(_breaker, "_PROBE_INTERVAL", 0.01)

    def check_until(condition):
        for _ in range(100 * LONG):
            if condition(limiter.check("b", BUDGET, cost=0)):
                return
            time.sleep(0.01)
        pytest.fail("the condition never held")

    stopped_clock()
    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=0.1) as limiter:
        check_until(lambda decision: not decision.error)
        [node] = limiter._engine().store._nodes.values()
        proxy.open.clear()
        check_until(lambda _: node._breaker._cause)
        proxy.open.set()
        check_until(lambda decision: not decision.error)
