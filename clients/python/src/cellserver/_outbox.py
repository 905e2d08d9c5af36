"""Sends charges and settlements, and keeps those that have yet to reach the store.

A plain charge is written at most once, and a settlement until it has an answer. Each ends in one of
three ways: the store confirms it, it is reported as dropped, or a reset removes it. A thread runs
while any of them waits.

A check first sends what is kept for its callers and limits, so that the store decides with that.

The cost of a check that a failure mode has allowed becomes such a charge, once it is certain that
the store has not counted that check.

What a full store has refused waits in a second queue with a bound of its own, so that a flood of
new callers neither displaces nor delays what the store would take.
"""

import os
import threading
import time
from collections import OrderedDict, deque
from collections.abc import Callable, Generator, Iterable, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from ._call import Call, Steps
from ._charge import Charge
from ._commands import crosses_slots, lacks_command, needs_reserve, rejects_for_good
from ._errors import NoRoom, NotRun, Rejected, StoreError, Unanswered
from ._policies import PolicyMemory
from ._process import park_if_forked, start_thread, uptime
from ._report import Reporter
from ._resp import Words
from ._settlement import Settlement
from ._store import Store
from ._triples import Triple

_FLUSH_INTERVAL = 0.25  # seconds
_POLL_INTERVAL = 0.01  # seconds between two looks at commands that are under way
_BATCH = 256  # keys and tickets
_REFUSED_BATCH = 16  # refused ones that a flush tries, to learn whether the store has room again
_HANDOVER_PAUSE = 0.001  # seconds between two looks at debts that another thread is sending
_HANDOVER_LOOKS = 100  # that thread may be the very one which a signal's handler has interrupted
_CLOSE_TIMEOUT = 1.0  # seconds for which closing goes on trying

_CLOSED = "the limiter was closed"
_FULL = "too many keys have charges that wait for the store"
_EXPIRED = "its tokens had ceased to count before the store was back"
_BEHIND_CHARGE = "OOM the refund waits behind a charge for which the store had no memory"
_UNCONFIRMED = "the store did not confirm the settlement in time"
_CHECK_IN_DOUBT = "the check was sent and got no valid reply, so the store may have counted it"

Debt = Charge | Settlement
_Count = tuple[bytes, str | None]  # a caller, with its policy if it has one
_Queue = OrderedDict[Words, list[Any]]  # by target: the parts of a key's charges, or one settlement


class _Sent(NamedTuple):
    debt: Debt
    at: float


class Outbox:
    """No hook and no method of the store is called under its lock."""

    def __init__(self, store: Store, policies: PolicyMemory, reporter: Reporter, size: int) -> None:
        self._store = store
        self._policies = policies
        self._reporter = reporter
        self._size = size
        self._pid = os.getpid()
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        self._kept: _Queue = OrderedDict()  # until the store answers
        # The targets for each count that are in that queue, or have left it and are not submitted.
        # The oldest is first, since a refund under one plan may be for a charge under another.
        self.owing: dict[_Count, dict[Words, None]] = {}
        self._refused: _Queue = OrderedDict()  # until a full store has room
        self._sent: dict[Call, _Sent] = {}  # until its result has been dealt with
        self._unattended: deque[Call] = deque()  # those of them that no caller waits for
        self._checks: dict[Call, list[Charge]] = {}  # that have timed out, until their late replies
        self._running = False  # its thread
        self._closed = False

    @property
    def busy(self) -> bool:
        with self._lock:
            return bool(self._kept or self._refused or self._sent or self._checks)

    def send(self, debts: Iterable[Debt]) -> Steps[list[tuple[Debt, Any]]]:
        """Return what was sent in the end, with its outcome. All leave before the first step."""
        debts = list(debts)
        # Several are left to the nodes' threads, so that no master's waits for another's reply.
        waiting = deque(self._start(debts, attended=len(debts) == 1))
        outcomes = []
        try:
            while waiting:
                debt, call = waiting[0]
                yield call
                waiting.popleft()
                if not call.ended:
                    self._watch([call])
                if call.ended and (instead := self._resolve(call)) is not None:
                    waiting += self._start(instead)
                else:
                    outcomes.append((debt, call.outcome))
        finally:
            for _, call in waiting:
                call.flush()
            self._watch([call for _, call in waiting])
        return outcomes

    def send_first(self, triples: Sequence[Triple], grace: float) -> Steps[Call | None]:
        """Submit what is kept for the triples, so that a command which follows cannot overtake it.

        Return the last probe, if any was needed. It has `spent` the time that all have taken.
        """
        probe, spent = None, 0.0
        for _ in "charges", "the refunds behind them":
            with self._lock:
                targets = self._targets(triples)
                first = next((parts[0] for t in targets if (parts := self._kept.get(t))), None)
            if not first:
                break
            probe = Call(first.probe(), first.caller)
            probe.grace, probe.spent = grace, spent
            self._store.submit(probe)
            yield probe
            if not is_answer(probe.outcome):
                return probe
            probe.spent = spent = probe.node.time_taken(probe) if probe.node else 0
            self._collect()  # a refund must see whether an earlier charge was refused
            for target in self._targets(triples):
                self._release(self._kept, target, probe.outcome, spent)
        for _ in range(_HANDOVER_LOOKS):
            if all(target in self._kept for target in self._targets(triples)):
                break
            yield _HANDOVER_PAUSE
        return probe

    def _targets(self, triples: Sequence[Triple]) -> list[Words]:
        with self._lock:
            return [each for t in triples for each in list(self.owing.get(_count(t), ()))]

    def _note_gone(self, debt: Debt) -> None:
        """Take a debt's target out of `owing`, unless more has been kept for it since."""
        with self._lock:
            for count in _counts(debt) if debt.target not in self._kept else ():
                targets = self.owing.get(count, {})
                targets.pop(debt.target, None)
                if not targets:
                    self.owing.pop(count, None)

    def _start(self, debts: Iterable[Debt], *, attended: bool = False) -> list[tuple[Debt, Call]]:
        started = []
        for debt in debts:
            if time.time() >= debt.send_by:
                started += self._start(self._expire(debt))
                continue
            call = self._prepare(debt)
            call.attended = attended
            self._submit(debt, call)
            started.append((debt, call))
        return started

    def _prepare(self, debt: Debt) -> Call:
        now = time.time()
        call = Call(debt.words(now), debt.caller)
        call.keep = True
        call.may_probe = False  # a write to a store that is failing would leave it in doubt
        call.repeatable = isinstance(debt, Settlement)
        call.send_by = uptime() + debt.send_by - now
        self._sent[call] = _Sent(debt, now)
        return call

    def _submit(self, debt: Debt, call: Call) -> None:
        # A full store would accept a refund, have nothing to give back, and get the charge later.
        if _is_refund(debt) and debt.target in self._refused:
            call.finish(NoRoom(_BEHIND_CHARGE))
        else:
            self._store.submit(call)

    def _watch(self, calls: Sequence[Call]) -> None:
        if calls:
            with self._lock:
                self._unattended += calls
            self._start_thread()

    def _resolve(self, call: Call) -> list[Debt] | None:
        """Act on a call's result, once. Return what to send in its place, if it can be replaced."""
        sent, result = self._sent.pop(call, None), call.result
        if not sent or not isinstance(result, StoreError):
            return None
        debt = sent.debt
        if isinstance(result, NotRun):
            self.keep([debt], refused=isinstance(result, NoRoom))
        elif isinstance(debt, Charge):
            if not (debt.settles and needs_reserve(result)):  # a place has no tokens to lose
                self._drop(debt, result)
        elif isinstance(result, Unanswered):
            debt.unanswered(sent.at)
            self.keep([debt])
        elif crosses_slots(result) and len(parts := debt.by_slot()) > 1:
            return list(parts)
        elif lacks_command(result) and not (debt.in_doubt or debt.has_id):
            self._reporter.lacking(result)
            # Such a store has rejected a reservation that it did not confirm, too.
            return self.as_charges(replace(debt, taken=bool(debt.taken)))
        elif halves := debt.split_off(result):
            self._drop(halves[0], result)
            return [halves[1]]
        else:
            self._drop(debt, result)
        return None

    def as_charges(self, settlement: Settlement) -> list[Debt]:
        """Return the plain charges for a settlement, and report what they must leave out."""
        for line, tokens in settlement.doubts(self._policies):
            self._reporter.dropped(line.triple.name, tokens, StoreError(line.doubt()))
        return list(settlement.charges(self._policies))

    def _expire(self, debt: Debt) -> list[Debt]:
        """Give up what is no longer due. Return what to send in its place."""
        if isinstance(debt, Charge):
            if debt.is_loss(time.time()):
                self._drop(debt, StoreError(_EXPIRED))
        elif debt.in_doubt or debt.has_id:
            self._drop(debt, StoreError(_UNCONFIRMED))
        else:
            return self.as_charges(debt)
        return []

    def _drop(self, debt: Debt, cause: StoreError) -> None:
        if isinstance(debt, Charge):
            return self._reporter.dropped(debt.triple.name, debt.tokens, cause)
        if debt.in_doubt:  # whoever books dropped tokens by hand must know that
            cause = Unanswered(f"{cause}; it was sent, so the store may have booked it")
        for line, tokens in debt.losses(self._policies):
            why = Unanswered(f"{cause}; {line.doubt()}") if debt.taken is None else cause
            self._reporter.dropped(line.triple.name, tokens, why)

    def keep(self, debts: Iterable[Debt], *, refused: bool = False, usage: bool = False) -> None:
        """Have them sent when the store is back or, if it has refused them, when it has room.

        An outage brings the usage of a check for each caller, so that leaves a quarter of a queue
        to the costs that the program reports.
        """
        room = self._size - self._size // 4 if usage else self._size
        for debt in debts:
            if isinstance(debt, Charge) and not debt.tokens:
                continue
            expired = self._add(debt, refused, room)
            if expired is None:
                self._drop(debt, StoreError(_CLOSED if self._closed else _FULL))
            for part in expired or ():
                self._expire(part)

    def keep_unless_counted(self, check: Call, charges: list[Charge]) -> None:
        """Keep the costs of a check that the store did not decide in time, unless it has them."""
        if not charges:
            return
        with self._lock:
            waits = not (check.ended or self._closed)
            if waits:
                self._checks.setdefault(check, []).extend(charges)
        if waits:
            self._start_thread()
        else:
            self._conclude_check(check, charges)

    def _conclude_check(self, check: Call, charges: list[Charge]) -> None:
        result = check.result
        match result:
            case [0, *_]:  # the store has allowed it too
                return
            case [int(), *_] | NotRun() | Rejected():
                in_doubt = check.in_doubt  # from an earlier attempt
            case _:
                in_doubt = True
        charges = [each for each in charges if not rejects_for_good(result, each.triple)]
        if not in_doubt:
            return self.keep(charges, refused=isinstance(result, NoRoom), usage=True)
        for charge in charges:
            self._drop(charge, Unanswered(_CHECK_IN_DOUBT))

    def _collect_checks(self) -> None:
        """Act on the late replies that have come. Once it is closed, no others will."""
        with self._lock:
            ended = [check for check in list(self._checks) if check.ended or self._closed]
            costs = [self._checks.pop(check, []) for check in ended]
        for check, charges in zip(ended, costs, strict=True):
            self._conclude_check(check, charges)

    def _add(self, debt: Debt, refused: bool, room: int) -> list[Charge] | None:
        """Return the expired parts that have made room for it, or None if it cannot be kept."""
        with self._lock:
            queue = self._refused if refused or debt.target in self._refused else self._kept
            if self._closed or (debt.target not in queue and len(queue) >= room):
                return None
            parts, expired = queue.pop(debt.target, []), []
            if isinstance(debt, Charge):
                expired = debt.add_to(parts, time.time())
            elif not parts:  # or else it repeats an ID
                parts.append(debt)
            _put_back(queue, debt.target, parts)
            for count in _counts(debt) if queue is self._kept else ():
                self.owing.setdefault(count, {})[debt.target] = None
        self._start_thread()
        return expired

    def forget(self, triple: Triple) -> None:
        """Remove what waits for one caller's limit, or for its policy under any plan."""
        with self._lock:
            for sent in list(self._sent.values()):  # they may be sent again
                if isinstance(sent.debt, Settlement):
                    sent.debt.forget(triple)
            for charges in list(self._checks.values()):
                charges[:] = [each for each in charges if not triple.same_count(each.triple)]
            for queue in self._kept, self._refused:
                for target, (debt, *_) in list(queue.items()):
                    if isinstance(debt, Settlement) and len(debt.lines) > 1:
                        debt.forget(triple)
                    elif triple.same_count(debt.triple):
                        queue.pop(target, None)
                        self._note_gone(debt)

    def flush(self) -> Steps[None]:
        """Send what is kept, until a batch gets nowhere. It only sleeps, and holds no debt then."""
        self._collect_checks()
        self._collect()
        for _ in range(0, len(self._kept), _BATCH):
            if (yield from self._send_batch(self._kept, _BATCH)) is None:
                break
        size = _REFUSED_BATCH
        while (calls := (yield from self._send_batch(self._refused, size))) is not None:
            while not all(call.done for call in calls):
                yield _POLL_INTERVAL
            self._collect()
            if calls and all(isinstance(call.outcome, StoreError) for call in calls):
                break
            size = _BATCH

    def _send_batch(self, queue: _Queue, size: int) -> Generator[float, None, list[Call] | None]:
        """Try so many targets. Return the calls for those that have left the queue, if any has."""
        probes = self._probe(queue, size)
        released = []
        while probes:
            yield _POLL_INTERVAL
            answered = [target for target, probe in probes.items() if probe.done]
            self._collect()  # a refund must see whether an earlier charge was refused
            released += [self._release(queue, each, probes.pop(each).outcome) for each in answered]
        if all(calls is None for calls in released):
            return None
        return [call for calls in released for call in calls or ()]

    def _collect(self) -> None:
        """Act on the results that have come for calls without a caller."""
        with self._lock:
            calls, self._unattended = self._unattended, deque()
            ended = {call: None for call in calls if call.ended}
            self._unattended += [call for call in calls if call not in ended]
        for call in ended:
            self.keep(self._resolve(call) or ())

    def _probe(self, queue: _Queue, size: int) -> dict[Words, Call]:
        """Try the store for a batch of targets, with commands whose loss would do no harm."""
        with self._lock:
            batch = [parts[0] for parts in list(islice(queue.values(), size))]
        probes = {debt.target: Call(debt.probe(), debt.caller) for debt in batch}
        for probe in probes.values():
            probe.keep = True
            probe.urgent = True
            self._store.submit(probe)
        return probes

    def _release(
        self, queue: _Queue, target: Words, probed: Any, spent: float = 0
    ) -> list[Call] | None:
        """Send what waits for a target, and return the calls. Return None if it has to wait on."""
        now, taken = time.time(), []
        try:
            with self._lock:
                taken = queue.pop(target, [])  # a reset or another thread may have removed it
                expired = [part for part in taken if not part.due(now)]
                parts = [part for part in taken if part.due(now)]
                # A refund waits for the next batch: it may be for the tokens of these charges.
                charges = [part for part in parts if not _is_refund(part)]
                ready = (charges or parts) if is_answer(probed) else []
                if len(ready) < len(parts):
                    rest = list(filter(_is_refund, parts)) if ready else parts
                    _put_back(queue, target, rest)  # at the end, to hold up no other master's
                debts = [part.due(now) for part in ready]
                calls = [self._prepare(debt) for debt in debts]
            for debt, call in zip(debts, calls, strict=True):
                call.urgent, call.spent = True, spent
                self._submit(debt, call)
        finally:
            if taken and queue is self._kept:
                self._note_gone(taken[0])
        self._watch(calls)
        for part in expired:
            self.keep(self._expire(part))
        return None if parts and not calls else calls

    def _start_thread(self) -> None:
        with self._lock:
            if self._running or self._closed:
                return
            self._running = True
        try:
            start_thread(self._run)
        except RuntimeError:  # the next charge tries again, and closing needs no thread
            self._running = False

    def _run(self) -> None:
        while True:
            self._sleep(_FLUSH_INTERVAL)
            try:
                for _ in self.flush():
                    self._sleep(_POLL_INTERVAL)
            except Exception as error:
                self._reporter.warn("sending kept charges raised %r", error)
            with self._lock:
                has_work = self._kept or self._refused or self._unattended or self._checks
                if self._closed or not has_work:
                    self._running = False
                    return

    def _sleep(self, seconds: float) -> None:
        time.sleep(seconds)
        park_if_forked(self._pid)

    def close(self, since: float, expects_more: Callable[[], bool]) -> Steps[None]:
        """Send what can be sent within a second of that uptime, close the store, and drop the rest.

        It waits for no reply and no other thread, so the store's timeout does not lengthen it.
        """
        try:
            for call in list(self._sent):  # closing may block the event loop that would read it
                call.flush()
            flushing = self.flush()
            while (expects_more() or self.busy) and uptime() < since + _CLOSE_TIMEOUT:
                if next(flushing, None) is None:
                    flushing = self.flush()
                yield _POLL_INTERVAL
                # A caller may be unable to act on its result, since closing blocks its event loop.
                for call in [call for call in list(self._sent) if call.ended]:
                    self.keep(self._resolve(call) or ())
        finally:
            self._store.close(abort=True)
            with self._lock:
                self._closed = True
                queues = self._kept, self._refused
                kept = [part for queue in queues for parts in queue.values() for part in parts]
                for queue in queues:
                    queue.clear()
                self.owing.clear()
            for call in list(self._sent):
                if not call.ended:  # its node's thread cannot run, as at the interpreter's end
                    call.finish(Unanswered(f"{_CLOSED} before the reply"))
                kept += self._resolve(call) or ()
            self.keep(kept)  # which now drops them
            self._collect_checks()
            self._reporter.closed()


def is_answer(probed: Any) -> bool:
    """Only a debt itself can tell whether it needs memory. Settling an open ticket never does."""
    return isinstance(probed, NoRoom) or not isinstance(probed, NotRun | Unanswered)


def _count(triple: Triple) -> _Count:
    return triple.caller, triple.policy


def _counts(debt: Debt) -> list[_Count]:
    if isinstance(debt, Charge):
        return [_count(debt.triple)]
    return [_count(line.triple) for line in debt.lines]


def _is_refund(debt: Debt) -> bool:
    return isinstance(debt, Charge) and debt.tokens < 0


def _put_back(queue: _Queue, target: Words, parts: list[Any]) -> None:
    """Keep also what the garbage collector has settled since the parts were taken out."""
    queue.setdefault(target, []).extend(parts)
