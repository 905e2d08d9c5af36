"""Kept charges: their bound, and the end of a limiter or a process."""

import gc
import os
import subprocess
import sys
import threading
import time
from unittest import mock

import pytest
from servers import LONG, eventually, free_port

from cellserver import Limit, Limiter, Policy, _outbox
from cellserver._call import run
from cellserver._charge import Charge
from cellserver._local import Local
from cellserver._triples import make_triples

BUDGET = Limit("budget", "1000/36500d window")


def used(server, key="a"):
    with Limiter(server.url, timeout=LONG) as limiter:
        return 1000 - limiter.check(key, BUDGET, cost=0).decisive.remaining


@pytest.fixture
def port():
    """That of a server which has yet to start."""
    return free_port()


@pytest.fixture
def connect(port, dropped):
    def hook(name, tokens, cause):
        dropped.append((name, tokens, str(cause)))

    url = f"redis://127.0.0.1:{port}"
    return lambda **options: Limiter(url, timeout=LONG, on_charge_dropped=hook, **options)


@pytest.fixture
def no_thread(monkeypatch):
    monkeypatch.setattr(_outbox.Outbox, "_start_thread", lambda _: None)


def test_charges_are_sent_without_a_further_call(processes, port, connect, dropped):
    before = set(threading.enumerate())
    with connect(max_local_keys=600) as limiter:
        for key in [*range(601), 0]:
            assert limiter.charge(key, BUDGET, 7).error
        server = processes.server(port=port)
        eventually(lambda: server.call("DBSIZE") == 600)
    assert [used(server, key) for key in (0, 599, 600)] == [14, 7, 0]
    assert dropped == [("budget", 7, "too many keys have charges that wait for the store")]
    eventually(lambda: set(threading.enumerate()) <= before)


@pytest.mark.usefixtures("no_thread")
def test_refused_charges_have_their_own_bound_and_are_tried_a_few_at_a_time(
    processes, port, connect, dropped
):
    server = processes.server(port=port)
    server.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", 1)
    with connect(max_local_keys=600) as limiter:
        for key in range(601):
            assert "OOM" in str(limiter.charge(key, BUDGET, 7).error)
        outbox = limiter._engine().outbox
        with mock.patch.object(outbox, "_submit", wraps=outbox._submit) as submit:
            run(outbox.flush())
        assert submit.call_count == 16
        server.kill()
        eventually(lambda: "refused" in str(limiter.check("known", BUDGET, cost=0).error))
        assert limiter.charge("known", BUDGET, 5).error
        server = processes.server(port=port)
        eventually(lambda: run(outbox.flush()) or server.call("DBSIZE") == 601)
    assert [used(server, key) for key in (0, 599, 600, "known")] == [7, 7, 0, 5]
    assert dropped == [("budget", 7, "too many keys have charges that wait for the store")]


@pytest.mark.usefixtures("no_thread")
@pytest.mark.parametrize("end", ["close", "garbage"])
def test_the_end_of_a_limiter_sends_them(processes, port, connect, dropped, end):
    limiter = connect()
    limiter.charge("a", BUDGET, 7)
    server = processes.server(port=port)
    if end == "close":
        limiter.close()
        assert used(server) == 7
    del limiter
    gc.collect()
    assert eventually(lambda: used(server)) == 7
    assert dropped == []


def test_closing_drops_what_it_cannot_send(connect, dropped, caplog):
    with connect() as limiter:
        limiter.charge("a", BUDGET, 7)
        limiter.charge("a", "api:pro", -2)
    closed = "the limiter was closed"
    assert sorted(dropped) == [("api", -2, closed), ("budget", 7, closed)]
    assert "charges were dropped" in caplog.text


@pytest.mark.parametrize("rule", ["1000/1h log", "1000/1h sliding"])
def test_fresh_tokens_do_not_expire_with_old_ones(rule):
    [triple] = make_triples(b"rl:", "a", [Limit("a", rule)])
    parts, start = [], 1_800_000_000
    for second in range(0, 3 * 3600, 20):
        Charge.of(triple, 1, Local(1, 1).policies, start + second).add_to(parts, start + second)
        parts = [part for part in parts if part.due(start + second)]  # as each flush does
        assert len(parts) <= (16 if "log" in rule else 32)  # it has two windows
    now = start + 3 * 3600 + 1800
    assert 89 <= sum(part.tokens for part in parts if part.due(now)) <= 120  # 89 still count


@pytest.mark.usefixtures("no_thread")
def test_a_policy_that_is_not_known_keeps_a_charge_for_a_day(
    processes, port, connect, dropped, monkeypatch
):
    now = time.time() - 86400
    monkeypatch.setattr(time, "time", lambda: now)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    policies = processes.folder / "policies.conf"
    policies.write_text("tokens all 1M/36500d window\n")
    with connect() as limiter:
        limiter.charge("refunded", Policy("tokens"), -5, ago=25 * 3600)
        now += 86400
        limiter.charge("a", Policy("tokens"), 7, ago=25 * 3600)
        server = processes.server("--policy-file", policies, port=port)
    assert server.used("a", "tokens") == 7
    assert [(name, tokens) for name, tokens, _ in dropped] == [("tokens", -5)]


@pytest.mark.parametrize("back", [True, False])
def test_an_exit_sends_or_drops_them(processes, port, back):
    code = f"""
from cellserver import Limit, Limiter, _outbox
_outbox._FLUSH_INTERVAL = 9999
hook = lambda name, tokens, cause, print=print: print("dropped", tokens)
limiter = Limiter("redis://127.0.0.1:{port}", timeout={LONG}, on_charge_dropped=hook)
limiter.charge("a", {BUDGET!r}, 7)
unsettled = limiter.reserve("b", {BUDGET!r}, cost=5).take()
print("kept", flush=True)
input()
"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", code], **pipes) as program:
        try:
            assert program.stdout.readline() == "kept\n"
            server = processes.server(port=port) if back else None
            output = program.communicate("\n", timeout=LONG)[0]
        finally:
            program.kill()
    if server:
        assert (used(server), used(server, "b"), output) == (7, 5, "")
    else:
        assert output == "dropped 7\ndropped 5\n"


@pytest.mark.usefixtures("no_thread")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_does_not_send_them(processes, port, connect, dropped):
    with connect() as limiter:
        limiter.charge("a", BUDGET, 7)
        server = processes.server(port=port)
        if not (child := os.fork()):
            try:
                limiter.charge("a", BUDGET, 100)
                limiter.close()
            finally:
                os._exit(len(dropped))
        assert os.waitpid(child, 0)[1] == 0
        assert used(server) == 100
    assert used(server) == 107
