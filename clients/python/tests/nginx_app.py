"""The applications that test_behind_nginx.py runs. Case n of middleware.json is the route /n."""

import asyncio
import json
import logging
import os
import time

import fastapi
import flask
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path
from servers import LONG, ROOT
from starlette import background, responses, routing
from starlette.applications import Starlette
from starlette.middleware import Middleware

import cellserver.django
import cellserver.fastapi
import cellserver.flask
from cellserver import ClientAddress, Limit, Limiter, Policy, asgi, wsgi
from cellserver._keys import header_lines

CASES = json.loads((ROOT / "clients/testdata/middleware.json").read_text())["cases"]
URLS = json.loads(os.environ["URLS"])
OWN = {"X-Own": "1"}
TASK = 20  # seconds

logging.basicConfig(filename=os.environ["LOG"])


def routes():
    """Yield each case's path, handler and layers. A layer is whether it reserves, and arguments."""
    for number, case in enumerate(CASES):
        limiter = Limiter(URLS[case.get("server", "")], timeout=LONG)
        layers = [(each.get("reserve"), arguments(limiter, each)) for each in case["layers"]]
        yield f"/{number}", case.get("handler", "text"), layers


def arguments(limiter, layer):
    entries = map(dict, layer["limits"])
    limits = [Policy(e.pop("policy"), **e) if "policy" in e else Limit(**e) for e in entries]
    found = {"limiter": limiter, "limits": limits}
    if "trusted_proxies" in layer:
        found["address"] = ClientAddress(layer["trusted_proxies"])
    if layer.get("by_user"):
        found["key"] = lambda request: "".join(header_lines(request, "x-user"))
    return found


def decorated(view, layers, module):
    for reserves, given in reversed(layers):
        view = (module.reserve if reserves else module.rate_limit)(**given)(view)
    return view


def lines():
    while True:
        yield "line\n"
        time.sleep(0.02)


async def async_lines():
    while True:
        yield "line\n"
        await asyncio.sleep(0.02)


async def keep_open(socket: fastapi.WebSocket):
    await socket.accept()
    await socket.receive()
    await asyncio.sleep(TASK)  # what follows the close must not hold the place


def starlette_response(handler):
    task = background.BackgroundTask(asyncio.sleep, TASK)
    if handler == "stream":
        return responses.StreamingResponse(async_lines(), background=task)
    own = OWN if handler == "own" else None
    return responses.Response(
        "text", 200, own, background=task if handler == "background" else None
    )


def with_asgi():
    def endpoint(handler):
        return lambda _: starlette_response(handler)

    found = []
    for route, handler, layers in routes():
        kinds = {True: asgi.ReserveMiddleware, None: asgi.RateLimitMiddleware}
        middleware = [Middleware(kinds[reserves], **given) for reserves, given in layers]
        if handler == "socket":
            found.append(routing.WebSocketRoute(route, keep_open, middleware=middleware))
        else:
            found.append(routing.Route(route, endpoint(handler), middleware=middleware))
    return Starlette(routes=found)


def with_fastapi():
    def endpoint(handler):
        async def respond(tasks: fastapi.BackgroundTasks):
            if handler == "background":
                tasks.add_task(asyncio.sleep, TASK)
            return starlette_response(handler) if handler in ("own", "stream") else "text"

        return respond

    app, router = fastapi.FastAPI(), fastapi.APIRouter()
    for route, handler, layers in routes():
        kinds = {True: cellserver.fastapi.reserve, None: cellserver.fastapi.rate_limit}
        dependencies = [kinds[reserves](**given) for reserves, given in layers]
        if handler == "socket":
            router.websocket(route, dependencies=dependencies)(keep_open)
        else:
            router.get(route, dependencies=dependencies)(endpoint(handler))
    app.include_router(router)
    return app


def flask_response(handler):
    response = flask.Response(lines() if handler == "stream" else "text")
    response.headers.update(OWN if handler == "own" else {})
    if handler in ("background", "stream"):
        response.call_on_close(lambda: time.sleep(TASK))
    return response


def with_wsgi():
    def application(handler, layers):
        def app(environ, start_response):
            return flask_response(handler)(environ, start_response)

        for reserves, given in reversed(layers):
            app = (wsgi.ReserveMiddleware if reserves else wsgi.RateLimitMiddleware)(app, **given)
        return app

    apps = {route: application(handler, layers) for route, handler, layers in routes()}
    return lambda environ, start_response: apps[environ["PATH_INFO"]](environ, start_response)


def with_flask(whole_blueprint=False):
    def view(handler):
        return lambda **_: "text" if handler == "text" else flask_response(handler)

    app = flask.Flask(__name__)
    for route, handler, layers in routes():
        blueprint = flask.Blueprint(route, __name__)
        while whole_blueprint and layers and not layers[0][0]:
            cellserver.flask.limit_requests(blueprint, **layers.pop(0)[1])
        blueprint.get(route)(decorated(view(handler), layers, cellserver.flask))
        app.register_blueprint(blueprint)
    return app


def django_response(handler, request):
    if handler == "stream":
        return StreamingHttpResponse(async_lines() if hasattr(request, "scope") else lines())
    return HttpResponse("text", headers=OWN if handler == "own" else None)


def django_view(handler, is_async):
    async def async_view(request, **_):
        return django_response(handler, request)

    return async_view if is_async else lambda request, **_: django_response(handler, request)


def api_view(handler, layers):
    from rest_framework.response import Response
    from rest_framework.views import APIView

    from cellserver.drf import RateLimitThrottle

    def get(self, request, **_):
        return Response("text") if handler == "text" else django_response(handler, request)

    throttles = [
        type("T", (RateLimitThrottle,), given) for reserves, given in layers if not reserves
    ]
    get = decorated(get, [each for each in layers if each[0]], cellserver.django)
    return type("View", (APIView,), {"get": get, "throttle_classes": throttles}).as_view()


def django_middleware(route, given):
    """Return the name of a middleware for MIDDLEWARE, which exempts the other routes."""
    limits, name = given["limits"], f"middleware{len(globals())}"
    only_there = {"limits": lambda request: limits if request.path == route else []}
    globals()[name] = type(name, (cellserver.django.RateLimitMiddleware,), given | only_there)
    return f"{__name__}.{name}"


urlpatterns = []


def with_django(kind, is_async):
    settings.configure(
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["*"],
        MIDDLEWARE=[],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    for route, handler, layers in routes():
        while kind == "middleware" and layers and not layers[0][0]:
            settings.MIDDLEWARE.append(django_middleware(route, layers.pop(0)[1]))
        if kind == "drf":
            view = api_view(handler, layers)
        else:
            view = decorated(django_view(handler, is_async), layers, cellserver.django)
        urlpatterns.append(path(route[1:], view))
    return get_asgi_application() if is_async else get_wsgi_application()


app = {
    "asgi": with_asgi,
    "fastapi": with_fastapi,
    "wsgi": with_wsgi,
    "flask": with_flask,
    "flask blueprint": lambda: with_flask(whole_blueprint=True),
    "django view": lambda: with_django("view", False),
    "django view asgi": lambda: with_django("view", True),
    "django middleware": lambda: with_django("middleware", False),
    "django middleware asgi": lambda: with_django("middleware", True),
    "drf": lambda: with_django("drf", False),
}[os.environ["FRAMEWORK"]]()
