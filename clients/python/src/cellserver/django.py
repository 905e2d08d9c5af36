"""Middleware and decorators for Django, with keys that see the signed-in user."""

import inspect
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack
from functools import partial, wraps
from typing import Any, ClassVar
from weakref import WeakSet

from asgiref.sync import async_to_sync, iscoroutinefunction, markcoroutinefunction, sync_to_async
from django.core.signals import request_finished
from django.dispatch import receiver
from django.http import HttpRequest, HttpResponse, StreamingHttpResponse
from django.http.response import HttpResponseBase

from ._decision import Decision, Refused
from ._http import add_headers
from ._keys import ClientAddress
from ._limiter import Limiter
from ._middleware import (
    REQUIRED,
    Cost,
    KeyAttribute,
    KeyFunction,
    LimitsAttribute,
    OnRefusal,
    OnRefusalAttribute,
    RequestLimits,
    Settings,
    answer_refused,
    awaited,
    decisions_in,
    usual_refusal,
)
from ._reservation import Reservation

__all__ = ["RateLimitMiddleware", "rate_limit", "refusal_response", "reserve"]


def rate_limit[View: Callable[..., Any]](
    limiter: Limiter,
    limits: RequestLimits,
    *,
    key: KeyFunction | None = None,
    address: ClientAddress | None = None,
    on_refusal: OnRefusal | None = None,
) -> Callable[[View], View]:
    """Return a decorator that limits a view, a view class or one of its methods, sync or async.

    `limits` may be a function of the request, which exempts it by returning an empty list. `key` is
    one too; without it, or if it returns None or "", `address` identifies the caller.
    `on_refusal(request, decision)` may return a response. All three may use the database.
    """
    settings = Settings(limiter, limits, key, address, on_refusal, run)
    return partial(_decorated, start=partial(_Limited, settings))


def reserve[Result](
    limiter: Limiter,
    limits: RequestLimits,
    *,
    cost: Cost = None,
    key: KeyFunction | None = None,
    address: ClientAddress | None = None,
    on_refusal: OnRefusal | None = None,
) -> Callable[[Callable[..., Result]], Callable[..., Result]]:
    """Return a decorator that takes estimates and places, and gives the view `reservation`.

    It is settled when the response has ended, in whatever way. `cost` replaces the limits'
    estimates, and may be a function of the request. The other arguments are those of rate_limit.
    """
    settings = Settings(limiter, limits, key, address, on_refusal, run)
    settings.validate_estimate(cost)
    return partial(_decorated, start=partial(_Reserved, settings, cost))


def refusal_response(request: HttpRequest, error: Refused) -> HttpResponse:
    """Return the 429 or 503 for Refused."""
    return answer_refused(HttpResponse, request, decisions_of(request), error)


class RateLimitMiddleware:
    """Subclass it, set `limiter` and `limits`, and name the subclass in MIDDLEWARE.

    The attributes are the arguments of rate_limit.
    """

    sync_capable = True
    async_capable = True

    limiter: ClassVar[Limiter] = REQUIRED
    limits: ClassVar[LimitsAttribute] = REQUIRED
    key: ClassVar[KeyAttribute | None] = None
    address: ClassVar[ClientAddress | None] = None
    on_refusal: ClassVar[OnRefusalAttribute | None] = None

    def __init__(self, get_response: Callable[[HttpRequest], Any]) -> None:
        cls = type(self)  # through the class, so that functions are not bound
        settings = Settings(cls.limiter, cls.limits, cls.key, cls.address, cls.on_refusal, run)
        self._call: Callable[..., Any] = _decorated(get_response, partial(_Outermost, settings))
        if iscoroutinefunction(get_response):
            markcoroutinefunction(self)

    def __call__(self, request: HttpRequest) -> Any:
        return self._call(request)


def run(value: Awaitable[Any]) -> Any:
    """Return the result of an async function, from a thread of Django's."""
    return async_to_sync(awaited)(value)


def decisions_of(request: Any) -> list[Decision]:
    # Under ASGI, META is only a copy of the scope, in which ASGI middleware keeps its decisions.
    return decisions_in(getattr(request, "scope", request.META))


class _Limited:
    """One call of a limited view.

    For an async view, the application's functions run in the request's thread, where they can use
    the database.
    """

    def __init__(self, settings: Settings, request: HttpRequest) -> None:
        self._settings = settings
        self._request = request
        self._decisions = decisions_of(request)

    def before(self, kwargs: dict[str, Any]) -> HttpResponseBase | None:
        """Return the response for a refusal. `kwargs` are the view's."""
        return self._enforce(self._settings.check(self._request))

    async def abefore(self, kwargs: dict[str, Any]) -> HttpResponseBase | None:
        if self._settings.may_block:
            return await sync_to_async(self.before)(kwargs)
        decision = await self._settings.acheck(self._request)
        if decision is None or decision.allowed or not self._settings.has_own_refusal:
            return self._enforce(decision)
        return await sync_to_async(self._enforce)(decision)

    def _enforce(self, decision: Decision | None) -> HttpResponseBase | None:
        if decision is None:
            return None
        self._decisions.append(decision)
        if decision.allowed:
            return None
        settings = self._settings
        response: HttpResponseBase | None
        response = settings.resolved(settings.own_refusal(self._request, decision))
        if response is None:
            response = usual_refusal(HttpResponse, self._request, decision)
        add_headers(response.headers, self._decisions, refused=True)
        return response

    def after(self, response: object) -> Reservation | None:
        """Return a reservation that is to be settled now. The response is None after an error."""
        if self._decisions and isinstance(response, HttpResponseBase):  # or Django reports it
            add_headers(response.headers, self._decisions, refused=False)
        return None

    def abandon(self) -> None:
        """Note that the view will not run. `before` may still be running in its thread."""


class _Reserved(_Limited):
    def __init__(self, settings: Settings, cost: Cost, request: HttpRequest) -> None:
        super().__init__(settings, request)
        self._cost = cost
        self._reservation: Reservation | None = None
        self._abandoned = False

    def before(self, kwargs: dict[str, Any]) -> HttpResponseBase | None:
        decision, self._reservation = self._settings.reserve(self._request, self._cost)
        if self._reservation is not None:
            if self._abandoned:
                self.abandon()
            kwargs["reservation"] = self._reservation
            if hasattr(self._request, "scope"):
                _thread.reservations.add(self._reservation)
        return self._enforce(decision)

    async def abefore(self, kwargs: dict[str, Any]) -> HttpResponseBase | None:
        return await sync_to_async(self.before)(kwargs)  # _settle_the_rest needs that thread

    def abandon(self) -> None:
        self._abandoned = True
        if self._reservation is not None:
            self._reservation._cancel()

    def after(self, response: object) -> Reservation | None:
        super().after(response)
        if self._reservation is None or not isinstance(response, StreamingHttpResponse):
            return self._reservation
        settling = _asettling if response.is_async else _Settling
        file = getattr(response, "file_to_stream", None)
        response.streaming_content = settling(response.streaming_content, self._reservation)
        if file is not None:  # a WSGI server may send it by itself, and then closes the response
            vars(response)["file_to_stream"] = file
        return None


class _Settling:
    """Settles after the last chunk, an error, or close(). A generator could miss the last."""

    def __init__(self, chunks: Any, reservation: Reservation) -> None:
        self._chunks: Iterator[bytes] = chunks
        self.close = reservation.settle

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        try:
            return next(self._chunks)
        except BaseException:
            self.close()
            raise


async def _asettling(chunks: Any, reservation: Reservation) -> AsyncIterator[bytes]:
    async with AsyncExitStack() as stack:
        stack.push_async_exit(reservation)  # entering would fail if the view has settled it
        async for chunk in chunks:
            yield chunk


class _Thread(threading.local):
    def __init__(self) -> None:
        self.reservations: WeakSet[Reservation] = WeakSet()  # of the request that it serves


_thread = _Thread()


@receiver(request_finished)
def _settle_the_rest(sender: object, **_: Any) -> None:
    """Settle for a stream that never started under ASGI, where a hang-up may skip close().

    Each request has a thread of its own there, in which the handler sends this. A response that an
    application closes itself has no sender.
    """
    while sender is not None and _thread.reservations:
        _thread.reservations.pop().settle()


class _Outermost(_Limited):
    def after(self, response: object) -> Reservation | None:
        if isinstance(response, HttpResponseBase):
            self._settings.notice_cors(response.headers)
        return super().after(response)


def _decorated(view: Any, start: Callable[[HttpRequest], _Limited]) -> Any:
    if isinstance(view, type):
        cls: Any = view
        cls.dispatch = _decorated(cls.dispatch, start)
        return cls

    bound = inspect.unwrap(view, stop=lambda each: isinstance(each, partial))  # method_decorator's
    instance = getattr(getattr(bound, "func", None), "__self__", None)

    @wraps(view)
    async def limited_async(*args: Any, **kwargs: Any) -> Any:
        call = start(_request_in(args, kwargs))
        try:
            response = await call.abefore(kwargs)
        except BaseException:  # Django cancels the view of a client that hangs up
            call.abandon()
            raise
        if response is None:
            try:
                response = await view(*args, **kwargs)
            finally:
                if reservation := call.after(response):
                    await reservation.asettle()
        return response

    @wraps(view)
    def limited(*args: Any, **kwargs: Any) -> Any:
        if _belongs_to_async_class(instance, args):
            return limited_async(*args, **kwargs)
        call = start(_request_in(args, kwargs))
        if (response := call.before(kwargs)) is None:
            try:
                response = view(*args, **kwargs)
            finally:
                if reservation := call.after(response):
                    reservation.settle()
        return response

    return limited_async if iscoroutinefunction(view) else limited


def _request_in(args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    for argument in args[:2]:  # a method has self before it
        if hasattr(argument, "META"):
            return argument
    return kwargs["request"]


def _belongs_to_async_class(instance: object, args: tuple[Any, ...]) -> bool:
    """Report whether a view is an async class's `dispatch`, which is no coroutine function.

    `instance` is what the view is bound to, if anything.
    """
    owner = args[0] if instance is None and args else instance
    return bool(getattr(type(owner), "view_is_async", False))
