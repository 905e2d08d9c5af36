"""A reservation around a response is settled once, however the response ends."""

import asyncio
import gc
import io
import threading
from contextlib import closing, suppress

import fastapi
import flask
import pytest
from django.core.handlers.asgi import ASGIHandler
from django.core.handlers.wsgi import WSGIHandler
from django.http import HttpResponse, StreamingHttpResponse
from django.utils.decorators import async_only_middleware
from frameworks import PEER, call_asgi, call_wsgi, django_app, environ_for, exchange, scope_for
from servers import LONG, eventually
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware
from starlette.responses import StreamingResponse
from starlette.routing import Route

import cellserver.django
import cellserver.fastapi
import cellserver.flask
from cellserver import Limit, Policy, Refused, asgi, wsgi

BUDGET = Limit("budget", "1000/10000d")
PROMPT, CHUNK, ESTIMATE = 7, 10, 600


class Work:
    """Reports PROMPT when the view runs, and CHUNK before each chunk. It can fail, or stall."""

    def __init__(self, ending=None):
        self.ending = ending
        self.hang_up = asyncio.Event()
        self.reservations = []  # so that no garbage collection settles them

    def begin(self, reservation):
        self.reservations.append(reservation)
        reservation.add(PROMPT)
        if self.ending == "view raises":
            raise ZeroDivisionError

    def chunks(self, reservation):
        for _ in range(3):
            reservation.add(CHUNK)
            yield b"x"
            if self.ending == "stream raises":
                raise ZeroDivisionError

    async def stall(self, *endings):
        if self.ending in endings:
            self.hang_up.set()
            await asyncio.Event().wait()

    async def abegin(self, reservation):
        self.begin(reservation)
        await self.stall("cancelled in the view")

    async def achunks(self, reservation):
        for chunk in self.chunks(reservation):
            yield chunk
            await self.stall("hangs up in the stream", "cancelled in the stream")


def fastapi_app(work, *limit, **options):
    app = fastapi.FastAPI()
    budget = cellserver.fastapi.reserve(*limit, **options)

    @app.get("/")
    async def view(response: fastapi.Response, reservation=budget):
        await work.abegin(reservation)
        return StreamingResponse(work.achunks(reservation), headers=response.headers)

    return app


def starlette_app(work, *limit, **options):
    async def view(request):
        reservation = request.scope["cellserver.reservation"]
        await work.abegin(reservation)
        return StreamingResponse(work.achunks(reservation))

    budget = Middleware(asgi.ReserveMiddleware, *limit, **options)
    return Starlette(routes=[Route("/", view, middleware=[budget])])


def django_asgi_app(work, *limit, **options):
    @cellserver.django.reserve(*limit, **options)
    async def view(request, reservation):
        await work.abegin(reservation)
        return StreamingHttpResponse(work.achunks(reservation))

    return django_app(ASGIHandler, view)


def django_wsgi_app(work, *limit, **options):
    @cellserver.django.reserve(*limit, **options)
    def view(request, reservation):
        work.begin(reservation)
        return StreamingHttpResponse(work.chunks(reservation))

    return django_app(WSGIHandler, view)


def flask_app(work, *limit, **options):
    app = flask.Flask(__name__)

    @app.get("/")
    @cellserver.flask.reserve(*limit, **options)
    def view(reservation):
        work.begin(reservation)
        return flask.stream_with_context(work.chunks(reservation))

    return app


def drf_app(work, *limit, **options):
    from rest_framework.views import APIView

    class View(APIView):
        @cellserver.django.reserve(*limit, **options)
        def get(self, request, reservation):
            work.begin(reservation)
            return StreamingHttpResponse(work.chunks(reservation))

    return django_app(WSGIHandler, View.as_view())


def wsgi_app(work, *limit, **options):
    def app(environ, start_response):
        reservation = environ["cellserver.reservation"]
        work.begin(reservation)
        start_response("200 OK", [("Content-Type", "text/plain")])
        return work.chunks(reservation)

    return wsgi.ReserveMiddleware(app, *limit, **options)


ASGI_APPS = [fastapi_app, starlette_app, django_asgi_app]
WSGI_APPS = [flask_app, django_wsgi_app, drf_app, wsgi_app]
APPS = [(app, call_asgi) for app in ASGI_APPS] + [(app, call_wsgi) for app in WSGI_APPS]


def used(limiter, limit=BUDGET):
    status = limiter.check(PEER, limit, cost=0).decisive
    return status.rule.burst - status.remaining


@pytest.mark.parametrize("limit", [BUDGET, "tokens"], ids=["rule", "policy"])
@pytest.mark.parametrize("make", ASGI_APPS)
@pytest.mark.parametrize(
    ("ending", "chunks"),
    [
        ("whole", 3),
        ("view raises", 0),
        ("stream raises", 1),
        ("hangs up before the first chunk", 0),
        ("hangs up in the stream", 1),
        ("cancelled in the view", 0),
        ("cancelled in the stream", 1),
    ],
)
def test_asgi_settles(limiter, server, make, limit, ending, chunks):
    work = Work(ending)
    app = make(work, limiter, [limit, Policy("streams", fallback="5 concurrent")], cost=ESTIMATE)

    async def on_send(_):
        await work.stall("hangs up before the first chunk")

    async def request():
        # Django cancels a view when its client hangs up, but not when its own task is cancelled.
        cancel = "cancelled" in ending and make is not django_asgi_app
        hang_up = None if cancel else work.hang_up
        task = asyncio.create_task(exchange(app, scope_for(), hang_up, on_send))
        if cancel:
            await work.hang_up.wait()
            task.cancel()
        with suppress(ZeroDivisionError, asyncio.CancelledError):
            await task

    asyncio.run(request())
    eventually(lambda: used(limiter, limit) == PROMPT + chunks * CHUNK)
    assert server.used(PEER, "streams") == 0


@pytest.mark.parametrize("make", WSGI_APPS)
@pytest.mark.parametrize(
    ("ending", "asked", "chunks"),
    [(None, 9, 3), (None, 1, 1), (None, 0, 0), ("view raises", 9, 0), ("stream raises", 9, 1)],
)
def test_wsgi_settles(limiter, server, make, ending, asked, chunks):
    work, response = Work(ending), io.BytesIO()
    app = make(work, limiter, [BUDGET, "streams"], cost={"budget": ESTIMATE})
    with suppress(ZeroDivisionError):  # a framework answers it with 500
        response = app(environ_for(), lambda *_: None)
    assert server.used(PEER, "streams") == (ending != "view raises")
    assert used(limiter) == (PROMPT if ending == "view raises" else ESTIMATE)
    with suppress(ZeroDivisionError):
        list(zip(range(asked), response, strict=False))
    response.close()
    assert (used(limiter), server.used(PEER, "streams")) == (PROMPT + chunks * CHUNK, 0)


@pytest.mark.parametrize(("make", "call"), APPS)
def test_a_request_of_a_user_in_an_organisation(limiter, server, make, call):
    def limits(_):
        return "api", "streams", Policy("tokens", cost=2000, key="acme")

    app = make(Work(), limiter, limits, key=lambda _: "{acme}alice")
    assert '"streams/open";r=4;a=4,' in call(app)["RateLimit"]
    usage = [server.used("{acme}alice", policy) for policy in ("streams", "tokens")]
    assert (usage, server.used("acme", "tokens")) == ([0, 0], 37)
    assert limiter.check("{acme}alice", "api", cost=0).limits[1].remaining == 9999

    held = [limiter.reserve("{acme}alice", "streams").take() for _ in range(5)]
    answer = call(app)
    assert (answer.status, answer["Retry-After"] in ("1", "2")) == (429, True)
    held.pop().settle()
    assert call(app).status == 200


@pytest.mark.parametrize(("make", "call"), APPS)
def test_limits_with_keys_of_their_own_need_no_address(limiter, server, make, call):
    app = make(Work(), limiter, Policy("tokens", cost=2000, key="acme"))
    assert (call(app, peer=None).status, server.used("acme", "tokens")) == (200, 37)


@pytest.mark.parametrize(("make", "call"), APPS)
def test_the_estimate_decides_before_the_response_starts(limiter, make, call):
    work = Work()
    app = make(work, limiter, BUDGET, cost=lambda _: 980)
    answer = call(app)
    assert (answer.status, answer.body, answer["X-RateLimit-Remaining"]) == (200, b"xxx", "20")
    answer = call(app)
    assert (answer.status, answer["X-RateLimit-Remaining"]) == (429, "963")
    assert (answer["Cache-Control"], int(answer["Retry-After"]) > 0) == ("no-store", True)
    assert call(app, peer=None).status == 503
    assert (len(work.reservations), used(limiter)) == (1, 37)


@pytest.mark.parametrize(("make", "call"), APPS)
def test_an_exempt_request_can_report_its_cost(limiter, server, make, call):
    work = Work()
    work.begin = lambda reservation: reservation.add({"tokens": PROMPT})
    answer = call(make(work, limiter, lambda _: [], cost={"tokens": ESTIMATE}))
    assert (answer.body, answer["RateLimit"], server.call("DBSIZE")) == (b"xxx", "", 0)


@pytest.mark.parametrize("make", ASGI_APPS + WSGI_APPS)
@pytest.mark.parametrize("cost", [-1, "5", lambda: 5, {"budget": -1}, {"bugdet": 5}])
def test_a_wrong_estimate_is_refused_at_the_start(limiter, make, cost):
    with pytest.raises((TypeError, ValueError), match="cost"):
        make(Work(), limiter, BUDGET, cost=cost)


def test_fastapi_takes_the_estimate_from_a_dependency_and_settles_under_other_middleware(limiter):
    app = fastapi_app(Work(), limiter, BUDGET, cost=fastapi.Depends(lambda: 900))
    app.add_middleware(BaseHTTPMiddleware, lambda request, call_next: call_next(request))
    assert call_asgi(app)["X-RateLimit-Remaining"] == "100"
    assert used(limiter) == 37


def test_fastapi_takes_the_limits_from_a_dependency(limiter):
    app = fastapi_app(Work(), limiter, fastapi.Depends(lambda: [BUDGET]), cost=900)
    assert call_asgi(app)["X-RateLimit-Remaining"] == "100"
    assert used(limiter) == 37


def test_django_settles_for_a_client_that_hangs_up_before_the_response_is_sent(limiter):
    work = Work("hangs up")

    @cellserver.django.reserve(limiter, BUDGET, cost=ESTIMATE)
    async def view(request, reservation):
        work.begin(reservation)
        return StreamingHttpResponse(work.achunks(reservation))

    @async_only_middleware
    def slow(get_response):
        async def respond(request):
            await get_response(request)
            await work.stall("hangs up")

        return respond

    assert (
        asyncio.run(exchange(django_app(ASGIHandler, view, slow), scope_for(), work.hang_up)) == []
    )
    assert used(limiter) == PROMPT


def test_django_refunds_a_client_that_hangs_up_while_the_estimate_is_taken(limiter, server):
    hang_up, cancelled = asyncio.Event(), threading.Event()

    def estimate(request):
        loop.call_soon_threadsafe(hang_up.set)
        assert cancelled.wait(LONG)
        return ESTIMATE

    @cellserver.django.reserve(limiter, [BUDGET, "streams"], cost=estimate)
    async def reserved(request, reservation):
        pytest.fail("the view has run")

    async def view(request):
        try:
            return await reserved(request)
        finally:
            cancelled.set()

    server.call("CONFIG", "RESETSTAT")
    with closing(asyncio.new_event_loop()) as loop:
        assert (
            loop.run_until_complete(exchange(django_app(ASGIHandler, view), scope_for(), hang_up))
            == []
        )
    eventually(lambda: "cmdstat_cl.settle" in server.call("INFO", "commandstats"))
    assert (used(limiter), server.used(PEER, "streams")) == (0, 0)


def test_a_method_of_django_rest_framework_can_reserve(limiter):
    from rest_framework.response import Response
    from rest_framework.views import APIView

    class View(APIView):
        @cellserver.django.reserve(limiter, BUDGET, cost=ESTIMATE, key=lambda r: r.auth)
        def get(self, request, reservation):
            reservation.add(PROMPT)
            return Response("served")

    assert call_wsgi(django_app(WSGIHandler, View.as_view()))["X-RateLimit-Remaining"] == "400"
    assert used(limiter) == PROMPT


@pytest.mark.parametrize("make", WSGI_APPS)
def test_a_response_that_is_dropped_unclosed_is_settled(limiter, make):
    work = Work()
    make(work, limiter, BUDGET, cost=ESTIMATE)(environ_for(), lambda *_: None)
    work.reservations.clear()
    gc.collect()
    eventually(lambda: used(limiter) == PROMPT)


def test_refused_from_a_block_in_a_view_becomes_429(limiter):
    def view():
        with limiter.reserve(PEER, BUDGET, cost=ESTIMATE):
            return ""

    def django_view(request):
        try:
            return HttpResponse(view())
        except Refused as error:
            return cellserver.django.refusal_response(request, error)

    api, shop = fastapi.FastAPI(), flask.Flask(__name__)
    api.add_exception_handler(Refused, asgi.refusal_response)
    shop.register_error_handler(Refused, cellserver.flask.refusal_response)
    api.get("/")(view)
    shop.get("/")(view)
    view()
    for answer in call_asgi(api), call_wsgi(shop), call_wsgi(django_app(WSGIHandler, django_view)):
        assert (answer.status, answer["X-RateLimit-Remaining"]) == (429, "400")
        assert int(answer["Retry-After"]) > 0
        assert b'"violated-policies":["budget"]' in answer.body
