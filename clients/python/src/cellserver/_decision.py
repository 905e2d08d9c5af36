"""What a call asks for, and what it is told."""

import math
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass, fields
from datetime import timedelta
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Literal
from uuid import UUID

from ._errors import StoreError
from ._rule import MAX_TOKENS, Rule, is_concurrent, read_policy_rule

Key = str | bytes | int | UUID
FailureMode = Literal["local", "open", "closed"]
Source = Literal["store", "local", "fail_open", "fail_closed"]

# A limit's five integers in the reply of CL.PTHROTTLE: whether it refuses, its size, the tokens
# that remain, and the milliseconds until a retry and until its reset.
Figures = Sequence[int]

MAX_POLICY_LENGTH = 256  # with its plan

_MAX_LIMITS = 64  # in one command
_MAX_AGE = 10**9  # seconds, as on the server; a Unix time that is passed by mistake is larger


class DefaultCost(int):
    """The cost of a limit that was given none, and so counts the call itself."""


_ONE = DefaultCost(1)


@dataclass(frozen=True, slots=True)
class Limit:
    """A rule, such as `100/1m burst 20`, under a name that keys and headers show.

    A call takes `cost` tokens. With a cost of 0 it is refused only while the limit is overdrawn.
    `fail` decides when the store does not: count in this process, allow, or refuse. `key` is the
    caller that it counts for, in place of the call's.
    """

    name: str
    rule: str
    _: KW_ONLY
    cost: int = _ONE
    fail: FailureMode = "local"
    key: Key | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.name, str) or not self.name:
            raise ValueError("a limit needs a name")
        Rule.parse(self.rule)
        _validate_options(self)


@dataclass(frozen=True, slots=True)
class Policy:
    """One of the server's policies, such as `api`, or `api:pro` with a plan.

    A call takes `cost` tokens. With a cost of 0 it is refused only when a limit has nothing left.
    `fallback` decides if the store fails before it has told this process the policy's limits.
    It is `closed`, `open`, or a rule to count by in this process, which may be `5 concurrent`.
    With `fail="closed"` or `"open"`, only a Limiter without a URL uses the fallback, as in tests.
    `key` is the caller that it counts for, in place of the call's.
    """

    name: str
    _: KW_ONLY
    cost: int = _ONE
    fallback: str = "closed"
    fail: FailureMode = "local"
    key: Key | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.name, str) or not self.base_name or "/" in self.base_name:
            raise ValueError(f"{self.name!r} is no policy's name; a rule goes in Limit(name, rule)")
        if not isinstance(self.fallback, str):
            raise TypeError("fallback must be 'closed', 'open' or a rule's text")
        if self.fallback not in ("open", "closed"):
            (read_policy_rule if is_concurrent(self.fallback) else Rule.parse)(self.fallback)
        _validate_options(self)

    @property
    def base_name(self) -> str:
        """The name as the server reports it: in lower case, and without a plan."""
        return self.name.partition(":")[0].lower()


def _validate_options(limit: Limit | Policy) -> None:
    if limit.fail not in ("local", "open", "closed"):
        raise ValueError(f"fail must be 'local', 'open' or 'closed', not {limit.fail!r}")
    validate_cost(limit.cost)
    if callable(limit.key):
        raise TypeError("a limit's key is a value: in middleware, let a function return the limits")
    if limit.key is not None:
        to_bytes(limit.key)


def to_bytes(key: Key, what: str = "a key") -> bytes:
    if isinstance(key, str):
        return key.encode("utf-8", "surrogatepass")
    if isinstance(key, bytes):
        return key
    if not isinstance(key, (int, UUID)) or isinstance(key, bool):
        raise TypeError(f"{what} must be a str, bytes, an int or a UUID, not {type(key).__name__}")
    return str(key).encode()


def validate_id(id_: Key) -> bytes:
    if not (text := to_bytes(id_, "an id")):
        raise ValueError("an id must not be empty")
    return text


def validate_cost(cost: int, least: int = 0) -> None:
    if not isinstance(cost, int) or isinstance(cost, bool):
        raise TypeError(f"a cost must be an int, not {type(cost).__name__}")
    if not least <= cost <= MAX_TOKENS:
        raise ValueError(f"a cost must be from {least} to {MAX_TOKENS}")


def validate_age(ago: float | timedelta) -> int:
    """Return the age of a charge in milliseconds."""
    seconds = ago.total_seconds() if isinstance(ago, timedelta) else ago
    if not isinstance(seconds, int | float) or isinstance(seconds, bool):
        raise TypeError(f"ago must be seconds or a timedelta, not {type(ago).__name__}")
    if not 0 <= seconds <= _MAX_AGE:
        raise ValueError("ago must be from 0 to 31 years, and not a Unix time")
    return round(seconds * 1000)


def named_policy(name: str) -> Policy:
    is_short = type(name) is str and len(name) <= MAX_POLICY_LENGTH
    return _cached_policy(name) if is_short else Policy(name)


_cached_policy = lru_cache(maxsize=1024)(Policy)


def validate_limits(
    given: Sequence[Limit | Policy | str], key: Key | None = None
) -> list[Limit | Policy]:
    """Return the limits and policies of one call. `key` is the call's, once that is known."""
    limits = [each if isinstance(each, (Limit, Policy)) else named_policy(each) for each in given]
    if not 1 <= len(limits) <= _MAX_LIMITS:
        raise ValueError(f"a call needs from 1 to {_MAX_LIMITS} limits or policies")
    if len(limits) == 1:
        return limits
    names = [each.name if isinstance(each, Limit) else each.base_name for each in limits]
    if len(set(names)) < len(names):
        keys = [key if each.key is None else each.key for each in limits]
        callers = [None if each is None else to_bytes(each) for each in keys]
        kinds = [isinstance(each, Limit) for each in limits]
        if len(set(zip(names, callers, kinds, strict=True))) < len(names):
            raise ValueError("each limit or policy of one caller needs a name of its own")
    return limits


@dataclass(frozen=True, slots=True)
class Status:
    """One limit after a call. A policy's limits are named like `api/minute`.

    `rule` is None for a policy that is blocked, or unknown in an outage. Times are in seconds.
    `key` is its caller, or that key's hash above 1,024 bytes.
    """

    name: str
    rule: Rule | None
    cost: int
    fail: FailureMode
    source: Source = "store"
    exceeded: bool = False
    remaining: int = 0
    retry_after: float | None = None  # None unless the limit is exceeded and waiting helps
    reset_after: float = 0.0
    key: Key | None = None

    @property
    def counted(self) -> bool:
        """Whether `remaining` and `reset_after` have figures."""
        return self.rule is not None and self.source in ("store", "local")

    @property
    def share_left(self) -> float:
        """The share of the limit's tokens that is left; infinite without figures."""
        if not self.rule or not self.counted:
            return math.inf
        return self.remaining / max(self.rule.burst, 1)


def stored_status(
    name: str, rule: Rule, cost: int, fail: FailureMode, figures: Figures, key: Key | None
) -> Status:
    """Return the status of a limit that the store has decided."""
    limited, _, remaining, wait_ms, reset_ms = figures
    left, wait = max(remaining, 0), retry_after(wait_ms)
    return Status(name, rule, cost, fail, "store", bool(limited), left, wait, reset_ms / 1000, key)


def retry_after(wait_ms: int) -> float | None:
    return None if wait_ms < 0 else max(wait_ms, 1) / 1000


Details = tuple[tuple[Status, ...], Status | None, float | None]  # limits, decisive, retry_after


class _Deferrable:
    """Gives Decision a slot that is no field, so that comparing, copying and pickling ignore it."""

    __slots__ = ("_source",)

    _source: tuple[Callable[..., Details], tuple[Any, ...]]


@dataclass(frozen=True, slots=True)
class Decision(_Deferrable):
    """The answer to one call. It is true if the call is allowed."""

    allowed: bool
    limits: tuple[Status, ...] = ()  # without shadow and unlimited ones
    decisive: Status | None = None  # the longest refusal, or else the smallest share left
    retry_after: float | None = None  # seconds; None unless the call is refused and waiting helps
    blocked: bool = False  # or banned
    error: StoreError | None = None  # why the store did not decide

    def __bool__(self) -> bool:
        return self.allowed

    @property
    def status_code(self) -> int:
        """200 if allowed, 429 if over a limit or blocked, and 503 if a limit failed closed."""
        if self.allowed:
            return 200
        return 429 if self.decisive and self.decisive.exceeded else 503

    if not TYPE_CHECKING:  # a type checker would accept any attribute

        def __getattr__(self, name):
            """Fill in the fields that `deferred` has left out, at the first use of one."""
            if name in ("limits", "decisive", "retry_after", "blocked"):
                build, arguments = self._source
                limits, decisive, wait = build(*arguments)
                _set_limits(self, limits)
                _set_decisive(self, decisive)
                _set_retry_after(self, wait)
                _set_blocked(self, False)
            return object.__getattribute__(self, name)


# The slots' own setters, which a frozen class does not guard.
_set_source = vars(_Deferrable)["_source"].__set__
_set_allowed, _set_limits, _set_decisive, _set_retry_after, _set_blocked, _set_error = (
    vars(Decision)[field.name].__set__ for field in fields(Decision)
)


def deferred(allowed: bool, build: Callable[..., Details], *arguments: Any) -> Decision:
    """Return a decision of the store, and leave its details to `build` until somebody reads them.

    `build` must not raise, and must give equal details whenever and however often it runs.
    """
    decision = object.__new__(Decision)
    _set_allowed(decision, allowed)
    _set_error(decision, None)
    _set_source(decision, (build, arguments))
    return decision


class Refused(Exception):
    """A reservation was refused, or a wait cannot succeed in time. `decision` says why."""

    def __init__(self, decision: Decision) -> None:
        super().__init__(decision)
        self.decision = decision

    def __str__(self) -> str:
        decision = self.decision
        name = f" by {decision.decisive.name!r}" if decision.decisive else ""
        wait = f", retry after {decision.retry_after:g} s" if decision.retry_after else ""
        return f"refused{name}{wait}" + (f": {decision.error}" if decision.error else "")
