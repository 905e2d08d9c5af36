"""The scenarios of waiting that the Go library and the Node package pass too."""

import asyncio
import json
import random
import time

import pytest
from servers import ROOT

from cellserver import Limit, Limiter, Refused

FILE = json.loads((ROOT / "clients/testdata/waits.json").read_text())


@pytest.mark.parametrize("scenario", FILE["scenarios"], ids=lambda scenario: scenario["about"])
def test_scenario(scenario, monkeypatch):
    async def wait(call):
        limits = [Limit(rule, rule, cost=call.get("cost", 1)) for rule in call["limits"]]
        try:
            await limiter.wait_async("a", *limits, timeout=call.get("timeout_ms", 10**6) / 1000)
        except (Refused, asyncio.CancelledError):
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
