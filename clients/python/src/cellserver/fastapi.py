"""FastAPI dependencies, for limits on single routes and routers."""

import inspect
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, nullcontext
from functools import partial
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
from fastapi.requests import HTTPConnection  # a Request, or a WebSocket
from starlette.exceptions import HTTPException as AnyHTTPException

from ._decision import Decision
from ._http import header_changes, with_changes
from ._keys import ClientAddress
from ._limiter import Key, Limiter
from ._middleware import Limits, Settings, awaited, decisions_in
from ._reservation import Reservation
from ._triples import Cost
from .asgi import _send_refusal, _with_quota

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
        stack: Any = _exit_stack(),  # noqa: B008
    ) -> Decision:
        decision = await settings.acheck(request, _solved(key, caller), _solved(limits, chosen))
        if decision is None:
            return Decision(allowed=True)
        await _enforce(settings, request, response, decision, stack)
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

    It is settled when the response has ended, in whatever way. `cost` replaces the limits'
    estimates, and may be a function of the request, or `Depends(...)`. The other arguments are
    those of rate_limit.
    """
    if not _has_exit_stack():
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


async def _own_exit_stack() -> AsyncIterator[AsyncExitStack]:
    async with AsyncExitStack() as stack:
        yield stack


def _exit_stack() -> Any:
    """Return a dependency that gives an exit stack around the route, unless the scope has one."""
    return None if _has_exit_stack() else Depends(_own_exit_stack)


def _has_exit_stack() -> bool:
    return tuple(map(int, __version__.split(".")[:2])) >= (0, 118)


async def _enforce(
    settings: Settings,
    request: HTTPConnection,
    response: Response,
    decision: Decision,
    stack: AsyncExitStack | None = None,
) -> None:
    """Raise for a refusal. Add the headers to the route's response, or to its HTTPException."""
    decisions = decisions_in(request.scope)
    decisions.append(decision)
    if not decision.allowed:
        try:
            await _refuse(settings, request, decision)
        except AnyHTTPException as error:
            _raise_with_headers(error, decisions, refused=True)
    headers = response.headers.raw
    headers[:] = _with_quota(headers, decisions, refused=False)
    # A dependency with `yield` would see the exception through the same stack, but FastAPI takes
    # as long to enter and leave one as the store takes to decide.
    if stack := stack or request.scope.get("fastapi_inner_astack"):
        # `push` takes microseconds to learn that it was given a function, and then does this.
        getattr(stack, "_push_exit_callback", stack.push)(partial(_after_route, decisions))


def _after_route(decisions: list[Decision], _: object, error: object, __: object) -> None:
    """Add the headers to an HTTPException that the route or a later dependency has raised."""
    if isinstance(error, AnyHTTPException):
        _raise_with_headers(error, decisions, refused=False)


def _raise_with_headers(
    error: AnyHTTPException, decisions: list[Decision], *, refused: bool
) -> NoReturn:
    headers = (error.headers or {}).items()
    changes = header_changes(decisions, headers, refused=refused)
    # An application may raise one instance for all callers, who must not see others' figures.
    copy = type(error).__new__(type(error))
    copy.args = error.args
    vars(copy).update(vars(error), headers=dict(with_changes(headers, changes)))
    raise copy.with_traceback(error.__traceback__) from error.__cause__


class _OwnRefusal(Exception):
    """Carries the response of on_refusal out of a dependency, which cannot return one."""


async def _send_own_refusal(_: HTTPConnection, error: _OwnRefusal) -> Any:
    return error.args[0]


async def _refuse(settings: Settings, request: HTTPConnection, decision: Decision) -> NoReturn:
    scope = request.scope
    if scope["type"] == "websocket":
        if "websocket.http.response" not in (scope.get("extensions") or ()):
            raise WebSocketException(status.WS_1008_POLICY_VIOLATION)  # the server answers 403
    own = await awaited(settings.own_refusal(request, decision))
    if own is None:
        raise HTTPException(decision.status_code)
    by_class, _ = scope["starlette.exception_handlers"]
    by_class[_OwnRefusal] = _send_own_refusal
    raise _OwnRefusal(partial(_send_refusal, decision, own))
