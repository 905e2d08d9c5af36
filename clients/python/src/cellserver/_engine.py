"""One process's part of a Limiter: asks the store, and falls back on the local counts."""

import random
import threading
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ._backlog import Backlog
from ._call import Call, Steps
from ._commands import Command
from ._decision import Decision, Refused
from ._errors import StoreError, store_error
from ._local import Local
from ._report import Reporter, log
from ._resp import Words
from ._store import Store

_LONGEST_SLEEP = 0.25  # seconds, after which a wait looks whether the limiter was closed
_MAX_JITTER = 0.05  # seconds, which keep callers that wait for the same token apart


class Engine:
    """Without a store, and so without a backlog, all is decided in this process."""

    def __init__(self, store: Store | None, local: Local, reporter: Reporter, size: int) -> None:
        self._store = store
        self.local = local
        self.reporter = reporter
        self.backlog = Backlog(store, reporter, size) if store else None
        self._closed = False

    def start(self, command: Command) -> Call | None:
        """Queue a check, if the store has a say in it."""
        if not self._store or not command.words:
            return None
        call = Call(command.words)
        self._store.submit(call)
        return call

    def check(self, command: Command, call: Call | None) -> Steps[Decision]:
        """Decide on a check that was started."""
        if call:
            yield call
        decision = self._conclude(command, call.outcome if call else None)
        if command.if_allowed and decision.allowed:
            for charged in (yield from self.charge(command.if_allowed)):
                decision = replace(decision, error=decision.error or charged.error)
        return decision

    def charge(self, commands: Sequence[Command]) -> Steps[list[Decision]]:
        """Make charges, which go on if the caller leaves."""
        outcomes = {}
        if self.backlog:
            sent = [command for command in commands if command.words]
            charges = [command.as_charge(self.local, time.time()) for command in sent]
            outcomes = dict(zip(sent, (yield from self.backlog.send(charges)), strict=True))
        return [self._conclude(command, outcomes.get(command)) for command in commands]

    def _conclude(self, command: Command, outcome: Any) -> Decision:
        now = time.time()
        if not self._store and command.words:
            decision = command.fail(None, self.local, now)
            self.reporter.without_url()
            if decision.error:
                self.reporter.warn("%s", decision.error)
            return decision
        if not isinstance(outcome, StoreError):
            try:
                return command.read(outcome, self.local, now)
            except (AttributeError, LookupError, TypeError, ValueError):
                outcome = store_error(None, f"unexpected reply to {command.words[0]!s}", StoreError)
        self.reporter.failed(outcome, charge=command.charge is not None)
        return command.fail(outcome, self.local, now)

    def wait(self, command: Command, timeout: float) -> Steps[Decision]:
        deadline = time.monotonic() + timeout
        while True:
            decision = yield from self.check(command, self.start(command))
            if decision.allowed:
                return self.reporter.decided(decision)
            pause = decision.retry_after if decision.status_code == 429 else None
            if pause is None or time.monotonic() + pause > deadline:
                break
            jitter = random.random() * min(pause / 10, _MAX_JITTER)
            end = min(time.monotonic() + pause + jitter, deadline)
            while not self._closed and (left := end - time.monotonic()) > 0:
                yield min(left, _LONGEST_SLEEP)
            if self._closed:
                decision = replace(decision, error=StoreError("the limiter was closed"))
                break
        raise Refused(self.reporter.decided(decision))

    def reset(self, commands: Sequence[Words]) -> Steps[bool]:
        """Send commands DEL or CL.RESET, and forget the charges that wait for their keys."""
        if not self._store or not self.backlog:
            return True
        calls = [Call(words) for words in commands]
        for call in calls:
            _, key, *policy = call.words
            self.backlog.forget(key, str(policy[0]) if policy else None)
            call.keep = True
            self._store.submit(call)
        yield from calls
        errors = [call.outcome for call in calls if isinstance(call.outcome, StoreError)]
        if errors:
            self.reporter.warn("the store did not confirm a reset: %r", str(errors[0]))
        return not errors

    def close(self, *, wait: bool) -> None:
        """End the threads. The garbage collector must not `wait`: it may run in one of them."""
        self._closed = True
        if not self._store or not self.backlog:
            return
        if wait:
            self.backlog.close()
        elif not self.backlog.busy:
            self._store.close(wait=False)
        else:
            try:
                # It is no daemon, so that the program's exit waits for the charges.
                threading.Thread(target=self.backlog.close, name="cellserver", daemon=False).start()
            except RuntimeError as error:
                log.warning("the charges that a dropped Limiter has kept are lost: %r", error)
