"""The middleware, the dependency and the throttle, in process."""

import asyncio
import json

import django
import pytest
from django.conf import settings
from fastapi import Depends, FastAPI, WebSocket
from flask import Flask, request

from cellserver import ClientAddress, Header, Limit, Policy, asgi, wsgi
from cellserver.fastapi import rate_limit

OUTER, INNER = Limit("outer", "9/9d"), Limit("inner", "1/1d")
CLOSED = Limit("login", "1/1d", fail="closed")


def call(app, path="/", kind="http", headers=(), **more):
    """Return the status, headers and body of the response, or else the first message."""
    scope = {"type": kind, "method": "GET", "path": path, "query_string": b"", "headers": headers}
    sent = []

    async def receive():
        return {"type": "http.request" if kind == "http" else "websocket.connect"}

    async def send(message):
        sent.append(message)

    asyncio.run(app({**scope, "client": ("192.0.2.1", 1), **more}, receive, send))
    if "status" not in sent[0]:
        return sent[0]
    fields = {name.decode(): value.decode() for name, value in sent[0]["headers"]}
    assert len(fields) == len(sent[0]["headers"])
    return sent[0]["status"], fields, sent[1]["body"]


def test_middleware_around_a_dependency(limiter, server):
    app = FastAPI()
    app.add_middleware(asgi.RateLimitMiddleware, limiter, OUTER)

    @app.get("/")
    def route(decision=rate_limit(limiter, INNER)):  # noqa: B008
        return decision.decisive.name

    for want, outer_left in (200, 8), (429, 7):
        status, headers, body = call(app)
        assert status == want
        assert status == 429 or body == b'"inner"'
        assert headers["ratelimit-policy"] == '"outer";q=9;w=777600, "inner";q=1;w=86400'
        assert headers["ratelimit"].startswith(f'"outer";r={outer_left};')
        assert (headers["x-ratelimit-limit"], headers["x-ratelimit-remaining"]) == ("1", "0")
        assert ("retry-after" in headers) == (want == 429)
    assert server.call("EXISTS", "rl:{192.0.2.1}:outer:9/216h", "rl:{192.0.2.1}:inner:1/24h") == 2


def test_keys_of_the_dependency(limiter, unreachable):
    def user(name: str):
        return name

    app = FastAPI()
    for path, dependency in {
        "/user": rate_limit(limiter, INNER, key=Depends(user)),
        "/header": rate_limit(limiter, INNER, key=Header("X-Key")),
        "/path": rate_limit(limiter, INNER, key=lambda request: request.url.path),
        "/exempt": rate_limit(limiter, lambda request: []),
        "/closed": rate_limit(unreachable, CLOSED),
    }.items():
        app.get(path, dependencies=[dependency])(lambda: None)

    def statuses(path):
        return [
            call(
                app,
                path,
                headers=[(b"x-key", v)],
                query_string=b"name=%b&caller=x&request=%b" % (v, v),
            )[0]
            for v in (b"a", b"b", b"a")
        ]

    assert statuses("/user") == statuses("/header") == [200, 200, 429]
    assert statuses("/path") == [200, 429, 429]
    assert statuses("/exempt") == [200, 200, 200]
    assert statuses("/closed") == [503, 503, 503]


def test_websockets_and_lifespan(limiter):
    async def inner(scope, receive, send):
        await send({"type": scope["type"] + ".accept"})

    app = asgi.RateLimitMiddleware(inner, limiter, INNER)
    assert call(app, kind="lifespan") == {"type": "lifespan.accept"}
    assert (b"x-ratelimit-remaining", b"0") in call(app, kind="websocket")["headers"]
    assert call(app, kind="websocket") == {"type": "websocket.close"}
    assert call(app, kind="websocket", extensions={"websocket.http.response": {}})[0] == 429


def test_a_dependency_of_the_whole_application_covers_websockets(limiter):
    app = FastAPI(dependencies=[rate_limit(limiter, INNER)])

    @app.websocket("/")
    async def route(socket: WebSocket):
        await socket.accept()

    assert call(app, kind="websocket")["type"] == "websocket.accept"
    assert call(app, kind="websocket", extensions={"websocket.http.response": {}})[0] == 429


def test_wsgi(limiter):
    app = Flask(__name__)
    app.get("/")(lambda: ClientAddress()(request))
    inner = wsgi.RateLimitMiddleware(app.wsgi_app, limiter, Policy("login", cost=5))
    app.wsgi_app = wsgi.RateLimitMiddleware(inner, limiter, OUTER)
    client = app.test_client()
    response = client.get("/")
    assert response.text == "127.0.0.1"
    assert response.headers.getlist("RateLimit-Policy") == [
        '"outer";q=9;w=777600, "login/tries";q=5;w=900'
    ]
    assert client.get("/").json["violated-policies"] == ["login/tries"]
    response = client.get("/", headers={"Accept": "text/html"})
    assert (response.status, response.text) == ("429 Too Many Requests", "Quota Exceeded\n")
    assert int(response.headers["Retry-After"]) > 3500
    assert "login" not in response.headers["RateLimit"]  # a ban has no figures


def test_drf(limiter, unreachable):
    settings.configure(
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []}
    )
    django.setup()
    from rest_framework.response import Response
    from rest_framework.test import APIRequestFactory
    from rest_framework.views import APIView

    from cellserver.drf import RateLimitThrottle

    def get(*throttles):
        class View(APIView):
            throttle_classes = tuple(type("Throttle", (RateLimitThrottle,), t) for t in throttles)

            def get(self, request):
                return Response()

        return View.as_view()(APIRequestFactory().get("/", HTTP_X_KEY="a")).render()

    first = {"limiter": limiter, "limits": lambda request: INNER, "key": Header("X-Key")}
    second = {"limiter": limiter, "limits": OUTER, "key": lambda request: request.method}
    assert get(first, second)["RateLimit-Policy"] == '"inner";q=1;w=86400, "outer";q=9;w=777600'
    response = get(first, second)
    assert (response.status_code, response["X-RateLimit-Remaining"]) == (429, "0")
    assert response["Retry-After"] in json.loads(response.content)["detail"]
    assert get(second)["X-RateLimit-Remaining"] == "7"  # the refused request took nothing
    response = get({"limiter": unreachable, "limits": CLOSED})
    assert (response.status_code, response["Cache-Control"]) == (503, "no-store")
    with pytest.raises(ValueError, match="no policy's name"):
        type("Throttle", (RateLimitThrottle,), {"limiter": limiter, "limits": "100/day"})


@pytest.mark.parametrize(
    ("limits", "key"),
    [
        ([], None),
        ("100/1m", None),
        (OUTER, "X-Key"),
        (lambda _: None, None),
        (OUTER, lambda _: None),
    ],
)
def test_a_mistake_exempts_nobody(limiter, limits, key):
    with pytest.raises((TypeError, ValueError)):
        call(asgi.RateLimitMiddleware(FastAPI(), limiter, limits, key=key))
