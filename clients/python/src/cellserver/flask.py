"""Limits for Flask's views, blueprints and applications, with keys that see the signed-in user."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import partial, wraps
from typing import Any, cast

from flask import Blueprint, Flask, after_this_request, current_app, request
from werkzeug.wrappers import Response as AnyResponse

from ._closing import closing
from ._decision import Decision, Refused
from ._http import add_headers
from ._keys import ClientAddress
from ._limiter import Limiter
from ._middleware import (
    Cost,
    KeyFunction,
    OnRefusal,
    RequestLimits,
    Settings,
    answer_refused,
    decisions_in,
    usual_refusal,
)

__all__ = ["limit_requests", "rate_limit", "refusal_response", "reserve"]


def rate_limit[View: Callable[..., Any]](
    limiter: Limiter,
    limits: RequestLimits,
    *,
    key: KeyFunction | None = None,
    address: ClientAddress | None = None,
    on_refusal: OnRefusal | None = None,
) -> Callable[[View], View]:
    """Return a decorator that limits a view. It goes below the route, and below authentication.

    `limits` may be a function of the request, which exempts it by returning an empty list. `key` is
    one too; without it, or if it returns None or "", `address` identifies the caller.
    `on_refusal(request, decision)` may return what a view may. All three can use `flask.g`.
    """
    settings = Settings(limiter, limits, key, address, on_refusal)

    def decorate(view: View) -> View:
        _require_function(view)

        @wraps(view)
        def limited(*args: Any, **kwargs: Any) -> Any:
            if (refused := _enforce(settings, settings.check(_this_request()))) is not None:
                return refused
            return current_app.ensure_sync(view)(*args, **kwargs)

        return cast(View, limited)

    return decorate


def limit_requests(
    app: Flask | Blueprint,
    limiter: Limiter,
    limits: RequestLimits,
    *,
    key: KeyFunction | None = None,
    address: ClientAddress | None = None,
    on_refusal: OnRefusal | None = None,
) -> None:
    """Limit all requests of an application or a blueprint. The arguments are those of rate_limit.

    It is a `before_request` function, so it sees what the earlier ones did, and a refusal passes
    through the `after_request` functions, such as that of Flask-CORS.
    """
    settings = Settings(limiter, limits, key, address, on_refusal)

    @app.before_request
    def limit() -> AnyResponse | None:
        if _is_automatic_preflight():
            # Flask would give this answer anyway. Giving it now keeps a request that is not counted
            # from later functions, which may try its password.
            return current_app.make_default_options_response()
        return _enforce(settings, settings.check(_this_request()))


def reserve(
    limiter: Limiter,
    limits: RequestLimits,
    *,
    cost: Cost = None,
    key: KeyFunction | None = None,
    address: ClientAddress | None = None,
    on_refusal: OnRefusal | None = None,
) -> Callable[[Callable[..., Any]], Callable[..., AnyResponse]]:
    """Return a decorator that takes estimates and places, and gives the view `reservation`.

    It is settled when the response has ended, in whatever way. `cost` replaces the limits'
    estimates, and may be a function of the request. The other arguments are those of rate_limit.
    """
    settings = Settings(limiter, limits, key, address, on_refusal)
    settings.validate_estimate(cost)

    def decorate(view: Callable[..., Any]) -> Callable[..., AnyResponse]:
        _require_function(view)

        @wraps(view)
        def reserved(*args: Any, **kwargs: Any) -> AnyResponse:
            decision, reservation = settings.reserve(request, cost)
            if reservation is None:
                return _refuse(settings, decision)
            with ExitStack() as unsettled:
                unsettled.enter_context(reservation)
                _allow(decision)
                value = current_app.ensure_sync(view)(*args, **kwargs, reservation=reservation)
                response = current_app.make_response(value)
                if response.is_streamed:
                    # The server closes this even if it never asks for a chunk. call_on_close would
                    # miss a response with direct_passthrough.
                    settle = unsettled.pop_all().close
                    response.response = closing(response.response, settle, request.environ)
                return response

        return reserved

    return decorate


def refusal_response(error: Refused) -> AnyResponse:
    """Answer Refused with 429 or 503: `app.register_error_handler(Refused, refusal_response)`."""
    return answer_refused(current_app.response_class, request, decisions_in(request.environ), error)


def _this_request() -> Any:
    """Return the request itself, since each look through Flask's proxy is slow."""
    return cast(Any, request)._get_current_object()


def _require_function(view: object) -> None:
    if isinstance(view, type):
        raise TypeError(
            "name the decorator in the view class's `decorators`, or put it on a method"
        )


def _is_automatic_preflight() -> bool:
    return (
        request.method == "OPTIONS"
        and "Access-Control-Request-Method" in request.headers
        and getattr(request.url_rule, "provide_automatic_options", False)
    )


def _enforce(settings: Settings, decision: Decision | None) -> AnyResponse | None:
    """Return the response for a refusal, and arrange for the headers."""
    if decision is None:
        return None
    if not decision.allowed:
        return _refuse(settings, decision)
    _allow(decision)
    return None


def _allow(decision: Decision) -> None:
    decisions = decisions_in(request.environ)
    decisions.append(decision)
    # This also reaches the response of an error handler.
    after_this_request(partial(_with_headers, decisions=decisions, refused=False))


def _refuse(settings: Settings, decision: Decision) -> AnyResponse:
    decisions = decisions_in(request.environ)
    decisions.append(decision)
    try:
        own = settings.resolved(settings.own_refusal(request, decision))
    except Exception:  # such as abort(429)
        after_this_request(partial(_with_headers, decisions=decisions, refused=True))
        raise
    if own is None:
        response = usual_refusal(current_app.response_class, request, decision)
    else:
        response = current_app.make_response(own)
    if response.status_code == 200 and not _names_status(own):
        response.status_code = decision.status_code
    return _with_headers(response, decisions, refused=True)


def _names_status(value: object) -> bool:
    if isinstance(value, tuple):
        return isinstance(value[1], int | str)
    return isinstance(value, AnyResponse)


def _with_headers[Reply: AnyResponse](
    response: Reply, decisions: list[Decision], *, refused: bool
) -> Reply:
    add_headers(response.headers, decisions, refused=refused)
    return response
