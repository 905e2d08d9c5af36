"""One process's part of a Limiter: asks the store, and falls back on the local counts."""

import threading
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Protocol
from weakref import ReferenceType, WeakSet

from ._call import Call, Steps, run
from ._charge import Charge
from ._commands import lacks_command, needs_reserve, rejected_policy
from ._decision import Decision, Status
from ._errors import NoRoom, NotRun, StoreError, concurrent_error, mistake, store_error
from ._learning import Learner
from ._lines import Lines
from ._local import Local
from ._mistakes import LimitRecord
from ._outbox import Debt, Outbox, is_answer
from ._place_lines import PlaceLines
from ._process import monotonic, start_thread, uptime
from ._rejections import Rejections
from ._renewals import Renewals
from ._replies import leases, read
from ._report import Reporter, log
from ._resp import Words, with_word
from ._settlement import Settlement
from ._store import Store
from ._successors import Successors
from ._triples import PolicyTriple, RuleTriple, Triple
from ._turns import Turns
from ._unlisted import unlisted_error

DEFAULT_TIMEOUT = 0.1  # seconds

_MAX_WAITING_TIMEOUT = 0.5  # seconds for one try of a call that is willing to wait
_RETRY_COMMAND = 10.0  # seconds after which a command that the store lacked is tried again
_WITH_TICKET = frozenset(["CL.RESERVE", "CL.SETTLE"])
_EXIT_TIMEOUT = 3.0  # seconds; closing takes at most two

# The threads of `Engine.abandon`. They are daemons, since any other kind starts by taking a lock
# that the garbage collector's thread may hold.
_closing = WeakSet[threading.Thread]()


class Open(Protocol):
    """What closing needs of a reservation."""

    def _close(self) -> None: ...


class Engine:
    """Without a store, and so without an outbox, all is decided in this process."""

    def __init__(
        self,
        store: Store | None,
        local: Local,
        record: LimitRecord,
        reporter: Reporter,
        size: int,
        *,
        default_timeout: bool,
        learns: bool,
    ) -> None:
        self.store = store
        self.local = local
        self.reporter = reporter
        self.outbox = Outbox(store, local.policies, reporter, size) if store else None
        self.owing = self.outbox.owing if self.outbox else {}  # true while anything is kept
        self.renewals = Renewals(store, self.outbox, reporter) if store and self.outbox else None
        # By id(). Each stays until it is settled, also once the garbage collector has found it.
        self.reservations: dict[int, ReferenceType[Open]] = {}
        self.lines = Lines()
        self.turns = Turns()
        self.place_lines = PlaceLines()
        self.successors = Successors()
        self.rejections = Rejections(store, record)
        self.closed = False
        self._record = record
        self._learner = Learner(store, local) if store and learns else None
        self._default_timeout = default_timeout
        self._lacking: dict[object, float] = {}  # the Unix time when each command was last rejected

    def lacks(self, command: object) -> bool:
        since = self._lacking.get(command)
        return since is not None and 0 <= time.time() - since < _RETRY_COMMAND

    def note_lack(self, command: object, error: StoreError) -> None:
        self._lacking[command] = time.time()
        (self.reporter.unordered if command == "CL.PSCHEDULE" else self.reporter.lacking)(error)

    def grace(self, deadline: float) -> float:
        """Return the Call.grace for one try of a call that waits until that monotonic time."""
        timeout = min((deadline - monotonic()) / 2, _MAX_WAITING_TIMEOUT)
        return max(timeout - DEFAULT_TIMEOUT, 0) if self._default_timeout else 0

    def pay_first(self, triples: Sequence[Triple], deadline: float | None) -> Steps[Call | None]:
        """Send what is kept for the triples, and return the `probe` for `ask`."""
        assert self.outbox
        return self.outbox.send_first(triples, 0 if deadline is None else self.grace(deadline))

    def ask(
        self, command: bytes, triples: Sequence[Triple], deadline: float | None, probe: Call | None
    ) -> Call:
        """Send a command that decides. Its call is to be waited for, unless there is no store.

        `deadline` is the monotonic time until which a waiting call tries, and None for any other.
        Such a call expects to be refused, so it must start no ban. It shares its timeout with a
        `probe` that went before it, and is not sent if that has failed.
        """
        if deadline is not None and any(isinstance(t, PolicyTriple) for t in triples):
            command = with_word(command, "NOBAN")
        call = Call(command, triples[0].caller)
        call.meanwhile = self.local.backlog.catch_up
        if deadline is not None:
            call.grace = self.grace(deadline)
        if probe:
            if not is_answer(probe.outcome):
                call.finish(store_error(None, probe.outcome, NotRun))
                return call
            call.spent = probe.spent
        if self.store:
            self.store.submit(call)
        return call

    def conclude(
        self,
        command: object,
        triples: Sequence[Triple],
        outcome: Any,
        holder: str = "",
        charges: Sequence[tuple[int, float]] | None = None,
    ) -> Decision:
        """Decide by the store's reply, or else as Local.fail does."""
        now = time.time()
        if self.store and not isinstance(outcome, StoreError):
            try:
                decision = read(command, triples, outcome, charges is not None, self.local, now)
            except AttributeError, LookupError, TypeError, ValueError:
                outcome = store_error(None, f"unexpected reply to {command!s}", StoreError)
            else:
                for t in triples:
                    if t.form.label not in self._record.decided and charges is None:
                        self._record.note_decision(t.form.label)
                    if t.policy is not None and self._learner:
                        self._learner.refresh(t, now, command in _WITH_TICKET)
                return decision
        return self._fail(triples, outcome, now, holder, charges)

    def _fail(
        self,
        triples: Sequence[Triple],
        error: Any,
        now: float,
        holder: str,
        charges: Sequence[tuple[int, float]] | None,
    ) -> Decision:
        if charges is None:  # a program may only charge, and then nothing would end the mistake
            self._record.note_rejection(triples, error)
        if mistakes := self._mistakes(triples, error):
            # The kind of the error tells the command's fate.
            error = mistake(store_error(None, next(iter(mistakes.values())), type(error)))
        elif needs_reserve(error):  # the server's words name its commands, and not this package's
            error = concurrent_error(rejected_policy(error) or triples[0].name)
        decision = self.local.fail(triples, error, now, holder, charges, mistaken=mistakes)
        if self.store:
            self.reporter.failed(error, triples, charge=charges is not None)
        else:
            self.reporter.without_url()
        if mistakes:
            return replace(decision, error=error)
        if needs_reserve(decision.error):
            self.reporter.warn("only reserve() can take a place: %r", str(decision.error))
        elif decision.error is not error:
            self.reporter.warn("%s", decision.error)
        if isinstance(error, NoRoom) and self._learner:
            for t in triples:
                if t.policy is not None:
                    self._learner.refresh(t, now, False)
        return decision

    def _mistakes(self, triples: Sequence[Triple], error: Any) -> Mapping[Triple, StoreError]:
        if wrong_url := self.store and self.store.logins.mistake:
            return dict.fromkeys(triples, wrong_url)
        return self._record.mistakes(triples, error)

    def unlisted(
        self, triples: Sequence[Triple], *, reserving: bool = False, charge: bool = False
    ) -> Decision | None:
        """Decide a whole call as a mistake if one of its keys stands for an unlisted proxy."""
        for triple in triples:
            if triple.unlisted:
                error = unlisted_error(triple.key)
                self.reporter.failed(error, triples, charge=charge)
                holder = "unlisted" if reserving else ""
                decision = self.local.fail(triples, error, time.time(), holder, mistaken=triples)
                self.local.release(holder, triples)
                return replace(decision, error=error)
        return None

    def owe(self, call: Call, triples: Sequence[Triple], sign: int = 1) -> None:
        """Have the long limits charged for a check that their failure modes have allowed.

        The local counts have it already. A sign of -1 undoes an earlier call with these arguments.
        """
        if not self.outbox:
            return
        policies, now = self.local.policies, time.time()
        mistakes = self._mistakes(triples, None)
        accepted = [t for t in triples if not (self.rejections.of(t, False) or t in mistakes)]
        costs = [t for t in accepted if t.cost and policies.counts_tokens(t)]
        charges = [Charge.of(t, sign * t.cost, policies, now) for t in costs]
        self.outbox.keep_unless_counted(call, [each for each in charges if each.may_be_long])

    def charge(self, triple: Triple, tokens: int, age: float, id_: bytes | None) -> Steps[Decision]:
        """Make a charge, which goes on if the caller leaves."""
        if not triple.stored:
            refusal = switched_off([triple])
            return Decision(True) if refusal is None else refusal
        if triple.unlisted and (decision := self.unlisted([triple], charge=True)) is not None:
            self.reporter.dropped(triple.name, tokens, decision.error or StoreError())
            return decision
        now = time.time()
        debt: Debt = Charge.of(triple, tokens, self.local.policies, now, age)
        if id_ is not None:
            debt = Settlement.of_id(triple, id_, tokens, now, age)
        outcome = None
        if self.outbox:
            [(debt, outcome)] = yield from self.outbox.send([debt])
        if isinstance(debt, Settlement):
            if leases(outcome):  # unlike CL.CHARGE, CL.SETTLE takes such a policy and does nothing
                outcome = concurrent_error(triple.name)
                self.reporter.dropped(triple.name, tokens, outcome)
            if lacks_command(outcome) or not self.local.is_new(debt.target):
                tokens = 0
        return self.conclude(debt.target[0], [triple], outcome, charges=[(tokens, age)])

    def pay(self, debts: Sequence[Debt]) -> Steps[list[Decision]]:
        """Settle what the store has granted. That goes on if the caller leaves."""
        decisions = []
        for debt, outcome in (yield from self.outbox.send(debts)) if self.outbox else ():
            if isinstance(debt, Charge):
                triples = [debt.triple]
                charges = [(debt.tokens, max(time.time() - debt.at, 0) if debt.tokens < 0 else 0)]
            else:
                triples = [line.triple for line in debt.lines]
                charges = [line.difference(debt.at - debt.asked) for line in debt.lines]
            decisions.append(self.conclude(debt.target[0], triples, outcome, "settled", charges))
        return decisions

    def reset(self, triples: Sequence[Triple]) -> Steps[bool]:
        """Forget the callers' counts and what waits for them, and have the store do so too."""
        for triple in triples:
            self.local.reset(triple)
        if not self.store or not self.outbox:
            return True
        calls = []
        for triple in triples:
            self.outbox.forget(triple)
            words: Words = "CL.RESET", triple.caller, triple.name
            if isinstance(triple, RuleTriple):
                words = "DEL", triple.caller
            call = Call(words, triple.caller)
            call.keep = True
            self.store.submit(call)
            calls.append(call)
        yield from calls
        errors = [call.outcome for call in calls if isinstance(call.outcome, StoreError)]
        if errors:
            self.reporter.reset_failed(errors[0])
        return not errors

    def close(self) -> Steps[None]:
        """Settle the open reservations, send what is kept, and end the threads."""
        since = uptime()
        self.closed = True
        for reference in self.reservations.copy().values():
            if reservation := reference():
                reservation._close()
        if self.outbox:
            yield from self.outbox.close(since, lambda: bool(self.reservations))

    def abandon(self) -> None:
        """Close without waiting, since the garbage collector may run in one of the threads."""
        self.closed = True
        if not self.store or not self.outbox:
            return
        if not (self.outbox.busy or self.reservations):
            return self.store.close()
        try:
            _closing.add(start_thread(lambda: run(self.close())))
        except RuntimeError as error:
            log.warning("the charges that a dropped Limiter has kept are lost: %r", error)


def wait_for_abandoned() -> None:
    """Let dropped Limiters send their charges before the process ends."""
    deadline = uptime() + _EXIT_TIMEOUT
    for thread in list(_closing):
        thread.join(max(deadline - uptime(), 0))


def switched_off(triples: Sequence[Triple]) -> Decision | None:
    """Return the refusal if a rule has a count of 0, which needs no store."""
    zeros = [
        Status(t.name, t.rule, t.cost, t.limit.fail, "local", True, key=t.key)
        for t in triples
        if t.zero and isinstance(t, RuleTriple)
    ]
    return Decision(False, tuple(zeros), zeros[0]) if zeros else None
