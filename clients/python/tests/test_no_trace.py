"""The application, outer middleware and the server see what they would see without a limit."""

import asyncio
import http.client
import io
import threading
from wsgiref.util import FileWrapper

import fastapi
import flask
import pytest
import waitress
from django.core.handlers.wsgi import WSGIHandler
from django.http import FileResponse, HttpResponse
from frameworks import PEER, django_app, environ_for, exchange, scope_for
from servers import LONG, eventually
from werkzeug.test import EnvironBuilder, run_wsgi_app

import cellserver.django
import cellserver.fastapi
import cellserver.flask
from cellserver import Limit, asgi, wsgi

MANY = Limit("many", "50/1d")
UPLOAD = b"x" * (3 << 20)  # more than any framework keeps in memory


@pytest.mark.parametrize("fails", [False, True])
@pytest.mark.parametrize(
    "kind", ["RateLimitMiddleware", "ReserveMiddleware", "rate_limit", "reserve"]
)
def test_asgi_leaves_the_body_and_the_route(limiter, kind, fails):
    app, bodies, routes = fastapi.FastAPI(), [], []
    if hasattr(asgi, kind):
        app.add_middleware(getattr(asgi, kind), limiter, MANY)
        app.add_middleware(getattr(asgi, kind), limiter, MANY)
    else:
        app.router.dependencies.append(getattr(cellserver.fastapi, kind)(limiter, MANY))

    @app.post("/users/{user}")
    async def view(request: fastapi.Request):
        bodies.append(await request.body())
        request.state.user = "ada"
        if fails:
            raise ZeroDivisionError

    scope = scope_for("/users/7", "POST") | {"outer": "before"}
    parts = [{"body": b"a", "more_body": True}, {"body": b"b"}]

    async def receive():
        return {"type": "http.request", **parts.pop(0)}

    async def send(message):
        routes.append((scope["route"].path, scope["path_params"], scope["state"]))
        scope["outer"] = "after"

    try:
        asyncio.run(app(scope, receive, send))
    except ZeroDivisionError:
        assert fails
    assert bodies == [b"ab"]
    assert routes == [("/users/{user}", {"user": "7"}, {"user": "ada"})] * 2
    assert scope["outer"] == "after"


def test_asgi_passes_on_the_messages_of_extensions(limiter):
    messages = [
        {"type": "http.response.pathsend", "path": "/file"},
        {"type": "http.response.trailers", "headers": []},
    ]

    async def app(scope, receive, send):
        await send({"type": "http.response.start", "status": 200, "trailers": True})
        for message in messages:
            await send(message)

    start, *rest = asyncio.run(exchange(asgi.ReserveMiddleware(app, limiter, MANY), scope_for()))
    assert (start["trailers"], rest) == (True, messages)


def flask_app(kind, view, *limit):
    app = flask.Flask(__name__)

    def served(**_):
        return view(flask.request)

    if kind in ("rate_limit", "reserve"):
        served = getattr(cellserver.flask, kind)(*limit)(served)
    elif kind == "limit_requests":
        cellserver.flask.limit_requests(app, *limit)
    else:
        app.wsgi_app = getattr(wsgi, kind)(app.wsgi_app, *limit)
    app.route("/<route>", methods=["GET", "POST"])(served)
    return app


def django_site(kind, view, *limit, outer=()):
    def served(request, **_):
        return view(request)

    if kind == "middleware":
        settings = {"limiter": limit[0], "limits": limit[1]}
        outer = (*outer, type("Limited", (cellserver.django.RateLimitMiddleware,), settings))
    else:
        served = getattr(cellserver.django, kind)(*limit)(served)
    return django_app(WSGIHandler, served, *outer)


def upload_to(app):
    data = {"file": (io.BytesIO(UPLOAD), "file.txt")}
    environ = EnvironBuilder("/a", method="POST", data=data).get_environ() | {"REMOTE_ADDR": PEER}
    assert run_wsgi_app(app, environ, buffered=True)[1] == "200 OK"


@pytest.mark.parametrize(
    "kind", ["rate_limit", "reserve", "limit_requests", "RateLimitMiddleware", "ReserveMiddleware"]
)
def test_flask_closes_an_upload_and_shows_the_route(limiter, kind):
    files, routes = [], []

    def view(request):
        files.append(request.files["file"].stream)
        assert files[0].read() == UPLOAD
        return iter(["a"])

    app = flask_app(kind, view, limiter, MANY)

    def outer(environ, start_response):
        def start(*args):
            routes.append(environ["werkzeug.request"].url_rule.rule)
            return start_response(*args)

        return app(environ, start)

    upload_to(outer)
    assert (files[0].closed, routes) == (True, ["/<route>"])


@pytest.mark.parametrize("kind", ["rate_limit", "reserve", "middleware"])
def test_django_removes_an_upload_and_shows_the_route(limiter, kind):
    files, routes = [], []

    def view(request):
        files.append(request.FILES["file"])
        assert (files[0].read(), bool(files[0].temporary_file_path())) == (UPLOAD, True)
        return HttpResponse()

    def outer(get_response):
        def middleware(request):
            response = get_response(request)
            routes.append(request.resolver_match.route)
            return response

        return middleware

    upload_to(django_site(kind, view, limiter, MANY, outer=[outer]))
    assert (files[0].closed, routes) == (True, ["<route>"])


def send_file(file):
    return lambda _: flask.send_file(file, "text/plain")


# Each takes a file to send, the limiter and the limits.
FILE_APPS = {
    "wsgi": lambda file, *limit: flask_app("ReserveMiddleware", send_file(file), *limit),
    "flask": lambda file, *limit: flask_app("reserve", send_file(file), *limit),
    "django": lambda file, *limit: django_site("reserve", lambda _: FileResponse(file), *limit),
}


@pytest.mark.parametrize("name", FILE_APPS)
def test_the_server_can_send_a_reserved_file_by_itself(limiter, server, name):
    file = io.BytesIO(b"content")
    environ = environ_for("/a") | {"wsgi.file_wrapper": FileWrapper}
    response = FILE_APPS[name](file, limiter, "streams")(environ, lambda *_: None)
    assert isinstance(response, FileWrapper)
    assert (b"".join(response), server.used(PEER, "streams")) == (b"content", 1)
    response.close()
    assert (file.closed, server.used(PEER, "streams")) == (True, 0)


@pytest.fixture
def fetch():
    """Serves an application with waitress, and returns the length and the body of a response."""
    running = []

    def fetch(app):
        server = waitress.create_server(app, host="127.0.0.1", port=0)
        thread = threading.Thread(target=server.run)
        running.append((server, thread))
        thread.start()
        connection = http.client.HTTPConnection("127.0.0.1", server.effective_port, timeout=LONG)
        connection.request("GET", "/a")
        response = connection.getresponse()
        answer = response.headers["Content-Length"], response.read()
        connection.close()
        return answer

    yield fetch
    for server, thread in running:
        server.task_dispatcher.shutdown()
        server.trigger.pull_trigger(server.close)
        thread.join()


@pytest.mark.parametrize("name", FILE_APPS)
def test_a_real_server_closes_a_reserved_file_and_settles(limiter, server, fetch, name):
    file = io.BytesIO(UPLOAD)
    assert fetch(FILE_APPS[name](file, limiter, "streams")) == (str(len(UPLOAD)), UPLOAD)
    eventually(lambda: file.closed and server.used("127.0.0.1", "streams") == 0)


@pytest.mark.parametrize("middleware", [wsgi.RateLimitMiddleware, wsgi.ReserveMiddleware])
@pytest.mark.parametrize(
    ("chunks", "length"),
    [
        (lambda _: [b"content"], "7"),
        (lambda _: iter([b"content"]), None),
        (lambda environ: environ["wsgi.file_wrapper"](io.BytesIO(b"content")), "7"),
    ],
    ids=["list", "iterator", "file"],
)
def test_the_server_still_finds_the_length(limiter, fetch, middleware, chunks, length):
    def app(environ, start_response):
        start_response("200 OK", [])
        return chunks(environ)

    assert fetch(app) == fetch(middleware(app, limiter, MANY)) == (length, b"content")
