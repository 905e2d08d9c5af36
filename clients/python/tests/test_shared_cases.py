"""The cases that the Go library and the Node package pass too."""

import json
import random
import time

import pytest
from servers import ROOT

from cellserver import (
    ClientAddress,
    Decision,
    Header,
    Limit,
    Limiter,
    Policy,
    Rule,
    Status,
    StoreError,
    address_key,
    response_headers,
)
from cellserver._commands import check_command
from cellserver._http import refusal
from cellserver._local import Local
from cellserver._replies import read
from cellserver._resp import decode
from cellserver._rule import _warn_once
from cellserver._triples import make_triples

CASES = json.loads((ROOT / "clients/testdata/cases.json").read_text())
REPLIES = json.loads((ROOT / "clients/testdata/replies.json").read_text())


def requests(peer, name, lines):
    """Return the same request as an ASGI scope and as a WSGI environ."""
    headers = [(name.lower().encode(), line.encode()) for line in lines]
    environ = {"REQUEST_METHOD": "GET", "REMOTE_ADDR": peer}
    if lines:
        environ["HTTP_" + name.upper().replace("-", "_")] = (
            ",".join(lines).encode().decode("latin-1")
        )
    return {"type": "http", "client": (peer, 1) if peer else None, "headers": headers}, environ


@pytest.mark.parametrize("case", CASES["notation"]["valid"], ids=str)
def test_valid_rule(case, caplog):
    _warn_once.cache_clear()
    Limit("api", case["text"])
    assert str(Rule.parse(case["text"])) == case["canonical"]
    warnings = [f"rule {case['text']!r}: {case['warning']}"] if "warning" in case else []
    assert caplog.messages == warnings


@pytest.mark.parametrize("case", CASES["notation"]["hints"], ids=lambda case: case["text"])
def test_hint(case):
    with pytest.raises(ValueError, match=r"^rule ") as caught:
        Limit("api", case["text"])
    assert str(caught.value) == f"rule {case['text']!r}: {case['hint']}"


@pytest.mark.parametrize("text", CASES["notation"]["invalid"])
def test_invalid_rule(text):
    with pytest.raises(ValueError, match=r"^rule "):
        Limit("api", text)


@pytest.mark.parametrize("case", CASES["keys"]["stored"], ids=lambda case: case["stored"])
def test_stored_key(case, server):
    key, limit = case["key"].encode() * case.get("repeat", 1), Limit(case["name"], case["rule"])
    for limits, unit in ([limit], "milliseconds"), ([limit, Limit("b", "1/1s")], "seconds"):
        [words], _ = decode(check_command(make_triples(b"rl:", key, limits))[1])
        assert words[1].decode() == case["stored"]
        assert b" ".join(words[2:5]).decode().upper() == case[unit].upper()
        assert server.call(*words)[0] in (0, 1)


@pytest.mark.parametrize("case", CASES["keys"]["fields"], ids=str)
def test_field_key(case):
    for request in requests("192.0.2.1", case["header"], [case["value"]]):
        assert Header(case["header"])(request) == case["key"]


@pytest.mark.parametrize("case", CASES["addresses"]["cases"], ids=str)
def test_address(case):
    key = ClientAddress(
        case["trusted"],
        trust_unix_socket=case.get("trust_unix", False),
        ipv6_bits=case.get("ipv6_bits", 64),
    )
    for request in requests(case["peer"], "X-Forwarded-For", case["forwarded_for"]):
        assert key(request) == case["key"]
    if not case["forwarded_for"] and "ipv6_bits" not in case:
        assert address_key(case["peer"]) == case["key"]


@pytest.mark.parametrize("case", CASES["addresses"]["unlisted"], ids=str)
def test_unlisted_proxy(case):
    on_socket = ClientAddress(trust_unix_socket=True)  # says nothing about a peer with an address
    told = [ClientAddress([]), ClientAddress("192.0.2.9")] + ([] if case["peer"] else [on_socket])
    for request in requests(case["peer"], "X-Forwarded-For", case["forwarded_for"]):
        for address in ClientAddress(), on_socket, *told:
            decision = Limiter().check(address(request), Limit("api", "1/1s"))
            assert decision.allowed != (case["unlisted"] and address not in told)


def seconds(ms):
    return None if ms < 0 else ms / 1000


@pytest.mark.parametrize(
    "case",
    CASES["headers"]["responses"] + CASES["headers"]["policies"],
    ids=lambda case: case["about"],
)
def test_response(case, monkeypatch):
    limits = tuple(
        Status(
            s["name"],
            Rule.parse(s["rule"]) if s["rule"] else None,
            s["cost"],
            "local",
            s["source"],
            s["exceeded"],
            s["remaining"],
            seconds(s["retry_after_ms"]),
            seconds(s["reset_after_ms"]),
        )
        for s in case["limits"]
    )
    decisive = limits[case["decisive"]] if limits else None
    wait = seconds(case["ban_ms"]) if "ban_ms" in case else decisive and decisive.retry_after
    decision = Decision(case["status"] == 200, limits, decisive, wait, case.get("blocked", False))
    monkeypatch.setattr(time, "time", lambda: case["now_ms"] / 1000)
    for jitter, retry_after in zip((0, 0.99999), case.get("retry_after", (0, 0)), strict=True):
        monkeypatch.setattr(random, "random", lambda jitter=jitter: jitter)
        headers = {name.lower(): value for name, value in response_headers(decision).items()}
        assert int(headers.pop("retry-after", 0)) == retry_after
        assert headers == case["headers"]
    assert decision.status_code == case["status"]
    if not decision:
        assert refusal(decision, [])[1].decode() == case["body"]


def as_sent(reply):
    if isinstance(reply, list):
        return [as_sent(each) for each in reply]
    return reply.encode() if isinstance(reply, str) else reply


@pytest.mark.parametrize("case", REPLIES["cases"], ids=lambda case: case["about"])
def test_replies_and_outages_after_them(case, monkeypatch):
    local, now = Local(1, 100), REPLIES["now_ms"] / 1000
    monkeypatch.setattr(time, "time", lambda: now)
    for call in case["calls"]:
        key, *words = call["check"]
        policies = [Policy(words[i], cost=words[i + 1]) for i in range(0, len(words), 2)]
        triples = make_triples(b"", key, policies)
        if call["reply"]:
            decision = read("CL.CHECK", triples, as_sent(call["reply"]), False, local, now)
        else:
            decision = local.fail(triples, StoreError(), now)
        outcome = {200: "allowed", 429: "over", 503: "failed"}[decision.status_code]
        assert ("blocked" if decision.blocked else outcome) == call["outcome"], call
        assert decision.retry_after == seconds(call["retry_after_ms"]), call
        headers = {name.lower(): value for name, value in response_headers(decision).items()}
        assert ("retry-after" in headers) == (call["retry_after_ms"] >= 0), call
        assert {name: headers[name] for name in headers if "ratelimit" in name} == call["headers"]


@pytest.mark.parametrize("case", CASES["headers"]["accept"], ids=str)
def test_accept(case):
    headers, body = refusal(Decision(False), case["accept"])
    assert (headers["Content-Type"] == "application/problem+json") == case["json"]
    assert case["json"] or body == b"Temporary Reduced Capacity\n"
