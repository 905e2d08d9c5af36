"""Reservations. test_outages.py has those that meet a failing store."""

import asyncio
import gc
import os
import pickle
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
from proxy import Proxy
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, Refused, Rule, _node, _outbox
from cellserver._call import run
from cellserver._charge import Charge

BUDGET = Limit("budget", "1000/36500d window")
RULES = ["1000/36500d", "1000/36500d window", "1000/18250d sliding", "1000/1d log", "1000/year"]


@pytest.fixture(params=["store", "no URL"])
def either(request, limiter):
    return limiter if request.param == "store" else Limiter()


def used(limiter, limit=BUDGET):
    decision = limiter.check("a", limit, cost=0)
    assert decision.error is None
    return decision.decisive.rule.burst - decision.decisive.remaining


@pytest.mark.parametrize(
    "limit", [*(Limit("a", rule) for rule in RULES), Policy("tokens", fallback="1M/month")], ids=str
)
def test_the_difference_is_charged_or_refunded(either, limit):
    with either.reserve("a", limit, cost=200) as reservation:
        assert reservation.decision.allowed
        assert used(either, limit) == 200
        reservation.add(30)
        reservation.add(40)
    assert used(either, limit) == 70
    with either.reserve("a", limit, cost=200) as reservation:
        reservation.cost = 300
    assert used(either, limit) == 370
    with either.reserve("a", limit, cost=5):
        pass
    assert used(either, limit) == 375


def test_each_limit_is_settled(either):
    others = Limit("other", "1000/year", cost=50), Limit("all", "unlimited/year", cost=70)
    with either.reserve("a", BUDGET, *others) as reservation:
        with pytest.raises(ValueError, match=r"name the cost, as in \{'all': 20\}"):
            reservation.add(20)
        reservation.add({"other": 20, "all": 5})
        reservation.add({"all": 25})
    limits = BUDGET, others[0], Limit("all", "1000/year")
    assert [used(either, limit) for limit in limits] == [1, 20, 30]


def test_a_bare_cost_leaves_the_count_of_calls_alone(either):
    tokens = Policy("tokens", fallback="1M/month")
    with either.reserve("a", BUDGET, tokens, cost={"Tokens": 2000}) as reservation:
        reservation.cost = 700
        reservation.cost += 50
        assert reservation.cost == 750
    assert (used(either), used(either, tokens)) == (1, 750)


@pytest.mark.parametrize("estimate", [None, 1, 200])
def test_a_bare_cost_that_two_names_could_take_is_an_error(either, estimate):
    other = Limit("other", "1000/year")
    with either.reserve("a", BUDGET, other, cost=estimate) as reservation:
        for report in reservation.add, reservation.settle:
            with pytest.raises(ValueError, match="name the cost"):
                report(750)
    assert used(either) == used(either, other) == (estimate or 1)


@pytest.mark.parametrize("estimate", [None, 200])
def test_only_its_fallback_shows_that_a_policy_takes_no_cost(limiter, server, estimate):
    streams = Policy("streams", fallback="5 concurrent")
    with limiter.reserve("a", streams, "tokens", cost=estimate) as reservation:
        reservation.add(750)
        assert reservation.cost == 750
    assert server.used("a", "tokens") == 750
    with (
        limiter.reserve("a", "streams", "tokens", cost=estimate) as reservation,
        pytest.raises(ValueError, match="name the cost"),
    ):
        reservation.add(750)


def test_a_refusal_raises_and_settles_nothing(either):
    reservation = either.reserve("a", BUDGET, cost=1001)
    with pytest.raises(Refused, match=r"^refused by 'budget'$") as caught, reservation:
        pytest.fail("the block has run")
    assert caught.value.decision is reservation.decision
    assert pickle.loads(pickle.dumps(caught.value)).decision.status_code == 429
    reservation.settle(5)
    assert used(either) == 0


def test_it_is_settled_once(limiter):
    reservation = limiter.reserve("a", BUDGET, cost=200).take()
    with reservation, ThreadPoolExecutor(4) as pool:
        list(pool.map(reservation.settle, [150] * 4))
    asyncio.run(reservation.asettle(10))
    assert used(limiter) == 150
    for mistake in reservation.take, lambda: reservation.add(1):
        with pytest.raises(RuntimeError, match=r"used once|has ended"):
            mistake()


def test_mistakes(limiter):
    reservation = limiter.reserve("a", BUDGET, cost=200)
    with pytest.raises(RuntimeError, match="has not been taken"):
        reservation.settle(1)
    with reservation:
        reservation.add(7)
        for cost in -1, 1.5, "3", 10**15 + 1:
            for report in reservation.add, reservation.settle:
                with pytest.raises((TypeError, ValueError), match="a cost must be"):
                    report(cost)
    assert used(limiter) == 7


def test_an_exception_settles(limiter):
    def work():
        with limiter.reserve("a", BUDGET, cost=200) as reservation:
            reservation.add(7)
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        work()
    assert used(limiter) == 7


def test_cancellation_at_every_await_settles(limiter):
    async def work(started):
        async with limiter.reserve("a", BUDGET, cost=200) as reservation:
            reservation.add(7)
            started.set()
            await asyncio.Event().wait()

    async def cancel():
        task = asyncio.create_task(work(started := asyncio.Event()))
        await started.wait()
        for _ in range(5):  # as anyio does
            task.cancel()
            await asyncio.sleep(0)

    asyncio.run(cancel())
    assert used(limiter) == 7


def test_an_estimate_whose_caller_was_cancelled_is_refunded(limiter, server):
    async def cancel():
        task = asyncio.create_task(far.reserve("a", BUDGET, cost=200).atake())
        await asyncio.to_thread(eventually, lambda: used(limiter) == 200)
        task.cancel()

    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=LONG) as far:
        used(far)
        proxy.open.clear()
        asyncio.run(cancel())
        proxy.open.set()
        eventually(lambda: used(limiter) == 0)


def test_an_estimate_that_is_taken_after_a_refusal_is_refunded(limiter, server, monkeypatch):
    monkeypatch.setattr(_node, "_DEAD_AFTER", 9999)
    closed = Limit(BUDGET.name, BUDGET.rule, fail="closed")
    with Proxy(server.port) as proxy, Limiter(proxy.url, timeout=0.05) as far:
        eventually(lambda: not far.check("b", closed, cost=0).error)
        proxy.open.clear()
        with pytest.raises(Refused, match="no reply"):
            far.reserve("a", closed, cost=200).take()
        eventually(lambda: used(limiter) == 200)
        proxy.open.set()
        eventually(lambda: used(limiter) == 0)


def test_streams_that_are_dropped_settle(limiter):
    def stream(reservation):
        with reservation:
            reservation.add(7)
            yield

    async def coroutine(reservation):
        async with reservation:
            reservation.add(7)
            await asyncio.sleep(0)

    def taken():
        reservation = limiter.reserve("a", BUDGET, cost=200).take()
        reservation.cost = 0
        return reservation

    stream(taken())  # it never starts
    next(stream(taken()))
    suspended = coroutine(taken())
    suspended.send(None)
    suspended.close()
    gc.collect()
    assert used(limiter) == 14


def test_a_refund_goes_by_the_stores_window(limiter, monkeypatch):
    """The window ends by this process's clock, as when the store was stalled across its end."""
    end = Rule.parse("1000/year").window(time.time())[0]
    now, yearly = end - 1, Limit("yearly", "1000/year")
    monkeypatch.setattr(time, "time", lambda: now)
    with limiter.reserve("a", yearly, cost=900) as reservation:
        reservation.cost = 10
        now += 2
    assert used(limiter, yearly) == 10


@pytest.fixture
def far(network, dropped, monkeypatch):
    """A limiter behind that network."""

    def hook(name, tokens, _):
        dropped.append((name, tokens))

    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    with Limiter(network.url, timeout=LONG, max_local_keys=3, on_charge_dropped=hook) as far:
        yield far
        network.set("up")


def go_down(network, limiter):
    """Return once the limiter knows, so that it writes nothing more."""
    network.set("down")
    assert limiter.check("other", BUDGET, cost=0).error


@pytest.mark.parametrize(("reset", "left"), [("a", (0, 750)), ("acme", (750, 0))])
def test_a_reset_forgets_only_its_callers_part_of_a_settlement(server, network, far, reset, left):
    both = far.reserve("a", "tokens", Policy("tokens", key="acme"), cost=100).take()
    single = far.reserve(reset, "tokens", cost=100).take()
    go_down(network, far)
    both.settle(750)
    single.settle(750)
    assert not far.reset(reset, "tokens:pro")
    server.call("CL.RESET", reset)
    network.set("up")
    far.close()
    assert (server.used("a", "tokens"), server.used("acme", "tokens")) == left


def test_kept_settlements_are_bounded(server, network, far, dropped):
    streams = Policy("streams", fallback="5 concurrent")
    reservations = [far.reserve("a", "tokens", streams, cost=100).take() for _ in range(4)]
    go_down(network, far)
    for reservation in reservations:
        reservation.settle(30)
    assert dropped == [("tokens", -70)]
    network.set("up")
    far.close()
    assert server.used("a", "tokens") == 190


def test_a_settlement_that_outwaits_its_ticket_is_a_plain_charge(server, network, far, monkeypatch):
    reservation = far.reserve("a", Limit("budget", BUDGET.rule), cost=100).take()
    go_down(network, far)
    reservation.settle(350)
    server.call("DEL", *server.call("KEYS", "cl:*"))
    later = time.time() + 86400
    monkeypatch.setattr(time, "time", lambda: later)
    network.set("up")
    far.close()
    assert used(far) == 350


def test_an_outage_keeps_a_repeated_id_once(server, network, far, dropped):
    tokens = Policy("tokens", fallback="1000/year")
    go_down(network, far)
    assert [far.charge("a", tokens, 70, id=81).decisive.remaining for _ in range(9)] == [930] * 9
    network.set("up")
    far.close()
    assert (server.used("a", "tokens"), dropped) == (70, [])


def test_an_unknown_policy_that_refuses_drops_nothing(far, dropped):
    with pytest.raises(Refused, match="unknown policy"):
        far.reserve("a", "nope", cost=100).take()
    far.reserve("a", Policy("nope", fallback="open"), cost=100).take().settle(7)
    far.close()
    assert dropped == [("nope", 7)]


def test_a_user_without_the_commands_is_told_once(server, limiter, caplog):
    rules = "~* +cl.pthrottle +cl.mthrottle +cl.pdebit +cl.check +cl.charge".split()
    server.call("ACL", "SETUSER", "old", "on", ">pw", *rules)
    counted = Limit("budget", "unlimited/36500d window")
    with Limiter(server.url.replace("//", "//old:pw@"), timeout=LONG) as old:
        for _ in range(2):
            with old.reserve("a", counted, Policy("tokens", key="acme"), cost=200) as reservation:
                assert reservation.decision.error is None
                reservation.add({"budget": 70, "tokens": 70})
            assert old.check("a", "api", Policy("tokens", key="acme")).error is None
    assert (used(limiter), server.used("acme", "tokens")) == (140, 142)
    assert ["the store lacks" in line for line in caplog.messages] == [True]


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_does_not_settle(limiter):
    with limiter.reserve("a", BUDGET, cost=200) as reservation:
        reservation.add(300)
        if not (child := os.fork()):
            try:
                reservation.__del__()
                reservation.settle()
            except RuntimeError:
                limiter.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
    assert used(limiter) == 300


@pytest.mark.parametrize("plan", ["a/b", "pro/", "1/1s", "x" * 100_000], ids=lambda plan: plan[:4])
def test_a_plan_from_a_request_is_no_error(server, network, far, dropped, plan):
    tokens = Policy(f"tokens:{plan}", fallback="open")
    with far.reserve("a", tokens, f"streams:{plan}", cost=2000) as reservation:
        assert reservation.decision.decisive.source == "store"
        reservation.add({"tokens": 750})
    assert far.charge("a", tokens, 5, id="e1").decisive.rule.count == 10**6
    assert len(network.received) < 10_000
    go_down(network, far)
    far.charge("a", tokens, 20, id="e2")
    network.set("up")
    far.close()
    assert (server.used("a", "tokens"), dropped) == (775, [])


def test_a_policy_that_the_store_lacks_takes_no_other_cost_with_it(server, far, dropped):
    limits = Policy("nope", fallback="open"), Policy("tokens", fallback="open", key="acme")
    far.reserve("a", *limits, cost=100).take().settle(dict.fromkeys(["nope", "tokens"], 750))
    far.close()
    assert (server.used("acme", "tokens"), dropped) == (750, [("nope", 750)])


@pytest.mark.parametrize(("fail", "cost"), [("local", 70), ("closed", 0)])
def test_a_store_without_tickets_gets_the_whole_cost_after_a_lost_reply(
    server, limiter, network, dropped, monkeypatch, fail, cost
):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    server.call("ACL", "SETUSER", "old", "on", ">pw", "~*", "+cl.pthrottle", "+cl.pdebit")
    url = network.url.replace("//", "//old:pw@")
    with Limiter(url, timeout=LONG, on_charge_dropped=lambda *r: dropped.append(r)) as old:
        used(old)
        network.set("replies lost")
        reservation = old.reserve("a", replace(BUDGET, fail=fail), cost=200)
        with ThreadPoolExecutor() as pool:
            pool.submit(reservation.take)
            eventually(lambda: b"CL.RESERVE" in network.received)
            network.set("down")  # so that the repetition fails too
        network.set("up")
        reservation.settle(70)
    assert (used(limiter), dropped) == (cost, [])


def test_a_reservation_that_is_collected_with_its_limiter_is_settled(limiter, server, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    before = set(threading.enumerate())
    cycle = [Limiter(server.url, timeout=LONG).reserve("a", "tokens", cost=2000).take()]
    cycle[0].add(7)
    cycle.append(cycle)
    del cycle
    gc.collect()
    eventually(lambda: server.used("a", "tokens") == 7)
    eventually(lambda: set(threading.enumerate()) <= before)


@pytest.mark.parametrize("method", ["_plus", "due"])
def test_a_collection_amid_the_outboxs_work_loses_nothing(
    limiter, network, far, monkeypatch, method
):
    """The garbage collector may settle a reservation while its thread changes the same key."""

    def interrupted(*arguments):
        forgotten.clear()
        return original(*arguments)

    monkeypatch.setattr(_outbox.Outbox, "_start_thread", lambda _: None)
    go_down(network, far)
    forgotten = [far.reserve("a", BUDGET, cost=100).take()]
    far.charge("a", BUDGET, 1)
    original = getattr(Charge, method)
    monkeypatch.setattr(Charge, method, interrupted)
    far.charge("a", BUDGET, 20)
    run(far._engine().outbox.flush())
    network.set("up")
    far.close()
    assert used(limiter) == 121
