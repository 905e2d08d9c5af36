"""Lets callers use a connection while its node's thread has no need of it.

A caller holds the connection for one step, which writes or reads and never waits. So a caller that
is asleep, or whose event loop has stopped, keeps nobody from it.

A signal's handler can raise between any two instructions, also right after a lock is taken. So the
connection is taken by one atomic write of a claim, and a step that raises only marks its claim as
abandoned. The node's thread takes the connection from such a claim, and cleans up.
"""

import os
import threading
from collections.abc import Callable

from ._connect import is_fault
from ._poller import Poller

# The seconds after which the thread takes the connection back unasked. It then finds a close or
# the closing notice on an idle connection, and the calls of an event loop that has stopped.
_TERM = 0.25

type _Claim = list[int | None]  # the ID of the thread that takes a step, or None once abandoned

_HOLDER = "holder"


class Loan:
    """`lend` and `take_back` are for the node's thread, which holds the connection at first."""

    def __init__(self, poller: Poller, pid: int) -> None:
        self.fault: Exception | None = None  # of the connection, which a step has met
        self._poller = poller
        self._pid = pid
        self._own: _Claim = [0]
        self.claims = {_HOLDER: self._own}  # empty while any caller may take a step
        self._recalled = False

    def step[Argument](self, work: Callable[[Argument], bool], argument: Argument) -> bool:
        """Do the work if the connection is to be had, and report whether the work has succeeded.

        Unless it has, the caller must `recall` the connection for the calls that are left.
        """
        # A greenlet or an event loop can go on in a forked child.
        if self.claims or os.getpid() != self._pid:
            return False
        claim: _Claim = [threading.get_ident()]
        try:
            if self.claims.setdefault(_HOLDER, claim) is not claim:
                return False
            try:
                succeeded = not self._recalled and work(argument)
            except Exception as cause:
                if not is_fault(cause):
                    raise
                self.fault, succeeded = cause, False
            if not succeeded:
                self._recalled = True  # no other caller may use what the work has left behind
            del self.claims[_HOLDER]
        except BaseException:
            claim[0] = None
            self.recall()
            raise
        if self._recalled:
            self._poller.wake()
        return succeeded

    def is_held_by_this_thread(self) -> bool:
        """Report whether a signal's handler or the garbage collector runs within a step."""
        claim = self.claims.get(_HOLDER)
        return claim is not None and claim[0] == threading.get_ident()

    def recall(self) -> None:
        """Have the node's thread take the connection, and keep it until every call has ended."""
        self._recalled = True
        self._poller.wake()

    def lend(self, is_idle: Callable[[], bool]) -> bool:
        """Give the connection up if it is idle, and report whether it was."""
        self._recalled = False  # before the look, or a recall in between would be lost
        if not is_idle():
            return False
        del self.claims[_HOLDER]
        return True

    def take_back(self) -> bool:
        """Sleep until the loan ends, and take the connection. Report whether a step has raised."""
        self._poller.watch(None)  # the callers' replies must not wake this thread
        self._poller.sleep(_TERM, lambda: self._recalled)
        self._recalled = True
        while (claim := self.claims.setdefault(_HOLDER, self._own)) is not self._own:
            if claim[0] is None and self.claims.get(_HOLDER) is claim:
                self.claims[_HOLDER] = self._own
                return True
            self._poller.sleep(_TERM, self._step_is_over)
        return False

    def _step_is_over(self) -> bool:
        claim = self.claims.get(_HOLDER)
        return claim is None or claim[0] is None
