"""The circuit breaker, which spares callers the timeout while a server is failing."""

from ._call import Call
from ._errors import NotRun, StoreError
from ._process import uptime

# It opens after so many failures in a row, which span so many seconds. A count alone would let one
# short pause open it, by failing all calls in flight.
_TRIP_FAILURES = 3
_TRIP_SPAN = 0.1
_PROBE_INTERVAL = 0.25  # seconds between the calls that pass while it is open


class Breaker:
    """It has no lock: a race costs at most a further probe."""

    def __init__(self) -> None:
        self.failures = 0  # in a row
        self._first_failure = 0.0
        self._next_probe = 0.0
        self._cause: StoreError | None = None  # while it is open

    @property
    def is_open(self) -> bool:
        return self._cause is not None

    def refusal(self, call: Call) -> StoreError | None:
        """Return why the call must not be sent, if so."""
        cause = self._cause
        if not cause or call.urgent:
            return None
        if not call.may_probe or uptime() < self._next_probe:
            return NotRun(str(cause))
        self._next_probe = uptime() + _PROBE_INTERVAL
        return None

    def failed(self, cause: StoreError) -> None:
        now = uptime()
        if not self.failures:
            self._first_failure = now
        self.failures += 1
        if self.failures >= _TRIP_FAILURES and now - self._first_failure >= _TRIP_SPAN:
            self._next_probe = now + _PROBE_INTERVAL
            self._cause = cause

    def answered(self) -> bool:
        """Close the breaker, and report whether it was open."""
        was_open = self.is_open
        self.failures = 0
        self._cause = None
        return was_open
