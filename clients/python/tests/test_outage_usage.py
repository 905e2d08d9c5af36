"""What failure modes allow under a long limit reaches the server, once. See also outages.json."""

import asyncio

import pytest
from network import CLOSES_AT_REPLY, CLOSES_WITH_NOTICE
from servers import LONG, eventually

from cellserver import Limit, Limiter, Policy, _node, _outbox
from cellserver._call import Call, run
from cellserver._errors import NotRun
from cellserver._rule import read_policy_rule
from cellserver._triples import make_triples

TOKENS = Policy("tokens", fallback="1M/month")
BUDGET = Limit("budget", "1000/36500d window")


@pytest.fixture
def far(network, dropped, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    monkeypatch.setattr(_node, "_DEAD_AFTER", 100 * LONG)
    with Limiter(
        network.url, timeout=LONG, on_charge_dropped=lambda *charge: dropped.append(charge[:2])
    ) as limiter:
        limiter.check("other", TOKENS)
        yield limiter
        network.set("up")


def go_down(network, far):
    network.set("down")
    eventually(lambda: not any(n._connection for n in far._engine().store._nodes.values()))


def time_out(far, network, *limits, cost):
    """Return the decision on a check that the network holds back."""
    network.set("stalled")
    steps = far._check("late", limits, cost)
    call = next(steps)
    call.flush()
    eventually(lambda: b"late" in network.received)
    call.deadline = 0
    call.wait()
    return run(steps)


@pytest.mark.parametrize(
    ("rule", "is_long"),
    [
        ("5/1h", False),
        ("5/3601s log", True),
        ("5/day", True),
        ("1/1m burst 60", False),
        ("1/1m burst 61", True),
        ("1000/1d burst 1", True),
        ("unlimited/month", True),
        ("unlimited/1d", False),
        ("5 concurrent lease 2h", False),
    ],
)
def test_which_rules_are_long(rule, is_long):
    assert read_policy_rule(rule).is_long == is_long


@pytest.mark.parametrize(
    "call",
    [
        Limiter.check,
        Limiter.wait,
        lambda *call, cost: asyncio.run(Limiter.acheck(*call, cost=cost)),
        lambda *call, cost: Limiter.reserve(*call, cost=cost).take().settle() or True,
    ],
)
def test_each_kind_of_call_is_charged_once(far, network, server, limiter, dropped, call):
    short, unlimited = Limit("short", "1000/1h log"), Limit("all", "unlimited/year")
    go_down(network, far)
    for _ in range(3):
        assert call(far, "a", TOKENS, BUDGET, unlimited, cost=100)
    assert far.check("a", short, BUDGET, cost=10).decisive.remaining == 690
    assert not far.check("a", TOKENS, BUDGET, cost=691)
    network.set("up")
    far.close()
    statuses = limiter.check("a", BUDGET, short, Limit("all", "1000/year"), cost=0).limits
    assert [1000 - status.remaining for status in statuses] == [310, 0, 300]
    assert (server.used("a", "tokens"), dropped) == (300, [])


def test_a_check_that_is_undone_is_not_charged(far, network, server, dropped):
    go_down(network, far)
    far._check_undoable("a", [TOKENS])
    _, undo = far._check_undoable("a", [Policy("tokens", cost=50)])
    undo()
    network.set("up")
    far.close()
    assert (server.used("a", "tokens"), dropped) == (1, [])


def test_only_the_steps_of_a_whole_call_that_passed_are_charged(processes, monkeypatch, dropped):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    server = processes.server("--cluster-enabled", "yes")
    server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    eventually(lambda: "cluster_state:ok" in server.call("CLUSTER", "INFO"))
    limits = TOKENS, Limit("few", "10/1h", key="b"), Policy("tokens", key="c")
    with Limiter(server.url, timeout=LONG, on_charge_dropped=lambda *r: dropped.append(r)) as far:
        far.check("other", TOKENS)
        server.call("CLUSTER", "DELSLOTSRANGE", 0, 16383)
        eventually(lambda: "cluster_state:fail" in server.call("CLUSTER", "INFO"))
        assert [far.check("a", *limits, cost=7).allowed for _ in range(2)] == [True, False]
        server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    assert ([server.used(caller, "tokens") for caller in "ac"], dropped) == ([7, 7], [])


@pytest.mark.parametrize("used_before", [0, 10**6])
def test_a_late_reply_tells_whether_to_charge(far, network, server, dropped, used_before):
    server.call("CL.CHARGE", "late", "tokens", used_before)
    assert time_out(far, network, TOKENS, cost=7).decisive.source == "local"
    network.set("up")
    far.close()
    assert (server.used("late", "tokens"), dropped) == (used_before + 7, [])


@pytest.mark.parametrize(
    ("end", "used", "lost"), [(CLOSES_WITH_NOTICE, 7, []), (CLOSES_AT_REPLY, 7, [("tokens", 7)])]
)
def test_a_connection_that_ends_after_a_timeout(far, network, server, dropped, end, used, lost):
    assert time_out(far, network, TOKENS, cost=7)
    network.set(end)
    far.close()
    assert (server.used("late", "tokens"), dropped) == (used, lost)


def test_a_former_master_is_heard_out(far, network, server, dropped):
    assert time_out(far, network, TOKENS, cost=7)
    store = far._engine().store
    [former] = store._nodes.values()
    store._route(("127.0.0.1", server.port), [])
    former.join(0.1)  # it would end now, if it did not wait for the late reply
    network.set(CLOSES_WITH_NOTICE)
    far.close()
    assert (server.used("late", "tokens"), dropped) == (7, [])


def test_a_reset_removes_a_cost_that_waits_for_a_late_reply(far, network, server):
    assert time_out(far, network, TOKENS, cost=7)
    reset = far._reset("late", [TOKENS])
    next(reset)
    network.set(CLOSES_WITH_NOTICE)
    far.close()
    assert server.used("late", "tokens") == 0


def test_closing_reports_a_check_without_a_reply(far, network, dropped, monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    assert time_out(far, network, TOKENS, cost=7)
    far.close()
    assert dropped == [("tokens", 7)]


@pytest.mark.parametrize(
    ("result", "lost"), [([0], []), ([1], [("tokens", 7)]), (NotRun(), [("tokens", 7)])]
)
def test_a_repeated_check_may_have_counted_at_its_first_attempt(far, server, dropped, result, lost):
    repeated = Call(())
    repeated.in_doubt = True
    repeated.finish(result)
    far._engine().owe(repeated, make_triples(b"", "a", [TOKENS], 7))
    far.close()
    assert (server.used("a", "tokens"), dropped) == (0, lost)


def test_usage_leaves_room_for_charges(network, dropped):
    with Limiter(
        network.url,
        timeout=LONG,
        max_local_keys=8,
        on_charge_dropped=lambda *charge: dropped.append(charge[:2]),
    ) as limiter:
        go_down(network, limiter)
        for caller in range(8):
            limiter.check(f"caller{caller}", BUDGET)
        limiter.charge("payer", BUDGET, 30)
        assert dropped == [("budget", 1)] * 2
        network.set("up")
