"""The notation of rules, such as `100/1m burst 20`, as the server's policy file has it."""

import calendar
import logging
import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, tzinfo
from functools import cached_property, lru_cache
from zoneinfo import ZoneInfo

from ._spelling import hint, read_milliseconds, read_tokens

MAX_TOKENS = 10**15
_MAX_LOG_COUNT = 1000
_MAX_PLACES = 1000
_DEFAULT_LEASE_MS = 60_000
_HOUR_MS = 3_600_000
_MAX_PERIOD_MS = 100 * 365 * 24 * _HOUR_MS

_UNITS_MS = {"d": 24 * _HOUR_MS, "h": _HOUR_MS, "m": 60_000, "s": 1000, "ms": 1}
# The least that a calendar period lasts in any zone. The server bounds a count by these.
_SHORTEST_HOURS = {"day": 12, "week": 6 * 24, "month": 27 * 24, "year": 364 * 24}

_RULE = re.compile(
    r"(?P<count>[^ /]+?) ?(?:(?:r|reqs?|requests?|calls?|tokens?)?(?: ?/ ?| per )"
    r"(?P<period>(?:[\d.,_]+ )?[^ ]+)|[rqt]p(?P<unit>[smh]))"
    r"(?: burst(?: |= ?)(?P<burst>[^ ]+)| (?P<algorithm>window|sliding|log))?",
    re.IGNORECASE,
)
_CALENDAR = re.compile(
    r"(?:1 ?)?(?P<name>days?|weeks?|wk|months?|mo|years?|yr?)"
    r"(?::(?P<day>\d\d?))?(?:@(?P<zone>[\w+/-]+))?",
    re.IGNORECASE,
)
_CONCURRENT = re.compile(r"([^ ]+) concurrent(?: lease (.+))?", re.IGNORECASE)
_ZONE = re.compile(r"[A-Z][\w+-]{0,31}(/[A-Z][\w+-]{0,31}){0,2}")


@dataclass(frozen=True)
class Rule:
    """A limit's numbers. `str()` gives the canonical text."""

    count: int
    burst: int
    algorithm: str  # bucket, window, sliding or log, or concurrent for requests in flight
    period_ms: int  # with a calendar, the least that a period lasts; for concurrent, the lease
    calendar: str = ""  # day, week, month or year
    first_day: int = 1
    zone: str = "UTC"
    unlimited: bool = False  # it refuses nothing, and `count` is the most that can be counted

    @staticmethod
    def parse(text: str) -> Rule:
        """Read a rule, or raise ValueError."""
        rule = read_rule(text)
        if _load_zone(rule.zone) is None:
            raise ValueError(
                f"rule {text!r}: unknown time zone; use an IANA name such as Europe/Berlin,"
                " and install tzdata if the system has no zones"
            )
        _warn_once(text)
        return rule

    def __str__(self) -> str:
        count = "unlimited" if self.unlimited else self.count
        if self.algorithm == "concurrent":
            return f"{count} concurrent"
        text = f"{count}/{self._period_text('d')}"
        if self.algorithm != "bucket" and not self.calendar:
            return f"{text} {self.algorithm}"
        return text if self.burst == self.count else f"{text} burst {self.burst}"

    def _period_text(self, largest_unit: str) -> str:
        if self.calendar:
            day = f":{self.first_day}" if self.first_day > 1 else ""
            return self.calendar + day + (f"@{self.zone}" if self.zone != "UTC" else "")
        return next(
            f"{self.period_ms // ms}{unit}"
            for unit, ms in _UNITS_MS.items()
            if ms <= _UNITS_MS[largest_unit] and self.period_ms % ms == 0
        )

    @cached_property
    def key_suffix(self) -> str:
        """The end of a stored key. Rules that differ in it must not share a count."""
        first = self.count if self.algorithm == "bucket" else self.algorithm[0]
        return f"{first}/{self._period_text('h')}"

    @property
    def period(self) -> float:
        """`period_ms` in seconds."""
        return self.period_ms / 1000

    @property
    def rate(self) -> float:
        """Tokens a second."""
        return self.count * 1000 / self.period_ms

    @property
    def is_long(self) -> bool:
        """Whether its tokens count for over an hour, so that an outage's usage is charged later."""
        if self.algorithm != "bucket":
            return self.algorithm != "concurrent" and self.period_ms > _HOUR_MS
        refills_slowly = self.burst * self.period_ms > _HOUR_MS * self.count
        return not self.unlimited and (self.period_ms > _HOUR_MS or refills_slowly)

    @property
    def max_charge(self) -> int:
        """The largest charge that a key can record. The server would reject a larger one."""
        if self.algorithm == "bucket":
            return _MAX_PERIOD_MS * self.count // self.period_ms
        if self.algorithm == "window":
            return self.period_ms * 500_000
        return 2 * _MAX_LOG_COUNT if self.algorithm == "log" else MAX_TOKENS

    def arguments(self, unit_ms: int) -> tuple[int | str, int, int | str]:
        """Return max_burst, count and period for a command that has its period in this unit."""
        first = self.burst - 1 if self.algorithm == "bucket" else self.algorithm.upper()
        if self.calendar:
            return first, self.count, self._period_text("d")
        if self.period_ms % unit_ms:  # the same rate, in a period that the unit divides
            return first, self.count * unit_ms, self.period_ms
        return first, self.count, self.period_ms // unit_ms

    def window(self, now: float) -> tuple[float, float]:
        """Return the start and end of the period that contains `now`, all in Unix seconds."""
        if not self.calendar:
            start = now - now % (self.period_ms / 1000)
            return start, start + self.period_ms / 1000
        # A policy may name a zone that only the server knows. Its decisions must still stand.
        zone = _load_zone(self.zone) or UTC
        days = self._days(datetime.fromtimestamp(now, zone).date())
        start, end = (datetime(d.year, d.month, d.day, tzinfo=zone).timestamp() for d in days)
        return start, end

    def _days(self, today: date) -> tuple[date, date]:
        if self.calendar == "day":
            return today, today + timedelta(1)
        if self.calendar == "week":
            monday = today - timedelta(today.weekday())
            return monday, monday + timedelta(7)
        if self.calendar == "year":
            return date(today.year, 1, 1), date(today.year + 1, 1, 1)

        def start(months_ahead: int) -> date:
            year, month = divmod(today.year * 12 + today.month - 1 + months_ahead, 12)
            last_day = calendar.monthrange(year, month + 1)[1]
            return date(year, month + 1, min(self.first_day, last_day))

        return (start(0), start(1)) if start(0) <= today else (start(-1), start(0))


@lru_cache(maxsize=1024)
def _warn_once(text: str) -> None:
    if message := _rounding_warning(read_rule(text)):
        logging.getLogger("cellserver").warning("rule %r: %s", text, message)


def _rounding_warning(rule: Rule) -> str | None:
    """Return the real rate of a bucket, and a remedy, if that is over 1% above the stated one."""
    if rule.algorithm != "bucket" or rule.unlimited or not rule.count:
        return None
    nanos = rule.period_ms * 10**6
    interval, lost = divmod(nanos, rule.count)
    if 100 * lost <= interval * rule.count:
        return None
    period = str(rule).split()[0].partition("/")[2]
    return (
        f"{rule.count}/{period} refills at {nanos // interval}/{period}, since a bucket rounds the"
        " time per token down to whole nanoseconds: count in larger units, such as thousands,"
        " or use a window"
    )


@lru_cache(maxsize=1024)
def read_rule(text: str) -> Rule:
    """Rule.parse, except that the zone need not be known here."""
    words = re.sub(r"[ \t]+", " ", text).strip(" ")
    if not (words.isascii() and words.isprintable()):
        raise ValueError(f"rule {text!r}: a rule has only printable ASCII")
    if is_concurrent(words):
        raise ValueError(f"rule {text!r}: only a policy can limit requests in flight")
    try:
        return _read(words)
    except ValueError as fault:
        raise ValueError(f"rule {text!r}: {hint(words) or fault}") from None


def is_concurrent(text: str) -> bool:
    return text.lower().split()[1:2] == ["concurrent"]


@lru_cache(maxsize=1024)
def read_policy_rule(text: str) -> Rule:
    """read_rule for a policy's limit, which may also be `5 concurrent lease 30s`."""
    if not is_concurrent(text):
        return read_rule(text)
    try:
        if not (match := _CONCURRENT.fullmatch(" ".join(text.split()))):
            raise ValueError("want a rule such as '5 concurrent'")
        unlimited = match[1].lower() == "unlimited"
        count = _MAX_PLACES if unlimited else read_tokens(match[1])
        _require(count <= _MAX_PLACES, "at most 1000 requests can be in flight")
        lease_ms = _DEFAULT_LEASE_MS
        if match[2]:
            lease_ms = read_milliseconds(match[2])
    except ValueError as fault:
        raise ValueError(f"rule {text!r}: {fault}") from None
    return Rule(count, count, "concurrent", lease_ms, unlimited=unlimited)


def _require(condition: object, fault: str) -> None:
    if not condition:
        raise ValueError(fault)


def _read(text: str) -> Rule:
    if not (match := _RULE.fullmatch(text)):
        raise ValueError(
            "want COUNT/PERIOD and perhaps one of burst N, window, sliding and log,"
            " as in '100/1m burst 20' or '10000/month@Europe/Berlin'"
        )
    period = match["period"] or match["unit"].lower()
    algorithm, name, day, zone = (match["algorithm"] or "bucket").lower(), "", 1, "UTC"
    if named := _CALENDAR.fullmatch(period):
        name = next(each for each in _SHORTEST_HOURS if each[0] == named["name"][0].lower())
        day, zone = int(named["day"] or 1), _spell_zone(named["zone"] or "UTC")
        _require(name == "month" or not named["day"], "only a month has a first day")
        _require(1 <= day <= 31, "a month begins on a day from 1 to 31")
        _require(
            not match["burst"] and algorithm in ("bucket", "window"),
            "a calendar period is a window; the other algorithms need a period such as 1d",
        )
        algorithm, period_ms = "window", _SHORTEST_HOURS[name] * _HOUR_MS
    else:
        period_ms = read_milliseconds(period)
    if unlimited := match["count"].lower() == "unlimited":
        count = _MAX_LOG_COUNT if algorithm == "log" else min(MAX_TOKENS, period_ms * 10**6)
    else:
        count = read_tokens(match["count"])
    burst = read_tokens(match["burst"]) if match["burst"] else count
    if match["burst"]:
        _require(count and not unlimited, "a rule of 0 or unlimited has no burst")
        _require(1 <= burst <= MAX_TOKENS, "the burst must be from 1 to 10^15")
    _require(count <= MAX_TOKENS, "the count must be from 0 to 10^15")
    _require(1 <= period_ms <= _MAX_PERIOD_MS, "the period must be from 1 ms to 100 years")
    _require(algorithm == "bucket" or period_ms % 1000 == 0, "the period must be whole seconds")
    _require(algorithm != "log" or count <= _MAX_LOG_COUNT, "a log takes at most 1000; use sliding")
    _require(count <= period_ms * 10**6, "the rate is above one token a nanosecond")
    _require(burst * period_ms <= _MAX_PERIOD_MS * count, "a refill would take over 100 years")
    return Rule(count, burst, algorithm, period_ms, name, day, zone, unlimited)


def _spell_zone(name: str) -> str:
    """Guess the spelling of a zone that was typed in one case."""
    if name not in (name.lower(), name.upper()):
        return name
    if "/" not in name:
        return name.upper()
    return re.sub(r"(^|[/_-])[a-z]", lambda start: start[0].upper(), name.lower())


@lru_cache(maxsize=1024)
def _load_zone(name: str) -> tzinfo | None:
    if name == "UTC":
        return UTC
    try:
        return ZoneInfo(name) if _ZONE.fullmatch(name) else None
    except KeyError, OSError, ValueError:
        return None
