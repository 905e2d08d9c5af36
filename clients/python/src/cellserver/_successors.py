"""Gives what the check of a cancelled wait has taken to the next calls with the same limits.

Under overload the first in line is always about to be cancelled, often within a round trip. A
refund would not help, since the next call would lose the tokens in the same way.
"""

import threading
from collections import OrderedDict
from collections.abc import Hashable, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import islice

from ._alarm import Sleeper
from ._call import Call, Steps
from ._decision import Decision, Status
from ._errors import StoreError
from ._triples import Triple, owner

_MAX_CANDIDATES = 100  # calls, in the search for those that the tokens suffice for


@dataclass(eq=False, slots=True)
class _Successor:
    triples: Sequence[Triple]
    step: Call | float | None = None  # for which it is waiting
    decision: Decision | None = None  # that it was given


class Successors:
    """The calls of `wait` in one process, by their limits and then in the order of arrival."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # the garbage collector may end a wait at any point
        self._waiting: dict[Hashable, OrderedDict[_Successor, None]] = {}

    def wait(self, triples: Sequence[Triple], steps: Steps[Decision]) -> Steps[Decision]:
        """Take the steps of a call, until they end or it is given the tokens of another."""
        name, this = _name(triples), _Successor(triples)
        result = None
        with closing(steps):
            with self._lock:
                self._waiting.setdefault(name, OrderedDict())[this] = None
            try:
                while not this.decision:
                    this.step = next(steps)
                    if not this.decision:
                        yield this.step
                result = this.decision
            except StopIteration as end:
                result = this.decision if this.decision and not end.value else end.value
            finally:
                with self._lock:
                    del self._waiting[name][this]
                    if not self._waiting[name]:
                        del self._waiting[name]
                if this.decision and this.decision is not result:
                    self._hand_on(triples, this.decision)
        return result

    def check(self, triples: Sequence[Triple], steps: Steps[Decision]) -> Steps[Decision]:
        """Take the steps of a check. If its call leaves while others wait, it goes on for them."""
        while True:
            try:
                step = next(steps)
            except StopIteration as end:
                decision: Decision = end.value
                return decision
            try:
                yield step
            except BaseException:
                self._detach(triples, steps, step)
                raise

    def _detach(self, triples: Sequence[Triple], steps: Steps[Decision], step: object) -> None:
        if not isinstance(step, Call) or _name(triples) not in self._waiting:
            steps.close()
            return
        step.keep = True
        step.left = True
        if not step.done:
            step.flush()
        step.then(lambda: self._resume(triples, steps, step))

    def _resume(self, triples: Sequence[Triple], steps: Steps[Decision], call: Call) -> None:
        if isinstance(call.outcome, StoreError):  # no failure mode decides for a call that has left
            steps.close()
            return
        try:
            self._detach(triples, steps, next(steps))
        except StopIteration as end:
            if end.value.allowed and not end.value.error:
                self._hand_on(triples, end.value)

    def _hand_on(self, triples: Sequence[Triple], decision: Decision) -> None:
        tokens = [triple.cost for triple in triples]
        with self._lock:
            for each in list(islice(self._waiting.get(_name(triples), ()), _MAX_CANDIDATES)):
                rest = [n - triple.cost for n, triple in zip(tokens, each.triples, strict=True)]
                # A plain sleep cannot be cut short, and tokens that are used late break the pace.
                if each.decision or isinstance(each.step, float) or min(rest) < 0:
                    continue
                tokens, each.decision = rest, with_costs(decision, each.triples)
                if isinstance(step := each.step, Sleeper):
                    step.call()
                if not any(tokens):
                    return


def _name(triples: Sequence[Triple]) -> Hashable:
    return tuple((triple.key, triple.words(0)) for triple in triples)


def with_costs(decision: Decision, triples: Sequence[Triple]) -> Decision:
    """Return a decision for another call, which has the same keys and limits."""

    def own(status: Status) -> Status:
        return replace(status, cost=owner(status, triples).cost)

    decisive = decision.decisive and own(decision.decisive)
    return replace(decision, limits=tuple(map(own, decision.limits)), decisive=decisive)
