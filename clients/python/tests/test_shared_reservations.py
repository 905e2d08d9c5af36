"""The scenarios of reservations that the Go library and the Node package pass too."""

import collections
import json
import re
from contextlib import ExitStack, nullcontext, suppress

import pytest
from network import Network
from servers import LONG, ROOT, eventually

from cellserver import Limit, Limiter, Policy, Refused, _outbox

FILE = json.loads((ROOT / "clients/testdata/reservations.json").read_text())
FAULTS = {"network", "restart"}
VERBS = {
    "check",
    "reserve",
    "add",
    "settle",
    "charge",
    "close",
    "redis",
    "wait",
    "remove",
    "lost",
    "logged",
    "used",
    "dropped",
} | FAULTS

SCENARIOS = FILE["scenarios"] + [
    each
    | {"about": each["about"] + " (without)"}
    | {"steps": [step for step in each["steps"] if not step.keys() & FAULTS]}
    for each in FILE["scenarios"]
    if each.get("also_without_faults")
]


def limits(entries):
    for entry in map(dict, entries):
        if "policy" in entry:
            yield Policy(entry.pop("policy"), **entry)
        else:
            yield Limit(**entry)


def compare(step, decision):
    outcome = {200: "allowed", 429: "over", 503: "failed"}[decision.status_code]
    assert ("blocked" if decision.blocked else outcome) == step.get("outcome", "allowed")
    if "source" in step:
        # A limit that fails open has no figures, so it is never decisive beside another.
        is_open = decision.allowed and any(s.source == "fail_open" for s in decision.limits)
        assert ("fail_open" if is_open else decision.decisive.source) == step["source"]


class Run:
    def __init__(self, scenario, processes, stack, caplog):
        self.caplog = caplog
        self.processes, self.reservations = processes, {}
        self.dropped = collections.Counter()
        url = [] if scenario.get("no_url") else [self.start_server(scenario, stack)]
        # Only a fault needs a timeout that a busy machine could reach.
        has_faults = any(step.keys() & FAULTS for step in scenario["steps"])
        self.limiter = Limiter(
            *url,
            timeout=scenario.get("timeout_ms", FILE["timeout_ms"]) / 1000 if has_faults else LONG,
            on_charge_dropped=lambda name, tokens, _: self.dropped.update({name: tokens}),
        )
        stack.enter_context(self.limiter)
        self.wait_for_store()

    def start_server(self, scenario, stack):
        policies = self.processes.folder / "policies.conf"
        policies.write_text("\n".join(FILE["policy_file"]) + "\n")
        flags = ["--policy-file", policies, "--appendonly", "yes", "--appendfsync", "always"]
        if scenario.get("cluster"):
            self.server = self.processes.server(*flags, "--cluster-enabled", "yes")
            self.server.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            eventually(lambda: "cluster_state:ok" in self.server.call("CLUSTER", "INFO"))
            return self.server.url
        self.server = self.processes.server(*flags)
        self.network = stack.enter_context(Network(self.server.port))
        if "acl" not in scenario:
            return self.network.url
        self.server.call("ACL", "SETUSER", "app", "on", ">pw", *scenario["acl"].split())
        return self.network.url.replace("//", "//app:pw@")

    def wait_for_store(self):
        eventually(lambda: not self.limiter.check("probe", Limit("probe", "1/1s"), cost=0).error)

    def do(self, step):
        [verb] = step.keys() & VERBS
        argument, key = step[verb], step.get("key", "alice")
        if verb == "check":
            compare(step, self.limiter.check(key, *limits(argument)))
        elif verb == "charge":
            [limit] = limits(argument)
            compare(step, self.limiter.charge(key, limit, step["tokens"], id=step.get("id")))
        elif verb == "reserve":
            reservation = self.reservations[step["as"]] = self.limiter.reserve(
                key, *limits(argument)
            )
            with suppress(Refused):
                reservation.take()
            compare(step, reservation.decision)
        elif verb in ("add", "settle"):
            with pytest.raises(ValueError, match="name") if step.get("fails") else nullcontext():
                getattr(self.reservations[argument], verb)(step.get("cost"))
        elif verb == "wait":
            timeout = step.get("timeout_ms", 10**6) / 1000
            try:
                compare(step, self.limiter.wait(key, *limits(argument), timeout=timeout))
            except Refused as refused:
                compare(step, refused.decision)
        elif verb == "remove":
            file = self.processes.folder / "policies.conf"
            file.write_text(re.sub(f"(?m)^{argument} .*", "", file.read_text()))
            self.server.call("CL.POLICY", "LOAD")
        elif verb == "lost":
            eventually(lambda: self.reservations[argument].lost)
        elif verb == "logged":
            assert self.caplog.text.count(argument) == 1
        elif verb == "close":
            self.limiter.close()
        elif verb == "network":
            self.network.set(argument)
            if argument == "up":
                self.wait_for_store()
        elif verb == "restart":
            self.server.kill()
            self.server = self.processes.start(self.server.command, self.server.port)
            self.wait_for_store()
        elif verb == "redis":
            self.server.call(*argument)
        elif verb == "used":
            becomes(lambda: {name: self.used(name) for name in argument}, argument)
        else:
            becomes(lambda: dict(self.dropped), argument)
            self.dropped.clear()

    def used(self, name):
        caller, limit = name.split(" ", 1)
        if "/" not in limit:
            return self.server.used(caller, limit)
        answer = self.server.call("CL.MCHECK", caller, limit, 0)[3][0]
        return answer[6] - answer[7]


def becomes(observe, wanted):
    with suppress(AssertionError):
        return eventually(lambda: observe() == wanted)
    assert observe() == wanted


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario["about"])
def test_scenario(scenario, processes, monkeypatch, caplog):
    if not any(step.get("network") == "down" for step in scenario["steps"]):
        monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", LONG)
    with ExitStack() as stack:
        run = Run(scenario, processes, stack, caplog)
        for number, step in enumerate(scenario["steps"], 1):
            print(number, step)
            run.do(step)
    assert not run.dropped
