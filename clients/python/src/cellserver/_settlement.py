"""What a request has cost in all: as a CL.SETTLE, or as plain charges where that cannot be."""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from ._charge import Charge
from ._commands import rejects, settle_command
from ._decision import Limit
from ._policies import PolicyMemory
from ._resp import Words
from ._store import key_slot
from ._triples import RuleTriple, Triple

_RESEND = 60  # seconds from the first write of unknown fate
_TTL_MS = 2 * _RESEND * 1000  # so that the store still knows a last resend that stalls

_ID_RESEND = 86400  # seconds for which a charge with an ID is sent
_ID_TTL_MS = 3 * 86400 * 1000

_REFUND_MARGIN = 0.005  # seconds that a refund is allowed for reaching the store in its window

_ANY_LIMIT = Limit("none", "1/1s")  # with a cost of 0, it names a caller and changes nothing


class Line(NamedTuple):
    triple: Triple
    estimate: int
    cost: int

    def difference(self, duration: float) -> tuple[int, float]:
        """Return the tokens and the age of the correction, for a request that took so long."""
        tokens = self.cost - self.estimate
        return tokens, max(duration, 0) if tokens < 0 else 0

    def doubt(self) -> str:
        return (
            f"the request cost {self.cost}, and it is unknown whether the store took the estimate"
            f" of {self.estimate}"
        )


@dataclass(eq=False, slots=True)
class Settlement:
    """The costs of one step of a reservation, or a charge with an ID. Times are Unix seconds."""

    ticket: str
    lines: list[Line]  # in the reservation's order, since a ticket belongs to its first caller
    taken: bool | None  # whether the store has the estimates; None if that is not known
    asked: float  # when the estimates were asked for
    at: float  # when the request ended
    send_by: float  # from then on the store may have forgotten the ticket
    has_id: bool = False
    in_doubt: bool = False  # it was written and got no reply, so the store may have booked it

    @staticmethod
    def of_id(triple: Triple, id_: bytes, tokens: int, now: float, age: float) -> Settlement:
        name = triple.name.encode(errors="surrogatepass")
        ticket = hashlib.sha256(b"%b\n%b" % (name, id_)).hexdigest()[:32]
        lines, at = [Line(triple, 0, tokens)], now - age
        return Settlement(ticket, lines, False, at, at, now + _ID_RESEND, has_id=True)

    @property
    def triple(self) -> Triple:
        return self.lines[0].triple

    @property
    def caller(self) -> bytes:
        return self.triple.caller

    @property
    def target(self) -> Words:
        """The outbox keeps settlements by this."""
        return "CL.SETTLE", self.caller, self.ticket

    def words(self, now: float) -> bytes:
        ttl_ms = _ID_TTL_MS if self.has_id else _TTL_MS
        return settle_command(self.ticket, ttl_ms, max(int((now - self.at) * 1000), 0), self.lines)

    def probe(self) -> Words:
        """Return a command that tries the store in its place, and leaves nothing behind."""
        return "CL.SETTLE", "probe", 1, 0, *self.triple.words(0)

    def due(self, now: float) -> Settlement | None:
        return self if now < self.send_by else None

    def unanswered(self, written: float) -> None:
        """Note a write that got no reply. Resending ends before the store could forget that."""
        self.in_doubt = True
        if not self.has_id:
            self.send_by = min(self.send_by, written + _RESEND)

    def by_slot(self) -> list[Settlement]:
        """Split it for a cluster, which then has rejected the reservation too."""
        slots: dict[int, list[Line]] = {}
        for line in self.lines:
            slots.setdefault(key_slot(line.triple.caller), []).append(line)
        return [replace(self, lines=lines) for lines in slots.values()]

    def split_off(self, error: object) -> tuple[Settlement, Settlement] | None:
        """Return the part for a policy that the store has rejected and the rest, if it has both."""
        rejected = [line for line in self.lines if rejects(error, line.triple)]
        rest = [line for line in self.lines if line not in rejected]
        if not (rejected and rest):
            return None
        rest.sort(key=lambda line: line.triple.caller != self.caller)
        if rest[0].triple.caller != self.caller:  # to whom the ticket belongs
            first = RuleTriple(b"", "", _ANY_LIMIT)
            first.caller = self.caller
            rest.insert(0, Line(first, 0, 0))
        return replace(self, lines=rejected), replace(self, lines=rest)

    def forget(self, triple: Triple) -> None:
        """Have it change nothing for one caller and limit. Its ticket needs the line to stay."""
        for i, line in enumerate(self.lines):
            if line.triple.same_count(triple):
                tokens = line.estimate if self.taken else 0
                self.lines[i] = Line(line.triple, tokens, tokens)

    def losses(self, policies: PolicyMemory) -> Iterator[tuple[Line, int]]:
        """Return the tokens by which the store may be wrong if it is dropped."""
        for line in self._counted(policies):
            _, estimate, cost = line
            yield line, cost - estimate if self.taken or cost < estimate else cost

    def doubts(self, policies: PolicyMemory) -> Iterator[tuple[Line, int]]:
        """Return those by which it may be wrong after `charges`."""
        for line in self._counted(policies) if self.taken is None else ():
            _, estimate, cost = line
            yield line, cost - estimate if cost < estimate else estimate

    def charges(self, policies: PolicyMemory) -> Iterator[Charge]:
        """Return the plain charges and refunds that are certainly owed."""
        for triple, estimate, cost in self._counted(policies):
            tokens = cost if self.taken is False else cost - estimate
            # A further cost counts from the request's end: a full bucket would ignore an old one.
            if tokens > 0:
                yield replace(Charge.of(triple, tokens, policies, self.at), settles=True)
            elif tokens < 0 and self.taken:
                yield replace(self._refund(triple, tokens, policies), settles=True)

    def _counted(self, policies: PolicyMemory) -> Iterator[Line]:
        return (line for line in self.lines if policies.counts_tokens(line.triple))

    def _refund(self, triple: Triple, tokens: int, policies: PolicyMemory) -> Charge:
        """Return a refund that reaches only the period of the estimate, by this process's clock."""
        refund = Charge.of(triple, tokens, policies, self.at, max(self.at - self.asked, 0.001))
        if not isinstance(triple, RuleTriple):
            return refund
        rule = triple.rule
        if rule.algorithm == "bucket":
            return replace(refund, at=self.at)
        end = self.asked + rule.period if rule.algorithm == "log" else rule.window(self.asked)[1]
        return replace(refund, at=self.asked, send_by=end - _REFUND_MARGIN)
