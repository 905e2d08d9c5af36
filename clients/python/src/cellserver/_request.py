"""Decides on a call, and settles it if it is a reservation.

A call takes one step, or in a cluster one for each hash slot. The first refusal stops the rest, and
the earlier steps are settled at 0. (`Steps` is another thing: the type of generators that wait.)
"""

import time
from collections import deque
from collections.abc import Callable, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal

from ._call import Call, Steps, run_without_waiting
from ._commands import (
    check_command,
    crosses_slots,
    lacks_command,
    mcheck_command,
    rejects,
    reserve_command,
)
from ._decision import Decision
from ._engine import Engine, switched_off
from ._errors import NoRoom, NotRun, Rejected, StoreError, concurrent_error
from ._local import rank
from ._outbox import Debt
from ._renewals import RESERVATION_TTL_MS, Places, Ticket, new_ticket_name
from ._replies import leases
from ._settlement import Line, Settlement
from ._store import key_slot
from ._triples import PolicyTriple, RuleTriple, Triple, owner

_CHECK_TTL_MS = 5000  # of the steps of a plain check that may have to be undone
_MAX_MARGIN = 60.0  # seconds before its end from which a ticket is taken to have ended

# open:        the store has confirmed the ticket. It is settled by that.
# unconfirmed: the command was written, but got no reply or an error. It is settled by its ticket.
# unsent:      it was not written or not accepted, or there is no URL. Its cost is a kept charge.
# plain:       it was a check without a ticket. It is settled by a charge of the difference.
# ended:       the store has refused it, or it was settled.
State = Literal["open", "unconfirmed", "unsent", "plain", "ended"]


@dataclass(eq=False, slots=True)
class _Step:
    """The triples of a call that go in one command."""

    triples: list[Triple]
    state: State = "unsent"
    name: str = field(default_factory=new_ticket_name)  # of its ticket
    asked: float = 0.0  # Unix seconds
    probe: Call | None = None  # as in Engine.ask
    call: Call | None = None  # that asked for its decision
    decision: Decision | None = None
    ticket: Ticket | None = None
    places: Places | None = None
    rejection: StoreError | None = None  # the store would answer so, and is not asked


def check(
    engine: Engine, triples: Sequence[Triple], deadline: float | None = None
) -> Steps[Decision]:
    """Take tokens from all of the limits, or from none. `deadline` is as in Engine.ask.

    It reports the decision, unless that is only one try of a waiting call.
    """
    first, several, decision = triples[0], len(triples) > 1, None
    is_special = first.zero or first.unlimited or first.unlisted
    if not is_special and (not several or _fit_one_check(engine, triples)):
        probe = (yield from engine.pay_first(triples, deadline)) if engine.owing else None
        name, command = check_command(triples)
        call = engine.ask(command, triples, deadline, probe)
        if engine.store:
            yield call
        # A policy that the store rejects must not keep it from deciding on the others.
        if not (several and engine.rejections.note(call.outcome)):
            decision = engine.conclude(name, triples, call.outcome)
            if decision.error and decision.allowed:
                engine.owe(call, triples)
    if decision is None:
        decision = yield from Request(engine, triples, reserving=False, deadline=deadline).take()
    return engine.reporter.decided(decision) if deadline is None else decision


def _fit_one_check(engine: Engine, triples: Sequence[Triple]) -> bool:
    """Report whether they are rules that count, or policies that the store takes, of one caller."""
    identity, kind = triples[0].identity, type(triples[0])
    for t in triples:
        if t.zero or t.unlimited or t.unlisted or t.identity != identity or type(t) is not kind:
            return False
    rejections = engine.rejections
    return not (rejections and any(rejections.of(t, False) for t in triples))


def _caller_and_kind(triple: Triple) -> Hashable:
    return triple.identity, isinstance(triple, RuleTriple)


def _slot(triple: Triple) -> Hashable:
    return key_slot(triple.caller)


def _split(
    triples: Sequence[Triple], by: Callable[[Triple], Hashable], state: State
) -> list[_Step]:
    steps: dict[Hashable, _Step] = {}
    for triple in triples:
        steps.setdefault(by(triple), _Step([], state)).triples.append(triple)
    return list(steps.values())


class Request:
    """One call. Its owner takes it once and settles it at most once, and has the lock for that."""

    def __init__(
        self,
        engine: Engine,
        triples: Sequence[Triple],
        *,
        reserving: bool,
        deadline: float | None = None,
    ) -> None:
        self.engine = engine
        self._triples = triples
        self._reserving = reserving
        self._deadline = deadline  # as in Engine.ask
        self._steps: list[_Step] = []  # those that were begun

    @property
    def lost(self) -> bool:
        return any(step.places and step.places.lost for step in self._steps)

    def take(self, *, undoable: bool = False) -> Steps[Decision]:
        """Decide. A plain check that is `undoable` can be cancelled exactly for a few seconds."""
        if (refusal := switched_off(self._triples)) is not None:
            return refusal
        if (mistaken := self.engine.unlisted(self._triples, reserving=self._reserving)) is not None:
            self._triples = ()  # it takes nothing, so there is nothing to give back
            return mistaken
        # An unlimited rule has no say in a check, and is charged afterwards.
        asked = [t for t in self._triples if t.stored and (self._reserving or not t.unlimited)]
        rejected, asked = self._set_apart(asked)  # they go first: undoing them takes no round trip
        pending = deque(rejected + self._plan(asked, undoable))
        decisions = []
        try:
            while pending:
                step = pending.popleft()
                if self.engine.owing and not step.rejection:
                    step.probe = yield from self.engine.pay_first(step.triples, self._deadline)
                self._steps.append(step)
                instead = None
                if step.rejection:
                    step.asked = time.time()
                    step.decision = self.engine.conclude(
                        "CL.CHECK", step.triples, step.rejection, self._holder(step)
                    )
                elif step.state == "plain":
                    instead = yield from self._take_plain(step)
                else:
                    instead = yield from self._take(step, undoable or bool(pending))
                if instead:
                    self._steps.pop()
                    pending.extendleft(reversed(instead))
                    continue
                assert step.decision is not None
                if not step.decision.allowed:
                    yield from self.cancel()
                    return step.decision
                decisions.append(step.decision)
        except BaseException:  # the caller was cancelled, so no work will be done
            run_without_waiting(self.cancel())
            raise
        if not self._reserving:
            self._owe(1)
            decisions += yield from self._charge_unlimited(1)
        return joined(decisions, self._triples)

    def _set_apart(
        self, triples: list[Triple], outcome: Any = None
    ) -> tuple[list[_Step], list[Triple]]:
        """Return a step for the policies that the store rejects, if there are others, and those."""
        rejections = self.engine.rejections
        if len(triples) < 2 or not rejections:
            return [], triples
        errors = {
            t: outcome if rejects(outcome, t) else rejections.of(t, self._reserving)
            for t in triples
        }
        rejected, rest = [t for t in triples if errors[t]], [t for t in triples if not errors[t]]
        if not (rejected and rest):
            return [], triples
        return [_Step(rejected, rejection=errors[rejected[0]])], rest

    def _without_rejected(self, step: _Step, outcome: Any, state: State) -> list[_Step]:
        """Return the steps to take in place of one whose command has named such a policy."""
        if not (isinstance(outcome, Rejected) and self.engine.rejections.note(outcome)):
            return []
        rejected, rest = self._set_apart(step.triples, outcome)
        return rejected and [*rejected, _Step(rest, state)]

    def _owe(self, sign: int) -> None:
        """Charge the steps of a plain check that failure modes have allowed, or undo that."""
        for step in self._steps:
            if step.call and step.decision is not None and step.decision.error:
                self.engine.owe(step.call, step.triples, sign)

    def _charge_unlimited(self, sign: int) -> Steps[list[Decision]]:
        decisions = []
        for triple in self._triples:
            if triple.unlimited and triple.cost:
                charged = yield from self.engine.charge(triple, sign * triple.cost, 0, None)
                decisions.append(Decision(True, error=charged.error))
        return decisions

    def _plan(self, triples: list[Triple], undoable: bool) -> list[_Step]:
        store = self.engine.store
        if not (self._reserving or undoable) and len(set(map(_caller_and_kind, triples))) == 1:
            return [_Step(triples, "plain")]
        if len(triples) > 1 and store and store.clustered:
            return _split(triples, _slot, "unsent")
        return [_Step(triples)] if triples else []

    def _take(self, step: _Step, undoable: bool) -> Steps[list[_Step] | None]:
        """Decide on a step by CL.RESERVE or CL.MCHECK, or return the steps to take in its place."""
        engine = self.engine
        step.asked = time.time()
        if self._reserving or undoable:
            ttl_ms = RESERVATION_TTL_MS if self._reserving else _CHECK_TTL_MS
            name, command = "CL.RESERVE", reserve_command(step.name, ttl_ms, step.triples)
            lifetime = ttl_ms / 1000 - min(ttl_ms / 10_000, _MAX_MARGIN)
            step.ticket = Ticket(command, step.triples[0].caller, lifetime, step.asked + lifetime)
        else:
            name, command = "CL.MCHECK", mcheck_command(step.triples)
        if engine.lacks(name):
            return _split(step.triples, self._plain_command, "plain")
        if engine.store and step.ticket:
            step.state = "unconfirmed"
        step.call = call = engine.ask(command, step.triples, self._deadline, step.probe)
        if engine.store:
            yield call
        outcome = call.outcome
        if isinstance(outcome, Rejected):
            if lacks_command(outcome):
                engine.note_lack(name, outcome)
                return _split(step.triples, self._plain_command, "plain")
            if crosses_slots(outcome) and len(parts := _split(step.triples, _slot, "unsent")) > 1:
                return parts  # the first call is planned before the store is known to be a cluster

        places = leases(outcome)
        if places and not self._reserving:  # nothing would free them, and CL.MCHECK would reject it
            step.state = "open" if outcome[0] == 0 else "ended"
            yield from engine.pay(self._debts(step, dict.fromkeys(step.triples, 0)))
            outcome = concurrent_error(next(iter(places)))
        if instead := self._without_rejected(step, outcome, "unsent"):
            return instead
        step.decision = engine.conclude(name, step.triples, outcome, self._holder(step))
        if not call.written or isinstance(outcome, (Rejected, NoRoom)):
            # The store would refuse a settlement as a whole, but takes the charges that it can.
            step.state = "unsent"
        elif step.decision.error:
            # An error reply changes nothing, so there is nothing to give back after one.
            untouched = isinstance(outcome, NotRun) and not step.decision.allowed
            step.state = "unconfirmed" if step.ticket and not untouched else "unsent"
        elif not step.decision.allowed:
            step.state = "ended"
        else:
            step.state = "open" if step.ticket else "plain"
            if places:
                engine.local.hold(step.name, step.triples)
        if self._reserving and step.decision.allowed:
            self._renew(step, _leases_in(step.decision) if step.decision.error else places)
        return None

    def _renew(self, step: _Step, leases: dict[str, float]) -> None:
        """Keep the places that the store has granted, or take those that it never got to."""
        if leases and self.engine.renewals:
            triples: list[Triple] = [
                t for t in step.triples if isinstance(t, PolicyTriple) and t.name in leases
            ]
            step.places = Places(triples, None if step.state == "unsent" else step.ticket)
            self.engine.renewals.add(step.places, min(leases.values()), held=step.state == "open")

    def _plain_command(self, triple: Triple) -> Hashable:
        """CL.CHECK rejects a policy with places, which must not keep the others from the store."""
        policies = self.engine.local.policies
        places = not isinstance(triple, RuleTriple) and policies.has_places(triple)
        return _caller_and_kind(triple), places

    def _take_plain(self, step: _Step) -> Steps[list[_Step] | None]:
        """Decide on a step without a ticket, or return the steps to take in its place."""
        step.asked = time.time()
        if not (triples := [triple for triple in step.triples if not triple.unlimited]):
            step.decision = Decision(True)
            return None
        if not self._reserving:
            step.state = "unsent"  # until it passes: a check that times out may still be charged
        name, command = check_command(triples)
        step.call = call = self.engine.ask(command, triples, self._deadline, step.probe)
        if self.engine.store:
            yield call
        if instead := self._without_rejected(step, call.outcome, "plain"):
            return instead
        step.decision = self.engine.conclude(name, triples, call.outcome, self._holder(step))
        if not self.engine.store or isinstance(step.decision.error, NotRun | Rejected):
            step.state = "unsent"
        elif not step.decision.error:
            step.state = "plain" if step.decision.allowed else "ended"
        return None

    def _holder(self, step: _Step) -> str:
        return step.name if self._reserving else ""

    def cancel(self) -> Steps[list[Decision]]:
        """Give everything back."""
        return self.settle(dict.fromkeys(self._triples, 0))

    def undo(self) -> Steps[list[Decision]]:
        """Cancel a plain check that has passed, and so has charged its unlimited rules too."""
        self._owe(-1)
        decisions = yield from self.cancel()
        yield from self._charge_unlimited(-1)
        return decisions

    def settle(self, costs: Mapping[Triple, int]) -> Steps[list[Decision]]:
        """Book what the request has cost, and free its places. It goes on if the caller leaves."""
        here: list[Decision] = []
        debts: list[Debt] = []
        for step in self._steps:
            if step.state != "ended":
                if step.places and self.engine.renewals:
                    debts += self.engine.renewals.remove(step.places)
                here += self._settle_here(step, costs)
                debts += self._debts(step, costs)
        return here + (yield from self.engine.pay(debts))

    def correct(
        self, booked: Mapping[Triple, int], costs: Mapping[Triple, int]
    ) -> Steps[list[Decision]]:
        """Charge or refund what the costs have changed by since they were settled."""
        engine, now = self.engine, time.time()
        debts: list[Debt] = []
        for step in self._steps:
            if not (
                lines := [
                    Line(t, booked[t], costs[t]) for t in step.triples if booked[t] != costs[t]
                ]
            ):
                continue
            if engine.outbox:
                late = Settlement(step.name, lines, True, step.asked, now, now)
                debts += engine.outbox.as_charges(late)
            else:
                charges = [line.difference(now - step.asked) for line in lines]
                engine.local.fail([line.triple for line in lines], None, now, step.name, charges)
        return engine.pay(debts)

    def _settle_here(self, step: _Step, costs: Mapping[Triple, int]) -> list[Decision]:
        """Free the step's places, and correct the local counts if they have allowed it."""
        engine, decision, now = self.engine, step.decision, time.time()
        engine.local.release(step.name, step.triples)
        if not decision or (engine.store and not decision.error):
            return []
        charges = [line.difference(now - step.asked) for line in _lines(step, costs)]
        return [engine.local.fail(step.triples, decision.error, now, step.name, charges)]

    def _debts(self, step: _Step, costs: Mapping[Triple, int]) -> list[Debt]:
        """End a step. Return what to send and wait for; the rest is left to the outbox."""
        state, step.state = step.state, "ended"
        if not (outbox := self.engine.outbox):
            return []
        taken = None  # the command got no reply, or the caller did not wait for one
        if state == "open" or (step.decision is not None and not step.decision.error):
            taken = True
        if state == "unsent":
            taken = False
        ends = step.ticket.ends if step.ticket else 0
        settlement = Settlement(
            step.name, _lines(step, costs), taken, step.asked, time.time(), ends
        )
        if state == "open":
            return [settlement]
        if state == "unconfirmed":  # its caller has waited for this store once already
            run_without_waiting(outbox.send([settlement]))
        elif taken:
            return outbox.as_charges(settlement)
        else:
            outbox.keep(outbox.as_charges(settlement))
        return []


def _lines(step: _Step, costs: Mapping[Triple, int]) -> list[Line]:
    """A check without a ticket has left out the unlimited rules."""
    return [
        Line(t, 0 if t.unlimited and not step.ticket else t.cost, costs[t]) for t in step.triples
    ]


def _leases_in(decision: Decision) -> dict[str, float]:
    """Return what `leases` would, for the limits by which this process has decided."""
    places = [
        (s.rule.period, s.name)
        for s in decision.limits
        if s.rule and s.rule.algorithm == "concurrent"
    ]
    return {name.partition("/")[0]: lease for lease, name in sorted(places, reverse=True)}


def joined(decisions: Sequence[Decision], triples: Sequence[Triple]) -> Decision:
    """Return one decision for the steps of a call that has passed, in the order of the call."""
    if len(decisions) == 1:
        return decisions[0]
    statuses = (status for decision in decisions for status in decision.limits)
    limits = tuple(sorted(statuses, key=lambda status: triples.index(owner(status, triples))))
    decisive = max(limits, key=rank, default=None)
    error = next((decision.error for decision in decisions if decision.error), None)
    return Decision(True, limits, decisive, error=error)
