"""What the middleware, dependencies and decorators of all frameworks have in common."""

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, MutableMapping, Sequence
from typing import Any, cast
from uuid import uuid4
from weakref import WeakKeyDictionary

from ._decision import Decision, Limit, Policy, Refused, validate_limits
from ._http import add_headers, refusal
from ._keys import UNKNOWN, ClientAddress, Header, header_lines, is_builtin, is_empty, peer_is_gone
from ._limiter import Key, Limiter
from ._reservation import Reservation
from ._triples import EXEMPT, make_triples
from ._triples import Cost as Estimate

Limits = Limit | Policy | str | Sequence[Limit | Policy | str]
LimitsFunction = Callable[[Any], Limits | Awaitable[Limits]]
RequestLimits = Limits | LimitsFunction
KeyFunction = Callable[[Any], Key | Awaitable[Key | None] | None]
Cost = Estimate | Callable[[Any], Estimate | Awaitable[Estimate | None] | None] | None
OnRefusal = Callable[[Any, Decision], Any]

# The same as class attributes, where a type checker would take the first parameter for self.
LimitsAttribute = Limits | Callable[..., Limits | Awaitable[Limits]]
KeyAttribute = Callable[..., Key | Awaitable[Key | None] | None]
OnRefusalAttribute = Callable[..., Any]

# The entry of a request's scope or environ that lists its decisions, from the outermost.
DECISIONS = "cellserver.decisions"

# The entry that has its reservation.
RESERVATION = "cellserver.reservation"

# The entry through which FastAPI's dependencies reach the response.
EXCHANGE = "cellserver.exchange"

# The decision on a request that has to be counted by its address, and has lost it. Under a key of
# their own, such requests would give a client that resets its connections a second allowance.
GONE = Decision(allowed=False)

# The default of arguments that Django's MIDDLEWARE leaves out, so that the error can give advice.
REQUIRED: Any = object()

_log = logging.getLogger("cellserver")

# One for each Limiter, so that an application with many routes warns only once.
_default_addresses: WeakKeyDictionary[Limiter, ClientAddress] = WeakKeyDictionary()


async def awaited(value: Any) -> Any:
    return await value if inspect.isawaitable(value) else value


def _run_in_new_loop(value: Awaitable[Any]) -> Any:
    return asyncio.run(awaited(value))


class Settings:
    """The arguments that all middleware takes, checked when the application starts.

    `run` is how the framework's synchronous code gets the result of an async function.
    """

    def __init__(
        self,
        limiter: Limiter,
        limits: RequestLimits,
        key: KeyFunction | None,
        address: ClientAddress | None = None,
        on_refusal: OnRefusal | None = None,
        run: Callable[[Awaitable[Any]], Any] = _run_in_new_loop,
    ) -> None:
        if limiter is REQUIRED or limits is REQUIRED:
            raise TypeError(
                "RateLimitMiddleware needs a limiter and limits. In Django's MIDDLEWARE, name a"
                " subclass of cellserver.django.RateLimitMiddleware that sets both"
            )
        if not isinstance(limiter, Limiter):
            raise TypeError("limiter must be a cellserver.Limiter")
        if key is not None and not takes(key, 1):
            raise TypeError("key must be a function of the request, such as Header('X-API-Key')")
        if address is not None and not isinstance(address, ClientAddress):
            raise TypeError("address must be a cellserver.ClientAddress")
        if on_refusal is not None and not takes(on_refusal, 2):
            raise TypeError("on_refusal must be a function of the request and the decision")
        if not callable(limits):
            limits = validate_limits(as_sequence(limits))
        elif not takes(limits, 1):
            raise TypeError("a function for limits must take the request")
        self.limiter = limiter
        self.address = address or _default_addresses.setdefault(limiter, ClientAddress())
        self._key = with_address(key, self.address)
        self._limits = limits
        self._on_refusal = on_refusal
        self._run = run
        self.has_own_refusal = on_refusal is not None
        self._warned_of_cors = self.has_own_refusal  # which may set the headers itself
        # Whether a check calls a function of the application, which may block.
        self.may_block = (
            callable(limits)
            or not (key is None or is_builtin(key))
            or not is_builtin(self.address)
            or limiter._hooks.on_decision is not None
        )

    def resolved(self, value: Any) -> Any:
        return self._run(value) if inspect.isawaitable(value) else value

    def limits(self, request: Any) -> Any:
        return self._limits(request) if callable(self._limits) else self._limits

    def key(self, request: Any) -> Any:
        return self._key(request) if self._key else None

    def validate_estimate(self, cost: Cost) -> None:
        if callable(cost):
            if not takes(cost, 1):
                raise TypeError("a function for the cost must take the request")
        elif callable(self._limits) or not isinstance(cost, Mapping):
            make_triples(b"", "", [EXEMPT], cost)
        else:  # no request has this key, so it is no limit's own
            make_triples(b"", uuid4(), as_sequence(self._limits), cost)

    def check(self, request: Any) -> Decision | None:
        """Decide on a request, or return None if it is exempt."""
        limits: Any = self._limits
        if callable(limits) and not (limits := as_sequence(self.resolved(limits(request)))):
            return None
        given = self.resolved(self._key(request)) if self._key else None
        key = caller(request, limits, given, self.address)
        return GONE if key is None else self.limiter.check(key, *limits)

    async def acheck(
        self,
        request: Any,
        key_of: KeyFunction | None = None,
        limits_of: LimitsFunction | None = None,
    ) -> Decision | None:
        """`key_of` and `limits_of` replace the settings for this request."""
        limits: Any = limits_of or self._limits
        if callable(limits) and not (limits := as_sequence(await awaited(limits(request)))):
            return None
        key_of = key_of or self._key
        given = await awaited(key_of(request)) if key_of else None
        key = caller(request, limits, given, self.address)
        return GONE if key is None else await self.limiter.acheck(key, *limits)

    def reserve(self, request: Any, cost: Cost) -> tuple[Decision, Reservation | None]:
        """Take the estimate for a request. There is no reservation if it is refused."""
        limits = as_sequence(self.resolved(self.limits(request)))
        given = self.resolved(self.key(request)) if limits else ""
        if (key := caller(request, limits, given, self.address)) is None:
            return GONE, None
        estimate = self.resolved(cost(request)) if callable(cost) else cost
        try:
            reservation = self.limiter.reserve(key, *limits or [EXEMPT], cost=estimate).take()
        except Refused as refused:
            return refused.decision, None
        return reservation.decision, reservation

    async def areserve(
        self,
        request: Any,
        cost: Cost,
        key_of: KeyFunction | None = None,
        limits_of: LimitsFunction | None = None,
    ) -> tuple[Decision, Reservation | None]:
        limits = as_sequence(await awaited((limits_of or self.limits)(request)))
        given = await awaited((key_of or self.key)(request)) if limits else ""
        if (key := caller(request, limits, given, self.address)) is None:
            return GONE, None
        estimate = await awaited(cost(request)) if callable(cost) else cost
        reservation = self.limiter.reserve(key, *limits or [EXEMPT], cost=estimate)
        try:
            await reservation.atake()
        except Refused as refused:
            return refused.decision, None
        return reservation.decision, reservation

    def own_refusal(self, request: Any, decision: Decision) -> Any:
        """Return what on_refusal gives, which may be awaitable. None asks for the usual refusal."""
        if self._on_refusal is None or decision is GONE:
            return None
        return self._on_refusal(request, decision)

    def notice_cors(self, names: Iterable[str]) -> None:
        """Warn once if the headers of a response from inside show that CORS is handled there."""
        if not self._warned_of_cors and "access-control-allow-origin" in map(str.lower, names):
            self._warned_of_cors = True
            _log.warning(
                "CORS is handled inside the rate limit, so preflights take tokens and browsers"
                " cannot read refusals. Put CORS outside, which in Flask and Django takes"
                " cellserver.flask.limit_requests or cellserver.django.RateLimitMiddleware"
            )


def caller(
    request: Any, limits: Sequence[Limit | Policy | str], key: Key | None, address: ClientAddress
) -> Key | None:
    """Return the call's key, or else the address. None means that the request is to get GONE."""
    needed = False
    for limit in limits:
        if (own := getattr(limit, "key", None)) is None:
            needed = True
        elif _is_gone(request, own):
            return None
    if not needed:
        return ""
    if key is None or is_empty(key):
        key = address(request)
    return None if _is_gone(request, key) else key


def _is_gone(request: Any, key: Key) -> bool:
    """Report whether the key holds the address of a peer that is gone."""
    return isinstance(key, str) and UNKNOWN in key and peer_is_gone(request)


def with_address(key: KeyFunction | None, address: ClientAddress) -> KeyFunction | None:
    return key._or_address(address) if type(key) is Header else key


def as_sequence(limits: Limits) -> Sequence[Limit | Policy | str]:
    if isinstance(limits, list):  # as Settings keeps them
        return limits
    if isinstance(limits, Limit | Policy | str):
        return [limits]
    if not isinstance(limits, Sequence):  # a function that forgets to return must exempt nobody
        raise TypeError(f"want a Limit, a Policy or a list, not {type(limits).__name__}")
    return limits


def takes(function: Any, arguments: int) -> bool:
    """Report whether `function` can be called with so many positional arguments."""
    try:
        inspect.signature(function, follow_wrapped=False).bind(*range(arguments))
    except TypeError:
        return False
    except ValueError:  # some built-in functions have no signature
        pass
    return True


class Limiting[Application]:
    """The arguments of RateLimitMiddleware, for ASGI and for WSGI."""

    def __init__(
        self,
        app: Application,
        limiter: Limiter = REQUIRED,
        limits: RequestLimits = REQUIRED,
        *,
        key: KeyFunction | None = None,
        address: ClientAddress | None = None,
        on_refusal: OnRefusal | None = None,
    ) -> None:
        self.app = app
        self._settings = Settings(limiter, limits, key, address, on_refusal)


class Reserving[Application](Limiting[Application]):
    """The arguments of ReserveMiddleware, for ASGI and for WSGI."""

    def __init__(
        self,
        app: Application,
        limiter: Limiter,
        limits: RequestLimits,
        *,
        cost: Cost = None,
        key: KeyFunction | None = None,
        address: ClientAddress | None = None,
        on_refusal: OnRefusal | None = None,
    ) -> None:
        super().__init__(app, limiter, limits, key=key, address=address, on_refusal=on_refusal)
        self._settings.validate_estimate(cost)
        self._cost = cost


def decisions_in(entries: MutableMapping[str, Any]) -> list[Decision]:
    """Return the list of decisions in a scope or an environ, to which each limit appends."""
    decisions: list[Decision] = entries.setdefault(DECISIONS, [])
    return decisions


def usual_refusal[Response](
    make: Callable[..., Response], request: Any, decision: Decision
) -> Response:
    """Return a refusal without the quota's headers. `make` is Flask's or Django's class for it."""
    headers, body = refusal(decision, header_lines(request, "accept"))
    return make(body, status=decision.status_code, headers=headers)


def answer_refused[Response](
    make: Callable[..., Response], request: Any, decisions: list[Decision], error: Refused
) -> Response:
    """Add the refusal that a view has raised to the request's decisions, and answer with all."""
    decisions.append(error.decision)
    response = usual_refusal(make, request, error.decision)
    add_headers(cast(Any, response).headers, decisions, refused=True)
    return response
