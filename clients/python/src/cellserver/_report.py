"""Tells the log and the application's hooks what happens. Warnings of one kind are spaced out."""

import inspect
import logging
import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from ._decision import Decision
from ._errors import StoreError
from ._triples import RuleTriple, Triple

log = logging.getLogger("cellserver")

_LOG_INTERVAL = 10.0  # seconds between two warnings of a kind
_MISTAKE_INTERVAL = 60.0  # seconds between two errors about mistakes in the setup
_MAX_MISTAKES = 16  # that are logged at once; a name or a peer may come from a request
_MAX_LIMITS = 1024  # that are compared with each other; a rule may come from a request


@dataclass(frozen=True)
class Hooks:
    on_decision: Callable[[Decision], object] | None
    on_charge_dropped: Callable[[str, int, StoreError], object] | None

    def __post_init__(self) -> None:
        for name, hook in vars(self).items():
            if hook is not None and (not callable(hook) or inspect.iscoroutinefunction(hook)):
                raise TypeError(f"{name} must be a function, and not an async one")


class Reporter:
    """It has no lock: a race costs at most a further warning, or a count in one."""

    def __init__(self, hooks: Hooks) -> None:
        self._hooks = hooks
        self._warned: dict[str, float] = {}  # by kind
        self._mistakes: set[str] = set()
        self._next_mistake = 0.0
        self._failed_checks = 0  # these three count since their last warning
        self._failed_charges = 0
        self._dropped_charges = 0
        self._seen: set[object] = set()  # the forms of the rules that were compared
        self._counts: dict[tuple[str, str], int | None] = {}  # by counter; None once it was logged

    def warn(self, message: str, *arguments: object, every: float | None = None) -> bool:
        """Log a warning unless the same was logged lately, and report whether it was."""
        now = time.monotonic()
        last = self._warned.get(message)
        if last is not None and now < last + (_LOG_INTERVAL if every is None else every):
            return False
        self._warned[message] = now
        log.warning(message, *arguments)
        return True

    def decided(self, decision: Decision) -> Decision:
        if self._hooks.on_decision:
            self._call(self._hooks.on_decision, decision)
        return decision

    def failed(self, error: StoreError, triples: Sequence[Triple], *, charge: bool) -> None:
        if error._detail:
            return self._mistake(str(error))
        self._failed_checks += not charge
        self._failed_charges += charge
        message = "the store did not decide, so failure modes did (checks: %d, charges: %d): %r"
        if self.warn(message, self._failed_checks, self._failed_charges, str(error)):
            self._failed_checks = 0
            self._failed_charges = 0

    def _mistake(self, cause: str) -> None:
        now = time.monotonic()
        if cause not in self._mistakes and len(self._mistakes) < _MAX_MISTAKES:
            self._mistakes.add(cause)
        elif now < self._next_mistake:
            return
        self._next_mistake = now + _MISTAKE_INTERVAL
        log.error("a mistake in the setup refuses calls, unless they fail open: %r", cause)

    def dropped(self, name: str, tokens: int, cause: StoreError) -> None:
        if not tokens:
            return
        self._dropped_charges += 1
        message = "charges were dropped (%d), the last of %d tokens for %r: %r"
        if self.warn(message, self._dropped_charges, tokens, name, str(cause)):
            self._dropped_charges = 0
        if self._hooks.on_charge_dropped:
            self._call(self._hooks.on_charge_dropped, name, tokens, cause)

    def reset_failed(self, error: StoreError) -> None:
        self.warn("the store did not confirm a reset: %r", str(error))

    def closed(self) -> None:
        if self._dropped_charges:
            log.warning("further charges were dropped (%d)", self._dropped_charges)

    def without_url(self) -> None:
        self.warn("this Limiter has no URL, so each process counts by itself", every=math.inf)

    def lacking(self, error: StoreError) -> None:
        self.warn(
            "the store lacks CL.MCHECK, CL.RESERVE or CL.SETTLE, so plain checks and charges take"
            " their place, which are less exact; upgrade it, or let its ACL user run them: %r",
            str(error),
            every=math.inf,
        )

    def unordered(self, error: StoreError) -> None:
        self.warn(
            "waiting calls keep their order only within this process, since the store lacks"
            " CL.PSCHEDULE, or its ACL user may not run it: %r",
            str(error),
            every=math.inf,
        )

    def compare(self, triples: Sequence[Triple]) -> None:
        """Warn once of windows with one name and period but two counts, which share a counter."""
        for triple in triples:
            if triple.form in self._seen or not isinstance(triple, RuleTriple):
                continue
            if len(self._seen) >= _MAX_LIMITS:
                return
            self._seen.add(triple.form)
            limit, rule = triple.limit, triple.rule
            if rule.unlimited or not rule.count:
                continue
            counter = limit.name, rule.key_suffix
            other = self._counts.setdefault(counter, rule.count)
            if other not in (None, rule.count):
                self._counts[counter] = None
                log.warning(
                    "limits named %r with the counts %d and %d share a counter for each key;"
                    " unless they are plans of one limit, give each a name of its own",
                    *(limit.name, other, rule.count),
                )

    def _call(self, hook: Callable[..., object], *arguments: object) -> None:
        try:
            hook(*arguments)
        except Exception as error:
            self.warn("a hook of the Limiter raised %r", error)
