"""The garbage collector settles reservations in any thread, also in one that has yet to start."""

import gc
import subprocess
import sys
import threading
from contextlib import closing

import pytest
from network import Network
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy

BUDGET = Limit("budget", "1000/36500d window")


@pytest.fixture
def collect_at_starts(monkeypatch):
    """Return a function after which `Thread.start` waits for a collection in another thread.

    A real start does so if the new thread collects before it reports that it runs.
    """
    start, collectors, stuck = threading.Thread.start, [], []

    def collect_and_start(thread):
        if thread.name == "cellserver" and not collectors:
            collectors.append(threading.Thread(target=gc.collect, daemon=True))
            start(collectors[0])
            collectors[0].join(LONG)
            stuck.append(collectors[0].is_alive())
        start(thread)

    gc.collect()
    gc.freeze()  # a walk over the heap of all tests could use up the second that closing has
    gc.disable()
    yield lambda: monkeypatch.setattr(threading.Thread, "start", collect_and_start)
    gc.enable()
    gc.unfreeze()
    assert stuck == [False], "the collection waited for a lock of the thread that waited for it"


def leave_to_the_collector(value):
    cycle = [value]
    cycle.append(cycle)


def reserve(limiter, caller="a"):
    reservation = limiter.reserve(caller, Policy("tokens", cost=2000)).take()
    reservation.cost = 7
    return reservation


@pytest.fixture
def late_replies(monkeypatch):
    """Have closing leave its settlements to a thread, as it does unless their replies are there."""

    def leave(steps):
        with closing(steps):
            next(steps, None)

    monkeypatch.setattr("cellserver._reservation.run_without_waiting", leave)


def test_while_closing(limiter, server, collect_at_starts, late_replies):
    held = reserve(limiter)
    leave_to_the_collector(reserve(limiter))
    collect_at_starts()
    limiter.close()
    eventually(lambda: server.used("a", "tokens") == 2 * held.cost)


def test_while_closing_the_same_reservation(limiter, server, collect_at_starts, late_replies):
    def stream():
        with reserve(limiter):
            yield

    body = stream()
    next(body)
    leave_to_the_collector(body)
    del body
    collect_at_starts()
    limiter.close()
    eventually(lambda: server.used("a", "tokens") == 7)


def test_while_a_charge_is_kept(limiter, server, collect_at_starts):
    with Network(server.port) as network, Limiter(network.url, timeout=LONG) as far:
        leave_to_the_collector(reserve(far))
        network.set("down")
        assert far.check("a", BUDGET, cost=0).error
        collect_at_starts()
        far.charge("a", "tokens", 3)
        network.set("up")
        eventually(lambda: server.used("a", "tokens") == 10)


def test_while_another_master_is_connected(processes, collect_at_starts):
    first, _, _ = processes.cluster(2)
    with Limiter(first.url, timeout=LONG) as limiter:
        leave_to_the_collector(reserve(limiter, "b"))
        collect_at_starts()
        assert limiter.check("a", "api").error is None
        eventually(lambda: first.used("b", "tokens") == 7)


def test_a_call_that_gets_no_thread_fails_alone(limiter, monkeypatch):
    def refuse(_):
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        assert "can't start new thread" in str(limiter.check("a", BUDGET).error)
    assert limiter.check("a", BUDGET).error is None


def test_the_exit_waits_for_a_dropped_limiter(tmp_path):
    program = f"""if True:
        import gc, cellserver
        limiter = cellserver.Limiter("unix://{tmp_path}/none", on_charge_dropped=print)
        limiter.charge("a", "tokens", 7)
        del limiter
        gc.collect()
        cellserver._engine._EXIT_TIMEOUT = {LONG}
    """
    output = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert output == "tokens 7 the limiter was closed\n"
