"""One application in each framework, with each kind of limit, behind one way to call it.

All have the same routes, the documented set-up for CORS, and authentication that overwrites X-User.
"""

import asyncio
import sys
from dataclasses import dataclass
from functools import partial
from wsgiref.validate import validator

import django
import fastapi
import flask
import flask_cors
from django.conf import settings
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import Http404, HttpResponse, StreamingHttpResponse
from django.test import override_settings
from django.urls import path
from django.utils.decorators import method_decorator
from django.views import View
from fastapi.middleware.cors import CORSMiddleware
from fastapi.responses import PlainTextResponse, StreamingResponse
from starlette.datastructures import MutableHeaders
from werkzeug.test import EnvironBuilder, run_wsgi_app

import cellserver.django
import cellserver.fastapi
import cellserver.flask
from cellserver import EXPOSE_HEADERS, asgi, wsgi

settings.configure(
    ALLOWED_HOSTS=["*"],
    CORS_ALLOW_ALL_ORIGINS=True,
    CORS_EXPOSE_HEADERS=EXPOSE_HEADERS,
    LOGGING_CONFIG=None,
    ROOT_URLCONF=__name__,  # each application then names its own
    REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
)
django.setup()
urlpatterns = []

OWN = {"Cache-Control": "max-age=60", "Retry-After": "7", "Vary": "Cookie"}
OTHER_LIMITER = {
    "RateLimit": '"a,b";r=1;t=5',
    "RateLimit-Policy": '"a,b";q=100;w=60',
    "X-RateLimit-Limit": "100",
    "X-RateLimit-Remaining": "1",
}
PEER = "192.0.2.1"


@dataclass
class Answer:
    status: int
    headers: list[tuple[str, str]]  # with names in lower case
    body: bytes

    def __getitem__(self, name):
        return ", ".join(value for key, value in self.headers if key == name.lower())


def scope_for(path="/", method="GET", headers=(), peer=PEER):
    return {
        "type": "http",
        "method": method,
        "path": path,
        "query_string": b"",
        "headers": [(name.lower().encode(), value.encode()) for name, value in headers],
        "client": (peer, 1) if peer else None,
        "server": ("192.0.2.200", 80),
    }


async def exchange(app, scope, hang_up=None, on_send=None):
    """Return the messages that `app` sends. The client hangs up once that event is set."""
    sent = []
    request = [{"type": "http.request"}]

    async def receive():
        if request:
            return request.pop()
        await (hang_up or asyncio.Event()).wait()
        return {"type": "http.disconnect"}

    async def send(message):
        sent.append(message)
        if on_send:
            await on_send(message)

    await app(scope, receive, send)
    return sent


def call_asgi(app, *args, **kwargs):
    start, *rest = asyncio.run(exchange(app, scope_for(*args, **kwargs)))
    headers = [(name.decode().lower(), value.decode()) for name, value in start["headers"]]
    return Answer(start["status"], headers, b"".join(each.get("body", b"") for each in rest))


def environ_for(path="/", method="GET", headers=(), peer=PEER):
    # Without a peer, it is what a bridge from ASGI makes of a connection that was reset.
    base = {"REMOTE_ADDR": peer} if peer else {}
    builder = EnvironBuilder(path, "http://192.0.2.200", method=method, headers=list(headers))
    return builder.get_environ() | base | {"wsgi.multithread": True}


def call_wsgi(app, *args, **kwargs):
    chunks, status, headers = run_wsgi_app(validator(app), environ_for(*args, **kwargs), True)
    return Answer(int(status[:3]), [(k.lower(), v) for k, v in headers], b"".join(chunks))


def fastapi_site(kind, limit, options):
    def authenticate(scope):
        if b"authorization" in dict(scope["headers"]):
            MutableHeaders(scope=scope)["X-User"] = "u"

    def authentication(app):
        return lambda scope, *rest: authenticate(scope) or app(scope, *rest)

    def dependency(request: fastapi.Request):
        request.headers.get("X-User")  # Starlette now has them cached
        authenticate(request.scope)

    dependencies = [fastapi.Depends(dependency)]
    if limit and kind == "dependency":
        dependencies.append(cellserver.fastapi.rate_limit(*limit, **options))
    app = fastapi.FastAPI(dependencies=dependencies)
    if kind == "middleware":
        if limit:
            app.add_middleware(asgi.RateLimitMiddleware, *limit, **options)
        app.add_middleware(authentication)
    app.add_middleware(CORSMiddleware, allow_origins=["*"], expose_headers=EXPOSE_HEADERS)

    @app.api_route("/{route:path}", methods=["GET", "OPTIONS"], response_class=PlainTextResponse)
    async def view(route: str, response: fastapi.Response):
        if route == "missing":
            raise fastapi.HTTPException(404, headers=OWN)
        if route == "stream":
            return StreamingResponse(iter(["a", "b"]), headers=response.headers)  # as in 1.1.0
        response.headers.update(OTHER_LIMITER if route == "other" else OWN)
        response.set_cookie("a", "1")
        response.set_cookie("b", "2")
        return "served"

    return partial(call_asgi, app)


def flask_site(kind, limit, options):
    def authenticate(environ):
        if "HTTP_AUTHORIZATION" in environ:
            environ["HTTP_X_USER"] = "u"

    def view(route=""):
        if route == "missing":
            flask.abort(404)
        if route == "stream":
            return iter(["a", "b"])
        response = flask.make_response("served", OTHER_LIMITER if route == "other" else OWN)
        response.set_cookie("a", "1")
        response.set_cookie("b", "2")
        return response

    async def async_view(route=""):
        return view(route)

    app = flask.Flask(__name__)
    flask_cors.CORS(app, expose_headers=EXPOSE_HEADERS)
    served = async_view if kind == "async" else view
    if limit and kind in ("decorator", "async"):
        served = cellserver.flask.rate_limit(*limit, **options)(served)
    if limit and kind == "application":
        cellserver.flask.limit_requests(app, *limit, **options)
    if limit and kind == "wsgi":
        app.wsgi_app = wsgi.RateLimitMiddleware(app.wsgi_app, *limit, **options)
    app.get("/")(app.get("/<route>")(served))
    return partial(call_wsgi, lambda environ, start: authenticate(environ) or app(environ, start))


def django_view(request, route=""):
    if route == "missing":
        raise Http404
    if route == "stream":

        async def chunks():
            yield "ab"

        return StreamingHttpResponse(chunks() if hasattr(request, "scope") else iter("ab"))
    response = HttpResponse("served", headers=OTHER_LIMITER if route == "other" else OWN)
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return response


def django_app(handler, view, *middleware):
    class Urls:
        urlpatterns = (path("", view), path("<route>", view))

    def authentication(get_response):
        def authenticate(request):
            request.urlconf = Urls
            if "Authorization" in request.headers:
                request.META["HTTP_X_USER"] = "u"
            return get_response(request)

        return authenticate

    names = ["corsheaders.middleware.CorsMiddleware"]
    for i, each in enumerate((authentication, *middleware)):
        setattr(sys.modules[__name__], f"middleware{i}", each)
        names.append(f"{__name__}.middleware{i}")
    with override_settings(MIDDLEWARE=names):
        return handler()


def django_site(kind, handler, limit, options):
    from rest_framework.views import APIView

    from cellserver.drf import RateLimitThrottle

    def subclasses(base):
        if not limit:
            return []
        return [type("Limited", (base,), {"limiter": limit[0], "limits": limit[1], **options})]

    async def async_view(request, route=""):
        return django_view(request, route)

    class Sync(View):
        def get(self, request, route=""):
            return django_view(request, route)

    class Async(View):
        async def get(self, request, route=""):
            return django_view(request, route)

    class Api(APIView):
        throttle_classes = subclasses(RateLimitThrottle) if kind == "drf" else ()
        get = Sync.get

    limited = cellserver.django.rate_limit(*limit, **options) if limit else lambda view: view
    views = {
        "view": lambda: limited(django_view),
        "async view": lambda: limited(async_view),
        "class": lambda: limited(Sync).as_view(),
        "async class": lambda: limited(Async).as_view(),
        "async method": lambda: type("V", (View,), {"get": limited(Async.get)}).as_view(),
        "method_decorator": lambda: method_decorator(limited, "dispatch")(Async).as_view(),
        "middleware": lambda: async_view,
        "drf": Api.as_view,
    }
    middleware = subclasses(cellserver.django.RateLimitMiddleware) if kind == "middleware" else []
    app = django_app(handler, views[kind](), *middleware)
    return partial(call_asgi if handler is ASGIHandler else call_wsgi, app)


# Each takes (limiter, limits), or None for the bare framework, and the options.
SITES = {
    "asgi": partial(fastapi_site, "middleware"),
    "fastapi": partial(fastapi_site, "dependency"),
    "wsgi": partial(flask_site, "wsgi"),
    "flask": partial(flask_site, "decorator"),
    "flask async": partial(flask_site, "async"),
    "flask application": partial(flask_site, "application"),
    "django view": partial(django_site, "view", WSGIHandler),
    "django async view": partial(django_site, "async view", ASGIHandler),
    "django class": partial(django_site, "class", ASGIHandler),
    "django async class": partial(django_site, "async class", WSGIHandler),
    "django async method": partial(django_site, "async method", ASGIHandler),
    "django method_decorator": partial(django_site, "method_decorator", ASGIHandler),
    "django middleware": partial(django_site, "middleware", WSGIHandler),
    "django middleware asgi": partial(django_site, "middleware", ASGIHandler),
    "drf": partial(django_site, "drf", WSGIHandler),
    "drf asgi": partial(django_site, "drf", ASGIHandler),
}
