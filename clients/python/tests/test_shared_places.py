"""The scenarios of waiting for a place that the Go library and the Node package pass too."""

import asyncio
import json
import random

import pytest
from servers import ROOT
from simulation import Simulation, gather_in_order

from cellserver import Limit, Limiter, Policy, Refused

FILE = json.loads((ROOT / "clients/testdata/places.json").read_text())


@pytest.mark.parametrize("scenario", FILE["scenarios"], ids=lambda scenario: scenario["about"])
def test_scenario(scenario, monkeypatch):
    async def make(call):
        limits = [Limit(rule, rule, cost=call.get("cost", 1)) for rule in call.get("limits", ())]
        wait = 0 if call.get("plain") else call.get("timeout_ms", 3_600_000) / 1000
        try:
            async with limiter.reserve(call.get("key", "alice"), jobs, *limits, wait=wait):
                ended = simulation.now * 1000
                await asyncio.sleep(call.get("hold_ms", 0) / 1000)
        except Refused, asyncio.CancelledError:
            return simulation.now * 1000, True
        return ended, False

    simulation, calls, seen = Simulation(monkeypatch, FILE["now_ms"]), scenario["calls"], []
    monkeypatch.setattr(random, "random", lambda: 0)
    limiter = Limiter(on_decision=lambda decision: seen.append(decision.status_code))
    jobs = Policy("jobs", fallback=f"{scenario['places']} concurrent")
    wanted = [(pytest.approx(c["ends_ms"], abs=3), c.get("refused", False)) for c in calls]
    assert simulation.run(gather_in_order(calls, make)) == wanted
    decided = [call for call in calls if "cancel_ms" not in call]
    assert sorted(seen) == sorted(429 if call.get("refused") else 200 for call in decided)
    engine = limiter._engine()
    assert not any((engine.lines, engine.reservations, engine.local._holders))
    assert all(line.is_over(simulation.now + 10) for line in engine.place_lines._lines.values())


@pytest.mark.parametrize("load", FILE["workloads"], ids=lambda load: load["about"])
def test_workload(load, monkeypatch):
    async def work(w):
        process = w // load["workers"]
        await asyncio.sleep(process * load.get("apart_ms", 10) / 1000)
        timeout_ms = load.get("timeout_ms", 3_600_000)
        while True:
            start = simulation.now
            async with limiters[process].reserve("acme", "jobs", wait=timeout_ms / 1000):
                assert simulation.now - start <= load.get("max_wait_ms", timeout_ms) / 1000
                seconds = load["job_ms"][(len(jobs[w]) + w) % len(load["job_ms"])] / 1000
                jobs[w].append(min(seconds, end - simulation.now))
                await asyncio.sleep(seconds)

    async def play():
        workers = [asyncio.create_task(work(w)) for w in range(len(jobs))]
        await asyncio.sleep(end)
        assert all(worker.cancel() for worker in workers)
        await asyncio.wait(workers)

    simulation = Simulation(monkeypatch, FILE["now_ms"], places=load["places"])
    limiters = [simulation.limiter() for _ in range(load["processes"])]
    end, jobs = load["for_ms"] / 1000, [[] for _ in range(load["processes"] * load["workers"])]
    simulation.run(play())
    total = sum(map(len, jobs))
    assert load["min_busy"] <= sum(map(sum, jobs)) / end / load["places"] <= 1
    assert min(map(len, jobs)) >= total / len(jobs) / 2
    assert simulation.commands <= load["max_commands"] * total
    assert not simulation.tickets


@pytest.mark.parametrize("wait", [0, 60])
def test_a_place_that_is_freed_during_a_refusal_is_asked_for_at_once(monkeypatch, wait):
    async def play():
        async with limiter.reserve("a", "jobs", wait=60):
            async with limiter.reserve("a", "jobs", wait=wait):
                start = simulation.now
                task = asyncio.create_task(limiter.reserve("a", "jobs", wait=60).atake())
                await asyncio.sleep(0.001)
            async with await task:
                return simulation.now - start

    simulation = Simulation(monkeypatch, FILE["now_ms"], round_trip_ms=10, places=2)
    limiter = simulation.limiter()
    assert simulation.run(play()) == pytest.approx(2 * simulation.round_trip, abs=0.002)
