"""The scenarios of outages that the Go library and the Node package pass too.

The store is a script behind a real socket. The tests move the clock, end the timeouts and flush the
outbox themselves, so nothing depends on the machine's speed.
"""

import collections
import json
import math
import re
import socket
import socketserver
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path

import pytest
from servers import LONG, ROOT, eventually

from cellserver import Limit, Limiter, Policy, Refused, _breaker, _node, _outbox
from cellserver._call import run
from cellserver._resp import decode

FILE = json.loads((ROOT / "clients/testdata/outages.json").read_text())


def resp(value):
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(resp, value))
    if isinstance(value, int):
        return b":%d\r\n" % value
    return b"$%d\r\n%b\r\n" % (len(value), value.encode())


def breaks_connections(step):
    return step["store"] == "down" or "login_error" in step


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        store, rest = self.server, b""
        store.connections.append(self.request)
        with suppress(OSError):
            while data := self.request.recv(65536):
                commands, rest = decode(rest + data)
                for command in commands:
                    if not store.running.is_set():
                        store.time_out()
                        store.running.wait()
                    if self.request not in store.connections:
                        return
                    self.request.sendall(store.answer([word.decode() for word in command]))


class ScriptedStore(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True

    def __init__(self, folder):
        super().__init__(f"{folder}/listening", Handler)
        self.path = Path(folder, "s")  # a link, which is there while the store takes connections
        self.connections, self.sent, self.step = [], [], {}
        self.tickets = {"probe"}  # those that are not to be listed
        self.running = threading.Event()
        self.time_out = None
        threading.Thread(target=self.serve_forever, args=[0.002], daemon=True).start()

    def answer(self, words):
        if words[0] == "HELLO":
            if "login_error" in self.step:
                return f"-{self.step['login_error']}\r\n".encode()
            return resp(["mode", "standalone"])
        command = " ".join(words).upper().partition(" AGO ")[0]
        if ":CELLSERVER-NOBODY " in command:
            reply = self.step.get("nobody", {}).get(words[-2])
            return resp(FILE["replies"][reply]) if reply else b"-NOPERM no access to a key\r\n"
        if "error" in self.step and re.search(self.step.get("error_for", ""), command):
            return f"-{self.step['error']}\r\n".encode()
        if words[0] in ("CL.MCHECK", "CL.RESERVE", "CL.SETTLE"):
            return self.answer_triple(words)
        age = int(words[-1]) if words[-2] == "AGO" else None
        words = words if age is None else words[:-2]
        resets = words[0] in ("DEL", "CL.RESET")
        if resets or (words[0] in ("CL.PDEBIT", "CL.CHARGE") and words[-1] != "0"):
            self.sent.append((" ".join(words).lower(), age))
        return resp(1 if resets else FILE["replies"][self.step["reply"]])

    def answer_triple(self, words):
        if self.step.get("no_tickets"):
            return f"-ERR unknown command '{words[0]}', with args beginning with: \r\n".encode()
        if words[0] == "CL.SETTLE" and words[1] not in self.tickets:
            self.tickets.add(words[1])
            assert words[2] == "120000"
            self.sent.append((" ".join([words[0], *words[4:]]).lower(), int(words[3])))
        reply, limit = FILE["replies"][self.step["reply"]], words[-2]
        if "/" in limit:
            return resp([reply[0], 0, reply[3], [["", "", limit, "local", 0, *reply, 0, 0, 0]]])
        return resp([*reply[:3], [[*each, 0] for each in reply[3]]])

    def set(self, step):
        self.path.unlink(missing_ok=True)
        while breaks_connections(step) and self.connections:
            with suppress(OSError):
                self.connections.pop().shutdown(socket.SHUT_RDWR)
        if step["store"] != "down":
            self.path.symlink_to(self.server_address)
        self.step = step
        (self.running.clear if step["store"] == "stopped" else self.running.set)()


class Run:
    def __init__(self, store, share):
        self.now = FILE["now_ms"] / 1000
        self.store, self.reservation = store, None
        self.dropped = collections.Counter()
        self.limiter = Limiter(
            f"unix://{store.path}",
            timeout=LONG,
            local_share=share,
            on_charge_dropped=lambda name, tokens, _: self.dropped.update({name: tokens}),
        )
        self.engine = self.limiter._engine()
        store.time_out = self.time_out
        self.asked, self.answered, learner = [], [], self.engine._learner
        ask, read = learner._ask, learner._answered
        learner._ask = lambda *call, **more: self.asked.append(0) or ask(*call, **more)
        learner._answered = lambda *call: read(*call) or self.answered.append(0)

    def nodes(self):
        return list(self.engine.store._nodes.values())

    def time_out(self):
        for node in self.nodes():
            for call in list(node._sent):
                call.deadline = 0

    def do(self, step):
        key, cost = step.get("key", "alice"), step.get("cost", 1)
        [verb] = step.keys() & {
            *("store", "advance_ms", "check", "reserve", "settle", "charge", "reset", "sent"),
            "booked",
        }
        if verb == "store":
            self.set_store(step)
        elif verb == "advance_ms":
            self.await_learning()
            self.now += step[verb] / 1000
        elif verb == "check":
            times = range(step.get("times", 1))
            decisions = [self.limiter.check(key, *limits(step[verb]), cost=cost) for _ in times]
            compare(step, decisions)
        elif verb == "reserve":
            self.reservation = self.limiter.reserve(key, *limits(step[verb]), cost=cost)
            with suppress(Refused):
                self.reservation.take()
            compare(step, [self.reservation.decision])
        elif verb == "settle":
            self.reservation.settle(step[verb])
        elif verb == "charge":
            for _ in range(step.get("times", 1)):
                self.limiter.charge(key, *limits(step[verb]), step["tokens"])
                self.now += step.get("every_ms", 0) / 1000
        elif verb == "reset":
            assert self.limiter.reset(key, *limits(step[verb])) != step.get("fails", False)
        else:
            self.await_replies()
            self.compare_sent(step)

    def await_learning(self):
        if self.store.running.is_set():
            eventually(lambda: len(self.answered) == len(self.asked))

    def set_store(self, step):
        self.await_learning()
        self.store.set(step)
        if breaks_connections(step):
            eventually(lambda: not any(node._connection for node in self.nodes()))
            self.await_replies()
        elif step["store"] == "up":
            eventually(lambda: not any(node._overdue for node in self.nodes()))
            for _ in range(3):  # a reply may call for another command
                self.await_replies()
                run(self.engine.outbox.flush())

    def await_replies(self):
        outbox = self.engine.outbox
        eventually(lambda: all(call.ended for call in [*outbox._sent, *outbox._checks]))

    def compare_sent(self, step):
        if "booked" in step:
            assert sum(int(command.split()[-1]) for command, _ in self.store.sent) == step["booked"]
            self.store.sent.clear()
        wanted = sorted(step.get("sent", ()), key=lambda each: each["command"].lower())
        sent = sorted(self.store.sent, key=lambda each: each[0])
        assert [command for command, _ in sent] == [each["command"].lower() for each in wanted]
        for (_, age), each in zip(sent, wanted, strict=True):
            if "ago_ms" in each:
                assert 0 <= (age or 0) - each["ago_ms"] <= FILE["slack_ms"]
            else:
                assert not age
        assert dict(self.dropped) == step.get("dropped", {})
        self.store.sent.clear()
        self.dropped.clear()


def limits(labels):
    for entry in (FILE["limits"][label] for label in labels):
        if "policy" in entry:
            yield Policy(entry["policy"], **{k: v for k, v in entry.items() if k != "policy"})
        else:
            yield Limit(entry["name"], entry["rule"], fail=entry["fail"])


def compare(step, decisions):
    last = decisions[-1]
    outcome = {200: "allowed", 429: "over", 503: "failed"}[last.status_code]
    got = {
        "allowed": sum(decision.allowed for decision in decisions),
        "outcome": "blocked" if last.blocked else outcome,
        "source": last.decisive and last.decisive.source,
        "remaining": last.decisive and last.decisive.remaining,
        "retry_after_ms": -1 if last.retry_after is None else round(last.retry_after * 1000),
    }
    assert step.get("error_text", "") in str(last.error)
    shared = got.keys() & step.keys()
    assert {name: got[name] for name in shared} == {name: step[name] for name in shared}


@pytest.mark.parametrize("scenario", FILE["scenarios"], ids=lambda scenario: scenario["about"])
def test_scenario(scenario, monkeypatch):
    monkeypatch.setattr(_outbox.Outbox, "_start_thread", lambda _: None)
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)
    monkeypatch.setattr(_outbox, "_POLL_INTERVAL", 0.001)
    monkeypatch.setattr(_breaker, "_TRIP_FAILURES", math.inf)
    monkeypatch.setattr(_node, "_DEAD_AFTER", 100 * LONG)
    # pytest's folder may be too long for a socket.
    with tempfile.TemporaryDirectory() as folder, ScriptedStore(folder) as store:
        run = Run(store, scenario.get("local_share", 1))
        monkeypatch.setattr(time, "time", lambda: run.now)
        if "login_error" in scenario:
            store.set({"store": "up", "login_error": scenario["login_error"]})
        try:
            for number, step in enumerate(scenario["steps"], 1):
                print(number, step)
                run.do(step)
        finally:
            store.set({"store": "down"})
            run.limiter.close()
            store.shutdown()
