"""The commands behind a check or a charge: how each is written, read, and decided in an outage."""

import base64
import hashlib
import math
import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from ._connect import StoreError
from ._decision import Decision, FailureMode, Limit, Policy, Status
from ._local import Local
from ._rule import read_rule

_MAX_PLAIN_BYTES = 96  # the longest escaped key or name that is stored as text
_MAX_IDENTITY_BYTES = 1024  # the longest that is sent as it is

_SPECIAL_IN_KEY = re.compile(rb"[^!-~]|[%{}]")
_SPECIAL_IN_NAME = re.compile(rb"[^!-~]|[%{}:]")

_FAILURE_MODES: dict[bytes, FailureMode] = {b"open": "open", b"closed": "closed"}
_OVER_LIMIT, _BLOCKED = 1, 2


def to_bytes(key: str | bytes | int) -> bytes:
    if isinstance(key, bytes):
        return key
    if not isinstance(key, str | int) or isinstance(key, bool):
        raise TypeError(f"a key must be a str, bytes or an int, not {type(key).__name__}")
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


class RuleCommand:
    """Checks limits, or charges one. Keys are the Go library's, so that services share limits."""

    def __init__(
        self, prefix: bytes, key: bytes, limits: Sequence[Limit], charge: int | None
    ) -> None:
        self._key, self._limits, self.charge = _escaped(key, _SPECIAL_IN_KEY), limits, charge
        self._unit_ms = 1000 if len(limits) > 1 else 1
        name = "CL.MTHROTTLE" if len(limits) > 1 else "CL.PTHROTTLE"
        self.words: tuple[Any, ...] = (name if charge is None else "CL.PDEBIT",)
        for limit in limits:
            rule = read_rule(limit.rule)
            # A huge quantity would get an error, and so the failure mode in place of a refusal.
            if charge is None:
                quantity = min(limit.cost, rule.burst + 1)
            else:
                quantity = max(-rule.max_charge, min(charge, rule.max_charge))
            stored = b"%b{%b%b" % (prefix, self._key, _key_end(limit.name, limit.rule))
            self.words += (stored, *rule.arguments(self._unit_ms), quantity)

    def read(self, reply: Any, local: Local, now: float) -> Decision:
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
        return Decision(not refused, tuple(limits), limits[decisive], _seconds(wait_ms, 1))

    def fail(self, error: StoreError, local: Local, now: float) -> Decision:
        limits = [Status(s.name, read_rule(s.rule), s.cost, s.fail) for s in self._limits]
        return local.decide(self._key, limits, 0, now, error, self.charge)


class PolicyCommand:
    """Checks policies, or charges one."""

    def __init__(self, key: bytes, policies: Sequence[Policy], charge: int | None) -> None:
        self._key = key if len(key) <= _MAX_IDENTITY_BYTES else _hashed(key)
        self._policies, self.charge = policies, charge
        self.words: tuple[Any, ...] = ("CL.CHECK" if charge is None else "CL.CHARGE", self._key)
        for policy in policies:
            self.words += (to_bytes(policy.name), policy.cost if charge is None else charge)

    def read(self, reply: Any, local: Local, now: float) -> Decision:
        verdict, index, wait_ms, answers = reply[:4]
        wait = _seconds(wait_ms, 1)
        policies = {policy.base_name: policy for policy in self._policies}
        by_policy: dict[str, list[Status]] = {name: [] for name in policies}
        limits, decisive, deciding_policy, assigned = [], None, None, set()
        for i, answer in enumerate(answers):
            policy, name, rule, fail, shadow, limited, _, remaining, retry, reset = answer[:10]
            policy = policy.decode().lower()
            if answer[10]:
                assigned.add(policy)
            if shadow:
                continue
            status = Status(
                f"{policy}/{name.decode()}",
                read_rule(rule.decode()),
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

        # Only a ban that begins makes the wait longer than that of the decisive limit.
        banned = verdict == _OVER_LIMIT and decisive and (wait or 0) > (decisive.retry_after or 0)
        until = now + (wait or math.inf) if banned or verdict == _BLOCKED else 0.0
        local.remember(self._key, limits, 1, now)
        for name, policy in policies.items():
            end = until if deciding_policy in (name, None) else 0.0
            common = bool(answers) and name not in assigned
            local.remember_policy(self._key, policy, by_policy[name], end, common=common)
        if verdict == _BLOCKED:
            return _blocked(policies[deciding_policy or next(iter(policies))], wait, None)
        return Decision(verdict == 0, tuple(limits), decisive, wait)

    def fail(self, error: StoreError, local: Local, now: float) -> Decision:
        limits = []
        for policy in self._policies:
            known, until = local.recall_policy(self._key, policy)
            if until > now and self.charge is None:
                return _blocked(policy, until - now if until < math.inf else None, error)
            limits += known
        return local.decide(self._key, limits, 1, now, error, self.charge)


def _blocked(policy: Policy, wait: float | None, error: StoreError | None) -> Decision:
    status = Status(
        policy.base_name, None, policy.cost, "local", "local" if error else "store", True, 0, wait
    )
    return Decision(False, (status,), status, wait, blocked=True, error=error)
