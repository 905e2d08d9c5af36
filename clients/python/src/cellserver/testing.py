"""A pytest fixture that runs an application's tests on a real server, with its real policy file.

    from app import limiter
    from cellserver.testing import server_fixture

    server = server_fixture("policies.conf", limiter)

Put that into a test module, or into conftest.py for all tests. It needs `cellserver` on the PATH.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ._connect import Connector
from ._limiter import Limiter
from ._resp import ReplyError
from ._test_faults import FaultReporter, Faults
from ._test_process import TIMEOUT, ServerProcess
from ._url import parse_url

__all__ = ["Server", "server_fixture"]


class Server:
    """The fixture's value: the server's `url`, and a `limiter` that uses it."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.limiter = Limiter(url, timeout=TIMEOUT)

    def command(self, *words: str | bytes | int) -> Any:
        """Send a command, as in `command("CL.ASSIGN", "acme", "PLAN", "pro")`.

        It returns the reply with its strings decoded, and raises RuntimeError for an error reply.
        """
        if not words or not all(isinstance(word, str | bytes | int) for word in words):
            raise TypeError("a command is one or more words, each a str, bytes or an int")
        target = parse_url(self.url, None)
        with closing(Connector(target, TIMEOUT).open(target.addresses[0])) as connection:
            try:
                return _decoded(connection.ask(*words))
            except ReplyError as error:
                raise RuntimeError(f"{words[0]!r} failed: {error}") from None


def server_fixture(
    policy_file: str | os.PathLike[str] | None, *limiters: Limiter, autouse: bool = True
) -> Any:
    """Return a fixture whose value is a Server. Its name is that of the variable which holds it.

    Each test starts without counts or assignments. It fails if a call names an unknown policy or
    plan, or if the server does not decide a call.

    Args:
        policy_file: a path from the current directory, or None if all limits are in the code.
        limiters: the application's own. During a test they use the server, whatever their URL.
        autouse: whether it also applies to tests that do not ask for it.
    """
    if not isinstance(policy_file, str | os.PathLike | None):
        raise TypeError("the first argument must be the policy file's path, or None")
    if not all(isinstance(limiter, Limiter) for limiter in limiters):
        raise TypeError("the arguments after the policy file must be Limiters")
    path = None if policy_file is None else Path(policy_file).absolute()
    process: ServerProcess | None = None  # all tests of one runner share it

    @pytest.fixture(autouse=autouse)
    def fixture(request: pytest.FixtureRequest) -> Iterator[Server]:
        """A cellserver without counts or assignments."""
        nonlocal process
        if process and not process.running:
            process.stop()
            process = None
        if not process:
            process = ServerProcess(path)
            request.config.add_cleanup(process.stop)
        server = Server(f"redis://127.0.0.1:{process.port}")
        server.command("FLUSHALL")
        audit = _Audit(server, Faults(process.folder / "faults"))
        with ExitStack() as stack:
            for limiter in server.limiter, *limiters:
                stack.enter_context(limiter._redirected(server.url, TIMEOUT, audit.new_reporter))
            request.config.pluginmanager.register(audit)
            stack.callback(request.config.pluginmanager.unregister, audit)
            yield server
        audit.verify()  # closing has settled the reservations that were left open

    return fixture


class _Audit:
    """Fails one test for its faults.

    It is a plugin, since pytest counts a test as passed if only a fixture's teardown fails.
    """

    def __init__(self, server: Server, faults: Faults) -> None:
        self._server = server
        self._failed = False
        self._faults = faults
        self._unknown_plans = self._count_unknown_plans()
        listed = server.command("CL.POLICY", "LIST")
        plans = {plan.lower() for plan in listed[listed.index("plans") + 1]}
        self.new_reporter = partial(FaultReporter, self._faults, plans)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self) -> None:
        self.verify()

    def verify(self) -> None:
        if self._failed:
            return
        faults = self._faults.read()
        if not faults and self._count_unknown_plans() > self._unknown_plans:
            faults = ["a call has named an unknown plan; give server_fixture its Limiter to see it"]
        if faults:
            self._failed = True
            pytest.fail("\n".join(f"cellserver: {fault}" for fault in faults), pytrace=False)

    def _count_unknown_plans(self) -> int:
        """The server also counts the calls of clients that were only given its URL."""
        info = self._server.command("INFO", "everything")
        return int(info.partition("policy_unknown_plans:")[2].partition("\r")[0] or 0)


def _decoded(reply: Any) -> Any:
    if isinstance(reply, list):
        return [_decoded(each) for each in reply]
    return reply.decode(errors="backslashreplace") if isinstance(reply, bytes) else reply
