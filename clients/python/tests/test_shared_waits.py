"""The scenarios of waiting that the Go library and the Node package pass too."""

import asyncio
import collections
import itertools
import json
import random
import time

import pytest
from servers import ROOT
from simulation import Simulation, gather_in_order

from cellserver import Limit, Limiter, Policy, Refused, Rule

FILE = json.loads((ROOT / "clients/testdata/waits.json").read_text())


@pytest.mark.parametrize("scenario", FILE["scenarios"], ids=lambda scenario: scenario["about"])
def test_scenario(scenario, monkeypatch):
    async def wait(call):
        limits = [Limit(rule, rule, cost=call.get("cost", 1)) for rule in call["limits"]]
        try:
            await limiter.wait_async("a", *limits, timeout=call.get("timeout_ms", 10**6) / 1000)
        except Refused, asyncio.CancelledError:
            return now_ms, True
        return now_ms, False

    async def play():
        nonlocal now_ms
        tasks = {}
        while now_ms <= max(call["ends_ms"] for call in calls):
            for i, call in enumerate(calls):
                if call["at_ms"] == now_ms:
                    tasks[i] = asyncio.create_task(wait(call))
                if call.get("cancel_ms") == now_ms:
                    tasks[i].cancel()
            for _ in range(50):
                await asyncio.sleep(0)
            now_ms += FILE["tick_ms"]
        return [task.done() and task.result() for task in tasks.values()]

    now_ms, calls, limiter = 0, scenario["calls"], Limiter()
    monkeypatch.setattr(time, "time", lambda: (FILE["now_ms"] + now_ms) / 1000)
    monkeypatch.setattr(time, "monotonic", lambda: now_ms / 1000)
    monkeypatch.setattr(random, "random", lambda: 0)
    assert asyncio.run(play()) == [(c["ends_ms"], c.get("refused", False)) for c in calls]
    assert not limiter._engine().lines


@pytest.mark.parametrize("scenario", FILE["turns"], ids=lambda scenario: scenario["about"])
def test_turns(scenario, monkeypatch):
    async def make(call):
        limiter, cost = limiters[call.get("process", 0)], call.get("cost", 1)
        limits = [Limit(rule, rule, cost=cost) for rule in call["limits"]]
        try:
            if call.get("reset"):
                await limiter.areset("a", *limits)
            elif call.get("charge"):
                await limiter.acharge("a", *limits, cost)
            else:
                await limiter.wait_async("a", *limits, timeout=call.get("timeout_ms", 10**6) / 1000)
        except Refused, asyncio.CancelledError:
            return simulation.now * 1000, True
        return simulation.now * 1000, False

    simulation, calls = Simulation(monkeypatch, FILE["now_ms"]), scenario["calls"]
    limiters = simulation.limiter(), simulation.limiter()
    wanted = [(pytest.approx(c["ends_ms"], abs=2), c.get("refused", False)) for c in calls]
    assert simulation.run(gather_in_order(calls, make)) == wanted


# Go reads the reply for a cancelled call, and may allow it. Here the tokens go to another call.
CANCELLED_CHECKS = [
    {
        "about": f"checks of {limits} are cancelled in flight, with the costs {costs}",
        "limits": limits,
        "for_ms": 3900,
        "round_trip_ms": 10,
        "min_tokens": tokens,
        "loads": [{"processes": 1, "every_ms": 2, "cancel_after_ms": 200, "costs": costs}],
    }
    for limits, costs, tokens in [
        (["paced"], [1], 37),
        (["10/1s burst 1", "1000/day"], [1], 38),
        (["100/1s log"], [1, 7, 3], 380),
    ]
]
OVERLOADS = [*FILE["overloads"], *CANCELLED_CHECKS]


@pytest.mark.parametrize("overload", OVERLOADS, ids=lambda o: o["about"])
def test_overload(overload, monkeypatch, caplog):
    async def wait(limiter, cost, timeout):
        decision = await limiter.wait_async("a", *limits, cost=cost, timeout=timeout)
        assert {(status.source, status.cost) for status in decision.limits} == {("store", cost)}
        if simulation.now <= end:
            passed.append((simulation.now, cost))
            tokens[limiter] += cost

    async def process(load, i):
        limiter, costs, tasks = simulation.limiter(), itertools.cycle(load.get("costs", [1])), []
        every_ms, timeout = load["every_ms"], load.get("timeout_ms", 10**9) / 1000
        for at_ms in range(every_ms * i // load["processes"], overload["for_ms"], every_ms):
            await asyncio.sleep(at_ms / 1000 - simulation.now)
            for _ in range(load.get("burst", 1)):
                tasks.append(asyncio.create_task(wait(limiter, next(costs), timeout)))
                if "cancel_after_ms" in load:
                    simulation.loop.call_later(load["cancel_after_ms"] / 1000, tasks[-1].cancel)
        for result in await asyncio.gather(*tasks, return_exceptions=True):
            assert isinstance(result, Refused | asyncio.CancelledError | None)
        assert tokens[limiter] >= load.get("min_tokens", 0)
        assert not limiter._engine().lines
        assert not limiter._engine().successors._waiting

    async def play():
        loads = overload["loads"]
        await asyncio.gather(*(process(n, i) for n in loads for i in range(n["processes"])))

    simulation = Simulation(monkeypatch, FILE["now_ms"], overload["round_trip_ms"])
    limits = [Limit(text, text) if "/" in text else Policy(text) for text in overload["limits"]]
    end, passed, tokens = overload["for_ms"] / 1000, [], collections.Counter()
    simulation.run(play())
    assert tokens.total() >= overload["min_tokens"]
    rule, full_at = Rule.parse(getattr(limits[0], "rule", Simulation.PACED)), 0
    for at, cost in passed:
        full_at = max(full_at, at) + cost / rule.rate
        assert full_at - at - rule.burst / rule.rate <= 2 * simulation.round_trip + 0.002
    assert not caplog.text
