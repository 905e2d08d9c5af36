"""Renews the leases of places while their requests run."""

import math
import os
import threading
import time
from dataclasses import dataclass

from ._call import Call
from ._commands import leases
from ._process import park_if_forked, uptime
from ._report import Reporter
from ._resp import Words
from ._store import Store

_TICK = 0.05  # seconds between two looks at the clock
_RETRY = 1.0  # the most seconds until a renewal that has failed is repeated
_EARLY = 0.1  # the share of its interval by which a renewal goes early, to join others


@dataclass(eq=False, slots=True)
class Ticket:
    """A reservation that was sent to the store."""

    words: Words  # its CL.RESERVE
    caller: bytes
    lifetime: float  # the seconds for which the store certainly keeps it after that command
    ends: float  # the Unix time until which it certainly does

    # These are for one with places. Times are uptimes.
    interval: float = 0.0  # seconds between two renewals
    due: float = 0.0  # when to renew it, or to look at the reply
    renewal: Call | None = None
    sent: float = 0.0


class Renewals:
    """Its thread is a daemon, runs only while there are places, and knows no Reservation."""

    def __init__(self, store: Store, reporter: Reporter) -> None:
        self._store = store
        self._reporter = reporter
        self._pid = os.getpid()
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        self._tickets: set[Ticket] = set()
        self._due = math.inf  # no ticket is due before this
        self._running = False

    def add(self, ticket: Ticket, lease: float) -> None:
        ticket.interval = lease / 3
        ticket.due = uptime() + ticket.interval
        with self._lock:
            self._tickets.add(ticket)
            self._due = min(self._due, ticket.due)
            if self._running:
                return
            self._running = True
        try:
            threading.Thread(target=self._run, name="cellserver", daemon=True).start()
        except RuntimeError as error:  # the next reservation tries again
            self._running = False
            self._reporter.warn("places cannot be renewed: %r", error)

    def remove(self, ticket: Ticket) -> None:
        self._tickets.discard(ticket)

    def _run(self) -> None:
        while True:
            time.sleep(_TICK)
            park_if_forked(self._pid)
            now = uptime()
            with self._lock:
                if not self._tickets:
                    self._running = False
                    return
                if now < self._due:
                    continue
                self._due = math.inf
                tickets = self._tickets.copy()
            for ticket in tickets:
                self._attend(ticket, now)
            with self._lock:
                self._due = min(self._due, *(ticket.due for ticket in tickets), math.inf)

    def _attend(self, ticket: Ticket, now: float) -> None:
        if ticket.renewal and ticket.renewal.done and now >= ticket.due:
            self._read(ticket, ticket.renewal.outcome, now)
            ticket.renewal = None
        if time.time() >= ticket.ends:  # repeating the command would take the estimates again
            self.remove(ticket)
        elif not ticket.renewal and now >= ticket.due - ticket.interval * _EARLY:
            ticket.renewal = call = Call(ticket.words, ticket.caller)
            ticket.sent = now
            ticket.due = now + min(ticket.interval / 4, _RETRY)
            call.keep = True
            self._store.submit(call)

    def _read(self, ticket: Ticket, reply: object, now: float) -> None:
        """Schedule the next renewal. After a failure it stays due."""
        if not isinstance(reply, list) or not reply:
            self._reporter.warn("a place could not be renewed: %r", str(reply))
            return
        if reply[0] == 0:
            ticket.ends = time.time() - (now - ticket.sent) + ticket.lifetime
        else:
            self._reporter.warn("a request has lost its place, since its lease ended; it goes on")
        if shortest := leases(reply):  # it changes with the caller's plan
            ticket.interval = min(shortest.values()) / 3
        ticket.due = ticket.sent + ticket.interval
