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
from ._local import is_place, rank
from ._rule import Rule

# The headers that a script in a browser can read only if CORS exposes them.
EXPOSE_HEADERS = (
    "Retry-After",
    "RateLimit",
    "RateLimit-Policy",
    "X-RateLimit-Limit",
    "X-RateLimit-Remaining",
    "X-RateLimit-Reset",
    "X-Should-Retry",
)

_REFUSAL_FIELDS = ("Retry-After", "Cache-Control", "X-Should-Retry")
_LIST_FIELDS = ("RateLimit-Policy", "RateLimit")
_LEGACY_FIELDS = ("X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset")
_QUOTA_FIELDS = frozenset(name.lower() for name in _LIST_FIELDS + _LEGACY_FIELDS)
_LIST_ITEM = re.compile(r'(?:"(?:[^"\\]|\\.)*"|[^,"])+')
_ITEM_NAME = re.compile(r'"(?:[^"\\]|\\.)*"|[^;]*')
_ITEM_TOKENS = re.compile(r";\s*[ra]=(\d{1,15})")
_PLACES = ';qu="concurrent-requests"'

_MAX_INTEGER = 999_999_999_999_999  # of a structured field
_MAX_JITTER = 30  # seconds
_MAX_RETRY_WAIT = (
    60  # seconds; some SDKs sleep through any Retry-After, unless they are told not to
)
_PROBLEMS = {429: "Quota Exceeded", 503: "Temporary Reduced Capacity"}
_JSON_RANGES = {"*/*": 1, "application/*": 2, "application/json": 3, "application/problem+json": 4}


def response_headers(*decisions: Decision) -> dict[str, str]:
    """Return the headers for a request's decisions: RateLimit, Retry-After and the others."""
    now = time.time()
    headers: dict[str, str] = {}
    items: dict[str, tuple[Status, str, str]] = {}  # for both lists, by their names in lower case
    exhausted_for = 0
    shown: Status | None = None
    for decision in decisions:
        for status in decision.limits:
            if not status.rule:
                continue
            name, quota = _quoted(status.name), ""
            if status.counted:
                wait = math.ceil(_until_more(status, status.rule))
                left = min(status.remaining, _MAX_INTEGER)
                # The IETF's draft 10 has r and t, and draft 12 has a and w for the same.
                quota = (
                    f"{name};r={left};t={wait};a={left};w={wait}"
                    if wait
                    else f"{name};r={left};a={left}"
                )
                if status.exceeded or (decision.allowed and not status.remaining):
                    exhausted_for = max(exhausted_for, wait)
            other = items.get(folded := name.lower())
            if not other or _tightness(status) >= _tightness(other[0]):
                items[folded] = status, name + _policy_parameters(status.rule, now), quota
        if not decision.allowed:
            headers |= _refusal_fields(decision, exhausted_for)
        last = decision.decisive
        if last and last.counted and (not shown or last.exceeded or rank(last) > rank(shown)):
            shown = last
    if items:
        _, policies, quotas = zip(*items.values(), strict=False)
        headers["RateLimit-Policy"] = ", ".join(policies)
        if any(quotas):
            headers["RateLimit"] = ", ".join(filter(None, quotas))
    if shown and shown.rule:
        # A window ends on a whole second, and reset_after is rounded up already.
        full, aligned = now + shown.reset_after, shown.rule.algorithm in ("window", "sliding")
        headers["X-RateLimit-Limit"] = str(shown.rule.burst)
        headers["X-RateLimit-Remaining"] = str(shown.remaining)
        # No reset brings a token to a rule of 0, and nobody knows when a place will be free.
        if shown.rule.count and not is_place(shown):
            headers["X-RateLimit-Reset"] = str(int(full + 0.5) if aligned else math.ceil(full))
    return headers


def _tightness(status: Status) -> tuple[float, ...]:
    """Order limits of one name, of which the lists show only one. Their keys stay private."""
    if status.exceeded:
        return rank(status)
    return 0, -status.remaining if status.counted else -math.inf


def _refusal_fields(decision: Decision, exhausted_for: int) -> dict[str, str]:
    fields, wait = {"Cache-Control": "no-store"}, math.inf
    if (after := decision.retry_after) is not None:
        wait = max(after, exhausted_for)
        # Jitter keeps clients that were refused together from returning together.
        after += random.random() * min(max(1, after / 5), _MAX_JITTER)
        fields["Retry-After"] = str(max(math.ceil(after), exhausted_for))
    if decision.status_code == 429 and wait > _MAX_RETRY_WAIT:
        fields["X-Should-Retry"] = "false"
    return fields


def header_changes(
    decisions: Sequence[Decision], present: Iterable[tuple[str, str]], *, refused: bool
) -> Mapping[str, str | None]:
    """Return the headers to set in a response that has `present`, with None for one to remove.

    Only quota fields change, and another limiter's are kept: the lists are joined, and the
    X-RateLimit fields show the tighter limit. A refusal also gets Retry-After, Cache-Control and
    X-Should-Retry, unless it has its own.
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
    tighter = (
        set() if refused else _with_fewer_tokens(theirs.get("ratelimit"), ours.get("RateLimit"))
    )
    for name in _LIST_FIELDS:
        if name in ours:
            changes[name] = _joined(ours[name], theirs.get(name.lower()), tighter)
    if "X-RateLimit-Limit" in ours:
        ours_by_name = {name.lower(): value for name, value in ours.items()}
        if refused or _slack(ours_by_name) <= _slack(theirs):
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
    """Leave out the past refusals of a request that was dispatched again."""
    if len(decisions) < 2:
        return decisions
    return [decision for decision in decisions if decision.allowed or decision is decisions[-1]]


def _slack(fields: Mapping[str, str]) -> tuple[int, float]:
    """Order X-RateLimit fields by their share left. Places come after any other figures."""
    try:
        share = int(fields["x-ratelimit-remaining"]) / max(int(fields["x-ratelimit-limit"]), 1)
    except KeyError, ValueError:
        return 2, 0
    shows_places = "x-ratelimit-reset" not in fields and _PLACES in fields.get(
        "ratelimit-policy", ""
    )
    return shows_places, share


def _items(field: str | None) -> dict[str, str]:
    """Return the items of a list by their names in lower case."""
    items = (item.strip() for item in _LIST_ITEM.findall(field or ""))
    return {_ITEM_NAME.findall(item)[0].lower(): item for item in items}


def _with_fewer_tokens(theirs: str | None, ours: str | None) -> set[str]:
    """Return the names under which the first RateLimit field has fewer tokens than the second."""

    def tokens(field: str | None) -> dict[str, int]:
        found = ((n, _ITEM_TOKENS.search(item, len(n))) for n, item in _items(field).items())
        return {name: int(match[1]) for name, match in found if match}

    if not theirs or theirs == ours:
        return set()
    own = tokens(ours)
    return {name for name, left in tokens(theirs).items() if left < own.get(name, math.inf)}


def _joined(ours: str, theirs: str | None, tighter: set[str]) -> str:
    if not theirs or theirs == ours:
        return ours
    others, own = _items(theirs), _items(ours)
    own |= {name: others[name] for name in tighter if name in own and name in others}
    return ", ".join([*(item for name, item in others.items() if name not in own), *own.values()])


def _printable(name: str) -> str:
    return re.sub(rb"[^ -~]|%", lambda byte: b"%%%02X" % byte[0][0], to_bytes(name)).decode()


@lru_cache(maxsize=1024)
def _quoted(name: str) -> str:
    return json.dumps(_printable(name))  # in printable ASCII, JSON escapes as structured fields do


def _policy_parameters(rule: Rule, now: float) -> str:
    if rule.algorithm == "concurrent":
        return f";q={rule.count}{_PLACES}"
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


def refusal_detail(decision: Decision) -> str:
    """Return what a 503 says about a mistake in the setup, or nothing for any other refusal."""
    return decision.error._detail if decision.error and decision.status_code == 503 else ""


def refusal(decision: Decision, accept: list[str]) -> tuple[dict[str, str], bytes]:
    """Return the body for a refusal, with its headers: a problem in JSON, or a line of text."""
    code, detail = decision.status_code, refusal_detail(decision)
    title = _PROBLEMS[code]
    content_type, text = "text/plain; charset=utf-8", detail or title
    if _accepts_json(accept):
        violated = dict.fromkeys(
            _printable(status.name)
            for status in decision.limits
            if status.exceeded or (code == 503 and status.source == "fail_closed")
        )
        problem = {
            "type": "https://iana.org/assignments/http-problem-types#"
            + title.lower().replace(" ", "-"),
            "title": title,
            "status": code,
            **({"detail": detail} if detail else {}),
            "violated-policies": list(violated),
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
