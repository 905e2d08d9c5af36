"""How the commands that decide are written, and what their error replies mean."""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from ._errors import Rejected
from ._resp import bulk_strings
from ._triples import PolicyTriple, Triple, policy_id

_REJECTED_POLICY = re.compile(r"(?:ERR unknown|the) policy '(.*)'")

# Each takes the number of words if that varies, a caller or a ticket after its length, and then
# words that are encoded already.
_CHECK = b"*%d\r\n$8\r\nCL.CHECK\r\n$%d\r\n%b\r\n"
_PTHROTTLE = b"*6\r\n$12\r\nCL.PTHROTTLE\r\n$%d\r\n%b\r\n%b%b"
_MTHROTTLE = b"*%d\r\n$12\r\nCL.MTHROTTLE\r\n"
_MCHECK = b"*%d\r\n$9\r\nCL.MCHECK\r\n"
_RESERVE = b"*%d\r\n$10\r\nCL.RESERVE\r\n$%d\r\n%b\r\n%b"
_SETTLE = b"*%d\r\n$9\r\nCL.SETTLE\r\n$%d\r\n%b\r\n%b%b"


def check_command(triples: Sequence[Any]) -> tuple[str, bytes]:
    """Return the check that every release has, for one caller's rules or one caller's policies.

    Its name comes first, and tells how to read the reply.
    """
    first = triples[0]
    if isinstance(first, PolicyTriple):
        command = _CHECK % (2 + 2 * len(triples), len(first.caller), first.caller)
        for t in triples:
            command += t.form.word + _integer(t.cost)
        return "CL.CHECK", command
    if len(triples) == 1:
        caller, rule, cost = first.caller, first.form.in_milliseconds, _integer(first.quantity)
        return "CL.PTHROTTLE", _PTHROTTLE % (len(caller), caller, rule, cost)
    command = _MTHROTTLE % (1 + 5 * len(triples))
    for t in triples:
        command += _part(t.caller, t.form.in_seconds, t.quantity)
    return "CL.MTHROTTLE", command


def mcheck_command(triples: Sequence[Triple]) -> bytes:
    return _with_triples(_MCHECK % (1 + 3 * len(triples)), triples)


def reserve_command(ticket: str, ttl_ms: int, triples: Sequence[Triple]) -> bytes:
    name = ticket.encode()
    start = _RESERVE % (3 + 3 * len(triples), len(name), name, _integer(ttl_ms))
    return _with_triples(start, triples)


def settle_command(
    ticket: str, ttl_ms: int, age_ms: int, lines: Sequence[tuple[Triple, int, int]]
) -> bytes:
    """Each line has a triple, its estimate and its cost."""
    name = ticket.encode()
    command = _SETTLE % (4 + 3 * len(lines), len(name), name, _integer(ttl_ms), _integer(age_ms))
    for triple, _, cost in lines:
        command += _part(triple.caller, triple.form.word, cost)
    return command


def _with_triples(command: bytes, triples: Sequence[Triple]) -> bytes:
    for triple in triples:
        command += _part(triple.caller, triple.form.word, triple.quantity)
    return command


def _part(caller: bytes, limit: bytes, tokens: int) -> bytes:
    """Encode a caller and its tokens, around the words of a limit that are encoded already."""
    return b"$%d\r\n%b\r\n%b%b" % (len(caller), caller, limit, _integer(tokens))


@lru_cache(maxsize=1024)
def _integer(number: int) -> bytes:
    """Encode a number. Most are the same few, such as a cost of 1."""
    return bulk_strings(b"%d" % number)


def lacks_command(outcome: Any) -> bool:
    """Report whether the server lacks the command, or the ACL user may not run it."""
    return _is_rejected(outcome, "unknown command") or _is_rejected(outcome, "permissions to run")


def lacks_permission(outcome: Any) -> bool:
    return _is_rejected(outcome, ": NOPERM")


def crosses_slots(outcome: Any) -> bool:
    return _is_rejected(outcome, ": CROSSSLOT")


def needs_reserve(outcome: Any) -> bool:
    """Report whether a check or a charge has named a policy on requests in flight."""
    return _is_rejected(outcome, "limits requests in flight")


def rejected_policy(outcome: Any) -> str | None:
    """Return the policy_id of a policy that the server lacks, or takes only in a reservation."""
    match = isinstance(outcome, Rejected) and _REJECTED_POLICY.search(str(outcome))
    return policy_id(match[1].lower()) if match else None


def rejects(outcome: Any, triple: Triple) -> bool:
    return isinstance(triple, PolicyTriple) and rejected_policy(outcome) == triple.form.label


def rejects_for_good(outcome: Any, triple: Triple) -> bool:
    """Report whether the server would reject a charge for a triple, as it has its check."""
    if rejected_policy(outcome) is not None:
        return rejects(outcome, triple)
    concerns_key = lacks_permission(outcome) or _is_rejected(outcome, ": WRONGTYPE")
    return concerns_key or lacks_command(outcome)


def _is_rejected(outcome: Any, text: str) -> bool:
    return isinstance(outcome, Rejected) and text in str(outcome)
