"""The applications that test_servers.py runs. Each has the same routes."""

import asyncio
import os
import time

import fastapi
import flask
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, StreamingHttpResponse
from django.urls import path
from fastapi.responses import StreamingResponse
from servers import LONG

import cellserver.django
import cellserver.fastapi
import cellserver.flask
from cellserver import ClientAddress, Limit, Limiter, asgi, wsgi

limiter = Limiter(os.environ["STORE"], timeout=LONG)
two = Limit("two", "2/1d")
address = ClientAddress("127.0.0.1", trust_unix_socket=True)
budget = {"limiter": limiter, "limits": "tokens", "cost": 2000, "key": lambda _: "acme"}
reservations = []  # so that no garbage collection settles them


def handled():
    limiter.charge("handler", "tokens", 1)
    return "served"


def endless(reservation):
    reservations.append(reservation)
    reservation.cost = 50
    while True:
        yield "word "
        time.sleep(0.01)


async def aendless(reservation):
    reservations.append(reservation)
    reservation.cost = 50
    while True:
        yield "word "
        await asyncio.sleep(0.01)


api = fastapi.FastAPI()
api.add_middleware(
    asgi.RateLimitMiddleware, limiter, lambda s: two if s["path"] == "/" else [], address=address
)
api.get("/")(handled)
api_budget = cellserver.fastapi.reserve(**budget)


@api.get("/stream")
async def api_stream(reservation=api_budget):
    return StreamingResponse(aendless(reservation))


@api.websocket(
    "/socket", dependencies=[cellserver.fastapi.rate_limit(limiter, Limit("ws", "2/1d"))]
)
async def api_socket(socket: fastapi.WebSocket):
    await socket.accept()


shop = flask.Flask(__name__)
shop.wsgi_app = wsgi.RateLimitMiddleware(
    shop.wsgi_app, limiter, lambda e: two if e["PATH_INFO"] == "/" else [], address=address
)
shop.get("/")(handled)
shop.get("/stream")(cellserver.flask.reserve(**budget)(endless))


@cellserver.django.rate_limit(limiter, two, address=address)
def site_view(request):
    return HttpResponse(handled())


@cellserver.django.reserve(**budget)
def site_stream(request, reservation):
    return StreamingHttpResponse((aendless if hasattr(request, "scope") else endless)(reservation))


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
urlpatterns = [path("", site_view), path("stream", site_stream)]
asgi_site = get_asgi_application()
wsgi_site = get_wsgi_application()
