"""Callers that are interrupted, cancelled or timed out at every point of a call.

CELLSERVER_SEED varies the errors, the victims and the points. Without CELLSERVER_HEAVY, the slower
sweeps skip some points.
"""

import asyncio
import os
import ssl
import subprocess
import sys

import interruptions
import pytest
import uvloop
from interruptions import SCENARIOS, Ledger, disturbed, in_loop, interrupt, throw
from network import CLOSES_WITH_NOTICE
from servers import LONG, certificate, free_port

from cellserver import _loan

SEED = int(os.environ.get("CELLSERVER_SEED", "1"))
STRIDE = 1 if os.environ.get("CELLSERVER_HEAVY") else 8


@pytest.fixture
def ledger(server):
    with Ledger(server.url, SEED) as ledger:
        yield ledger


@pytest.fixture(params=[asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
def loop(request):
    loop = request.param()
    loop.set_exception_handler(lambda *_: None)  # a callback that a handler has ended
    yield loop
    loop.close()


@pytest.mark.parametrize("is_charge", [False, True])
def test_a_handler_raises(ledger, is_charge):
    ledger.sweep(lambda point: interrupt(ledger, point, is_charge))
    assert {"Connection.send", "ThreadWatch.wait", "Connection._read"} <= ledger.places


def test_a_handler_raises_under_tls(processes, tmp_path):
    (cert, key), port = certificate(tmp_path), free_port()
    flags = "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key
    processes.server(*flags, "--tls-auth-clients", "no")
    tls = ssl.create_default_context(cafile=cert)
    with Ledger(f"rediss://localhost:{port}", SEED, tls=tls) as ledger:
        ledger.sweep(lambda point: interrupt(ledger, point, True), STRIDE)
        ledger.sweep(lambda point: SCENARIOS["overlap"](ledger, point, True), STRIDE)


@pytest.mark.parametrize("scenario", ["interrupt", "nest"])
def test_a_call_that_is_handed_over(ledger, monkeypatch, scenario):
    def attempt(point):
        next(ledger.steps(True))  # it is queued, so the next call is left to the node's thread
        return SCENARIOS[scenario](ledger, point, True)

    monkeypatch.setattr(_loan, "_TERM", 0.02)
    ledger.sweep(attempt)
    assert "Bell.release" in ledger.places


@pytest.mark.filterwarnings("ignore::ResourceWarning")  # a node that was half made
def test_a_handler_raises_in_the_first_call(server):
    point, reached = SEED % STRIDE, True
    while reached:
        with Ledger(server.url, SEED + point) as ledger:
            with disturbed(point, lambda: throw(KeyboardInterrupt)) as reached:
                try:
                    ledger.call(True)
                except KeyboardInterrupt:
                    pass
            ledger.audit(reached)
        point += STRIDE


@pytest.mark.parametrize("scenario", ["nest", "overlap", "time_out"])
def test_a_blocking_call(ledger, scenario):
    attempt = SCENARIOS[scenario]
    ledger.sweep(
        lambda point: attempt(ledger, point, ledger.random.random() < 0.5), STRIDE // 2 or 1
    )


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_under_gevent(server, scenario):
    command = [sys.executable, interruptions.__file__, server.url, scenario, SEED, STRIDE]
    done = subprocess.run(map(str, command), capture_output=True, text=True, timeout=4 * LONG)
    assert (done.stdout, done.stderr) == ("True\n", "")


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_a_handler_raises_in_an_event_loop(ledger, loop, monkeypatch):
    def attempt(point):
        error = ledger.new_error()
        tasks, reached = in_loop(ledger, loop, point, lambda _: throw(error))
        assert {task.exception() for task in tasks} <= {None, error}, reached
        return reached

    monkeypatch.setattr(_loan, "_TERM", 0.02)
    ledger.sweep(attempt, STRIDE)
    assert {"Connection.send", "Connection._read", "wake_in_loop"} <= ledger.places


@pytest.mark.parametrize("event", ["cancel", "time out", "nest"])
def test_a_task(ledger, loop, event):
    def disturb(task):
        if event == "cancel":
            loop.call_soon(task.cancel)
        elif event == "nest":
            ledger.expect_reply(ledger.call(True))
        else:
            for call in ledger.calls:
                call.deadline = -1
                call.flush()

    def attempt(point):
        connection = ledger.node._connection
        tasks, reached = in_loop(ledger, loop, point, disturb)
        for call in [task.result() for task in tasks if not task.cancelled()]:
            interruptions.until(lambda call=call: call.ended)
            assert call.result == call.own_reply, reached
        assert event == "nest" or ledger.node._connection is connection
        return reached

    ledger.sweep(attempt, STRIDE)


def test_the_closing_notice_does_not_count_behind_a_lost_reply(network):
    """The reply and the notice come in one read, and a handler raises before the reply is used."""

    def receive():
        connection.receive = real_receive
        while not connection.closing:
            if real_receive():
                network.set(CLOSES_WITH_NOTICE)
                connection.socket.send(b"*1\r\n$7\r\nCL.NONE\r\n")
        raise KeyboardInterrupt

    with Ledger(network.url, SEED) as ledger:
        ledger.audit("nothing")
        ledger.node._thread_watch._tick_ms = 1000 * LONG
        connection = ledger.node._connection
        real_receive, connection.receive = connection.receive, receive
        with pytest.raises(KeyboardInterrupt):
            ledger.call(True)
        ledger.audit("the notice")
