"""WSGI middleware, for any application. Flask and Django have modules of their own."""

from collections.abc import Callable, Iterable
from contextlib import ExitStack
from http import HTTPStatus
from typing import Any

from ._call import run
from ._closing import closing
from ._decision import Decision
from ._http import header_changes, refusal, with_changes
from ._keys import header_lines
from ._middleware import RESERVATION, Limiting, Reserving, decisions_in

__all__ = ["RateLimitMiddleware", "ReserveMiddleware"]

_Application = Callable[..., Iterable[bytes]]


class RateLimitMiddleware(Limiting[_Application]):
    """Limits requests, and adds the headers to each response.

    `limits` may be a function of the environ, which exempts a request by returning an empty list.
    `key` is one too; without it, or if it returns None or "", `address` identifies the caller.
    `on_refusal(environ, decision)` may return a WSGI application, such as Werkzeug's Response. The
    application finds the request's decisions in `environ["cellserver.decisions"]`.
    """

    def __call__(
        self, environ: dict[str, Any], start_response: Callable[..., Any]
    ) -> Iterable[bytes]:
        return self._respond(environ, start_response, self._settings.check(environ))

    def _respond(
        self, environ: dict[str, Any], start_response: Callable[..., Any], decision: Decision | None
    ) -> Iterable[bytes]:
        settings = self._settings
        decisions = decisions_in(environ)
        if decision is not None:
            decisions.append(decision)
        refused = decision is not None and not decision.allowed

        def start_with_headers(
            status: str, headers: Iterable[tuple[str, str]], exc_info: Any = None
        ) -> Any:
            headers = list(headers)
            if decision is not None:
                settings.notice_cors(name for name, _ in headers)
            # These cover the decisions of inner limits too.
            headers = with_changes(headers, header_changes(decisions, headers, refused=refused))
            if exc_info is None:
                return start_response(status, headers)
            return start_response(status, headers, exc_info)

        if decision is None or decision.allowed:
            return self.app(environ, start_with_headers)
        own: _Application | None = settings.resolved(settings.own_refusal(environ, decision))
        if own is not None:
            return own(environ, start_with_headers)
        status = HTTPStatus(decision.status_code)
        headers, body = refusal(decision, header_lines(environ, "accept"))
        start_with_headers(f"{status.value} {status.phrase}", headers.items())
        return [] if environ["REQUEST_METHOD"] == "HEAD" else [body]


class ReserveMiddleware(Reserving[_Application], RateLimitMiddleware):
    """Takes estimates and places before the application runs, and settles when its response ends.

    The application reports the cost to `environ["cellserver.reservation"]`. `cost` replaces the
    limits' estimates, and may be a function of the environ. The other arguments are those of
    RateLimitMiddleware.
    """

    def __call__(
        self, environ: dict[str, Any], start_response: Callable[..., Any]
    ) -> Iterable[bytes]:
        decision, reservation = self._settings.reserve(environ, self._cost)
        if reservation is None:
            return self._respond(environ, start_response, decision)
        with ExitStack() as unsettled:
            environ[RESERVATION] = unsettled.enter_context(reservation)
            chunks = self._respond(environ, start_response, decision)
            response: Iterable[bytes] = closing(
                chunks, unsettled.pop_all().close, environ, lambda: run(reservation._end())
            )
            return response
