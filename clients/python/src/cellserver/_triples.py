"""The parts of a call: each is a caller, one limit or policy, and a cost."""

import base64
import hashlib
import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import TypeIs

from ._decision import (
    MAX_POLICY_LENGTH,
    DefaultCost,
    Key,
    Limit,
    Policy,
    Status,
    named_policy,
    to_bytes,
    validate_cost,
    validate_limits,
)
from ._resp import Words, bulk_strings
from ._rule import is_concurrent, read_rule
from ._unlisted import MARK

Cost = int | Mapping[str, int]  # a bare number, or numbers by the name of a limit or policy

_MAX_PLAIN_BYTES = 96  # the longest escaped key or name that is stored as text
_MAX_IDENTITY_BYTES = 1024  # the longest that is sent as it is, and that is kept in memory
_MARK_BYTES = len(MARK)  # most keys are shorter, and need no search for it

_SPECIAL_IN_KEY = re.compile(rb"[^!-~]|[%{}]")
_SPECIAL_IN_NAME = re.compile(rb"[^!-~]|[%{}:]")


def _hashed(text: bytes) -> bytes:
    return b"%h" + base64.urlsafe_b64encode(hashlib.sha256(text).digest()[:24])


def _escaped(text: bytes, special: re.Pattern[bytes]) -> bytes:
    if len(text) <= _MAX_PLAIN_BYTES:
        if text and not special.search(text):
            return text
        escaped = special.sub(lambda byte: b"%%%02X" % byte[0][0], text) or b"%e"
        if len(escaped) <= _MAX_PLAIN_BYTES:
            return escaped
    return _hashed(text)


def policy_id(name: str) -> str:
    """Return what an error reply preserves of a name. That is all of any that a policy can have."""
    return re.sub(r"(?s)[^!-~].*", " ", name)[:128]


class _RuleForm:
    """What all calls with one name and rule have in common."""

    __slots__ = ("in_milliseconds", "in_seconds", "key_end", "key_suffix", "label", "rule", "word")

    def __init__(self, name: str, text: str) -> None:
        self.rule = rule = read_rule(text)
        self.key_suffix = rule.key_suffix
        escaped = _escaped(to_bytes(name), _SPECIAL_IN_NAME)
        self.label = "/" + escaped.decode()  # short, and apart from that of any policy
        self.key_end = b"}:%b:%b" % (escaped, rule.key_suffix.encode())
        # The rule, encoded for CL.PTHROTTLE, for CL.MTHROTTLE, and for the commands with triples.
        self.in_milliseconds = bulk_strings(*rule.arguments(1))
        self.in_seconds = bulk_strings(*rule.arguments(1000))
        self.word = bulk_strings(str(rule))


class _PolicyForm:
    """What all calls with one policy and plan have in common."""

    __slots__ = ("argument", "label", "name", "plan", "plans", "word")

    def __init__(self, text: str) -> None:
        self.name = Policy(text).base_name
        self.label = policy_id(self.name)
        # A plan may come from a request. The server would take one with a slash for a rule. No
        # plan has either character or that length, so an unknown one stays unknown.
        self.argument = text[:MAX_POLICY_LENGTH].replace("/", "?")
        self.plan = self.argument.lower()  # with the policy's name
        self.plans = {self.plan, self.plan.partition(":")[0]}  # that an outage may go by
        self.word = bulk_strings(self.argument)


_rule_form = lru_cache(maxsize=1024)(_RuleForm)
_policy_form = lru_cache(maxsize=1024)(_PolicyForm)


class RuleTriple:
    """A Limit for one caller. Stored keys are the Go library's, so that services share limits."""

    __slots__ = (
        "caller",
        "cost",
        "form",
        "identity",
        "key",
        "limit",
        "name",
        "rule",
        "unlimited",
        "unlisted",
        "zero",
    )

    policy = None

    def __init__(self, prefix: bytes, key: Key, limit: Limit) -> None:
        text = to_bytes(key)
        self.form = form = _rule_form(limit.name, limit.rule)
        self.limit = limit
        self.name = limit.name
        self.cost = +limit.cost  # a plain int
        self.rule = rule = form.rule
        self.unlimited = rule.unlimited
        self.zero = not rule.count
        self.unlisted = len(text) > _MARK_BYTES and MARK in text
        self.identity = _escaped(text, _SPECIAL_IN_KEY)  # the caller in this process's counts
        self.key = key if len(text) <= _MAX_IDENTITY_BYTES else self.identity.decode()
        self.caller = b"".join((prefix, b"{", self.identity, form.key_end))

    @property
    def stored(self) -> bool:
        """Whether the store counts it. No other rule could find an unlimited bucket's key."""
        return not self.zero and not (self.unlimited and self.rule.algorithm == "bucket")

    @property
    def quantity(self) -> int:
        """A huge cost would get an error, and so the failure mode in place of a refusal."""
        return self.cost if self.cost <= self.rule.burst else self.rule.burst + 1

    def words(self, tokens: int) -> Words:
        return self.caller, str(self.rule), tokens

    def has_name(self, name: str) -> bool:
        return name == self.name

    def same_count(self, other: Triple) -> bool:
        return isinstance(other, RuleTriple) and other.caller == self.caller


class PolicyTriple:
    """A Policy for one caller."""

    __slots__ = (
        "argument",
        "caller",
        "cost",
        "form",
        "identity",
        "key",
        "limit",
        "name",
        "policy",
        "unlisted",
    )

    unlimited = False
    zero = False
    stored = True

    def __init__(self, key: Key, policy: Policy) -> None:
        text = to_bytes(key)
        self.unlisted = len(text) > _MARK_BYTES and MARK in text
        if len(text) > _MAX_IDENTITY_BYTES:
            text = _hashed(text)
            key = text.decode()
        is_short = len(policy.name) <= MAX_POLICY_LENGTH
        self.form = form = _policy_form(policy.name) if is_short else _PolicyForm(policy.name)
        self.limit = policy
        self.name = self.policy = form.name
        self.argument = form.argument
        self.cost = +policy.cost  # a plain int
        self.identity = text
        self.key = key
        self.caller = text

    @property
    def quantity(self) -> int:
        return self.cost

    def words(self, tokens: int) -> Words:
        return self.caller, self.argument, tokens

    def has_name(self, name: str) -> bool:
        return name.lower() == self.name

    def same_count(self, other: Triple) -> bool:
        """A caller's count in a policy is the same under every plan."""
        same_policy = isinstance(other, PolicyTriple) and other.name == self.name
        return same_policy and other.caller == self.caller


Triple = RuleTriple | PolicyTriple

# A request that middleware exempts has a reservation too, which counts nothing and takes any name.
EXEMPT = Limit("exempt", "unlimited/1s")


def make_triples(
    prefix: bytes, key: Key, given: Sequence[Limit | Policy | str], cost: Cost | None = None
) -> list[Triple]:
    """Return the parts of a call, or raise for a mistake in it. `cost` replaces the limits' own."""
    triples: list[Triple] = []
    for limit in given if len(given) == 1 else validate_limits(given, key):
        if not isinstance(limit, (Limit, Policy)):
            limit = named_policy(limit)
        caller = key if limit.key is None else limit.key
        if isinstance(limit, Limit):
            triples.append(RuleTriple(prefix, caller, limit))
        else:
            triples.append(PolicyTriple(caller, limit))
    if cost is None:
        return triples
    if is_by_name(cost):
        for i, tokens in by_name(triples, cost).items():
            triples[i].cost = tokens
    else:
        validate_cost(cost)
        for triple in triples:
            triple.cost = cost
    return triples


def is_by_name(cost: Cost) -> TypeIs[Mapping[str, int]]:
    return not isinstance(cost, int) and isinstance(cost, Mapping)  # the first test is far quicker


def by_name(triples: Sequence[Triple], costs: Mapping[str, int]) -> dict[int, int]:
    """Return named costs by the index of their triple. A name covers each caller that has it."""
    found: dict[int, int] = {}
    for name, tokens in costs.items():
        validate_cost(tokens)
        named = [i for i, t in enumerate(triples) if isinstance(name, str) and t.has_name(name)]
        if not named and triples[0].limit is not EXEMPT:
            known = ", ".join(dict.fromkeys(repr(triple.name) for triple in triples))
            raise ValueError(f"a cost names {name!r}, but the limits of this call are {known}")
        if found.keys() & named:
            raise ValueError(f"two costs name the policy {name!r}")
        found |= dict.fromkeys(named, tokens)
    return found


def owner(status: Status, triples: Sequence[Triple]) -> Triple:
    """Return the part of a call that a limit in its decision belongs to."""
    own = [triple for triple in triples if triple.key == status.key]
    rules = (t for t in own if isinstance(t, RuleTriple) and status.rule and t.name == status.name)
    policy = status.name.partition("/")[0]
    return next(rules, None) or next(
        t for t in own if isinstance(t, PolicyTriple) and t.name == policy
    )


def variable(triples: Sequence[Triple], estimate: Cost | None) -> list[int]:
    """Return the indexes of the triples that are not just counting calls beside the others.

    `estimate` is what make_triples was given as the cost. The result depends only on the call, so
    that a program does not begin to raise in an outage, or for an exempt caller.
    """
    if len(triples) == 1:
        return [0]
    with_tokens = [i for i, t in enumerate(triples) if not _falls_back_on_places(t)] or [0]
    if indexes := [i for i in with_tokens if triples[i].cost != 1]:
        return indexes
    if not isinstance(estimate, int):
        own = (i for i, t in enumerate(triples) if not isinstance(t.limit.cost, DefaultCost))
        given = {*own, *by_name(triples, estimate or {})}
        indexes = [i for i in with_tokens if i in given]
    return indexes or with_tokens


def _falls_back_on_places(triple: Triple) -> bool:
    return isinstance(triple, PolicyTriple) and is_concurrent(triple.limit.fallback)
