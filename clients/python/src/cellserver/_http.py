"""Turns decisions into HTTP headers and refusals, as the Go library's httplimit does."""

import json
import math
import random
import re
import time
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any

from ._commands import to_bytes
from ._decision import Decision, Limit, Policy, Status, validate_limits
from ._keys import ClientAddress
from ._limiter import Key, Limiter
from ._rule import Rule

Limits = Limit | Policy | str | Sequence[Limit | Policy | str]

# The entry of a request's scope or environ that lists its decisions, from the outermost.
DECISIONS = "cellserver.decisions"

_MAX_INTEGER = 999_999_999_999_999  # of a structured field
_MAX_JITTER = 30  # seconds
_PROBLEMS = {429: "Quota Exceeded", 503: "Temporary Reduced Capacity"}
_JSON_RANGES = {"*/*": 1, "application/*": 2, "application/json": 3, "application/problem+json": 4}


class Settings:
    """The arguments that all middleware takes, checked when the application starts."""

    def __init__(
        self,
        limiter: Limiter,
        limits: Limits | Callable[[Any], Limits],
        key: Callable[[Any], Key] | None,
    ) -> None:
        if not isinstance(limiter, Limiter):
            raise TypeError("limiter must be a cellserver.Limiter")
        if key is not None and not callable(key):
            raise TypeError("key must be a function of the request, such as Header('X-API-Key')")
        if not callable(limits):
            rules, policies = validate_limits(as_sequence(limits))
            limits = rules or policies
        self.limiter, self._limits, self.key = limiter, limits, key or ClientAddress()

    def limits(self, request: Any) -> Sequence[Limit | Policy | str]:
        return as_sequence(self._limits(request) if callable(self._limits) else self._limits)


def as_sequence(limits: Limits) -> Sequence[Limit | Policy | str]:
    if isinstance(limits, Limit | Policy | str):
        return [limits]
    if not isinstance(limits, Sequence):  # a function that forgets to return must exempt nobody
        raise TypeError(f"want a Limit, a Policy or a list, not {type(limits).__name__}")
    return limits


def response_headers(*decisions: Decision) -> dict[str, str]:
    """Return the headers for a request's decisions: RateLimit, Retry-After and the others."""
    now, headers = time.time(), {}
    policies, quotas, exhausted_for = [], [], 0
    shown: Status | None = None
    for decision in decisions:
        for status in decision.limits:
            if not status.rule:
                continue
            name = _quoted(status.name)
            policies.append(name + _policy_parameters(status.rule, now))
            if status.counted:
                wait = math.ceil(_until_more(status, status.rule))
                quota = f"{name};r={min(status.remaining, _MAX_INTEGER)}"
                quotas.append(f"{quota};t={wait}" if wait else quota)
                if status.exceeded or (decision.allowed and not status.remaining):
                    exhausted_for = max(exhausted_for, wait)
        if not decision.allowed:
            headers["Cache-Control"] = "no-store"
            if (after := decision.retry_after) is not None:
                # Jitter keeps clients that were refused together from returning together.
                after += random.random() * min(max(1, after / 5), _MAX_JITTER)
                headers["Retry-After"] = str(max(math.ceil(after), exhausted_for))
        last = decision.decisive
        if last and last.counted:
            if not shown or last.exceeded or last.share_left < shown.share_left:
                shown = last
    if policies:
        headers["RateLimit-Policy"] = ", ".join(policies)
    if quotas:
        headers["RateLimit"] = ", ".join(quotas)
    if shown and shown.rule:
        # A window ends on a whole second, and reset_after is rounded up already.
        full, aligned = now + shown.reset_after, shown.rule.algorithm in ("window", "sliding")
        headers["X-RateLimit-Limit"] = str(shown.rule.burst)
        headers["X-RateLimit-Remaining"] = str(shown.remaining)
        headers["X-RateLimit-Reset"] = str(int(full + 0.5) if aligned else math.ceil(full))
    return headers


def _printable(name: str) -> str:
    return re.sub(rb"[^ -~]|%", lambda byte: b"%%%02X" % byte[0][0], to_bytes(name)).decode()


@lru_cache(maxsize=1024)
def _quoted(name: str) -> str:
    return json.dumps(_printable(name))  # in printable ASCII, JSON escapes as structured fields do


def _policy_parameters(rule: Rule, now: float) -> str:
    period_ms = rule.period_ms
    if rule.calendar:
        start, end = rule.window(now)
        period_ms = round(end - start) * 1000
    factor = 1000 // math.gcd(period_ms, 1000)  # w is in whole seconds: 1 in 1.5 s is 2 in 3 s
    return f";q={min(rule.count * factor, _MAX_INTEGER)};w={period_ms * factor // 1000}"


def _until_more(status: Status, rule: Rule) -> float:
    """Return the seconds until `remaining` grows, or an upper bound; 0 if the limit is full."""
    latest, missing = status.retry_after or status.reset_after, rule.burst - status.remaining
    if status.retry_after and status.remaining + 1 >= status.cost:
        return latest  # the call waits for just the next token
    if rule.algorithm == "bucket":
        # reset_after is the time for all missing tokens, and all but the next take one interval.
        interval = rule.period_ms / 1000 / rule.count
        wait = round(status.reset_after - (missing - 1) * interval, 6)
        return min(
            interval if wait <= 0 or (status.remaining and wait > interval) else wait, latest
        )
    if rule.algorithm == "sliding" and missing > 0 and (status.remaining or not status.exceeded):
        # At the latest, the missing tokens come back evenly in the last period before the reset.
        draining = min(status.reset_after, rule.period_ms / 1000)
        return min(round(status.reset_after - draining + draining / missing, 9), latest)
    return latest


def refusal(decision: Decision, accept: list[str]) -> tuple[dict[str, str], bytes]:
    """Return the body for a refusal, with its headers: a problem in JSON, or a line of text."""
    code = decision.status_code
    content_type, text = "text/plain; charset=utf-8", _PROBLEMS[code]
    if _accepts_json(accept):
        problem = {
            "type": "https://iana.org/assignments/http-problem-types#"
            + text.lower().replace(" ", "-"),
            "title": text,
            "status": code,
            "violated-policies": [
                _printable(status.name)
                for status in decision.limits
                if status.exceeded or (code == 503 and status.source == "fail_closed")
            ],
        }
        content_type, text = "application/problem+json", json.dumps(problem, separators=(",", ":"))
    body = text.encode() + b"\n"
    headers = {"Content-Type": content_type, "Content-Length": str(len(body))}
    return headers | {"X-Content-Type-Options": "nosniff"}, body


def _accepts_json(lines: list[str]) -> bool:
    """Report whether the most specific range that covers JSON has a weight above 0."""
    accepts, best = not lines, 0
    for element in ",".join(lines).lower().split(","):
        media_range, *parameters = (part.strip() for part in element.split(";"))
        if (rank := _JSON_RANGES.get(media_range, 0)) > best:
            accepts = not any(re.fullmatch(r"q\s*=\s*0(\.0*)?", each) for each in parameters)
            best = rank
    return accepts
