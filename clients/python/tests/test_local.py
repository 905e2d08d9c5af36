"""Decisions in process, on a clock that the tests set."""

from datetime import datetime

import pytest

from cellserver import Rule, Status, StoreError
from cellserver._local import Local, Wanted

NOON = datetime.fromisoformat("2026-01-01T12:00+00:00").timestamp()


def status(rule, cost=1, fail="local", name="api", **figures):
    return Status(name, Rule.parse(rule), cost, fail, **figures)


def decide(local, *limits, at=0, key=b"a", least=0, charge=None, age=0):
    wanted = [Wanted(key, least, limit, charge or 0, age) for limit in limits]
    return local.decide(wanted, NOON + at, StoreError(), charge is not None)


def remember(local, limit, at=0):
    wait_ms = -1 if limit.retry_after is None else limit.retry_after * 1000
    figures = limit.exceeded, limit.rule.burst, limit.remaining, wait_ms, limit.reset_after * 1000
    which = b"a", limit.name, limit.rule.key_suffix, 0
    local.remember(which, limit.rule, figures, limit.cost, NOON + at)


def admitted(local, limit, **options):
    return sum(decide(local, limit, **options).allowed for _ in range(200))


def test_a_bucket_refills_at_its_rate():
    local, limit = Local(1, 10), status("3/1m burst 5")
    assert admitted(local, limit) == 5
    assert decide(local, limit, at=5).retry_after == 15
    assert [admitted(local, limit, at=at) for at in (19, 20, 80, 9999)] == [0, 1, 3, 5]
    assert decide(local, status("3/1m burst 5", cost=6), at=99999).retry_after is None


def test_a_window_keeps_what_was_left_until_it_ends():
    local, limit = Local(1, 10), status("100/day@Europe/Berlin")
    remember(local, status("100/day@Europe/Berlin", remaining=3))
    assert admitted(local, limit, at=3600) == 3
    assert decide(local, limit, at=3600).retry_after == 10 * 3600
    assert [admitted(local, limit, at=at) for at in (11 * 3600 - 1, 11 * 3600)] == [0, 100]


@pytest.mark.parametrize("rule", ["5/15m", "5/15m log", "5/15m sliding"])
@pytest.mark.parametrize("wait", [10, 300, 800])
@pytest.mark.parametrize("start", [0, 500])
def test_a_refusal_lasts_for_its_wait(rule, wait, start):
    local = Local(1, 10)
    reset = {"5/15m": wait + 720, "5/15m log": 900, "5/15m sliding": 1800 - start}[rule]
    refusal = status(rule, exceeded=True, retry_after=wait, reset_after=reset)
    remember(local, refusal, at=start)
    assert [admitted(local, status(rule), at=start + at) for at in (wait - 1, wait)] == [0, 1]


@pytest.mark.parametrize(("rule", "wait"), [("5/15m log", 800), ("5/15m sliding", 980)])
def test_logs_and_sliding_counters_count_as_themselves(rule, wait):
    local, limit = Local(1, 10), status(rule)
    assert admitted(local, limit) == 5
    assert decide(local, limit, at=100).retry_after == wait
    assert [admitted(local, limit, at=at) for at in (99 + wait, 9999)] == [0, 5]
    assert decide(local, limit, at=9999, charge=-2).decisive.remaining == 2
    assert not decide(local, limit, at=9999, charge=10**15)
    assert admitted(local, limit, at=9999 + 1800) == 5


def test_an_answer_does_not_undo_the_local_count():
    local, limit = Local(1, 10), status("9/1h")
    for want in 4, 0:
        remember(local, status("9/1h", remaining=4, reset_after=2000))
        assert admitted(local, limit) == want


def test_a_share_applies_to_what_was_left_and_to_the_rate():
    local, limit = Local(1 / 3, 10), status("90/1m")
    remember(local, status("90/1m", remaining=30, reset_after=40))
    assert [admitted(local, limit, at=at) for at in (0, 10, 999)] == [10, 5, 30]
    assert admitted(local, status("90/1m", cost=80), at=9999) == 1


def test_a_charge_overdraws():
    local, look = Local(1, 10), status("100/month", cost=0)
    assert [decide(local, look, charge=100, least=least).allowed for least in (0, 1)] == [1, 1]
    assert [decide(local, look, least=least).allowed for least in (0, 1)] == [True, False]
    assert not decide(local, look, charge=1)
    assert not decide(local, look)
    assert decide(local, look, charge=-500).decisive.remaining == 100


@pytest.mark.parametrize(
    ("rule", "used", "charge", "age", "remaining"),
    [
        ("100/day", 50, -30, 43200, 80),
        ("100/day", 50, -30, 43200.001, 50),
        ("100/day", 50, 30, 43200.001, 50),
        ("10/10s", 0, 5, 2, 7),
        ("10/10s", 0, 5, 5, 10),
        ("10/10s", 1, 5, 10, 4),
        ("10/10s", 1, 5, 13, 7),
        ("10/10s", 10, -4, 6, 4),
        ("10/10s", 10, -4, 8, 2),
        ("5/15m log", 5, -1, 899, 1),
        ("5/15m log", 5, -1, 900, 0),
    ],
)
def test_a_late_charge_is_taken_as_far_as_it_still_counts(rule, used, charge, age, remaining):
    local = Local(1, 10)
    decide(local, status(rule), charge=used)
    assert decide(local, status(rule), charge=charge, age=age).decisive.remaining == remaining


def test_failure_modes_are_all_or_nothing():
    local, limit = Local(1, 10), status("2/1h")
    closed, opened = status("1/1h", fail="closed", name="c"), status("1/1h", fail="open", name="o")
    assert decide(local, limit, closed).status_code == 503
    assert decide(local, limit, status("1/1h", cost=2, name="big")).status_code == 429
    assert [decide(local, opened, limit).status_code for _ in range(3)] == [200, 200, 429]
    assert decide(local, closed, limit).status_code == 429


def test_the_oldest_count_is_forgotten():
    local, limit = Local(1, 2), status("1/1h")
    keys = [b"a", b"b", b"a", b"c", b"a", b"b"]
    assert [decide(local, limit, key=key).allowed for key in keys] == [1, 1, 0, 1, 0, 1]


@pytest.mark.parametrize(
    ("rule", "now", "start", "end"),
    [
        ("1/month:31", "2026-02-27T23:00Z", "2026-01-31T00:00Z", "2026-02-28T00:00Z"),
        ("1/month:31", "2026-02-28T00:00Z", "2026-02-28T00:00Z", "2026-03-31T00:00Z"),
        ("1/month:15", "2026-01-03T00:00Z", "2025-12-15T00:00Z", "2026-01-15T00:00Z"),
        ("1/day@America/Havana", "2026-03-08T12:00Z", "2026-03-08T05:00Z", "2026-03-09T04:00Z"),
    ],
)
def test_calendar(rule, now, start, end):
    now, *window = (
        datetime.fromisoformat(t[:-1] + "+00:00").timestamp() for t in (now, start, end)
    )
    assert list(Rule.parse(rule).window(now)) == window
