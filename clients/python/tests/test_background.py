"""A reservation ends with its response, and a background task can still correct its cost."""

import pytest
from fastapi import BackgroundTasks, FastAPI, Request
from frameworks import call_asgi, call_wsgi
from werkzeug import Response

from cellserver import Limit, Limiter, Policy, asgi, wsgi
from cellserver.fastapi import reserve

TOKENS = Limit("budget", "9000/year", cost=2000)
STREAMS = Policy("streams", fallback="5 concurrent")


def with_task(kind, limiter, task):
    """Serve one request, and run the task with its reservation after the response."""
    arguments = limiter, [STREAMS, TOKENS]
    options = {"key": lambda _: "acme"}
    if kind == "wsgi":

        def app(environ, start_response):
            response = Response()
            response.call_on_close(lambda: task(environ["cellserver.reservation"]))
            return response(environ, start_response)

        return call_wsgi(wsgi.ReserveMiddleware(app, *arguments, **options))
    api = FastAPI()
    if kind == "asgi":
        api.add_middleware(asgi.ReserveMiddleware, *arguments, **options)
    dependency = reserve(*arguments, **options) if kind == "fastapi" else None

    @api.get("/")
    def route(request: Request, tasks: BackgroundTasks, reservation=dependency):
        tasks.add_task(task, reservation or request.scope["cellserver.reservation"])

    return call_asgi(api)


@pytest.mark.parametrize("kind", ["asgi", "fastapi", "wsgi"])
@pytest.mark.parametrize("has_url", [True, False])
@pytest.mark.parametrize(("reports", "cost"), [([], 2000), ([300, 450], 750), ([2500], 2500)])
def test_a_task_holds_no_place_and_its_costs_are_booked(limiter, kind, has_url, reports, cost):
    limiter, free = limiter if has_url else Limiter(), []

    def task(reservation):
        with limiter.reserve("acme", STREAMS) as other:
            free.append(other.decision.decisive.remaining)
        for tokens in reports:
            reservation.add(tokens)

    answer = with_task(kind, limiter, task)
    assert (answer.status, answer["X-RateLimit-Limit"], free) == (200, "9000", [4])
    assert limiter.check("acme", TOKENS, cost=0).decisive.remaining == 9000 - cost
    assert not limiter._engine().reservations


def test_closing_during_a_task_books_what_it_has_reported(limiter, monkeypatch):
    monkeypatch.setattr("cellserver._outbox._CLOSE_TIMEOUT", 30)
    with_task("fastapi", limiter, lambda reservation: (reservation.add(2500), limiter.close()))
    assert limiter.check("acme", TOKENS, cost=0).decisive.remaining == 6500
