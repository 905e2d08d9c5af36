"""FastAPI dependencies, for limits on single routes and routers."""

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import nullcontext
from functools import partial, wraps
from typing import Any, NoReturn

from fastapi import (
    Depends,
    HTTPException,
    Request,
    Response,
    WebSocketException,
    __version__,
    params,
    status,
)
from fastapi.exception_handlers import http_exception_handler
from fastapi.requests import HTTPConnection  # a Request, or a WebSocket
from fastapi.routing import APIRoute, APIWebSocketRoute
from starlette.exceptions import HTTPException as AnyHTTPException

from ._decision import Decision
from ._ending import Ending, Message, Receive, Send
from ._http import header_changes, refusal_detail
from ._keys import ClientAddress
from ._limiter import Key, Limiter
from ._middleware import DECISIONS, EXCHANGE, Limits, Settings, awaited, decisions_in
from ._reservation import Reservation
from ._triples import Cost
from .asgi import _STARTS, _send_refusal, _with_quota

__all__ = ["rate_limit", "reserve"]

_Limits = Limits | Callable[[Request], Limits | Awaitable[Limits]] | params.Depends
_Key = Callable[[Request], Key | Awaitable[Key | None] | None] | params.Depends | None
_Cost = Cost | Callable[[Request], Cost | Awaitable[Cost | None] | None] | params.Depends | None
_OnRefusal = Callable[[Request, Decision], Response | Awaitable[Response | None] | None] | None


def rate_limit(
    limiter: Limiter,
    limits: _Limits,
    *,
    key: _Key = None,
    address: ClientAddress | None = None,
    on_refusal: _OnRefusal = None,
) -> Any:
    """Return a dependency that gives the Decision, or raises HTTPException for a refusal.

    The refusal has the usual body, unless the application has its own handler for that exception.

    `limits` may be a function of the request, which exempts it by returning an empty list. `key` is
    one too, and either may be `Depends(...)`. Without `key`, or if it gives None or "", `address`
    identifies the caller. `on_refusal(request, decision)` may return a Response.
    """
    settings = _settings(limiter, limits, key, address, on_refusal)

    async def check(
        request: HTTPConnection,
        response: Response,
        caller: Any = key,
        chosen: Any = limits,
    ) -> Decision:
        decision = await settings.acheck(request, _solved(key, caller), _solved(limits, chosen))
        if decision is None:
            return Decision(allowed=True)
        await _enforce(settings, request, response, decision)
        return decision

    return _dependency(check)


def reserve(
    limiter: Limiter,
    limits: _Limits,
    *,
    cost: _Cost = None,
    key: _Key = None,
    address: ClientAddress | None = None,
    on_refusal: _OnRefusal = None,
) -> Any:
    """Return a dependency that takes estimates and places, and gives the Reservation.

    It is settled when the response has ended, in whatever way, and a background task can still
    correct its cost. `cost` replaces the limits' estimates, and may be a function of the request,
    or `Depends(...)`. The other arguments are those of rate_limit.
    """
    if tuple(map(int, __version__.split(".")[:2])) < (0, 118):
        raise RuntimeError("reserve needs FastAPI 0.118, whose dependencies outlast the response")
    settings = _settings(limiter, limits, key, address, on_refusal)
    if not isinstance(cost, params.Depends):
        settings.validate_estimate(cost)

    async def take(
        request: HTTPConnection,
        response: Response,
        caller: Any = key,
        chosen: Any = limits,
        estimate: Any = cost,
    ) -> AsyncIterator[Reservation | None]:
        decision, reservation = await settings.areserve(
            request,
            estimate,
            _solved(key, caller),
            _solved(limits, chosen),
        )
        async with reservation or nullcontext():
            await _enforce(settings, request, response, decision)
            if reservation and (exchange := request.scope.get(EXCHANGE)):
                exchange.reservations += (reservation,)
            yield reservation

    return _dependency(take)


def _settings(
    limiter: Limiter,
    limits: _Limits,
    key: _Key,
    address: ClientAddress | None,
    on_refusal: _OnRefusal,
) -> Settings:
    """Leave out the dependencies, whose values each request brings."""
    own_limits = _given_later if isinstance(limits, params.Depends) else limits
    own_key = None if isinstance(key, params.Depends) else key
    return Settings(limiter, own_limits, own_key, address, on_refusal)


def _solved(argument: object, value: Any) -> Callable[[Any], Any] | None:
    """Return a function that gives the value in place of a setting, if that is a dependency."""
    return (lambda _: value) if isinstance(argument, params.Depends) else None


def _dependency(function: Any) -> Any:
    """Hide the parameters that default to plain settings, so that FastAPI need not solve them."""
    signature = inspect.signature(function)
    solved = [
        each
        for each in signature.parameters.values()
        if each.default is each.empty or isinstance(each.default, params.Depends)
    ]
    function.__signature__ = signature.replace(parameters=solved)
    return Depends(function)


def _given_later(_: Request) -> NoReturn:
    raise AssertionError("these limits come from a dependency")


class _Exchange(Ending):
    """What passes between the server and one route."""

    decisions: list[Decision] | None = None  # once a dependency has decided
    refused = False

    def send_with_headers(self, message: Message) -> Awaitable[None]:
        if self.decisions and message["type"] in _STARTS:
            headers = _with_quota(message.get("headers"), self.decisions, refused=self.refused)
            message = {**message, "headers": headers}
        return self.send(message) if self.reservations else self._send(message)


def _expose_exchange(kind: Any) -> None:
    """Have a class of routes put an _Exchange into the scope.

    FastAPI gives a dependency no way to see a Response that the route makes itself, or the end of
    any response. A route without these dependencies sends and receives exactly what it did before.
    """
    handle = kind.handle

    @wraps(handle)
    async def exposing(self: object, scope: Message, receive: Receive, send: Send) -> None:
        scope[EXCHANGE] = exchange = _Exchange(receive, send)
        try:
            await handle(self, scope, exchange.receive, exchange.send_with_headers)
        finally:
            scope.pop(EXCHANGE, None)

    kind.handle = exposing


_expose_exchange(APIRoute)
_expose_exchange(APIWebSocketRoute)


async def _enforce(
    settings: Settings, request: HTTPConnection, response: Response, decision: Decision
) -> None:
    """Raise for a refusal, and have the headers added to whatever response is sent."""
    decisions = decisions_in(request.scope)
    decisions.append(decision)
    if exchange := request.scope.get(EXCHANGE):
        exchange.decisions, exchange.refused = decisions, not decision.allowed
    else:  # it is another kind of route, such as that of a frontend's files
        response.headers.raw[:] = _with_quota(response.headers.raw, decisions, refused=False)
    if not decision.allowed:
        await _refuse(settings, request, decision)


class _Refusal(Exception):
    """Carries a response out of a dependency, which cannot return one."""


async def _send_carried(_: HTTPConnection, error: _Refusal) -> Any:
    return error.args[0]


class _UsualRefusal(HTTPException):
    """An application's handler for its status takes precedence over the one for this class."""


async def _send_usual(request: HTTPConnection, _: _UsualRefusal) -> Any:
    return partial(_send_refusal, request.scope[DECISIONS][-1], None)


async def _refuse(settings: Settings, request: HTTPConnection, decision: Decision) -> NoReturn:
    scope = request.scope
    if scope["type"] == "websocket":
        if "websocket.http.response" not in (scope.get("extensions") or ()):
            raise WebSocketException(status.WS_1008_POLICY_VIOLATION)  # the server answers 403
    by_class, _ = scope["starlette.exception_handlers"]
    if (own := await awaited(settings.own_refusal(request, decision))) is not None:
        by_class[_Refusal] = _send_carried
        raise _Refusal(partial(_send_refusal, decision, own))
    fields = header_changes(scope[DECISIONS], (), refused=True)
    headers = {name: value for name, value in fields.items() if value}
    code, detail = decision.status_code, refusal_detail(decision) or None
    handler = by_class.get(HTTPException) or by_class.get(AnyHTTPException)
    if handler is not http_exception_handler:  # the application words all its errors itself
        raise HTTPException(code, detail, headers)
    by_class[_UsualRefusal] = _send_usual
    raise _UsualRefusal(code, detail, headers)
