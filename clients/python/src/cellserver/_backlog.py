"""Sends each charge at most once, and keeps those that the store has certainly not received.

A thread runs while there are charges to send or late replies to wait for. Every charge ends in one
of three ways: the store confirms it, it is reported as dropped, or a reset removes it.
"""

import threading
import time
from collections import OrderedDict, deque
from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice
from typing import Any

from ._call import Call, Steps, run
from ._charge import Charge
from ._errors import NotRun, Rejected, StoreError, Unanswered
from ._report import Reporter
from ._resp import Words
from ._store import Store

_FLUSH_INTERVAL = 0.25  # seconds
_BATCH = 256  # charges
_CLOSE_TIMEOUT = 1.0  # seconds for which closing goes on trying
_CLOSE_INTERVAL = 0.05

_LACKS_AGE = "Store error: Usage: cl.charge"  # in the reply of release 0.4.0 to AGO
_CLOSED = "the limiter was closed"
_FULL = "too many keys have charges that wait for the store"

_Sum = tuple[Words, float]  # what the charges that are added up have in common


class Backlog:
    def __init__(self, store: Store, reporter: Reporter, size: int) -> None:
        self._store = store
        self._reporter = reporter
        self._size = size
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        self._kept: OrderedDict[_Sum, Charge] = OrderedDict()
        self._watched: deque[tuple[Call, Callable[[Any], None]]] = deque()
        self._thread: threading.Thread | None = None
        self._flushing = threading.RLock()
        self._closed = threading.Event()

    def send(self, charges: Sequence[Charge], *, urgent: bool = False) -> Steps[list[Any]]:
        """Return the outcome of each charge. All are on their way before the first step."""
        sent = [(charge, self._start(charge, urgent)) for charge in charges]
        try:
            for i, (charge, call) in enumerate(sent):
                yield call
                if _lacks_age(call.outcome) and charge.late:
                    self._reporter.warn(
                        "the server lacks AGO, so late charges count as made now; upgrade it"
                    )
                    plain = charge.without_age(time.time())
                    sent[i] = plain, self._start(plain, urgent)
                    yield sent[i][1]
        finally:
            for charge, call in sent:
                self.watch(call, partial(self._account, charge))
        return [call.outcome for _, call in sent]

    def _start(self, charge: Charge, urgent: bool) -> Call:
        call = Call(charge.words(time.time()))
        call.keep = True
        call.may_probe = False  # it could not be repeated if it got no reply
        call.urgent = urgent
        call.send_by = charge.send_by
        self._store.submit(call)
        return call

    def _account(self, charge: Charge, result: Any) -> None:
        if isinstance(result, NotRun) or (_lacks_age(result) and charge.late):
            self.keep(charge)
        elif isinstance(result, StoreError):
            self._reporter.dropped(charge.name, charge.tokens, result)

    def watch(self, call: Call, then: Callable[[Any], None]) -> None:
        """Pass the call's result to a function, at once or when it is known."""
        with self._lock:
            if not call.ended and not self._closed.is_set():
                self._watched.append((call, then))
                return self._start_thread()
        then(call.result if call.ended else Unanswered(f"{_CLOSED} before the reply"))

    def keep(self, charge: Charge) -> None:
        """Have a charge sent when the store is back."""
        if not charge.tokens:
            return
        charge = charge.kept()
        which = charge.head, charge.interval_end()
        with self._lock:
            earlier = self._kept.get(which)
            if not self._closed.is_set() and (earlier or len(self._kept) < self._size):
                self._kept[which] = earlier.plus(charge, time.time()) if earlier else charge
                return self._start_thread()
        cause = _CLOSED if self._closed.is_set() else _FULL
        self._reporter.dropped(charge.name, charge.tokens, StoreError(cause))

    def forget(self, key: object, policy: str | None) -> None:
        """Remove the charges to a stored key, or to an identity in a policy."""
        with self._lock:
            for which, charge in list(self._kept.items()):
                if charge.head[1] == key and policy == (charge.name if charge.to_policy else None):
                    self._kept.pop(which, None)

    @property
    def busy(self) -> bool:
        return bool(self._kept or self._watched)

    def flush(self) -> None:
        """Act on late replies. Then send kept charges, until a batch of them gets nowhere."""
        with self._flushing:
            self._read_late_replies()
            for _ in range(0, len(self._kept), _BATCH):
                if not run(self._flush_batch()):
                    break

    def _read_late_replies(self) -> None:
        for _ in range(len(self._watched)):
            self.watch(*self._watched.popleft())

    def _flush_batch(self) -> Steps[bool]:
        """Try the store with charges of 0, which can be repeated, and send those that may pass."""
        with self._lock:
            batch = list(islice(self._kept, _BATCH))
        probes = {which: Call((*which[0], 0)) for which in batch}
        for probe in probes.values():
            probe.urgent = True
            self._store.submit(probe)
        yield from probes.values()

        charges = []
        progress = False
        for which, probe in probes.items():
            now = time.time()
            with self._lock:
                kept = self._kept.pop(which, None)  # a reset may have removed it
                due = kept and kept.due(now)
                if kept and due and isinstance(probe.outcome, NotRun | Unanswered):
                    self._kept[which] = kept  # at the end, so that it holds up no other master's
                    continue
            progress = True
            if due:
                charges.append(due)
            elif kept and kept.tokens > 0:
                cause = StoreError("its tokens had ceased to count before the store was back")
                self._reporter.dropped(kept.name, kept.tokens, cause)
        yield from self.send(charges, urgent=True)
        return progress

    def _start_thread(self) -> None:
        if self._thread:
            return
        self._thread = threading.Thread(target=self._run, name="cellserver", daemon=True)
        try:
            self._thread.start()
        except RuntimeError:  # the next charge tries again, and closing needs no thread
            self._thread = None

    def _run(self) -> None:
        while not self._closed.wait(_FLUSH_INTERVAL):
            try:
                self.flush()
            except Exception as error:
                self._reporter.warn("sending kept charges raised %r", error)
            with self._lock:
                if not self.busy:
                    self._thread = None
                    return

    def close(self) -> None:
        """Send what can be sent, close the store, and drop the rest."""
        with self._flushing:
            give_up = time.monotonic() + _CLOSE_TIMEOUT
            self.flush()
            while self.busy and time.monotonic() < give_up:
                time.sleep(_CLOSE_INTERVAL)
                self.flush()
            self._store.close(wait=True)
            with self._lock:
                self._closed.set()
                unsent = list(self._kept.values())
                self._kept.clear()
            self._read_late_replies()
        for charge in unsent:
            self._reporter.dropped(charge.name, charge.tokens, StoreError(_CLOSED))
        self._reporter.closed()


def _lacks_age(result: Any) -> bool:
    return isinstance(result, Rejected) and _LACKS_AGE in str(result)
