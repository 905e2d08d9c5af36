"""Renews the leases of places while their requests run."""

import math
import os
import threading
import time
from dataclasses import dataclass, field

from ._call import Call
from ._commands import rejected_policy, rejects, reserve_command
from ._errors import NotRun, Rejected
from ._outbox import Outbox
from ._process import park_if_forked, start_thread, uptime
from ._replies import leases
from ._report import Reporter
from ._settlement import Line, Settlement
from ._store import Store
from ._triples import Triple

RESERVATION_TTL_MS = 86_400_000

_TICK = 0.05  # seconds between two looks at the clock
_RETRY = 1.0  # the most seconds until a renewal that has failed is repeated
_EARLY = 0.1  # the share of its interval by which a renewal goes early, to join others


@dataclass(eq=False, slots=True)
class Ticket:
    """A reservation that was sent to the store."""

    command: bytes  # its CL.RESERVE
    caller: bytes
    lifetime: float  # the seconds for which the store certainly keeps it after that command
    ends: float  # the Unix time until which it certainly does


def new_ticket_name() -> str:
    return os.urandom(16).hex()


@dataclass(eq=False, slots=True)
class Places:
    """The places of one step. Times are uptimes.

    They are renewed by the step's ticket, unless the store never got that or now rejects one of its
    policies. Then they have a separate ticket, which takes no tokens.
    """

    triples: list[Triple]
    ticket: Ticket | None
    name: str = field(default_factory=new_ticket_name)  # of the separate ticket
    written: bool = False  # the store may have that
    lost: bool = False

    interval: float = 0.0  # seconds between two renewals
    due: float = 0.0  # when to renew them, or to look at the reply
    expires: float = math.inf  # when their lease ends, once the store has confirmed one
    renewal: Call | None = None
    sent: float = 0.0

    def call(self) -> Call:
        if self.ticket:
            return Call(self.ticket.command, self.ticket.caller)
        command = reserve_command(self.name, RESERVATION_TTL_MS, self.triples)
        return Call(command, self.triples[0].caller)

    def note_write(self) -> None:
        if self.renewal and not self.ticket:
            self.written |= not isinstance(self.renewal.result, NotRun | Rejected)

    def release(self) -> list[Settlement]:
        """Return what frees the places of the separate ticket."""
        self.note_write()
        lines, now = [Line(triple, 0, 0) for triple in self.triples], time.time()
        send_by = now + RESERVATION_TTL_MS / 1000
        return [Settlement(self.name, lines, False, now, now, send_by)] if self.written else []


class Renewals:
    """Its thread is a daemon, runs only while there are places, and knows no Reservation."""

    def __init__(self, store: Store, outbox: Outbox, reporter: Reporter) -> None:
        self._store = store
        self._outbox = outbox
        self._reporter = reporter
        self._pid = os.getpid()
        self._lock = threading.RLock()  # the garbage collector may settle at any point
        self._held: set[Places] = set()
        self._due = math.inf  # none is due before this
        self._running = False

    def add(self, places: Places, lease: float, *, held: bool) -> None:
        places.interval = lease / 3
        places.due = uptime() + places.interval
        if held:
            places.expires = uptime() + lease
        with self._lock:
            self._held.add(places)
            self._due = min(self._due, places.due)
            if self._running:
                return
            self._running = True
        try:
            start_thread(self._run)
        except RuntimeError as error:  # the next reservation tries again
            self._running = False
            self._reporter.warn("places cannot be renewed: %r", error)

    def remove(self, places: Places) -> list[Settlement]:
        """Stop renewing them, and return what must be sent besides the step's own settlement."""
        with self._lock:
            self._held.discard(places)
            return places.release()

    def _run(self) -> None:
        while True:
            time.sleep(_TICK)
            park_if_forked(self._pid)
            now = uptime()
            with self._lock:
                if not self._held:
                    self._running = False
                    return
                if now < self._due:
                    continue
                self._due = math.inf
                held = self._held.copy()
            for places in held:
                self._attend(places, now)
            with self._lock:
                self._due = min(self._due, *(places.due for places in held), math.inf)

    def _attend(self, places: Places, now: float) -> None:
        if places.renewal and places.renewal.done and now >= places.due:
            places.note_write()
            reply, places.renewal = places.renewal.outcome, None
            self._read(places, reply, now)
        if places.renewal or now < places.due - places.interval * _EARLY:
            return
        if places.ticket and time.time() >= places.ticket.ends:
            self._separate(places, None)  # repeating the command would take the estimates again
        with self._lock:
            if places not in self._held:
                return
            places.renewal = call = places.call()
        places.sent = now
        places.due = now + min(places.interval / 4, _RETRY)
        call.keep = True
        self._store.submit(call)

    def _separate(self, places: Places, rejection: object) -> None:
        """Move the places to a new ticket, without a policy that the store has rejected."""
        with self._lock:
            former = places.release()
            places.ticket, places.name, places.written = None, new_ticket_name(), False
            places.triples = [t for t in places.triples if not rejects(rejection, t)]
            if not places.triples:
                self._held.discard(places)
        self._outbox.keep(former)

    def _read(self, places: Places, reply: object, now: float) -> None:
        """Schedule the next renewal. After a failure it stays due."""
        if rejected_policy(reply) is not None:
            return self._separate(places, reply)
        refused = False
        if not isinstance(reply, list) or not reply:
            self._reporter.warn("a place could not be renewed: %r", str(reply))
        elif reply[0] != 0:  # a separate ticket competes with the old place, until that expires
            refused = bool(places.ticket) or places.expires == math.inf
        else:
            if places.ticket:
                places.ticket.ends = time.time() - (now - places.sent) + places.ticket.lifetime
            if shortest := leases(reply):  # it changes with the caller's plan
                places.interval = min(shortest.values()) / 3
            places.due = places.sent + places.interval
            places.expires = places.sent + 3 * places.interval
            return None
        if refused or now >= places.expires:
            places.lost = True
            self._reporter.warn("a request has lost its place, and goes on without it")
