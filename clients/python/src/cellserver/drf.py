"""A throttle for Django REST framework."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar

from rest_framework.exceptions import APIException
from rest_framework.throttling import BaseThrottle

from ._http import DECISIONS, Limits, Settings, as_sequence, response_headers
from ._keys import ClientAddress
from ._limiter import Key, Limiter

if TYPE_CHECKING:  # rest_framework.views imports the default throttles, and so this module
    from rest_framework.request import Request
    from rest_framework.views import APIView

__all__ = ["RateLimitThrottle"]


class _Unavailable(APIException):
    status_code = 503
    default_detail = "Temporary reduced capacity."
    default_code = "temporary_reduced_capacity"


class RateLimitThrottle(BaseThrottle):
    """Subclass it and set `limiter` and `limits`.

    `limits` and `key` may be functions of the request. Override `get_limits` or `get_key` to use
    the view too. An empty list of limits exempts a request.
    """

    limiter: ClassVar[Limiter]
    limits: ClassVar[Limits | Callable[[Any], Limits]]
    key: ClassVar[Callable[..., Key]] = ClientAddress()

    _wait: float | None = None

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if hasattr(cls, "limiter") and hasattr(cls, "limits"):
            Settings(cls.limiter, cls.limits, cls.key)  # raises for a mistake, at import

    def get_limits(self, request: "Request", view: "APIView") -> Limits:
        limits = type(self).limits  # through the class, so that a function is not bound
        return limits(request) if callable(limits) else limits

    def get_key(self, request: "Request", view: "APIView") -> Key:
        return type(self).key(request)

    def allow_request(self, request: "Request", view: "APIView") -> bool:
        # Under ASGI, META is only a copy of the scope, in which the middleware keeps its decisions.
        decisions = getattr(request, "scope", request.META).setdefault(DECISIONS, [])
        if not all(decisions):  # the framework asks every throttle, even after a refusal
            return True
        if not (limits := as_sequence(self.get_limits(request, view))):
            return True
        decision = self.limiter.check(self.get_key(request, view), *limits)
        decisions.append(decision)
        headers = response_headers(*decisions)
        view.headers.update(headers)
        if decision.status_code == _Unavailable.status_code:
            raise _Unavailable
        self._wait = float(headers["Retry-After"]) if "Retry-After" in headers else None
        return decision.allowed

    def wait(self) -> float | None:
        return self._wait
