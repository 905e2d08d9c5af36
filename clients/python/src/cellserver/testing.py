"""Runs an application's tests on a real server, with its real policy file.

Under pytest, put this into a test module, or into conftest.py for all tests:

    server = server_fixture("policies.conf", limiter)

Under unittest and Django, put this into setUp:

    self.server = self.enterContext(ServerContext("policies.conf", limiter))

Both need `cellserver` on the PATH.
"""

import os
from typing import Any

from ._limiter import Limiter
from ._test_server import Server, ServerContext

__all__ = ["Server", "ServerContext", "server_fixture"]


def server_fixture(
    policy_file: str | os.PathLike[str] | None, *limiters: Limiter, autouse: bool = True
) -> Any:
    """Return a pytest fixture that runs each test in a ServerContext with these arguments.

    Its name is that of the variable which holds it. With `autouse`, it also applies to tests that
    do not ask for it. The fixtures of its tests that have a wider scope use the server too.
    """
    from ._test_pytest import make_fixture  # other runners need no pytest

    return make_fixture(ServerContext(policy_file, *limiters), autouse)
