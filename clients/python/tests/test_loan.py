"""Callers that use an idle connection themselves, and event loops that stop while they do."""

import asyncio
import os
import select
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import uvloop
from interruptions import Ledger
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, _connect, _loan, _outbox
from cellserver._errors import NotRun

BUDGET = Limit("budget", "1000/36500d window")


@pytest.fixture
def proxy(server):
    with Proxy(server.port) as proxy:
        yield proxy


@pytest.fixture
def lent(proxy, monkeypatch):
    """A ledger whose node's thread takes the connection back only if it is asked to."""
    monkeypatch.setattr(_loan, "_TERM", 100 * LONG)
    with Ledger(proxy.url, 0) as ledger:
        ledger.audit("nothing")
        ledger.node._tick = LONG
        ledger.node._thread_watch._tick_ms = 1000 * LONG
        yield ledger
        proxy.open.set()


@pytest.fixture(params=[asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
def loop(request):
    loop = request.param()
    yield loop
    loop.close()


@pytest.fixture
def transfers(monkeypatch):
    """The names of the threads that use a connection, each with the data if it is a write."""
    seen = []
    for name in "send", "receive":

        def record(self, *data, method=getattr(_connect.Connection, name)):  # noqa: B008
            seen.append((threading.current_thread().name, *data))
            return method(self, *data)

        monkeypatch.setattr(_connect.Connection, name, record)
    return seen


def begin(ledger, loop, proxy):
    """Return a task whose call is written and held back, in a loop that has stopped since."""
    proxy.open.clear()
    task = loop.create_task(ledger.acall(True))
    loop.run_until_complete(asyncio.sleep(0))
    eventually(lambda: ledger.calls[-1].key in proxy.received)
    return task


def test_no_kind_of_call_is_handed_over(lent, loop, transfers):
    limiter = lent.limiter
    for _ in range(3):
        assert limiter.check("lent", BUDGET, cost=0).error is None
        assert limiter.charge("lent", BUDGET, 1).error is None
        limiter.reserve("lent", BUDGET).take().settle(0)
        assert loop.run_until_complete(limiter.acheck("lent", BUDGET, cost=0)).error is None
        assert loop.run_until_complete(limiter.acharge("lent", BUDGET, 1)).error is None
    assert {name for name, *_ in transfers} == {"MainThread"}


def test_the_tasks_of_one_turn_share_a_write(lent, loop, transfers):
    async def burst():
        return await asyncio.gather(*(lent.acall() for _ in range(64)))

    for call in loop.run_until_complete(burst()):
        lent.expect_reply(call)
    writes = [(name, data.count(b"ECHO")) for name, *written in transfers for data in written]
    assert writes == [("MainThread", 1), ("MainThread", 63)]


def test_a_blocking_caller_is_woken_if_another_thread_reads_its_reply(lent, proxy):
    with ThreadPoolExecutor(1) as pool:
        proxy.open.clear()
        lent.node._thread_watch._tick_ms *= 100
        lent.node._thread_watch.descriptor, unused = os.pipe()  # as if it saw the reply too late
        first = pool.submit(lent.call)
        eventually(lambda: lent.calls and lent.calls[0].key in proxy.received)
        proxy.open.set()
        lent.expect_reply(lent.call())
        try:
            lent.expect_reply(first.result(LONG))
        finally:
            os.close(unused)
    os.close(lent.node._thread_watch.descriptor)


def test_a_stopped_loop_holds_up_no_other_caller(lent, loop, proxy):
    task = begin(lent, loop, proxy)
    proxy.open.set()
    lent.expect_reply(asyncio.run(lent.acall()))
    lent.expect_reply(lent.call())
    lent.expect_reply(loop.run_until_complete(task))


@pytest.mark.parametrize("closed", [False, True])
def test_the_reply_for_a_stopped_loop_is_read_unasked(proxy, loop, closed):
    with Ledger(proxy.url, 0) as ledger:
        ledger.audit("nothing")
        task = begin(ledger, loop, proxy)
        if closed:
            loop.close()
        proxy.open.set()
        eventually(lambda: ledger.calls[0].ended)
        ledger.expect_reply(ledger.calls[0])
        if closed:
            task._log_destroy_pending = False
        else:
            loop.run_until_complete(task)
        ledger.audit("the loop stopped")


def test_closing_reads_the_charge_of_a_loop_that_it_blocks(lent, loop, monkeypatch):
    async def main():
        task = asyncio.create_task(lent.limiter.acharge("blocked", BUDGET, 7))
        await asyncio.sleep(0)
        lent.limiter.close()
        return await task

    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 100 * LONG)
    assert loop.run_until_complete(main()).error is None


def test_several_loops_and_threads_get_their_own_replies(server):
    async def tasks():
        for size in range(30):
            for call in await asyncio.gather(*(ledger.acall(True) for _ in range(size % 4))):
                ledger.expect_reply(call)
            ledger.expect_reply(ledger.call())

    with Ledger(server.url, 0) as ledger, ThreadPoolExecutor(3) as pool:
        ledger.audit("nothing")
        for each in [pool.submit(run, tasks()) for run in (asyncio.run, asyncio.run, uvloop.run)]:
            each.result()
        ledger.audit("several loops")


def test_loops_leave_no_descriptor(lent):
    async def count_new():
        at_start = len(os.listdir("/dev/fd"))
        for _ in range(20):
            task = asyncio.create_task(lent.acall())
            await asyncio.sleep(0)
            lent.call()
            await task
            lent.wait_for_loan()
        return len(os.listdir("/dev/fd")) - at_start

    before = len(os.listdir("/dev/fd"))
    assert max(asyncio.run(count_new()) for _ in range(5)) <= 1
    assert len(os.listdir("/dev/fd")) <= before


def test_a_loop_that_cannot_watch_sockets(lent):
    class Proactor(asyncio.SelectorEventLoop):
        def add_reader(self, *_):
            raise NotImplementedError

    for _ in range(3):
        lent.expect_reply(asyncio.run(lent.acall(), loop_factory=Proactor))
        lent.wait_for_loan()


def test_a_system_without_poll(server, monkeypatch):
    monkeypatch.delattr(select, "poll")
    with Ledger(server.url, 0) as ledger:
        for _ in range(3):
            ledger.expect_reply(ledger.call())
            ledger.expect_reply(asyncio.run(ledger.acall(True)))


def test_a_task_times_out_while_the_loops_clock_is_stopped(proxy, monkeypatch):
    with Limiter(proxy.url, timeout=0.1) as limiter:
        eventually(lambda: not limiter.check("stopped", BUDGET, cost=0).error)
        proxy.open.clear()
        with monkeypatch.context() as frozen:
            frozen.setattr(time, "monotonic", lambda: 0.0)
            decision = asyncio.run(limiter.acheck("stopped", BUDGET, cost=0))
        assert "no reply within the timeout" in str(decision.error)
        proxy.open.set()


@pytest.mark.parametrize("in_loop", [False, True])
def test_a_caller_hands_a_late_call_over_by_itself(proxy, loop, monkeypatch, in_loop):
    monkeypatch.setattr(_loan, "_TERM", 100 * LONG)
    with Limiter(proxy.url, timeout=0.1) as limiter:
        eventually(lambda: not limiter.check("late", BUDGET, cost=0).error)
        proxy.open.clear()
        check = limiter.acheck if in_loop else limiter.check
        decision = check("late", BUDGET, cost=0)
        if in_loop:
            decision = loop.run_until_complete(asyncio.wait_for(decision, LONG))
        assert "no reply within the timeout" in str(decision.error)
        proxy.open.set()


def test_a_check_is_not_in_doubt_after_a_crash_while_idle(processes, monkeypatch):
    monkeypatch.setattr(_loan, "_TERM", 100 * LONG)
    server = processes.server()
    with Ledger(server.url, 0) as ledger:
        ledger.audit("nothing")
        server.kill()
        select.select([ledger.node._connection.socket], [], [], LONG)
        assert isinstance(ledger.call().outcome, NotRun)


def test_a_signals_handler_calls_while_its_thread_waits(lent, proxy):
    def handle(*_):
        proxy.open.set()
        lent.expect_reply(lent.call(True))

    def send_signal():
        eventually(lambda: lent.calls and lent.calls[0].waiter)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    connection, former = lent.node._connection, signal.signal(signal.SIGUSR1, handle)
    proxy.open.clear()
    try:
        threading.Thread(target=send_signal).start()
        lent.expect_reply(lent.call(True))
    finally:
        signal.signal(signal.SIGUSR1, former)
    assert lent.node._connection is connection
