"""Remembers the policies that the store rejects, so that a call can leave them out."""

import threading
import time
from dataclasses import dataclass
from typing import Any

from ._call import Call
from ._commands import needs_reserve, rejected_policy
from ._errors import StoreError
from ._mistakes import LimitRecord
from ._store import Store
from ._table import Table
from ._triples import PolicyTriple, Triple

_PROBE_INTERVAL = 1.0  # seconds after which a rejection is checked again
_VALID = 10.0  # seconds for which it is believed
_MAX_POLICIES = 64  # a name may come from a request


@dataclass(slots=True)
class _Rejection:
    error: StoreError
    at: float  # Unix seconds
    probe: Call | None = None  # sent at that time


class Rejections:
    def __init__(self, store: Store | None, record: LimitRecord) -> None:
        self._store = store
        self._record = record
        self._lock = threading.RLock()
        self._known: Table[str, _Rejection] = Table(_MAX_POLICIES)

    def __bool__(self) -> bool:
        return bool(self._known.entries)

    def note(self, outcome: Any) -> bool:
        """Report whether the outcome of a command is the rejection of a policy."""
        if (name := rejected_policy(outcome)) is None:
            return False
        self._record.note_rejection((), outcome)
        with self._lock:
            self._known.put(name, _Rejection(outcome, time.time()))
        return True

    def of(self, triple: Triple, reserving: bool) -> StoreError | None:
        """Return the error that the store has for it. A probe checks that, and nobody waits."""
        if not (self and self._store and isinstance(triple, PolicyTriple)):
            return None
        name, now = triple.form.label, time.time()
        with self._lock:
            known = self._known.entries.get(name)
            if not known:
                return None
            stands = 0 <= now - known.at < _VALID
            if known.probe and known.probe.done:
                known.error, known.probe = known.probe.outcome, None
                stands &= rejected_policy(known.error) == name
            if not stands:
                del self._known.entries[name]
                return None
            error, probe = known.error, None
            if not known.probe and now - known.at >= _PROBE_INTERVAL:
                probe = Call(("CL.CHECK", triple.caller, triple.argument, 0), triple.caller)
                known.probe, known.at = probe, now
        if probe:
            probe.keep = True
            self._store.submit(probe)
        return None if reserving and needs_reserve(error) else error
