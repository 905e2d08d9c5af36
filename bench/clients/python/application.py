"""An application with one route for bench/compare, whose callers.go describes the argument.

Each limiter has its defaults, and so counts by address. Ours sends its headers, and the peers none.
"""

import gc
import json
import os
import sys
from typing import Any

from cellserver import Limit, Limiter

JOB = json.loads(sys.argv[1])
CALL: str = JOB["Call"]
COUNT = 10_000_000  # a minute, which the one caller does not reach
LIMIT: Limit | str = Limit("api", f"{COUNT}/1m") if CALL == "rule" else "wide"
OURS = CALL in ("rule", "policy")

# The timeout is long, so that a pause of the machine does not end the run.
limiter = Limiter(JOB["URL"], timeout=1)
urlpatterns: list[Any] = []  # Django reads it from this module


def serve_fastapi() -> None:
    import slowapi
    import slowapi.util
    import uvicorn
    from fastapi import FastAPI, Request

    from cellserver.asgi import RateLimitMiddleware

    async def hello(request: Request) -> str:
        return "hello"

    app = FastAPI()
    if OURS:
        app.add_middleware(RateLimitMiddleware, limiter, LIMIT)
    elif CALL == "peer":
        app.state.limiter = slowapi.Limiter(slowapi.util.get_remote_address, storage_uri=JOB["URL"])
        hello = app.state.limiter.limit(f"{COUNT}/minute")(hello)
    app.get("/")(hello)
    host, port = JOB["Listen"].split(":")
    gc.freeze()
    uvicorn.run(app, host=host, port=int(port), log_level="error", timeout_keep_alive=3600)


def serve_flask() -> None:
    import flask_limiter
    import flask_limiter.util
    from flask import Flask

    from cellserver.flask import limit_requests

    app = Flask(__name__)
    if OURS:
        limit_requests(app, limiter, LIMIT)
    elif CALL == "peer":
        address, limits = flask_limiter.util.get_remote_address, [f"{COUNT}/minute"]
        flask_limiter.Limiter(address, app=app, default_limits=limits, storage_uri=JOB["URL"])
    app.get("/")(lambda: "hello")
    serve_wsgi(app)


def serve_django() -> None:
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpRequest, HttpResponse
    from django.urls import path
    from django_ratelimit.decorators import ratelimit

    from cellserver.django import rate_limit

    def hello(request: HttpRequest) -> HttpResponse:
        return HttpResponse("hello")

    cache = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": JOB["URL"]}
    settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], CACHES={"default": cache})
    if OURS:
        hello = rate_limit(limiter, LIMIT)(hello)
    elif CALL == "peer":
        hello = ratelimit(key="ip", rate=f"{COUNT}/m")(hello)
    urlpatterns.append(path("", hello))
    serve_wsgi(get_wsgi_application())


def serve_wsgi(app: Any) -> None:
    """Run gunicorn's default worker in this process, which is the one whose CPU time counts."""
    from gunicorn.config import Config
    from gunicorn.glogging import Logger
    from gunicorn.sock import create_sockets
    from gunicorn.workers.sync import SyncWorker

    config = Config()
    config.set("bind", JOB["Listen"])
    log = Logger(config)
    loader = type("Loader", (), {"wsgi": staticmethod(lambda: app)})
    gc.freeze()
    SyncWorker(0, os.getppid(), create_sockets(config, log), loader, 30, config, log).init_process()


# Each freezes its objects, since a full collection would cost one turn as much as all its requests.
{"fastapi": serve_fastapi, "flask": serve_flask, "django": serve_django}[JOB["Interface"]]()
