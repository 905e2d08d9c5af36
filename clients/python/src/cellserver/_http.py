"""Turns decisions into HTTP headers and refusals, as the Go library's httplimit does."""

import json
import math
import random
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any

from ._decision import Decision, Status, to_bytes
from ._local import rank
from ._rule import Rule

# The headers that a script in a browser can read only if CORS exposes them.
EXPOSE_HEADERS = (
    "Retry-After",
    "RateLimit",
    "RateLimit-Policy",
    "X-RateLimit-Limit",
    "X-RateLimit-Remaining",
    "X-RateLimit-Reset",
)

_REFUSAL_FIELDS = ("Retry-After", "Cache-Control")
_LIST_FIELDS = ("RateLimit-Policy", "RateLimit")
_LEGACY_FIELDS = ("X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset")
_QUOTA_FIELDS = frozenset(name.lower() for name in _LIST_FIELDS + _LEGACY_FIELDS)
_LIST_ITEM = re.compile(r'(?:"(?:[^"\\]|\\.)*"|[^,"])+')
_ITEM_NAME = re.compile(r'"(?:[^"\\]|\\.)*"|[^;]*')

_MAX_INTEGER = 999_999_999_999_999  # of a structured field
_MAX_JITTER = 30  # seconds
_PROBLEMS = {429: "Quota Exceeded", 503: "Temporary Reduced Capacity"}
_JSON_RANGES = {"*/*": 1, "application/*": 2, "application/json": 3, "application/problem+json": 4}


def response_headers(*decisions: Decision) -> dict[str, str]:
    """Return the headers for a request's decisions: RateLimit, Retry-After and the others."""
    now, headers = time.time(), {}
    policies, quotas, exhausted_for = [], [], 0
    shown: Status | None = None
    for decision in decisions:
        for status in _one_for_each_name(decision):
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
        # No reset brings a token to a rule of 0, and nobody knows when a place will be free.
        if shown.rule.count and shown.rule.algorithm != "concurrent":
            headers["X-RateLimit-Reset"] = str(int(full + 0.5) if aligned else math.ceil(full))
    return headers


def _one_for_each_name(decision: Decision) -> Iterable[Status]:
    """Of a limit that counts for several callers, show the tightest. Their keys stay private."""
    if len(decision.limits) < 2:
        return decision.limits
    tightest: dict[str, Status] = {}
    for status in decision.limits:
        other = tightest.setdefault(status.name, status)
        if other is not status:
            tightest[status.name] = max(other, status, key=rank)
    return tightest.values()


def header_changes(
    decisions: Sequence[Decision], present: Iterable[tuple[str, str]], *, refused: bool
) -> Mapping[str, str | None]:
    """Return the headers to set in a response that has `present`, with None for one to remove.

    Only quota fields change, and another limiter's are kept: the lists are joined, and the
    X-RateLimit fields show the tighter limit. A refusal also gets Retry-After and Cache-Control,
    unless it has its own.
    """
    ours = response_headers(*_worth_showing(decisions))
    theirs: dict[str, str] = {}
    for name, value in present:
        name = name.lower()
        if refused or name in _QUOTA_FIELDS:
            theirs[name] = f"{theirs[name]}, {value}" if name in theirs else value
    if not theirs and (refused or "Cache-Control" not in ours):
        return ours
    changes: dict[str, str | None] = {}
    for name in _REFUSAL_FIELDS if refused else ():
        if name in ours and name.lower() not in theirs:
            changes[name] = ours[name]
    for name in _LIST_FIELDS:
        if name in ours:
            changes[name] = _joined(ours[name], theirs.get(name.lower()))
    limit, remaining, _ = _LEGACY_FIELDS
    if limit in ours:
        their_share = _share(theirs.get(remaining.lower()), theirs.get(limit.lower()))
        if _share(ours[remaining], ours[limit]) <= their_share:
            changes |= {name: ours.get(name) for name in _LEGACY_FIELDS}
    return changes


def add_headers(headers: Any, decisions: Sequence[Decision], *, refused: bool) -> None:
    """Make those changes in the headers of Starlette's, Werkzeug's or Django's response."""
    for name, value in header_changes(decisions, headers.items(), refused=refused).items():
        if value is not None:
            headers[name] = value
        elif name in headers:
            del headers[name]


def with_changes(
    headers: Iterable[tuple[str, str]], changes: Mapping[str, str | None]
) -> list[tuple[str, str]]:
    names = {name.lower() for name in changes}
    kept = [header for header in headers if header[0].lower() not in names]
    return kept + [(name, value) for name, value in changes.items() if value is not None]


def _worth_showing(decisions: Sequence[Decision]) -> Iterable[Decision]:
    """Leave out the repeats and the past refusals of a request that was dispatched again."""
    if len(decisions) < 2:
        return decisions
    tightest: dict[object, Decision] = {}
    for decision in decisions:
        if decision.allowed or decision is decisions[-1]:
            limits = tuple((status.name, status.rule) for status in decision.limits)
            if _share_left(decision) <= _share_left(tightest.get(limits, decision)):
                tightest[limits] = decision
    return sorted(tightest.values(), key=lambda decision: not decision.allowed)


def _share_left(decision: Decision) -> float:
    if not decision.allowed:
        return -1
    return decision.decisive.share_left if decision.decisive else math.inf


def _share(remaining: str | None, limit: str | None) -> float:
    try:
        return int(remaining or "") / max(int(limit or ""), 1)
    except ValueError:
        return math.inf


def _joined(ours: str, theirs: str | None) -> str:
    if not theirs:
        return ours
    names = {_item_name(item) for item in _LIST_ITEM.findall(ours)}
    others = [item.strip() for item in _LIST_ITEM.findall(theirs) if _item_name(item) not in names]
    return ", ".join([*others, ours])


def _item_name(item: str) -> str:
    return str(_ITEM_NAME.findall(item.strip())[0])


def _printable(name: str) -> str:
    return re.sub(rb"[^ -~]|%", lambda byte: b"%%%02X" % byte[0][0], to_bytes(name)).decode()


@lru_cache(maxsize=1024)
def _quoted(name: str) -> str:
    return json.dumps(_printable(name))  # in printable ASCII, JSON escapes as structured fields do


def _policy_parameters(rule: Rule, now: float) -> str:
    if rule.algorithm == "concurrent":
        return f';q={rule.count};qu="concurrent-requests"'
    period_ms = _calendar_period_ms(rule, now // 60) if rule.calendar else rule.period_ms
    return _quota_and_window(rule.count, period_ms)


@lru_cache(maxsize=1024)
def _calendar_period_ms(rule: Rule, minute: float) -> int:
    """Return the length of the period that contains a Unix minute. None ends within one."""
    start, end = rule.window(minute * 60)
    return round(end - start) * 1000


@lru_cache(maxsize=1024)
def _quota_and_window(count: int, period_ms: int) -> str:
    factor = 1000 // math.gcd(period_ms, 1000)  # w is in whole seconds: 1 in 1.5 s is 2 in 3 s
    return f";q={min(count * factor, _MAX_INTEGER)};w={period_ms * factor // 1000}"


def _until_more(status: Status, rule: Rule) -> float:
    """Return the seconds until `remaining` grows, or an upper bound; 0 if the limit is full."""
    if not rule.count or rule.algorithm == "concurrent":
        return 0
    latest, missing = status.retry_after or status.reset_after, rule.burst - status.remaining
    if status.retry_after and status.remaining + 1 >= status.cost:
        return latest  # the call waits for just the next token
    if rule.algorithm == "bucket":
        # reset_after is the time for all missing tokens, and all but the next take one interval.
        interval = rule.period_ms / 1000 / rule.count
        wait = round((status.reset_after - (missing - 1) * interval) * 1e6) / 1e6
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
                for status in _one_for_each_name(decision)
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
