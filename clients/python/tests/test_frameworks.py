"""What is particular to each framework, in process."""

import asyncio
import json
from copy import deepcopy

import fastapi
import pytest
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse
from django.utils.asyncio import async_unsafe
from fastapi import Depends, FastAPI, HTTPException, Request, Response, WebSocket
from flask import Blueprint, Flask, abort, g, request
from flask import Request as FlaskRequest
from flask.views import MethodView
from frameworks import (
    SITES,
    call_asgi,
    call_wsgi,
    django_app,
    django_view,
    environ_for,
    exchange,
    scope_for,
)
from rest_framework.exceptions import NotFound
from werkzeug.datastructures import Headers
from werkzeug.exceptions import NotFound as FlaskNotFound

import cellserver.django
import cellserver.flask
from cellserver import ClientAddress, Header, Limit, Limiter, Policy, asgi, wsgi
from cellserver.fastapi import rate_limit

OUTER, INNER = Limit("outer", "9/9d"), Limit("inner", "1/1d")
CLOSED = Limit("login", "1/1d", fail="closed")
OFF = Limit("off", "0/month")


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


def test_a_rule_of_0_has_no_wait_or_reset_and_an_unlimited_one_no_header(limiter):
    app = FastAPI()
    app.add_middleware(asgi.RateLimitMiddleware, limiter, Limit("max", "unlimited/month"))
    app.get("/")(lambda: None)
    app.get("/off", dependencies=[rate_limit(limiter, OUTER), rate_limit(limiter, OFF)])(lambda: 0)
    status, headers, _ = call(app)
    assert (status, [name for name in headers if "ratelimit" in name]) == (200, [])
    status, headers, _ = call(app, "/off")
    assert (status, headers["ratelimit"]) == (429, '"outer";r=8;t=86400;a=8;w=86400, "off";r=0;a=0')
    assert not {"retry-after", "x-ratelimit-reset"} & set(headers)


def test_keys_of_the_dependency(limiter, unreachable):
    def user(name: str):
        return name

    app = FastAPI()
    for path, dependency in {
        "/user": rate_limit(limiter, Depends(lambda: INNER), key=Depends(user)),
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
    assert call(app, kind="websocket")["type"] == "websocket.close"  # as under Daphne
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
    assert json.loads(response.content)["violated-policies"] == ["inner"]
    assert get(second)["X-RateLimit-Remaining"] == "7"  # the refused request took nothing
    response = get(second, {"limiter": limiter, "limits": OFF})
    assert (response.status_code, response["X-RateLimit-Limit"]) == (429, "0")
    assert not {"Retry-After", "X-RateLimit-Reset"} & set(response.headers)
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
        (OUTER, lambda _: 1.5),
        (OUTER, lambda: "a"),
    ],
)
def test_a_mistake_exempts_nobody(limiter, limits, key):
    with pytest.raises((TypeError, ValueError)):
        call(asgi.RateLimitMiddleware(FastAPI(), limiter, limits, key=key))


async def bare_asgi(scope, receive, send):
    scope["route"] = "found"
    await send({"type": "http.response.start", "status": 200, "headers": iter([[b"A", b"\xff"]])})
    await send({"type": "http.response.body", "body": b"%d" % len(scope["cellserver.decisions"])})


def test_the_callers_scope_gets_only_what_the_application_puts_there(limiter):
    app, scope = asgi.RateLimitMiddleware(bare_asgi, limiter, OUTER), scope_for()
    want = deepcopy(scope) | {"route": "found"}
    for _ in range(2):
        start, body = asyncio.run(exchange(app, scope))
        assert (scope, start["headers"][0], body["body"]) == (want, [b"A", b"\xff"], b"1")


def test_header_names_of_a_scope_may_have_any_case():
    scope = scope_for() | {"headers": [(b"X-Forwarded-For", b"203.0.113.1"), (b"X-Key", b"a")]}
    assert ClientAddress("192.0.2.1")(scope) == "203.0.113.1"
    assert Header("X-Key")(scope) == Header("X-Key")(scope_for(headers=[("X-Key", "a")]))
    scope["headers"].append((b"x-key", b"b"))  # as Starlette overwrites it
    assert Header("X-Key")(scope) == Header("X-Key")(scope_for(headers=[("X-Key", "b")]))


def test_headers_that_authentication_gave_a_starlette_request():
    request = Request(scope_for(headers=[("X-Key", "a")]))
    request._headers = request.headers.mutablecopy()
    request._headers["X-Key"] = "b"
    assert Header("X-Key")(request) == Header("X-Key")(scope_for(headers=[("X-Key", "b")]))


def test_headers_that_authentication_gave_a_flask_request():
    request = FlaskRequest(environ_for(headers=[("X-Key", "a")]))
    request.headers = Headers({"X-Key": "b"})
    assert Header("X-Key")(request) == Header("X-Key")(environ_for(headers=[("X-Key", "b")]))


@pytest.mark.parametrize("server", [("/run/app.sock", None), None])
def test_a_unix_socket_is_no_peer_that_is_gone(server):
    scope = scope_for(headers=[("X-Forwarded-For", "203.0.113.1")], peer=None) | {"server": server}
    assert ClientAddress(trust_unix_socket=True)(scope) == "203.0.113.1"


def test_routes_with_the_default_key_warn_once_between_them(limiter, caplog):
    for _ in range(3):
        app = asgi.RateLimitMiddleware(FastAPI(), limiter, OUTER)
        call_asgi(app, headers=[("X-Forwarded-For", "203.0.113.1")])
    assert caplog.text.count("X-Forwarded-For is ignored") == 1


def test_an_exception_that_all_callers_share_keeps_no_callers_figures(limiter):
    missing = HTTPException(404, "gone", {"A": "b"})
    app = FastAPI()

    @app.get("/", dependencies=[rate_limit(limiter, OUTER)])
    def route():
        raise missing

    answer = call_asgi(app)
    assert (answer.body, answer["A"], answer["X-RateLimit-Limit"]) == (
        b'{"detail":"gone"}',
        "b",
        "9",
    )
    assert missing.headers == {"A": "b"}


def test_middleware_adds_a_dependencys_headers_to_a_response_of_the_routes_own(limiter):
    app = FastAPI()
    app.add_middleware(asgi.RateLimitMiddleware, limiter, lambda _: [])
    app.get("/", dependencies=[rate_limit(limiter, OUTER)])(lambda: Response())
    assert call_asgi(app)["X-RateLimit-Remaining"] == "8"


def test_a_dependencys_headers_reach_a_422_and_no_other_route(limiter):
    def route(number: int): ...

    app = FastAPI()
    app.get("/", dependencies=[rate_limit(limiter, OUTER)])(route)
    app.get("/free")(lambda: None)
    answer = call_asgi(app)
    assert (answer.status, answer["X-RateLimit-Remaining"]) == (422, "8")
    assert call_asgi(app, "/free")["X-RateLimit-Remaining"] == ""


@pytest.mark.parametrize("handled", [429, HTTPException, HTTPException.__base__])
def test_an_applications_exception_handler_words_a_dependencys_refusal(limiter, handled):
    app = FastAPI(dependencies=[rate_limit(limiter, OFF)])
    app.add_exception_handler(handled, lambda _, error: Response("own", error.status_code))
    app.get("/")(lambda: None)
    answer = call_asgi(app)
    assert (answer.status, answer.body, answer["X-Should-Retry"]) == (429, b"own", "false")


def test_an_applications_exception_handler_words_a_throttles_refusal(limiter):
    view = throttled_view({"limiter": limiter, "limits": OFF})
    view.cls.get_exception_handler = lambda _: lambda *_: HttpResponse("own", status=429)
    answer = call_wsgi(django_app(WSGIHandler, view))
    assert (answer.status, answer.body, answer["X-Should-Retry"]) == (429, b"own", "false")


@pytest.mark.parametrize("order", [1, -1])
def test_nested_middleware_that_shares_no_decisions_shows_the_same(limiter, order):
    def apart(app):  # as across a bridge from ASGI
        return lambda environ, start: app({k: environ[k] for k in environ_for()}, start)

    layers = [
        (wsgi.ReserveMiddleware, "streams"),
        (wsgi.RateLimitMiddleware, Limit("twice", "50/1d")),
        (wsgi.RateLimitMiddleware, Limit("Twice", "90/1d")),
    ]
    app = FlaskNotFound()
    for middleware, limit in layers[::order]:
        app = middleware(apart(app), limiter, limit)
    answer = call_wsgi(app)
    assert answer["X-RateLimit-Limit"] == "50"
    for name, item in ("RateLimit", '"twice";r=49;'), ("RateLimit-Policy", '"twice";q=50;'):
        assert (item in answer[name], "Twice" in answer[name]) == (True, False)


def test_a_key_from_a_dependency_may_be_missing(limiter, server):
    app = FastAPI(dependencies=[rate_limit(limiter, INNER, key=Depends(lambda: None))])
    app.get("/")(lambda: None)
    assert call_asgi(app).status == 200
    assert server.call("KEYS", "*") == ["rl:{192.0.2.1}:inner:1/24h"]


def throttled_view(*throttles, others=()):
    from rest_framework.views import APIView

    from cellserver.drf import RateLimitThrottle

    class View(APIView):
        throttle_classes = (*(type("T", (RateLimitThrottle,), t) for t in throttles), *others)

        def get(self, request, route=""):
            return HttpResponse()

    return View.as_view()


@pytest.mark.parametrize("handler", [WSGIHandler, ASGIHandler])
@pytest.mark.parametrize("kind", ["throttle", "decorator"])
def test_django_counts_each_dispatch_of_a_request(limiter, handler, kind):
    two = Limit("two", "2/1d")
    if kind == "throttle":
        view = throttled_view({"limiter": limiter, "limits": two})
    else:
        view = cellserver.django.rate_limit(limiter, two)(django_view)

    @cellserver.django.rate_limit(limiter, OUTER)
    def batch(request):
        return HttpResponse(" ".join(str(view(request).status_code) for _ in range(6)))

    answer = (call_wsgi if handler is WSGIHandler else call_asgi)(django_app(handler, batch))
    assert answer.body == b"200 200 429 429 429 429"
    assert answer["RateLimit-Policy"] == '"outer";q=9;w=777600, "two";q=2;w=86400'
    assert (answer["Retry-After"], answer["Cache-Control"]) == ("", "")


@pytest.mark.parametrize("kind", ["asgi", "fastapi", "wsgi", "flask"])
def test_each_dispatch_of_a_scope_or_an_environ_is_counted(limiter, kind):
    two = Limit("two", "2/1d")
    if kind in ("asgi", "fastapi"):
        app = FastAPI(dependencies=[rate_limit(limiter, two)] if kind == "fastapi" else [])
        app.get("/")(lambda: None)
        app = asgi.RateLimitMiddleware(app, limiter, two) if kind == "asgi" else app
        scope = scope_for()
        statuses = [asyncio.run(exchange(app, scope))[0]["status"] for _ in range(5)]
    else:
        app = Flask(__name__)
        app.get("/")(lambda: "")
        if kind == "flask":
            cellserver.flask.limit_requests(app, limiter, two)
        else:
            app.wsgi_app = wsgi.RateLimitMiddleware(app.wsgi_app, limiter, two)
        environ, statuses = environ_for(), []
        for _ in range(5):
            app(environ, lambda status, _: statuses.append(int(status[:3])))
    assert statuses == [200, 200, 429, 429, 429]


@pytest.mark.parametrize("order", [1, -1])
def test_several_throttles_give_the_longest_wait(limiter, order):
    limits = [Limit("short", "2/1h log"), Limit("long", "2/1d log"), OUTER][::order]
    view = throttled_view(*({"limiter": limiter, "limits": limit} for limit in limits))
    app = django_app(WSGIHandler, view)
    answers = [call_wsgi(app) for _ in range(3)]
    assert [answer.status for answer in answers] == [200, 200, 429]
    assert int(answers[2]["Retry-After"]) > 86_000
    assert limiter.check("192.0.2.1", OUTER, cost=0).decisive.remaining == 7


@pytest.mark.parametrize("first", [Limit("days", "3/300d"), Policy("tokens", cost=333_333)])
def test_a_refused_request_keeps_no_tokens_of_an_earlier_throttle(limiter, first):
    limits = [first, Limit("hour", "2/1h log")]
    view = throttled_view(*({"limiter": limiter, "limits": limit} for limit in limits))
    app = django_app(WSGIHandler, view)
    answers = [call_wsgi(app) for _ in range(10)]
    assert [answer.status for answer in answers] == [200] * 2 + [429] * 8
    assert int(answers[-1]["Retry-After"]) < 3700  # the first is not exhausted
    assert [limiter.check("192.0.2.1", first).allowed for _ in range(2)] == [True, False]


def test_a_refused_request_is_not_counted_by_an_earlier_unlimited_throttle(limiter):
    limits = [Limit("all", "unlimited/year"), Limit("hour", "2/1h log")]
    view = throttled_view(*({"limiter": limiter, "limits": limit} for limit in limits))
    app = django_app(WSGIHandler, view)
    assert [call_wsgi(app).status for _ in range(4)] == [200, 200, 429, 429]
    assert limiter.check("192.0.2.1", Limit("all", "9/year"), cost=0).decisive.remaining == 7


def test_a_throttles_shadow_limit_is_not_refunded_what_it_never_took(limiter, server):
    server.call("CL.ASSIGN", "acme", "LIMIT", "search", "minute", "60/3650d")
    limiter.charge("acme", "search", 50)
    limits = [[Policy("search", cost=20, key="acme"), OUTER], OFF]
    view = throttled_view(*({"limiter": limiter, "limits": each} for each in limits))
    assert call_wsgi(django_app(WSGIHandler, view)).status == 429
    assert server.used("acme", "search") == 50
    assert limiter.check("192.0.2.1", OUTER, cost=0).decisive.remaining == 9


def test_the_longer_wait_of_another_kind_of_throttle_stands(limiter):
    class Other:
        def allow_request(self, request, view):
            return False

        def wait(self):
            return 999_999

    view = throttled_view({"limiter": limiter, "limits": INNER}, others=[Other])
    app = django_app(WSGIHandler, view)
    assert [call_wsgi(app)["Retry-After"] for _ in range(2)] == ["999999"] * 2


def test_on_refusal_may_raise_the_frameworks_exception(limiter):
    def raising(error):
        def on_refusal(request, decision):
            raise error

        return {"on_refusal": on_refusal}

    for name, error in (
        ("fastapi", HTTPException(404)),
        ("flask", FlaskNotFound()),
        ("drf", NotFound()),
    ):
        answer = SITES[name]((limiter, OFF), raising(error))()
        assert (answer.status, answer["Cache-Control"]) == (404, "no-store")


@pytest.mark.parametrize("base", [asgi, wsgi, cellserver.django])
def test_middleware_without_limits_in_djangos_list_says_what_to_do(base):
    with pytest.raises(TypeError, match=r"subclass of cellserver\.django\.RateLimitMiddleware"):
        django_app(WSGIHandler, django_view, base.RateLimitMiddleware)


@pytest.mark.parametrize("name", ["django async view", "django method_decorator"])
def test_the_key_of_an_async_django_view_may_use_the_database(limiter, name):
    assert SITES[name]((limiter, INNER), {"key": async_unsafe(lambda _: 1)})().status == 200


@pytest.mark.parametrize("function", ["limits", "fallback", "address", "on_refusal", "on_decision"])
def test_every_function_of_an_async_django_view_may_use_the_database(server, function):
    calls = []
    use = async_unsafe(lambda *_: calls.append(function))
    address = type("Address", (ClientAddress,), {"__call__": lambda *_: use() or "a"})()
    options = {
        "fallback": {"key": Header("X-Key", use)},
        "address": {"address": address},
        "on_refusal": {"on_refusal": use},
    }.get(function, {})
    limits = (lambda _: use() or OFF) if function == "limits" else OFF
    with Limiter(server.url, on_decision=use if function == "on_decision" else None) as own:
        assert SITES["django async view"]((own, limits), options)().status == 429
    assert calls == [function]


def test_an_async_django_view_without_functions_needs_no_thread(limiter, monkeypatch):
    monkeypatch.setattr(cellserver.django, "sync_to_async", None)
    site = SITES["django async view"]((limiter, INNER), {"key": Header("X-Key")})
    assert [site().status, site().status] == [200, 429]


@pytest.mark.parametrize("version", ["0.117.1", fastapi.__version__])
def test_an_exception_from_inside_a_fastapi_limit_gets_the_headers(limiter, monkeypatch, version):
    async def route():
        raise KeyError

    async def not_found():
        try:
            yield
        except KeyError:
            raise HTTPException(404) from None

    monkeypatch.setattr("cellserver.fastapi.__version__", version)
    app = FastAPI(dependencies=[rate_limit(limiter, OUTER), Depends(not_found)])
    app.get("/")(route)
    status, fields, _ = call(app)
    assert (status, fields["x-ratelimit-remaining"]) == (404, "8")
    assert "parameters" not in app.openapi()["paths"]["/"]["get"]


def test_flask_functions_see_the_signed_in_user(limiter):
    app, shop = Flask(__name__), Blueprint("shop", __name__)
    options = {"key": lambda _: g.user, "on_refusal": lambda *_: {"sorry": g.user}}

    @app.before_request
    def authenticate():
        g.user = request.args.get("user") or abort(401)

    class Cart(MethodView):
        decorators = (cellserver.flask.rate_limit(limiter, INNER, **options),)

        def get(self):
            return ""

    cellserver.flask.limit_requests(shop, limiter, OUTER, **options)
    shop.add_url_rule("/", view_func=Cart.as_view("cart"))
    app.register_blueprint(shop)
    answers = [app.test_client().get(f"/?user={user}") for user in "aba"]
    assert [answer.status_code for answer in answers] == [200, 200, 429]
    assert answers[2].json == {"sorry": "a"}
    assert answers[2].headers["RateLimit"].startswith('"outer";r=7;')
    with pytest.raises(TypeError, match="decorators"):
        cellserver.flask.rate_limit(limiter, INNER)(Cart)


def test_a_free_preflight_reaches_no_later_function_of_flask(limiter):
    app = Flask(__name__)
    cellserver.flask.limit_requests(app, limiter, OFF)
    app.before_request(lambda: abort(401))  # it would tell whether a password is right
    app.get("/")(lambda: "")
    preflight = [("Access-Control-Request-Method", "GET")]
    assert call_wsgi(app, method="OPTIONS", headers=preflight).status == 200
    assert call_wsgi(app, method="OPTIONS").status == 429
