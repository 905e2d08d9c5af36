"""How the commands that decide are written, and what their error replies mean."""

import re
from collections.abc import Sequence
from typing import Any

from ._errors import Rejected
from ._triples import PolicyTriple, Triple

_REJECTED_POLICY = re.compile(r"(?:ERR unknown|the) policy '(.*)'")

# Templates for encoded words. A word that varies takes two values: its length, and itself.
_CHECK = b"*%d\r\n$8\r\nCL.CHECK\r\n$%d\r\n%b\r\n"
_PTHROTTLE = b"*6\r\n$12\r\nCL.PTHROTTLE\r\n"
_MTHROTTLE = b"*%d\r\n$12\r\nCL.MTHROTTLE\r\n"
_MCHECK = b"*%d\r\n$9\r\nCL.MCHECK\r\n"
_RESERVE = b"*%d\r\n$10\r\nCL.RESERVE\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n"
_SETTLE = b"*%d\r\n$9\r\nCL.SETTLE\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n"


def check_command(triples: Sequence[Any]) -> tuple[str, bytes]:
    """Return the check that every release has, for one caller's rules or one caller's policies.

    Its name comes first, and tells how to read the reply.
    """
    first = triples[0]
    if isinstance(first, PolicyTriple):
        command = _CHECK % (2 + 2 * len(triples), len(first.caller), first.caller)
        for t in triples:
            cost = b"%d" % t.cost
            command += b"%b$%d\r\n%b\r\n" % (t.form.word, len(cost), cost)
        return "CL.CHECK", command
    if len(triples) == 1:
        words = _part(first.caller, first.form.in_milliseconds, first.quantity)
        return "CL.PTHROTTLE", _PTHROTTLE + words
    command = _MTHROTTLE % (1 + 5 * len(triples))
    for t in triples:
        command += _part(t.caller, t.form.in_seconds, t.quantity)
    return "CL.MTHROTTLE", command


def mcheck_command(triples: Sequence[Triple]) -> bytes:
    return _with_triples(_MCHECK % (1 + 3 * len(triples)), triples)


def reserve_command(ticket: str, ttl_ms: int, triples: Sequence[Triple]) -> bytes:
    name, ttl = ticket.encode(), b"%d" % ttl_ms
    start = _RESERVE % (3 + 3 * len(triples), len(name), name, len(ttl), ttl)
    return _with_triples(start, triples)


def settle_command(
    ticket: str, ttl_ms: int, age_ms: int, lines: Sequence[tuple[Triple, int, int]]
) -> bytes:
    """Each line has a triple, its estimate and its cost."""
    name, ttl, age = ticket.encode(), b"%d" % ttl_ms, b"%d" % age_ms
    command = _SETTLE % (4 + 3 * len(lines), len(name), name, len(ttl), ttl, len(age), age)
    for triple, _, cost in lines:
        command += _part(triple.caller, triple.form.word, cost)
    return command


def _with_triples(command: bytes, triples: Sequence[Triple]) -> bytes:
    for triple in triples:
        command += _part(triple.caller, triple.form.word, triple.quantity)
    return command


def _part(caller: bytes, limit: bytes, tokens: int) -> bytes:
    """Encode a caller and its tokens, around the words of a limit that are encoded already."""
    cost = b"%d" % tokens
    return b"$%d\r\n%b\r\n%b$%d\r\n%b\r\n" % (len(caller), caller, limit, len(cost), cost)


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
