"""Disturbs a call at each of its instructions in turn, and checks what all callers are told.

It is also a program, so that it can run under gevent: `interruptions.py URL SCENARIO SEED STRIDE`.
"""

import sys

if __name__ == "__main__":
    from gevent import monkey

    monkey.patch_all()

import asyncio
import itertools
import linecache
import os
import random
import threading
import time
from contextlib import contextmanager, suppress
from functools import cache

from cellserver import Limiter, _call, _connect, _loan, _node, _poller, _store, _watch
from cellserver._call import Call, run, run_async
from cellserver._errors import NotRun, StoreError, Unanswered

LONG = 30  # seconds
TRANSPORT = {m.__file__ for m in (_call, _connect, _loan, _node, _poller, _store, _watch)}

# What signal handlers raise. A socket and the parser raise some of these types too.
ERRORS = KeyboardInterrupt, SystemExit, Exception, TimeoutError, BrokenPipeError, ValueError


@cache
def can_be_disturbed(code, offset):
    """The interpreter runs no handler between taking a lock and the block that releases it."""
    line = next(line for start, end, line in code.co_lines() if start <= offset < end)
    source = linecache.getline(code.co_filename, line or 0).strip()
    return bool(line) and not source.startswith(("with ", "try:"))


@contextmanager
def disturbed(point, disturb):
    """Call `disturb` before that instruction of the transport in this thread. Yield if it was."""
    thread, count, reached = threading.get_ident(), itertools.count(), []

    def on_instruction(code, offset):
        if code.co_filename not in TRANSPORT or not can_be_disturbed(code, offset):
            return monitoring.DISABLE
        if threading.get_ident() == thread and next(count) == point:
            reached.append(f"{code.co_qualname}+{offset}")
            disturb()

    monitoring = sys.monitoring
    monitoring.use_tool_id(monitoring.DEBUGGER_ID, "interruptions")
    monitoring.register_callback(
        monitoring.DEBUGGER_ID, monitoring.events.INSTRUCTION, on_instruction
    )
    monitoring.set_events(monitoring.DEBUGGER_ID, monitoring.events.INSTRUCTION)
    try:
        yield reached
    finally:
        monitoring.set_events(monitoring.DEBUGGER_ID, 0)
        monitoring.free_tool_id(monitoring.DEBUGGER_ID)


def until(condition):
    deadline = time.monotonic() + LONG
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.0002)


class Ledger:
    """Makes calls whose replies name them: each adds a number of its own to a key of its own."""

    def __init__(self, url, seed, **options):
        self.random = random.Random(seed)
        self.limiter = Limiter(url, timeout=LONG, **options)
        self.store = self.limiter._engine().store
        self.prefix = os.urandom(8).hex()
        self.numbers = itertools.count(1)
        self.calls = []
        self.places = set()  # at which a call was disturbed

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.limiter.close()

    @property
    def node(self):
        [node] = self.store._nodes.values()
        return node

    def steps(self, is_charge):
        """Make a call as a check does, or else as a charge, which must not run twice."""
        number = next(self.numbers)
        key = f"{self.prefix}:{number}".encode()
        call = Call(("INCRBY", key, number) if is_charge else ("ECHO", key), key)
        call.keep = call.attended = is_charge
        call.repeatable = not is_charge
        call.own_reply = number if is_charge else key
        self.calls.append(call)
        self.store.submit(call)
        yield call
        return call

    def call(self, is_charge=False):
        return run(self.steps(is_charge))

    async def acall(self, is_charge=False):
        return await run_async(self.steps(is_charge))

    def expect_reply(self, call):
        assert call.outcome == call.own_reply, f"{call.words} got {call.outcome!r}"

    def wait_for_loan(self):
        until(lambda: not self.node.loan.claims and not self.node.loan._recalled)

    def audit(self, where):
        """The next call gets its reply. So has each earlier one, or an error that is true."""
        self.expect_reply(self.call())
        calls, self.calls = self.calls, []
        for call in calls:
            queued = call.node and (call.written or call in call.node._arrived)
            if queued:
                call.flush()
                until(lambda call=call: call.ended)
            for told in call.outcome, call.result:
                is_own = told is None or told == call.own_reply or isinstance(told, StoreError)
                assert is_own, f"{call.words} got {told!r} after {where}"
            if not call.repeatable:
                self.audit_charge(call, where)
        self.wait_for_loan()

    def audit_charge(self, call, where):
        read = Call(("GET", call.key), call.key)
        self.store.submit(read)
        read.wait()
        times = int(read.outcome or 0) / call.own_reply
        match call.result:
            case Unanswered():
                expected = 0, 1
            case NotRun() | None:
                expected = (0,)
            case _:
                expected = (1,)
        assert times in expected, f"{call.result!r}, but it ran {times} times after {where}"

    def sweep(self, attempt, stride=1):
        """Run an attempt for each point, until it ends before its point has come."""
        self.audit("nothing")
        point = misses = 0
        while misses < 3:  # a call's path varies with timing
            reached = attempt(point)
            self.audit(reached)
            self.places.update(place.partition("+")[0] for place in reached)
            misses = 0 if reached else misses + 1
            point += self.random.randint(1, stride)

    def new_error(self):
        return self.random.choice(ERRORS)("from a handler")


def throw(error):
    raise error


def interrupt(ledger, point, is_charge):
    """A signal's handler raises, and its caller gets that very error."""
    error, raised = ledger.new_error(), None
    with disturbed(point, lambda: throw(error)) as reached:
        try:
            ledger.call(is_charge)
        except BaseException as caught:
            raised = caught
    assert raised is (error if reached else None), f"got {raised!r} for {error!r} at {reached}"
    return reached


def nest(ledger, point, is_charge):
    """A signal's handler or the garbage collector makes a call, and both get their replies."""
    inner = []
    with disturbed(point, lambda: inner.append(ledger.call(is_charge))) as reached:
        outer = ledger.call(is_charge)
    for call in outer, *inner:
        ledger.expect_reply(call)
    return reached


def overlap(ledger, point, is_charge):
    """Another thread begins a call, and both get their replies from the same connection."""
    connection, others = ledger.node._connection, []
    other = threading.Thread(target=lambda: others.append(ledger.call(is_charge)))

    def start():
        other.start()
        other.join(ledger.random.choice([0, 0.002]))

    with disturbed(point, start) as reached:
        call = ledger.call(is_charge)
    if reached:
        other.join()
    for each in call, *others:
        ledger.expect_reply(each)
    assert (len(others), ledger.node._connection) == (len(reached), connection)
    return reached


def time_out(ledger, point, is_charge):
    """The call's timeout ends, and its late reply is still read from the same connection."""
    connection = ledger.node._connection

    def expire():
        for call in ledger.calls:
            call.deadline = -1
            call.flush()
        time.sleep(ledger.random.choice([0, 0.001]))

    with disturbed(point, expire) as reached:
        call = ledger.call(is_charge)
    until(lambda: call.ended)
    assert (call.result, ledger.node._connection) == (call.own_reply, connection)
    return reached


def kill(ledger, point, is_charge):
    """gevent kills the caller or times it out, as soon as it waits. The connection stays."""
    import gevent

    connection, places = ledger.node._connection, []

    def end():
        if ledger.random.random() < 0.5:
            caller.kill(block=False)
        else:
            timeout.start()

    def work():
        with disturbed(point, end) as reached, suppress(gevent.Timeout):
            places.append(reached)
            try:
                ledger.expect_reply(ledger.call(is_charge))
            finally:
                timeout.close()

    timeout, caller = gevent.Timeout(0), gevent.spawn(work)
    caller.get()
    ledger.expect_reply(ledger.call())
    assert ledger.node._connection is connection
    return places[0]


def in_loop(ledger, loop, point, disturb):
    """Make a few calls at once, and return their tasks. `disturb` is given one of them."""
    ledger.expect_reply(loop.run_until_complete(ledger.acall()))
    tasks = [loop.create_task(ledger.acall(is_charge)) for is_charge in (True, False, True)]
    with disturbed(point, lambda: disturb(ledger.random.choice(tasks))) as reached:
        while not all(task.done() for task in tasks):
            with suppress(KeyboardInterrupt, SystemExit):
                loop.run_until_complete(asyncio.wait(tasks, timeout=LONG))
                assert all(task.done() for task in tasks), f"a task hangs after {reached}"
    return tasks, reached


SCENARIOS = {each.__name__: each for each in (interrupt, nest, overlap, time_out, kill)}

if __name__ == "__main__":
    url, scenario, seed, stride = sys.argv[1:]
    with Ledger(url, int(seed)) as ledger:
        attempt = SCENARIOS[scenario]
        ledger.sweep(lambda at: attempt(ledger, at, ledger.random.random() < 0.5), int(stride))
    print("Connection.send" in ledger.places)
