"""ASGI middleware, for FastAPI, Starlette, Django and any other application on asyncio."""

from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any

from ._http import DECISIONS, Limits, Settings, refusal, response_headers
from ._keys import header_lines
from ._limiter import Key, Limiter

__all__ = ["RateLimitMiddleware"]

_Message = MutableMapping[str, Any]
_Send = Callable[[_Message], Awaitable[None]]

_STARTS = ("http.response.start", "websocket.accept", "websocket.http.response.start")


class RateLimitMiddleware:
    """Limits HTTP requests and WebSocket handshakes, and adds the headers to each response.

    `limits` may be a function of the scope, which exempts a request by returning an empty list.
    `key` is one too, and defaults to ClientAddress(). The application finds the request's decisions
    in `scope["cellserver.decisions"]`.
    """

    def __init__(
        self,
        app: Callable[..., Awaitable[None]],
        limiter: Limiter,
        limits: Limits | Callable[[Any], Limits],
        *,
        key: Callable[[Any], Key] | None = None,
    ) -> None:
        self.app, self._settings = app, Settings(limiter, limits, key)

    async def __call__(
        self, scope: _Message, receive: Callable[[], Awaitable[_Message]], send: _Send
    ) -> None:
        settings = self._settings
        if scope["type"] not in ("http", "websocket") or not (limits := settings.limits(scope)):
            return await self.app(scope, receive, send)
        decision = await settings.limiter.acheck(settings.key(scope), *limits)
        decisions = scope.setdefault(DECISIONS, [])
        decisions.append(decision)

        async def send_with_headers(message: _Message) -> None:
            if message["type"] in _STARTS:  # these cover the decisions of inner limits too
                ours = _encoded(response_headers(*decisions))
                others = [h for h in message.get("headers") or () if h[0].lower() not in ours]
                message = {**message, "headers": [*others, *ours.items()]}
            await send(message)

        if decision.allowed:
            return await self.app(scope, receive, send_with_headers)
        kind = "http.response"
        if scope["type"] == "websocket":
            await receive()  # websocket.connect
            kind = "websocket.http.response"
            if kind not in (scope.get("extensions") or ()):
                return await send({"type": "websocket.close"})  # the server answers 403
        headers, body = refusal(decision, header_lines(scope, "accept"))
        start = {"status": decision.status_code, "headers": _encoded(headers).items()}
        await send_with_headers({"type": kind + ".start", **start})
        await send({"type": kind + ".body", "body": body})


def _encoded(headers: dict[str, str]) -> dict[bytes, bytes]:
    return {name.lower().encode(): value.encode() for name, value in headers.items()}
