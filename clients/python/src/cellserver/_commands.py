"""How the commands that decide are written, and how their replies are read."""

import math
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ._decision import Decision, FailureMode, Status
from ._errors import Rejected
from ._local import PLACE_RETRY, Local, blocked
from ._policies import Terms
from ._resp import Words
from ._rule import Rule, read_policy_rule
from ._triples import PolicyTriple, RuleTriple, Triple

_FAILURE_MODES: dict[bytes, FailureMode] = {b"open": "open", b"closed": "closed"}
_REJECTED_POLICY = re.compile(r"(?:ERR unknown|the) policy '(.*)'")
_OVER_LIMIT, _BLOCKED = 1, 2
_RULE, _ASSIGNED, _BAN_MS, _TRIPLE = 2, 10, 11, 12  # indexes in a limit of a reply


def check_words(triples: Sequence[Any]) -> Words:
    """Return the check that every release has, for one caller's rules or one caller's policies."""
    first = triples[0]
    words: Words
    if isinstance(first, PolicyTriple):
        words = "CL.CHECK", first.caller
        for triple in triples:
            words += triple.argument, triple.cost
    elif len(triples) == 1:
        words = "CL.PTHROTTLE", first.caller, *first.rule.arguments(1), first.quantity
    else:
        words = ("CL.MTHROTTLE",)
        for triple in triples:
            words += triple.caller, *triple.rule.arguments(1000), triple.quantity
    return words


def triple_words(triples: Sequence[Triple]) -> Words:
    """Return the end of a CL.MCHECK or CL.RESERVE."""
    return tuple(word for triple in triples for word in triple.words(triple.quantity))


def lacks_command(outcome: Any) -> bool:
    """Report whether the server lacks the command, or the ACL user may not run it."""
    return _is_rejected(outcome, "unknown command") or _is_rejected(outcome, "permissions to run")


def crosses_slots(outcome: Any) -> bool:
    return _is_rejected(outcome, ": CROSSSLOT")


def needs_reserve(outcome: Any) -> bool:
    """Report whether a check or a charge has named a policy on requests in flight."""
    return _is_rejected(outcome, "limits requests in flight")


def rejected_policy(outcome: Any) -> str | None:
    """Return the policy_id of a policy that the server lacks, or takes only in a reservation."""
    match = isinstance(outcome, Rejected) and _REJECTED_POLICY.search(str(outcome))
    return policy_id(match[1].lower()) if match else None


def policy_id(name: str) -> str:
    """Return what an error reply preserves of a name. That is all of any that a policy can have."""
    return re.sub(r"(?s)[^!-~].*", " ", name)[:128]


def rejects(outcome: Any, triple: Triple) -> bool:
    return isinstance(triple, PolicyTriple) and rejected_policy(outcome) == policy_id(triple.name)


def rejects_for_good(outcome: Any, triple: Triple) -> bool:
    """Report whether the server would reject a charge for a triple, as it has its check."""
    if rejected_policy(outcome) is not None:
        return rejects(outcome, triple)
    concerns_key = _is_rejected(outcome, ": NOPERM") or _is_rejected(outcome, ": WRONGTYPE")
    return concerns_key or lacks_command(outcome)


def _is_rejected(outcome: Any, text: str) -> bool:
    return isinstance(outcome, Rejected) and text in str(outcome)


def leases(reply: Any) -> dict[str, float]:
    """Return the shortest lease, in seconds, of each policy in which a reply shows places."""
    shortest: dict[str, float] = {}
    with suppress(AttributeError, LookupError, TypeError, ValueError):  # it is an error, or garbled
        for answer in reply[3]:
            if b" concurrent" in answer[_RULE]:
                policy, lease = answer[0].decode(), read_policy_rule(answer[_RULE].decode()).period
                shortest[policy] = min(lease, shortest.get(policy, lease))
    return shortest


def read(
    command: object, triples: Sequence[Any], reply: Any, charged: bool, local: Local, now: float
) -> Decision:
    """Return the decision in the reply to a command, and remember it for an outage."""
    if command == "CL.PTHROTTLE" or command == "CL.PDEBIT":
        status = _rule_status(triples[0], reply, charged, 1)
        if triples[0].unlimited:
            local.remember(triples[0].identity, [status], 0, now)
            return Decision(True)
        decision = Decision(not status.exceeded, (status,), status, status.retry_after)
    elif command == "CL.MTHROTTLE":
        refused, decisive, wait_ms, answers = reply
        limits = [_rule_status(t, a, charged, 1000) for t, a in zip(triples, answers, strict=True)]
        if refused:  # this wait is not rounded to seconds
            limits[decisive] = replace(limits[decisive], retry_after=_seconds(wait_ms, 1))
        decision = Decision(not refused, tuple(limits), limits[decisive], _seconds(wait_ms, 1))
    else:
        return _read_limits(triples, reply, charged, local, now)
    local.remember(triples[0].identity, decision.limits, 0, now)
    return decision


def _seconds(wait: int, unit_ms: int) -> float | None:
    return None if wait < 0 else max(wait, 1) * unit_ms / 1000


def _rule_status(triple: RuleTriple, answer: Any, charged: bool, unit_ms: int) -> Status:
    limited, _, remaining, wait, reset = answer
    return Status(
        triple.name,
        triple.rule,
        0 if charged else triple.cost,
        triple.limit.fail,
        "store",
        bool(limited),
        max(remaining, 0),
        _seconds(wait, unit_ms),
        reset * unit_ms / 1000,
        triple.key,
    )


def _policy_status(triple: PolicyTriple, rule: Rule, answer: Any, charged: bool) -> Status:
    _, name, _, fail, _, limited, limit, remaining, retry, reset = answer[:10]
    cost, wait = triple.cost, _seconds(retry, 1)
    if not limit:  # a count of 0 is sent as 1, which every client can read
        rule, reset = replace(rule, count=0, burst=0), 0
    if rule.algorithm == "concurrent":  # the reply has the ends of leases, which tell nothing
        cost, wait, reset = 1, wait and min(wait, PLACE_RETRY), 0
    return Status(
        f"{triple.name}/{name.decode()}",
        rule,
        0 if charged else cost,
        _FAILURE_MODES.get(fail, "local"),
        "store",
        bool(limited),
        max(remaining, 0),
        wait,
        reset / 1000,
        triple.key,
    )


class _Standing:
    """What a reply says of one policy and its caller."""

    __slots__ = ("assigned", "ban", "blocked", "limits", "rules")

    def __init__(self) -> None:
        self.limits: list[Status] = []
        self.rules: list[Rule] = []
        self.assigned = False
        self.blocked = False
        self.ban = 0.0  # the seconds of one that this call has started


def _read_limits(
    triples: Sequence[Triple], reply: Any, charged: bool, local: Local, now: float
) -> Decision:
    """Read the reply of CL.CHECK, which CL.CHARGE and the commands with triples share."""
    verdict, index, wait_ms, answers = reply[:4]
    wait = _seconds(wait_ms, 1)
    standings = {triple: _Standing() for triple in triples if isinstance(triple, PolicyTriple)}
    by_name = {triple.name: triple for triple in standings}
    limits, decisive, deciding = [], None, None
    for i, answer in enumerate(answers):
        has_index = len(answer) > _TRIPLE
        triple = triples[answer[_TRIPLE]] if has_index else by_name[answer[0].decode().lower()]
        shadow = answer[4]
        if isinstance(triple, RuleTriple):
            status = _rule_status(triple, answer[5:10], charged, 1)
            local.remember(triple.identity, [status], 0, now)
        else:
            standing = standings[triple]
            standing.assigned |= bool(answer[_ASSIGNED])
            standing.blocked |= answer[_BAN_MS] < 0
            if shadow:
                with suppress(ValueError):  # a rule of a later release must not spoil the decision
                    standing.rules.append(read_policy_rule(answer[_RULE].decode()))
                continue
            rule = read_policy_rule(answer[_RULE].decode())
            status = _policy_status(triple, rule, answer, charged)
            standing.rules.append(rule)
            standing.limits.append(status)
            standing.ban = max(standing.ban, answer[_BAN_MS] / 1000)
        if not shadow:
            limits.append(status)
            if i == index:
                decisive, deciding = status, triple

    blocked_until = now + (wait or math.inf) if verdict == _BLOCKED else 0.0
    barred = []
    if blocked_until:  # a ban names its limit, and only a reply with triples marks a block
        marked = [triple for triple, standing in standings.items() if standing.blocked]
        barred = ([deciding] if deciding else []) + marked or list(standings)
    for triple, standing in standings.items():
        end, banned = (now + standing.ban, True) if standing.ban else (0.0, False)
        if triple in barred:
            end, banned = blocked_until, deciding is triple and not standing.blocked
        own = standing.assigned or not standing.rules  # an exempt caller has none
        local.remember(triple.identity, standing.limits, 1, now)
        terms = Terms(standing.limits, standing.rules, own, end, banned)
        local.policies.remember(triple, terms)
    if blocked_until:
        return blocked(barred[0], wait, None)
    if wait and decisive and decisive.rule and decisive.rule.algorithm == "concurrent":
        # Its wait was shortened, so another limit's may be the longest now.
        decisive = max((s for s in limits if s.exceeded), key=lambda s: s.retry_after or math.inf)
        wait = max(decisive.retry_after or 0, *(each.ban for each in standings.values())) or None
    return Decision(verdict == 0, tuple(limits), decisive, wait)
