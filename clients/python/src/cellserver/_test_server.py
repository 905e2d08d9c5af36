"""Gives one test of an application an empty server, and fails it for its mistakes."""

import math
import os
from contextlib import ExitStack, closing
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

from ._connect import Connector
from ._limiter import Limiter
from ._resp import ReplyError
from ._test_faults import FaultReporter, Faults
from ._test_process import TIMEOUT, borrow_process
from ._url import parse_url

__unittest = True  # keeps this module's frames out of unittest's tracebacks

# After these commands, a server is not reused: FLUSHALL does not undo them.
_PERMANENT = ("CONFIG", "ACL", "DEBUG ADVANCE-CLOCK", "DEBUG STOP-CLOCK")


class Server:
    """A test's server: its `url`, and a `limiter` that uses it."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.limiter = Limiter(url, timeout=TIMEOUT)
        self._raised: set[str] = set()  # error replies that the test has been told of
        self._changed = False  # in a way that FLUSHALL does not undo

    def command(self, *words: str | bytes | int) -> Any:
        """Send a command, as in `command("CL.ASSIGN", "acme", "PLAN", "pro")`.

        It returns the reply with its strings decoded, and raises RuntimeError for an error reply.
        """
        if not words or not all(isinstance(word, str | bytes | int) for word in words):
            raise TypeError("a command is one or more words, each a str, bytes or an int")
        name = " ".join(str(_decoded(word)) for word in words[:2]).upper()
        self._changed |= name.startswith(_PERMANENT)
        target = parse_url(self.url, None)
        with closing(Connector(target, TIMEOUT).open(target.addresses[0])) as connection:
            try:
                return _decoded(connection.ask(*words))
            except ReplyError as error:
                self._raised.add(str(error))
                raise RuntimeError(f"{words[0]!r} failed: {error}") from None

    def advance(self, seconds: float | timedelta) -> None:
        """Let so much time pass on the server, at once. This process's clock stays as it is."""
        if isinstance(seconds, timedelta):
            seconds = seconds.total_seconds()
        if not isinstance(seconds, int | float):
            raise TypeError("the time must be seconds or a timedelta")
        if not 0 <= seconds < math.inf:
            raise ValueError("the time must be finite, and not negative")
        self.command("DEBUG", "ADVANCE-CLOCK", math.ceil(seconds * 1000))

    def stop_clock(self) -> None:
        """Let time pass on the server only by `advance`, so that a test gets exact counts."""
        self.command("DEBUG", "STOP-CLOCK")

    def _take_rejections(self) -> list[str]:
        try:
            replies = self.command("DEBUG", "REJECTED-CALLS")
        except RuntimeError:  # the test has changed its users
            return []
        return [reply for reply in replies if reply not in self._raised]

    def _count_unknown_plans(self) -> int:
        info = self.command("INFO", "everything")
        return int(info.partition("policy_unknown_plans:")[2].partition("\r")[0] or 0)


class ServerContext:
    """A context manager whose value is a Server without counts or assignments.

    At its end, it raises AssertionError if the server has rejected any client's call, if a call has
    named an unknown plan, or if one of the limiters has decided a call without the server.

    Args:
        policy_file: a path from the current directory, or None if all limits are in the code.
        limiters: the application's own. Within the block they use the server, whatever their URL.
    """

    def __init__(self, policy_file: str | os.PathLike[str] | None, *limiters: Limiter) -> None:
        if not isinstance(policy_file, str | os.PathLike | None):
            raise TypeError("the first argument must be the policy file's path, or None")
        if not all(isinstance(limiter, Limiter) for limiter in limiters):
            raise TypeError("the arguments after the policy file must be Limiters")
        self._path = None if policy_file is None else Path(policy_file).absolute()
        self._limiters = limiters
        self._blocks: list[tuple[ExitStack, _Audit]] = []  # the innermost is last

    def __enter__(self) -> Server:
        with ExitStack() as stack:
            process = stack.enter_context(borrow_process(self._path))
            server = Server(f"redis://127.0.0.1:{process.port}")
            stack.callback(lambda: process.stop() if server._changed else None)
            server.command("FLUSHALL")
            audit = _Audit(server, Faults(process.folder / "faults"))
            stack.callback(audit.verify)  # after closing has settled the open reservations
            for limiter in server.limiter, *self._limiters:
                stack.enter_context(limiter._redirected(server.url, TIMEOUT, audit.new_reporter))
            self._blocks.append((stack.pop_all(), audit))
        return server

    def __exit__(self, *raised: Any) -> None:
        stack, _ = self._blocks.pop()
        stack.__exit__(*raised)

    def _verify(self) -> None:
        """Raise for the mistakes so far."""
        for _, audit in self._blocks:
            audit.verify()


class _Audit:
    """Fails one test for its faults, once."""

    def __init__(self, server: Server, faults: Faults) -> None:
        self._server = server
        self._failed = False
        self._faults = faults
        self._unknown_plans = server._count_unknown_plans()
        server._take_rejections()  # those of an earlier test
        listed = server.command("CL.POLICY", "LIST")
        plans = {plan.lower() for plan in listed[listed.index("plans") + 1]}
        self.new_reporter = partial(FaultReporter, self._faults, plans)

    def verify(self) -> None:
        if not self._failed and (faults := self._faults.read() or self._faults_of_other_clients()):
            self._failed = True
            raise AssertionError("\n".join(f"cellserver: {fault}" for fault in faults))

    def _faults_of_other_clients(self) -> list[str]:
        faults = [f"the server has rejected a call: {e}" for e in self._server._take_rejections()]
        if self._server._count_unknown_plans() > self._unknown_plans:
            faults.append("a call has named an unknown plan; pass its Limiter to see which")
        return faults


def _decoded(reply: Any) -> Any:
    if isinstance(reply, list):
        return [_decoded(each) for each in reply]
    return reply.decode(errors="backslashreplace") if isinstance(reply, bytes) else reply
