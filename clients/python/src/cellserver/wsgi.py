"""WSGI middleware, for Flask, Django and any other application."""

from collections.abc import Callable, Iterable
from http import HTTPStatus
from typing import Any

from ._http import DECISIONS, Limits, Settings, refusal, response_headers
from ._keys import header_lines
from ._limiter import Key, Limiter

__all__ = ["RateLimitMiddleware"]


class RateLimitMiddleware:
    """Limits requests, and adds the headers to each response.

    `limits` may be a function of the environ, which exempts a request by returning an empty list.
    `key` is one too, and defaults to ClientAddress(). The application finds the request's decisions
    in `environ["cellserver.decisions"]`.
    """

    def __init__(
        self,
        app: Callable[..., Iterable[bytes]],
        limiter: Limiter,
        limits: Limits | Callable[[Any], Limits],
        *,
        key: Callable[[Any], Key] | None = None,
    ) -> None:
        self.app, self._settings = app, Settings(limiter, limits, key)

    def __call__(
        self, environ: dict[str, Any], start_response: Callable[..., Any]
    ) -> Iterable[bytes]:
        settings = self._settings
        if not (limits := settings.limits(environ)):
            return self.app(environ, start_response)
        decision = settings.limiter.check(settings.key(environ), *limits)
        decisions = environ.setdefault(DECISIONS, [])
        decisions.append(decision)

        def start_with_headers(
            status: str, headers: Iterable[tuple[str, str]], exc_info: Any = None
        ) -> Any:
            ours = response_headers(*decisions)  # these cover the decisions of inner limits too
            names = {name.lower() for name in ours}
            others = [header for header in headers if header[0].lower() not in names]
            return start_response(status, [*others, *ours.items()], exc_info)

        if decision.allowed:
            return self.app(environ, start_with_headers)
        status = HTTPStatus(decision.status_code)
        headers, body = refusal(decision, header_lines(environ, "accept"))
        start_with_headers(f"{status.value} {status.phrase}", headers.items())
        return [] if environ["REQUEST_METHOD"] == "HEAD" else [body]
