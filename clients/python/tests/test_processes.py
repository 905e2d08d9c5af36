"""Closing a limiter, and the processes that it is forked into, sent to, or ends with."""

import asyncio
import copy
import multiprocessing
import os
import pickle
import subprocess
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import pytest
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, _outbox

BUDGET = Limit("budget", "1000/36500d window")

pytestmark = pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")


@pytest.fixture
def far(network, dropped):
    """A limiter behind that network, with a timeout that no test could wait for."""
    return Limiter(network.url, timeout=3600, on_charge_dropped=lambda *r: dropped.append(r[:2]))


@pytest.fixture(params=["close", "aclose"])
def close(request):
    return Limiter.close if request.param == "close" else lambda each: asyncio.run(each.aclose())


def test_closing_settles_and_later_tokens_are_dropped(server, far, dropped, close, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    limits = "api", "streams", Policy("tokens", cost=2000)
    with far.reserve("a", *limits) as reported, far.reserve("b", *limits) as silent:
        reported.add(9000)
        close(far)
        assert [server.used(key, "tokens") for key in "ab"] == [9000, 2000]
        assert [server.used(key, "streams") for key in "ab"] == [0, 0]
        reported.add(5)
        reported.settle(9010)
        silent.settle(750)
    assert dropped == [("tokens", 5), ("tokens", 5), ("tokens", -1250)]


def test_closing_waits_for_neither_the_timeout_nor_a_stopped_clock(
    network, far, dropped, close, monkeypatch
):
    reservation = far.reserve("a", "tokens", cost=2000).take()
    reservation.add(9000)
    network.set("stalled")
    charging = threading.Thread(target=far.charge, args=["a", BUDGET, 7])
    charging.start()
    eventually(lambda: b"CL.PDEBIT" in network.received)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0.05)
    with monkeypatch.context() as frozen:
        if close is Limiter.close:  # as freezegun does, which spares asyncio's clock
            frozen.setattr(time, "monotonic", lambda: 0.0)
        frozen.setattr(time, "time", lambda now=time.time(): now)  # noqa: B008
        close(far)
    charging.join()
    assert sorted(dropped) == [("budget", 7), ("tokens", 7000)]


def test_closing_waits_for_a_reservation_that_is_being_taken(
    server, network, far, dropped, monkeypatch
):
    async def main():
        await far.acheck("b", "api")
        network.set("stalled")
        taking = asyncio.create_task(far.reserve("a", "streams", "tokens", cost=2000).atake())
        closing = asyncio.create_task(far.aclose())
        await asyncio.sleep(0)
        network.set("up")
        await closing
        assert (await taking).decision.error is None

    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    asyncio.run(main())
    assert (server.used("a", "tokens"), server.used("a", "streams"), dropped) == (2000, 0, [])


def test_closing_in_an_event_loop_finishes_the_charges_of_its_tasks(
    limiter, far, dropped, monkeypatch
):
    async def main():
        async with far:
            task = asyncio.create_task(far.acharge("a", BUDGET, 7))
            await asyncio.sleep(0)
            far.close()
            assert (await task).error is None

    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    asyncio.run(main())
    assert (limiter.check("a", BUDGET, cost=0).decisive.remaining, dropped) == (993, [])


# Releases differ in what still works at their end, so those installed beside this one run too.
PYTHONS = [sys.executable, *Path(sys.base_prefix).parent.glob("3.1[5-9].*/bin/python")]


@pytest.mark.parametrize("python", PYTHONS, ids=str)
@pytest.mark.parametrize("limit", [Limit("a b", "10/month@Europe/Berlin"), Policy("tokens")])
def test_a_charge_at_the_interpreters_end_is_reported(server, python, limit):
    code = f"""
import os
from cellserver import Limit, Limiter, Policy
class Meter:
    def __del__(self):
        self.limiter.charge("a b", self.limit, 7)
meter = Meter()
hook = lambda name, tokens, cause, write=os.write: write(1, b"dropped %d" % tokens)
meter.limiter = Limiter("{server.url}", timeout={LONG}, on_charge_dropped=hook)
meter.limit = {limit!r}
meter.limiter.check("other", "api")
"""
    source = {"PYTHONPATH": str(Path(_outbox.__file__).parents[1]), "PYTHONDONTWRITEBYTECODE": "1"}
    done = subprocess.run([python, "-c", code], text=True, capture_output=True, env=source)
    assert (done.stdout, "Exception ignored" in done.stderr) == ("dropped 7", False), done.stderr


HELD = []


def hold(limiter):
    _outbox._CLOSE_TIMEOUT = LONG
    HELD.append(limiter.reserve("a", "streams", Policy("tokens", cost=2000)).take())
    HELD[-1].add(300)


@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_a_child_of_multiprocessing_closes_at_its_end(limiter, server, method):
    limiter.check("b", "api")
    child = multiprocessing.get_context(method).Process(target=hold, args=[limiter])
    child.start()
    child.join()
    assert (child.exitcode, server.used("a", "tokens"), server.used("a", "streams")) == (0, 300, 0)


def work(limiter):
    assert limiter.check("a", BUDGET).error is None
    return id(limiter), threading.active_count(), len(os.listdir("/dev/fd"))


@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_the_tasks_of_a_pools_worker_share_one_limiter(limiter, method):
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        pool.submit(int).result()
        limiter.check("a", BUDGET)
        assert len(set(pool.map(work, [limiter] * 100))) == 1
    assert limiter.check("a", BUDGET, cost=0).decisive.remaining == 899


def test_a_copy_is_the_same_limiter(limiter):
    assert pickle.loads(pickle.dumps(limiter)) is copy.deepcopy(limiter) is limiter


def test_children_under_gevent_neither_charge_nor_renew_nor_report(server, network):
    code = f"""
from gevent import monkey; monkey.patch_all()
import os, gevent
from cellserver import Limiter, _outbox, _renewals
_outbox._CLOSE_TIMEOUT = {LONG}
limiter = Limiter("{network.url}", timeout={LONG}, on_charge_dropped=print)
held = limiter.reserve("a", "streams").take()
print("reserved", flush=True)
os.read(0, 1)
limiter.check("b", "api")
assert limiter.charge("a", "tokens", 100).error
children = []
for _ in range(3):
    if not (child := os.fork()):
        engine = held._request.engine
        engine.store.submit = lambda call: print("the child sends", call.words, flush=True)
        _renewals.uptime = lambda: 1e18
        gevent.sleep(0.6)
        os._exit(0)
    children.append(child)
for child in children:
    os.waitpid(child, 0)
print("forked", flush=True)
os.read(0, 1)
"""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", code], **pipes) as program:
        try:
            assert program.stdout.readline() == "reserved\n"
            network.set("down")
            print(end="!", file=program.stdin, flush=True)
            assert program.stdout.readline() == "forked\n"
            network.set("up")
            assert program.communicate("!", timeout=LONG)[0] == ""
        finally:
            program.kill()
    assert (server.used("a", "tokens"), server.used("a", "streams")) == (100, 0)


def test_a_reservation_that_closing_has_cut_short_is_reported(network, far, dropped, monkeypatch):
    async def main():
        await far.acheck("b", BUDGET)
        network.set("stalled")
        taking = asyncio.create_task(far.reserve("a", BUDGET, cost=200).atake())
        await asyncio.to_thread(eventually, lambda: b"CL.RESERVE" in network.received)
        far.close()
        assert (await taking).decision.error

    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    asyncio.run(main())
    assert dropped == [("budget", 200)]


def test_a_dropped_settlement_says_if_the_store_may_have_it(network, monkeypatch):
    causes = []
    far = Limiter(network.url, timeout=3600, on_charge_dropped=lambda *r: causes.append(str(r[2])))
    reservation = far.reserve("a", "tokens", cost=2000).take()
    network.set("replies lost")
    settling = threading.Thread(target=reservation.settle, args=[750])
    settling.start()
    eventually(lambda: b"CL.SETTLE" in network.received)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    far.close()
    settling.join()
    assert causes == ["the limiter was closed; it was sent, so the store may have booked it"]
