"""The applications that test_applications.py runs. Each response names its worker."""

import os

from servers import LONG

from cellserver import Limit, Limiter

limiter = Limiter(os.environ["STORE"], timeout=LONG)
limit = Limit("api", "150/100d", fail="closed")
limiter.check("start", limit)  # with --preload, the workers inherit a connection


def fastapi():
    from fastapi import FastAPI

    from cellserver.asgi import RateLimitMiddleware

    app = FastAPI()
    app.add_middleware(
        RateLimitMiddleware, limiter, lambda s: [] if s["path"] == "/free" else limit
    )

    @app.get("/{_}")
    async def worker():
        return os.getpid()

    return app


def flask():
    from flask import Flask

    from cellserver.wsgi import RateLimitMiddleware

    app = Flask(__name__)
    app.wsgi_app = RateLimitMiddleware(
        app.wsgi_app, limiter, lambda e: [] if e["PATH_INFO"] == "/free" else limit
    )
    app.get("/<_>")(lambda _: str(os.getpid()))
    return app


def django():
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application

    settings.configure(
        ROOT_URLCONF=__name__,
        ALLOWED_HOSTS=["127.0.0.1"],
        REST_FRAMEWORK={"UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": []},
    )
    app = get_wsgi_application()

    from django.urls import path
    from rest_framework.response import Response
    from rest_framework.views import APIView

    from cellserver.drf import RateLimitThrottle

    class Worker(APIView):
        def get(self, request):
            return Response(os.getpid())

    throttle = type("Throttle", (RateLimitThrottle,), {"limiter": limiter, "limits": limit})
    urlpatterns.append(path("free", Worker.as_view()))
    urlpatterns.append(path("limited", Worker.as_view(throttle_classes=[throttle])))
    return app


urlpatterns = []
