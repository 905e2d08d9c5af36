"""Reads the replies that decide, and remembers them for an outage.

A reply is validated at once, and remembered as the figures that the store has sent. Statuses are
built from those only if the caller or an outage asks for them.
"""

import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from operator import itemgetter
from typing import Any, NamedTuple

from ._decision import (
    Decision,
    Details,
    FailureMode,
    Figures,
    Status,
    deferred,
    retry_after,
    stored_status,
)
from ._local import PLACE_RETRY, Local, blocked
from ._policies import Terms
from ._rule import Rule, read_policy_rule
from ._triples import RuleTriple

_FAILURE_MODES: dict[bytes, FailureMode] = {b"open": "open", b"closed": "closed"}
_ALLOWED, _BLOCKED = 0, 2

# The elements of a limit in the reply of CL.CHECK. Only the commands with triples send the last.
_POLICY, _NAME, _RULE, _FAIL, _SHADOW = range(5)
_FIGURES = slice(5, 10)
_SIZE, _ASSIGNED, _BAN_MS, _TRIPLE = 6, 10, 11, 12

# Those that stay the same from call to call.
_CONSTANTS = _POLICY, _NAME, _RULE, _FAIL, _SHADOW, _SIZE, _ASSIGNED, _BAN_MS
_constants = itemgetter(*_CONSTANTS)
_constants_with_triple = itemgetter(*_CONSTANTS, _TRIPLE)


def leases(reply: Any) -> dict[str, float]:
    """Return the shortest lease, in seconds, of each policy in which a reply shows places."""
    shortest: dict[str, float] = {}
    try:
        for answer in reply[3]:
            if b" concurrent" in answer[_RULE]:
                policy, lease = answer[0].decode(), read_policy_rule(answer[_RULE].decode()).period
                shortest[policy] = min(lease, shortest.get(policy, lease))
    except AttributeError, LookupError, TypeError, ValueError:  # it is an error, or garbled
        pass
    return shortest


def read(
    command: object, triples: Sequence[Any], reply: Any, charged: bool, local: Local, now: float
) -> Decision:
    """Return the decision in the reply to a command, and remember it for an outage.

    A garbled reply raises AttributeError, LookupError, TypeError or ValueError, here and not later.
    """
    if command == "CL.PTHROTTLE" or command == "CL.PDEBIT":
        triple = triples[0]
        remember_rule(triple, reply, charged, local, now)
        if triple.unlimited:
            return Decision(True)
        return deferred(not reply[0], _details_of_rule, triple, reply, charged)
    if command == "CL.MTHROTTLE":
        return _read_rules(triples, reply, charged, local, now)
    return _read_limits(triples, reply, charged, local, now)


def remember_rule(
    triple: RuleTriple, figures: Figures, charged: bool, local: Local, now: float
) -> None:
    if len(figures) != 5:
        raise ValueError("a limit has five figures")
    sum(figures)  # this raises unless all are integers
    local.backlog.add(_write_rule, triple, figures, charged, local, now)


def _write_rule(
    triple: RuleTriple, figures: Figures, charged: bool, local: Local, now: float
) -> None:
    if triple.limit.fail == "local" and not triple.zero:
        counter = triple.identity, triple.name, triple.form.key_suffix, 0
        local.remember(counter, triple.rule, figures, 0 if charged else triple.cost, now)


def _rule_status(triple: RuleTriple, figures: Figures, charged: bool) -> Status:
    cost = 0 if charged else triple.cost
    return stored_status(triple.name, triple.rule, cost, triple.limit.fail, figures, triple.key)


def _details_of_rule(triple: RuleTriple, figures: Figures, charged: bool) -> Details:
    status = _rule_status(triple, figures, charged)
    return (status,), status, status.retry_after


def _read_rules(
    triples: Sequence[RuleTriple], reply: Any, charged: bool, local: Local, now: float
) -> Decision:
    """Read the reply of CL.MTHROTTLE, whose limits have their times in seconds."""
    refused, index, wait_ms, answers = reply
    wait = retry_after(wait_ms)
    limits = [
        [limited, size, remaining, -1 if retry < 0 else (retry or 1) * 1000, reset * 1000]
        for limited, size, remaining, retry, reset in answers
    ]
    decisive = limits[index]
    if refused:  # this wait is not rounded to seconds
        decisive[3] = wait_ms
    for triple, figures in zip(triples, limits, strict=True):
        remember_rule(triple, figures, charged, local, now)
    return deferred(not refused, _details_of_rules, triples, limits, charged, index, wait)


def _details_of_rules(
    triples: Sequence[RuleTriple],
    limits: Sequence[Figures],
    charged: bool,
    index: int,
    wait: float | None,
) -> Details:
    statuses = tuple(_rule_status(t, f, charged) for t, f in zip(triples, limits, strict=True))
    return statuses, statuses[index], wait


class _Limit(NamedTuple):
    """A limit in a reply. Of a rule it has only the indexes, since its triple knows the rest."""

    answer: int  # its index in the reply
    triple: int  # the index of its triple in the call
    shadow: bool
    name: str = ""
    rule: Rule | None = None
    fail: FailureMode = "local"
    key_suffix: str = ""  # of its local count, if an outage would count it


class _Standing(NamedTuple):
    """What a reply says of one policy and its caller."""

    triple: int
    terms: Terms
    blocked: bool
    ban: float  # the seconds of one that this call has started


class _Layout:
    """All of a reply but its figures. The callers of a policy with one plan share it."""

    __slots__ = ("limits", "standings")

    def __init__(self, policies: tuple[str | None, ...], *answers: tuple[Any, ...]) -> None:
        """Take the name of each triple's policy, or None for a rule, and each limit's constants."""
        by_name = {name: i for i, name in enumerate(policies) if name is not None}
        rules: dict[int, list[Rule]] = {i: [] for i, name in enumerate(policies) if name}
        assigned, barred, bans = set(), set(), dict.fromkeys(rules, 0.0)
        self.limits: list[_Limit] = []  # without the shadow limits of policies
        for i, (policy, name, text, fail, shadow, size, own, ban_ms, *index) in enumerate(answers):
            triple = index[0] if index else by_name[policy.decode().lower()]
            if policies[triple] is None:
                self.limits.append(_Limit(i, triple, bool(shadow)))
                continue
            if own:
                assigned.add(triple)
            if ban_ms < 0:
                barred.add(triple)
            if shadow:
                with suppress(ValueError):  # a rule of a later release must not spoil the decision
                    rules[triple].append(read_policy_rule(text.decode()))
                continue
            rule = read_policy_rule(text.decode())
            rules[triple].append(rule)
            bans[triple] = max(bans[triple], ban_ms / 1000)
            if not size:  # a count of 0 is sent as 1, which every client can read
                rule = replace(rule, count=0, burst=0)
            mode = _FAILURE_MODES.get(fail, "local")
            counts = mode == "local" and rule.count and rule.algorithm != "concurrent"
            name, suffix = f"{policies[triple]}/{name.decode()}", rule.key_suffix if counts else ""
            self.limits.append(_Limit(i, triple, False, name, rule, mode, suffix))
        self.standings = [
            _Standing(i, self._terms(i, rules[i], i in assigned), i in barred, bans[i])
            for i in rules
        ]

    def _terms(self, triple: int, rules: list[Rule], assigned: bool) -> Terms:
        own = (each for each in self.limits if each.triple == triple)
        limits = tuple(Status(each.name, each.rule, 0, each.fail) for each in own)
        return Terms(limits, tuple(rules), assigned or not rules)  # an exempt caller has no rules


_layout = lru_cache(maxsize=1024)(_Layout)


def terms_in(reply: Any, policy: str) -> Terms:
    """Return the terms in the reply for one policy. It raises as `read` does."""
    return _layout((policy,), *map(_constants, reply[3])).standings[0].terms


def _read_limits(
    triples: Sequence[Any], reply: Any, charged: bool, local: Local, now: float
) -> Decision:
    """Read the reply of CL.CHECK, which CL.CHARGE and the commands with triples share."""
    verdict, index, wait_ms, answers = reply[:4]
    wait = retry_after(wait_ms)
    constants = _constants_with_triple if answers and len(answers[0]) > _TRIPLE else _constants
    layout = _layout(tuple([t.policy for t in triples]), *map(constants, answers))
    for answer in answers:
        sum(answer[_FIGURES])  # this raises unless all are integers
    barred = _barred(layout, index) if verdict == _BLOCKED else None
    local.backlog.add(_write_limits, triples, layout, answers, charged, barred, wait, local, now)
    if barred:
        return blocked(triples[next(iter(barred))], wait, None)
    allowed = verdict == _ALLOWED
    return deferred(allowed, _details_of_limits, triples, layout, answers, charged, index, wait)


def _write_limits(
    triples: Sequence[Any],
    layout: _Layout,
    answers: Sequence[Any],
    charged: bool,
    barred: dict[int, bool] | None,
    wait: float | None,
    local: Local,
    now: float,
) -> None:
    for answer, i, _, name, rule, _, key_suffix in layout.limits:
        triple, figures = triples[i], answers[answer][_FIGURES]
        if rule is None:
            _write_rule(triple, figures, charged, local, now)
        elif key_suffix:
            need = 1 if charged else triple.cost or 1
            local.remember((triple.identity, name, key_suffix, 1), rule, figures, need, now)
    for i, terms, _, ban in layout.standings:
        if barred and i in barred:
            terms = terms._replace(blocked_until=now + (wait or math.inf), banned=barred[i])
        elif ban:
            terms = terms._replace(blocked_until=now + ban, banned=True)
        local.policies.remember(triples[i], terms, now)


def _barred(layout: _Layout, index: int) -> dict[int, bool]:
    """Return the triples that a refusal as blocked concerns, each with whether that is a ban.

    A ban names its limit, and only a reply with triples marks a block. The first is to be reported.
    """
    named = {
        each.triple: True for each in layout.limits if each.answer == index and not each.shadow
    }
    marked = {each.triple: False for each in layout.standings if each.blocked}
    if barred := (named | marked) or {each.triple: False for each in layout.standings}:
        return barred
    raise ValueError("only a policy can block a caller")


def _details_of_limits(
    triples: Sequence[Any],
    layout: _Layout,
    answers: Sequence[Any],
    charged: bool,
    index: int,
    wait: float | None,
) -> Details:
    limits, decisive = [], None
    for limit in layout.limits:
        if not limit.shadow:
            status = _status(limit, triples[limit.triple], answers[limit.answer][_FIGURES], charged)
            limits.append(status)
            if limit.answer == index:
                decisive = status
    if wait and decisive and decisive.rule and decisive.rule.algorithm == "concurrent":
        # Its wait was shortened, so another limit's may be the longest now.
        exceeded = (status for status in limits if status.exceeded)
        decisive = max(exceeded, key=lambda s: s.retry_after or math.inf, default=decisive)
        wait = max(decisive.retry_after or 0, *(each.ban for each in layout.standings)) or None
    return tuple(limits), decisive, wait


def _status(limit: _Limit, triple: Any, figures: Figures, charged: bool) -> Status:
    if (rule := limit.rule) is None:
        return _rule_status(triple, figures, charged)
    cost = triple.cost
    if rule.algorithm == "concurrent":  # the reply has the ends of leases, which tell nothing
        cost, figures = 1, [*figures[:3], min(figures[3], round(PLACE_RETRY * 1000)), 0]
    elif not rule.count:
        figures = [*figures[:4], 0]
    return stored_status(limit.name, rule, 0 if charged else cost, limit.fail, figures, triple.key)
