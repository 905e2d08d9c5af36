"""Makes a pytest fixture of a ServerContext."""

from collections.abc import Generator, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any, Literal

import pytest

from ._test_server import Server, ServerContext


def make_fixture(context: ServerContext, autouse: bool) -> Any:
    def scope(fixture_name: str, config: pytest.Config) -> Literal["function"]:
        """Pytest calls this as it collects the fixture, which is before any other one is set up."""
        config.pluginmanager.register(_Plugin(context, fixture_name, fixture))
        return "function"

    def fixture() -> Iterator[Server]:
        """A cellserver without counts or assignments."""
        with _briefly_failing(), context as server:
            yield server

    return pytest.fixture(scope=scope, autouse=autouse)(fixture)


class _Plugin:
    def __init__(self, context: ServerContext, name: str, function: object) -> None:
        self._context = context
        self._name = name
        self._function = function
        self._applies = False  # to the test that is running

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> None:
        """Go by the function, since another module may have a fixture with the same name."""
        info = getattr(item, "_fixtureinfo", None)
        found = info.name2fixturedefs.get(self._name, ()) if info else ()
        self._applies = any(each.func is self._function for each in found[-1:])

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self) -> None:
        """Pytest would count a test as passed if only its fixture's teardown failed."""
        with _briefly_failing():
            self._context._verify()

    @pytest.hookimpl(hookwrapper=True)
    def pytest_fixture_setup(self, fixturedef: Any) -> Generator[None, Any]:
        """Keep the setup and teardown of a fixture with a wider scope from the real server.

        Functions such as setup_module get the limiters as they are, so that they can prepare them.
        """
        is_wider = fixturedef.scope != "function" and not fixturedef.argname.startswith("_xunit_")
        if not (self._applies and is_wider) or self._context._blocks:
            yield
            return
        stack = ExitStack()
        fixturedef.addfinalizer(stack.close)  # finalizers run in reverse order
        self._enter(stack)
        outcome = yield
        fixturedef.addfinalizer(lambda: self._enter(stack))
        try:
            stack.close()
        except AssertionError as error:
            outcome.force_exception(error)

    def _enter(self, stack: ExitStack) -> None:
        """That fixture may be the one that installs the server or writes its policy file."""
        with suppress(RuntimeError):  # or else the test says why the server does not start
            stack.enter_context(self._context)


@contextmanager
def _briefly_failing() -> Iterator[None]:
    """Leave out the traceback, which would show only this package."""
    try:
        yield
    except AssertionError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None
