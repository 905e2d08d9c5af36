"""A throttle for Django REST framework."""

import inspect
import math
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from rest_framework.exceptions import APIException
from rest_framework.throttling import BaseThrottle

from ._decision import Decision, Limit, Policy, validate_limits
from ._http import add_headers, header_changes, refusal_detail
from ._http import refusal as usual_body
from ._keys import ClientAddress, header_lines
from ._limiter import Key, Limiter
from ._middleware import (
    GONE,
    KeyAttribute,
    Limits,
    LimitsAttribute,
    OnRefusal,
    OnRefusalAttribute,
    Settings,
    as_sequence,
    caller,
    with_address,
)
from .django import decisions_of, run

if TYPE_CHECKING:  # rest_framework.views imports the default throttles, and so this module
    from rest_framework.request import Request
    from rest_framework.views import APIView

__all__ = ["RateLimitThrottle"]

_DEFAULT_ADDRESS = ClientAddress()


class _Unavailable(APIException):
    status_code = 503
    default_detail = "Temporary reduced capacity."
    default_code = "temporary_reduced_capacity"


class RateLimitThrottle(BaseThrottle):
    """Subclass it and set `limiter` and `limits`.

    `limits` and `key` may be functions of the request. Override `get_limits` or `get_key` to use
    the view too. An empty list of limits exempts a request, and a key of None or "" leaves it to
    `address`. `on_refusal(request, decision)` may return a response, or raise an APIException.

    If one of a view's throttles of this kind refuses, none of them keeps the request's tokens.
    """

    limiter: ClassVar[Limiter]
    limits: ClassVar[LimitsAttribute]
    key: ClassVar[KeyAttribute] = _DEFAULT_ADDRESS
    address: ClassVar[ClientAddress] = _DEFAULT_ADDRESS
    on_refusal: ClassVar[OnRefusalAttribute | None] = None

    _wait: float | None = None

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if hasattr(cls, "limiter") and hasattr(cls, "limits"):
            # This raises for a mistake, at import.
            Settings(cls.limiter, cls.limits, cls.key, cls.address, cls.on_refusal)

    def get_limits(self, request: Request, view: APIView) -> Limits:
        limits = type(self).limits  # through the class, so that a function is not bound
        wanted: Limits = _resolved(limits(request)) if callable(limits) else limits
        return wanted

    def get_key(self, request: Request, view: APIView) -> Key | None:
        key = type(self).key
        function = None if key is _DEFAULT_ADDRESS else with_address(key, self.address)
        given: Key | None = _resolved((function or self.address)(request))
        return given

    def allow_request(self, request: Request, view: APIView) -> bool:
        if not (limits := as_sequence(_resolved(self.get_limits(request, view)))):
            return True
        given = _resolved(self.get_key(request, view))
        key = caller(request, limits, given, self.address)
        dispatch = _Dispatch.of(view, request, (type(self), key, *limits))
        if key is None:
            dispatch.refuse(GONE, None)
        else:
            dispatch.check(self.limiter, key, limits, type(self).on_refusal)
        if dispatch.refusal is None:
            return True
        if dispatch.refusal.status_code == _Unavailable.status_code:
            raise _Unavailable(refusal_detail(dispatch.refusal) or None)
        after = header_changes(dispatch.decisions, (), refused=True).get("Retry-After")
        self._wait = float(after) if after else None
        return False

    def wait(self) -> float | None:
        return self._wait


def _resolved(value: Any) -> Any:
    return run(value) if inspect.isawaitable(value) else value


class _Dispatch:
    """What the throttles of one view have decided in one dispatch of a request.

    The framework asks every throttle, even after a refusal. A request can be dispatched again, as
    by a batch endpoint, so this belongs to the view, which is made anew each time.
    """

    def __init__(self, view: APIView, request: Request) -> None:
        self.decisions = decisions_of(request)
        self.refusal: Decision | None = None
        self._on_refusal: OnRefusal | None = None
        self._asked: set[object] = set()
        self._taken: list[tuple[Decision, Callable[[], list[Decision]]]] = []  # with refunds
        self._view = view
        # A throttle that no other can refuse needs no ticket for a refund.
        self._alone = sum(isinstance(t, RateLimitThrottle) for t in view.get_throttles()) == 1
        self._finalize = view.finalize_response
        # Throttles have no other say in the response.
        vars(view)["finalize_response"] = self._finalize_response

    @staticmethod
    def of(view: APIView, request: Request, question: object) -> _Dispatch:
        dispatch: _Dispatch | None = vars(view).get("_cellserver_dispatch")
        if dispatch is None:
            dispatch = vars(view)["_cellserver_dispatch"] = _Dispatch(view, request)
        if question in dispatch._asked:  # the view checks its throttles once more
            dispatch.refusal = None
            dispatch._asked.clear()
            dispatch._taken.clear()
        dispatch._asked.add(question)
        return dispatch

    def check(
        self,
        limiter: Limiter,
        key: Key,
        limits: Sequence[Limit | Policy | str],
        on_refusal: OnRefusal | None,
    ) -> None:
        wanted = validate_limits(limits)
        if self._alone:
            if decision := limiter.check(key, *wanted):
                return self.decisions.append(decision)
            return self.refuse(decision, on_refusal)
        if self.refusal is not None:
            # Only the wait is of interest now, so leave alone the limits that have enough.
            look = limiter.check(key, *wanted, cost=0)
            most = max(each.cost for each in wanted)
            if look and all(each.remaining >= most for each in look.limits if each.counted):
                return
        decision, refund = limiter._check_undoable(key, wanted)
        if not decision.allowed:
            self.refuse(decision, on_refusal)
        elif self.refusal is not None:
            refund()
        else:
            self.decisions.append(decision)
            self._taken.append((decision, refund))

    def refuse(self, decision: Decision, on_refusal: OnRefusal | None) -> None:
        for allowed, refund in self._taken:
            if refunded := refund():
                self.decisions.remove(allowed)
                self.decisions.extend(refunded)
        self._taken.clear()
        if self.refusal is None or _wait_of(decision) > _wait_of(self.refusal):
            self.refusal = decision
            self._on_refusal = on_refusal
            self.decisions.append(decision)

    def _finalize_response(self, request: Request, response: Any, *args: Any, **kwargs: Any) -> Any:
        # The view may have caught the refusal, and gone on.
        failed = getattr(response, "exception", False) or getattr(response, "status_code", 0) >= 400
        refusal = self.refusal if failed else None
        if refusal is not None:
            response = self._refusal_response(request, response, refusal)
        response = self._finalize(request, response, *args, **kwargs)
        add_headers(response.headers, self.decisions, refused=refusal is not None)
        return response

    def _refusal_response(self, request: Request, response: Any, refusal: Decision) -> Any:
        """Return the response to send in place of the one that the view has made for a refusal."""
        try:
            own = self._on_refusal and _resolved(self._on_refusal(request, refusal))
        except Exception as error:
            own = self._view.handle_exception(error)
        if own is not None:
            return own
        if response.status_code == refusal.status_code and not _words_its_errors(self._view):
            # It keeps its Retry-After, since another kind of throttle may have a longer wait.
            headers, response.content = usual_body(refusal, header_lines(request, "accept"))
            for name, value in headers.items():
                response.headers[name] = value
        return response


def _words_its_errors(view: APIView) -> bool:
    """Report whether the application has replaced the framework's answer to a throttle."""
    functions = view.get_exception_handler(), view.handle_exception, view.throttled
    return any(getattr(each, "__module__", "") != "rest_framework.views" for each in functions)


def _wait_of(refusal: Decision) -> float:
    """Order refusals: an outage, then the waits, and last a refusal that waiting does not end."""
    if refusal.status_code == _Unavailable.status_code:
        return -1
    return math.inf if refusal.retry_after is None else refusal.retry_after
