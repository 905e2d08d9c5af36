"""The commands behind a check or a charge: how each is written, read, and decided in an outage."""

import base64
import hashlib
import math
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import lru_cache
from typing import Any
from uuid import UUID

from ._charge import Charge
from ._decision import Decision, FailureMode, Limit, Policy, Status
from ._errors import StoreError
from ._local import Local
from ._policies import Terms
from ._resp import Words
from ._rule import Rule, read_rule

Key = str | bytes | int | UUID

_MAX_PLAIN_BYTES = 96  # the longest escaped key or name that is stored as text
_MAX_IDENTITY_BYTES = 1024  # the longest that is sent as it is

_SPECIAL_IN_KEY = re.compile(rb"[^!-~]|[%{}]")
_SPECIAL_IN_NAME = re.compile(rb"[^!-~]|[%{}:]")

_FAILURE_MODES: dict[bytes, FailureMode] = {b"open": "open", b"closed": "closed"}
_OVER_LIMIT, _BLOCKED = 1, 2
_BAN_MS = 11  # its index in a limit of a reply


def to_bytes(key: Key) -> bytes:
    if isinstance(key, bytes):
        return key
    if not isinstance(key, str | int | UUID) or isinstance(key, bool):
        raise TypeError(f"a key must be a str, bytes, an int or a UUID, not {type(key).__name__}")
    return (key if isinstance(key, str) else str(key)).encode(errors="surrogatepass")


def _hashed(text: bytes) -> bytes:
    return b"%h" + base64.urlsafe_b64encode(hashlib.sha256(text).digest()[:24])


def _escaped(text: bytes, special: re.Pattern[bytes]) -> bytes:
    if len(text) <= _MAX_PLAIN_BYTES:
        escaped = special.sub(lambda byte: b"%%%02X" % byte[0][0], text) or b"%e"
        if len(escaped) <= _MAX_PLAIN_BYTES:
            return escaped
    return _hashed(text)


@lru_cache(maxsize=1024)
def _key_end(name: str, rule: str) -> bytes:
    escaped = _escaped(to_bytes(name), _SPECIAL_IN_NAME)
    return b"}:%b:%b" % (escaped, read_rule(rule).key_suffix.encode())


def _seconds(wait: int, unit_ms: int) -> float | None:
    return None if wait < 0 else max(wait, 1) * unit_ms / 1000


def _stored_key(prefix: bytes, escaped_key: bytes, limit: Limit) -> bytes:
    return b"%b{%b%b" % (prefix, escaped_key, _key_end(limit.name, limit.rule))


class RuleCommand:
    """Checks limits, or charges one. Keys are the Go library's, so that services share limits."""

    def __init__(
        self,
        prefix: bytes,
        key: bytes,
        limits: Sequence[Limit],
        charge: int | None,
        send_by: float = math.inf,
    ) -> None:
        self._prefix = prefix
        self._key = _escaped(key, _SPECIAL_IN_KEY)
        self.charge = charge
        self._send_by = send_by  # for a refund, the end of the window that was charged
        self._limits: list[Limit] = []  # those that the store is asked about
        self._zeros: list[Status] = []
        self.words: Words = ()  # empty if the store has no say
        self.if_allowed: list[RuleCommand] = []
        for limit in limits:
            rule = read_rule(limit.rule)
            if not rule.count:
                self._zeros.append(Status(limit.name, rule, limit.cost, limit.fail, "local", True))
            elif rule.unlimited and rule.algorithm == "bucket":
                pass  # its key has its rate, so no other rule could find the count
            elif not rule.unlimited or charge is not None:
                self._limits.append(limit)
            elif limit.cost:
                self.if_allowed.append(RuleCommand(prefix, key, [limit], limit.cost))
        if self._zeros or not self._limits:
            return
        self._unit_ms = 1000 if len(self._limits) > 1 else 1
        name = "CL.MTHROTTLE" if len(self._limits) > 1 else "CL.PTHROTTLE"
        self.words = (name if charge is None else "CL.PDEBIT",)
        for limit in self._limits:
            rule = read_rule(limit.rule)
            # A huge quantity would get an error, and so the failure mode in place of a refusal.
            if charge is None:
                quantity = min(limit.cost, rule.burst + 1)
            else:
                quantity = max(-rule.max_charge, min(charge, rule.max_charge))
            stored = _stored_key(prefix, self._key, limit)
            self.words += (stored, *rule.arguments(self._unit_ms), quantity)

    def read(self, reply: Any, local: Local, now: float) -> Decision:
        if self._zeros:
            return Decision(False, tuple(self._zeros), self._zeros[0])
        if not self.words:
            return Decision(True)
        refused, decisive, wait_ms, answers = (
            reply if len(self._limits) > 1 else (reply[0], 0, reply[3], [reply])
        )
        limits = []
        for i, (limit, answer) in enumerate(zip(self._limits, answers, strict=True)):
            limited, _, remaining, wait, reset = answer
            limits.append(
                Status(
                    limit.name,
                    read_rule(limit.rule),
                    limit.cost if self.charge is None else 0,
                    limit.fail,
                    "store",
                    bool(limited),
                    max(remaining, 0),
                    _seconds(wait_ms, 1) if i == decisive else _seconds(wait, self._unit_ms),
                    reset * self._unit_ms / 1000,
                )
            )
        local.remember(self._key, limits, 0, now)
        if read_rule(self._limits[0].rule).unlimited:  # a charge, which has only this limit
            return Decision(True)
        return Decision(not refused, tuple(limits), limits[decisive], _seconds(wait_ms, 1))

    def fail(self, error: StoreError | None, local: Local, now: float) -> Decision:
        """Decide without the store. Without an error there is none, and all limits count here."""
        limits = [
            Status(each.name, read_rule(each.rule), each.cost, each.fail if error else "local")
            for each in self._limits
        ]
        return local.decide(self._key, limits, 0, now, error, self.charge)

    def as_charge(self, local: Local, now: float) -> Charge:
        limit = self._limits[0]
        rules = [read_rule(limit.rule)]
        tokens = int(self.words[-1])
        return Charge(limit.name, self.words[:-1], rules, tokens, now, send_by=self._send_by)

    def reset(self, limit: Limit, local: Local) -> Words:
        """Forget one of the limits here, and return the command that has the store do so."""
        local.forget(self._key, [(limit.name, read_rule(limit.rule).key_suffix)], 0)
        return "DEL", _stored_key(self._prefix, self._key, limit)


class PolicyCommand:
    """Checks policies, or charges one."""

    if_allowed: Sequence[RuleCommand] = ()

    def __init__(
        self, key: bytes, policies: Sequence[Policy], charge: int | None, age_ms: int = 0
    ) -> None:
        self._key = key if len(key) <= _MAX_IDENTITY_BYTES else _hashed(key)
        self._policies, self.charge, self._age = policies, charge, age_ms / 1000
        self.words: Words = ("CL.CHECK" if charge is None else "CL.CHARGE", self._key)
        for policy in policies:
            self.words += (to_bytes(policy.name), policy.cost if charge is None else charge)

    def as_charge(self, local: Local, now: float) -> Charge:
        policy = self._policies[0]
        rules = local.policies.recall(self._key, policy).rules
        head = self.words[:-1]
        return Charge(
            policy.base_name, head, rules, self.charge or 0, now - self._age, self._age > 0
        )

    def reset(self, policy: Policy, local: Local) -> Words:
        """Forget one of the policies here, and return the command that has the store do so."""
        local.forget(self._key, local.policies.reset(self._key, policy), 1)
        return "CL.RESET", self._key, policy.base_name

    def exempts(self, policy: Policy, local: Local) -> bool:
        terms = local.policies.recall(self._key, policy)
        return terms.assigned and not terms.rules

    def read(self, reply: Any, local: Local, now: float) -> Decision:
        verdict, index, wait_ms, answers = reply[:4]
        wait = _seconds(wait_ms, 1)
        policies = {policy.base_name: policy for policy in self._policies}
        by_policy: dict[str, list[Status]] = {name: [] for name in policies}
        rules: dict[str, list[Rule]] = {name: [] for name in policies}
        limits, decisive, deciding_policy, assigned = [], None, None, set()
        bans = dict.fromkeys(policies, 0.0)  # the seconds of those that this call has started
        for i, answer in enumerate(answers):
            policy, name, text, fail, shadow, limited, limit, remaining, retry, reset = answer[:10]
            policy = policy.decode().lower()
            if answer[10]:
                assigned.add(policy)
            if shadow:
                with suppress(ValueError):  # a rule of a later release must not spoil the decision
                    rules[policy].append(read_rule(text.decode()))
                continue
            rule = read_rule(text.decode())
            rules[policy].append(rule)
            if not limit:  # a count of 0 is sent as 1, which every client can read
                rule, reset = replace(rule, count=0, burst=0), 0
            status = Status(
                f"{policy}/{name.decode()}",
                rule,
                policies[policy].cost if self.charge is None else 0,
                _FAILURE_MODES.get(fail, "local"),
                "store",
                bool(limited),
                max(remaining, 0),
                _seconds(retry, 1),
                reset / 1000,
            )
            limits.append(status)
            by_policy[policy].append(status)
            if i == index:
                decisive, deciding_policy = status, policy
            if len(answer) > _BAN_MS:
                bans[policy] = max(bans[policy], answer[_BAN_MS] / 1000)
            elif i == index and verdict == _OVER_LIMIT and status.cost and wait_ms > retry:
                # Release 0.4.0 does not say, but only a ban makes the wait longer than the limit's.
                bans[policy] = wait_ms / 1000

        local.remember(self._key, limits, 1, now)
        for name, policy in policies.items():
            end = now + bans[name] if bans[name] else 0.0
            banned = bool(end)
            if verdict == _BLOCKED and deciding_policy in (name, None):
                end = now + (wait or math.inf)
                banned = deciding_policy == name
            own = not answers or name in assigned
            terms = Terms(by_policy[name], rules[name], own, end, banned)
            local.policies.remember(self._key, policy, terms)
        if verdict == _BLOCKED:
            return _blocked(policies[deciding_policy or next(iter(policies))], wait, None)
        return Decision(verdict == 0, tuple(limits), decisive, wait)

    def fail(self, error: StoreError | None, local: Local, now: float) -> Decision:
        """Decide without the store. Without an error there is none, and only fallbacks decide."""
        limits = []
        for policy in self._policies:
            terms = local.policies.recall(self._key, policy)
            until = terms.blocked_until
            if until > now and self.charge is None:
                return _blocked(policy, until - now if until < math.inf else None, error)
            limits += [Status(s.name, s.rule, policy.cost, s.fail) for s in terms.limits]
            if not error and policy.fallback == "closed":
                error = StoreError(
                    f"a Limiter without a URL has no policies: give {policy.base_name!r} a fallback"
                )
        return local.decide(self._key, limits, 1, now, error, self.charge, self._age)


Command = RuleCommand | PolicyCommand


def _blocked(policy: Policy, wait: float | None, error: StoreError | None) -> Decision:
    status = Status(
        policy.base_name, None, policy.cost, "local", "local" if error else "store", True, 0, wait
    )
    return Decision(False, (status,), status, wait, blocked=True, error=error)
