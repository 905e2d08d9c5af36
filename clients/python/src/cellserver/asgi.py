"""ASGI middleware, for FastAPI, Starlette, Django and any other application on asyncio."""

from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from itertools import compress, repeat
from operator import is_not
from typing import Any

from ._decision import Decision, Refused
from ._ending import Ending, Message, Receive, Send
from ._http import EXPOSE_HEADERS, header_changes, refusal
from ._keys import header_lines
from ._middleware import (
    DECISIONS,
    EXCHANGE,
    RESERVATION,
    Limiting,
    Reserving,
    awaited,
    decisions_in,
)

__all__ = ["RateLimitMiddleware", "ReserveMiddleware", "refusal_response"]

_Application = Callable[..., Awaitable[None]]

_DENIAL = "websocket.http.response"  # the extension that answers a handshake with any status
_STARTS = ("http.response.start", "websocket.accept", _DENIAL + ".start")
_ABSENT = sentinel("_ABSENT")
_ENCODED_NAMES = {name: name.lower().encode() for name in (*EXPOSE_HEADERS, "Cache-Control")}


class RateLimitMiddleware(Limiting[_Application]):
    """Limits HTTP requests and WebSocket handshakes, and adds the headers to each response.

    `limits` may be a function of the scope, which exempts a request by returning an empty list.
    `key` is one too; without it, or if it returns None or "", `address` identifies the caller.
    `on_refusal(scope, decision)` may return an ASGI application, such as Starlette's Response. The
    application finds the request's decisions in `scope["cellserver.decisions"]`.
    """

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        # The specification asks for a copy. Its headers may be an iterator, which can be read once.
        inner = {**scope, "headers": list(scope.get("headers") or ())}
        await self._limit(scope, inner, receive, send)

    async def _limit(self, scope: Message, inner: Message, receive: Receive, send: Send) -> None:
        await self._respond(scope, inner, receive, send, await self._settings.acheck(inner))

    async def _respond(
        self,
        scope: Message,
        inner: Message,
        receive: Receive,
        send: Send,
        decision: Decision | None,
    ) -> None:
        settings = self._settings
        decisions = decisions_in(inner)
        if decision is not None:
            decisions.append(decision)
            if not decision.allowed:
                if (
                    inner["type"] == "websocket"
                    and (await receive())["type"] != "websocket.connect"
                ):
                    return
                own = await awaited(settings.own_refusal(inner, decision))
                return await _send_refusal(decision, own, inner, receive, send)

        passed = dict(scope)

        async def send_with_headers(message: Message) -> None:
            if message["type"] in _STARTS:
                _pass_up(inner, scope, passed)
                if decisions:  # these include the decisions of inner limits
                    notice = None if decision is None else settings.notice_cors
                    headers = _with_quota(message.get("headers"), decisions, notice, refused=False)
                    message = {**message, "headers": headers}
            await send(message)

        try:
            await self.app(inner, receive, send_with_headers)
        finally:
            _pass_up(inner, scope, passed)


class ReserveMiddleware(Reserving[_Application], RateLimitMiddleware):
    """Takes estimates and places before the application runs, and settles when its response ends.

    The application reports the cost to `scope["cellserver.reservation"]`. `cost` replaces the
    limits' estimates, and may be a function of the scope. The other arguments are those of
    RateLimitMiddleware.
    """

    async def _limit(self, scope: Message, inner: Message, receive: Receive, send: Send) -> None:
        decision, reservation = await self._settings.areserve(inner, self._cost)
        inner[RESERVATION] = reservation
        if reservation is None:
            return await self._respond(scope, inner, receive, send, decision)
        async with reservation:
            ending = Ending(receive, send, reservation)
            await self._respond(scope, inner, ending.receive, ending.send, decision)


async def refusal_response(request: Any, error: Exception) -> Any:
    """Answer Refused with 429 or 503: `app.add_exception_handler(Refused, refusal_response)`."""
    if not isinstance(error, Refused):
        raise error
    decisions_in(request.scope).append(error.decision)
    return partial(_send_refusal, error.decision, None)


def _pass_up(inner: Message, scope: Message, passed: Message) -> None:
    """Let outer middleware see what the application put in the scope, such as its route.

    `passed` has what the scope was given before, so that outer middleware's own changes stay.
    """
    current = dict(inner)
    # Few of a scope's many entries change, so they are compared without a loop in Python.
    former = map(passed.get, current, repeat(_ABSENT))
    for name in compress(current, map(is_not, current.values(), former, strict=True)):
        passed[name] = current[name]
        if name not in (DECISIONS, EXCHANGE, RESERVATION):
            scope[name] = current[name]


async def _send_refusal(
    decision: Decision, own: _Application | None, scope: Message, receive: Receive, send: Send
) -> None:
    websocket = scope["type"] == "websocket"
    if websocket and _DENIAL not in (scope.get("extensions") or ()):
        return await send({"type": "websocket.close"})  # the server answers 403

    async def send_refusal(message: Message) -> None:
        if websocket and message["type"].startswith("http."):
            message = {**message, "type": "websocket." + message["type"]}
        if message["type"] in _STARTS:
            headers = _with_quota(message.get("headers"), scope[DECISIONS], refused=True)
            message = {**message, "headers": headers}
        await send(message)

    if own is not None:
        return await own(scope, receive, send_refusal)
    headers, body = refusal(decision, header_lines(scope, "accept"))
    encoded = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
    start = {"type": "http.response.start", "status": decision.status_code, "headers": encoded}
    await send_refusal(start)
    await send_refusal({"type": "http.response.body", "body": body})


def _text(field: bytes | str) -> str:
    return field if isinstance(field, str) else str(field, "latin-1")  # some servers take a str


def _with_quota(
    given: Iterable[Any] | None,
    decisions: list[Decision],
    notice: Callable[[list[str]], None] | None = None,
    *,
    refused: bool,
) -> list[Any]:
    """Return a response's headers with ours. `notice` is given their names, in lower case."""
    headers = list(given or ())
    names = [_text(header[0]).lower() for header in headers]
    if notice:
        notice(names)
    present: list[tuple[str, str]] = []
    if refused or "ratelimit" in "".join(names):  # the usual response has nothing to merge
        present = [(name, _text(header[1])) for name, header in zip(names, headers, strict=True)]
    changes = header_changes(decisions, present, refused=refused)
    if present:
        ours = {name.lower() for name in changes}
        headers = [header for name, header in zip(names, headers, strict=True) if name not in ours]
    return headers + [(_ENCODED_NAMES[k], v.encode()) for k, v in changes.items() if v]
