"""One FastAPI route: without a limit, and with each limiter. No request reaches its limit."""

import gc
import os

import slowapi
from fastapi import FastAPI, Request, Response

from cellserver import Limit, Limiter
from cellserver.asgi import RateLimitMiddleware


async def route(request: Request, response: Response):
    return "hello"


def application():
    # A full collection of the imported modules would cost one turn as much as all its requests.
    gc.freeze()
    app, contender, store = FastAPI(), os.environ["CONTENDER"], os.environ["STORE"]
    if contender.startswith("slowapi"):
        app.state.limiter = slowapi.Limiter(
            key_func=lambda request: request.scope["query_string"].decode(),
            storage_uri=store,
            headers_enabled=contender.endswith("headers"),
        )
        app.get("/")(app.state.limiter.limit("1000000/hour")(route))
        return app
    if contender == "cellserver":
        app.add_middleware(
            RateLimitMiddleware,
            Limiter(store, timeout=10),
            Limit("api", "1000000/1h window"),
            key=lambda scope: scope["query_string"],
        )
    app.get("/")(route)
    return app
