"""A FastAPI dependency, for limits on single routes and routers."""

from collections.abc import Callable
from typing import Any

from fastapi import Depends, HTTPException, Request, Response, params
from fastapi.requests import HTTPConnection  # a Request, or a WebSocket

from ._decision import Decision
from ._http import DECISIONS, Limits, Settings, response_headers
from ._limiter import Key, Limiter

__all__ = ["rate_limit"]


def rate_limit(
    limiter: Limiter,
    limits: Limits | Callable[[Request], Limits],
    *,
    key: Callable[[Request], Key] | params.Depends | None = None,
) -> Any:
    """Return a dependency that gives the Decision, or raises HTTPException for a refusal.

    `limits` may be a function of the request, which exempts it by returning an empty list. `key` is
    one too, or `Depends(...)` for a key from another dependency. It defaults to ClientAddress().
    """
    settings = Settings(limiter, limits, None if isinstance(key, params.Depends) else key)

    async def check(
        request: HTTPConnection, response: Response, caller: Callable[[], Key]
    ) -> Decision:
        if not (wanted := settings.limits(request)):
            return Decision(allowed=True)
        decision = await limiter.acheck(caller(), *wanted)
        decisions = request.scope.setdefault(DECISIONS, [])
        decisions.append(decision)
        headers = response_headers(*decisions)
        if not decision.allowed:
            raise HTTPException(decision.status_code, headers=headers)
        response.headers.update(headers)
        return decision

    async def by_dependency(
        request: HTTPConnection, response: Response, caller: Any = key
    ) -> Decision:
        return await check(request, response, lambda: caller)

    async def by_request(request: HTTPConnection, response: Response) -> Decision:
        return await check(request, response, lambda: settings.key(request))

    return Depends(by_dependency if isinstance(key, params.Depends) else by_request)
