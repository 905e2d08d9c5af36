"""Tells a limit that has never worked from an outage.

A limit that the store has rejected, and never decided, is a mistake in the setup: counting it in
each process would hide that for good. Once the store has decided it, a rejection is an outage.
"""

from collections.abc import Iterable
from typing import Any

from ._commands import lacks_command, lacks_permission, needs_reserve, rejected_policy
from ._errors import StoreError, concurrent_error, mistake
from ._triples import Triple

_MAX_LIMITS = 4096  # of each kind; a name may come from a request


class LimitRecord:
    """How one Limiter's limits have fared, by their labels.

    It needs no lock, since a limit that is decided stays so.
    """

    def __init__(self) -> None:
        self.decided: set[str] = set()
        self._rejected: dict[str, StoreError] = {}

    def note_decision(self, label: str) -> None:
        if len(self.decided) < _MAX_LIMITS:
            self.decided.add(label)
        self._rejected.pop(label, None)

    def note_rejection(self, triples: Iterable[Triple], outcome: Any) -> None:
        """Remember a rejection of a check or a reservation. Any other outcome changes nothing."""
        for label, error in _rejections(triples, outcome).items():
            if len(self._rejected) < _MAX_LIMITS or label in self._rejected:
                self._rejected[label] = error

    def mistakes(self, triples: Iterable[Triple], outcome: Any = None) -> dict[Triple, StoreError]:
        """Return the triples that are mistakes, by this outcome or an earlier one."""
        if len(self.decided) >= _MAX_LIMITS:  # any limit may have been decided since it was full
            return {}
        new, found = _rejections(triples, outcome), {}
        for triple in triples:
            label = triple.form.label
            if label not in self.decided and (error := new.get(label, self._rejected.get(label))):
                found[triple] = error
        return found


def _rejections(triples: Iterable[Triple], outcome: Any) -> dict[str, StoreError]:
    """Return an error with the remedy for each label that an outcome rejects."""
    if (policy := rejected_policy(outcome)) is not None:
        if needs_reserve(outcome):
            remedy = "the URL's user needs +cl.reserve and +cl.settle for that"
            return {policy: mistake(concurrent_error(policy), remedy)}
        remedy = "check its name, and start the server with --policy-file"
        return {policy: mistake(outcome, remedy)}
    if lacks_permission(outcome):
        error = mistake(outcome, "give the URL's user that permission")
    elif lacks_command(outcome):
        error = mistake(outcome, "the URL must lead to cellserver")
    else:
        return {}
    return {triple.form.label: error for triple in triples}
