"""Mistakes in the setup, beyond the cases of outages.json and middleware.json."""

import asyncio
import ssl

import pytest
from frameworks import scope_for
from servers import LONG, certificate, free_port
from test_stores import scripted as scripted
from test_stores import through

from cellserver import ClientAddress, Limit, Limiter, Policy, Refused, _mistakes, _outbox, _report

MONTH, OPEN = Limit("month", "10/month"), Limit("open", "10/month", fail="open")
TYPO = Policy("typo", fallback="10/month")


@pytest.fixture(autouse=True)
def closing_does_not_wait(monkeypatch):
    monkeypatch.setattr(_outbox, "_CLOSE_TIMEOUT", 0)


def forwarded_by(peer, address=None):
    scope = scope_for(headers=[("X-Forwarded-For", "203.0.113.7")], peer=peer) | {"server": None}
    return (address or ClientAddress())(scope)


def errors(caplog):
    return [record.message for record in caplog.records if record.levelname == "ERROR"]


def test_every_call_for_an_unlisted_proxy_is_a_mistake_as_a_whole(limiter, server, caplog):
    key = f"ip:{forwarded_by('10.0.0.1')}"
    by_address = Limit("address", "10/month", fail="open", key=key)
    for decision in (
        limiter.check("alice", MONTH, by_address),
        asyncio.run(limiter.acheck(key, "api")),
        limiter.charge(key, MONTH, 1),
    ):
        assert decision.status_code == 503
    for start in limiter.wait, lambda *call: limiter.reserve(*call, wait=LONG).take():
        with pytest.raises(Refused, match="trusted_proxies"):
            start(key, MONTH)
    with limiter.reserve(key, OPEN) as reservation:
        reservation.add(3)
    assert limiter.check("alice", OPEN, by_address)
    assert (server.call("DBSIZE"), limiter._engine().outbox.busy) == (0, False)
    [logged] = errors(caplog)
    assert 'ClientAddress(trusted_proxies=["10.0.0.1"])' in logged
    assert "ClientAddress([])" in logged


def test_a_peer_without_an_address_is_told_its_own_setting(limiter):
    error = limiter.check(forwarded_by(None), MONTH).error
    assert "trust_unix_socket=True" in str(error)
    assert error._detail.endswith("ClientAddress(trust_unix_socket).")


def test_an_empty_list_ignores_the_header_without_a_word(caplog):
    assert (forwarded_by("10.0.0.1", ClientAddress([])), caplog.text) == ("10.0.0.1", "")


def test_visitors_cannot_flood_the_log(limiter, caplog, monkeypatch):
    monkeypatch.setattr(_report, "_MISTAKE_INTERVAL", 9999)
    for i in range(100):
        limiter.check(forwarded_by(f"10.0.0.{i}"), MONTH)
        limiter.check("a", f"typo{i}")
    assert len(errors(caplog)) == _report._MAX_MISTAKES


def test_a_mistake_queues_no_usage_and_outlasts_closing(processes):
    server = processes.server()
    server.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "+ping")
    with Limiter(server.url.replace("//", "//app:pw@"), timeout=LONG) as limiter:
        assert [limiter.check("a", limit).allowed for limit in (MONTH, OPEN)] == [False, True]
        server.kill()
        limiter.close()
        assert [limiter.check("a", limit).allowed for limit in (MONTH, OPEN)] == [False, True]
        assert not limiter._engine().outbox.busy


def test_a_check_of_requests_in_flight_is_a_mistake(limiter):
    decision = limiter.check("a", Policy("streams", fallback="9/1m"))
    assert (decision.status_code, "reserve()" in str(decision.error)) == (503, True)
    with limiter.reserve("a", "streams") as reservation:
        assert reservation.decision.error is None


def test_each_unknown_policy_of_a_call_is_a_mistake(limiter):
    unknown = Policy("other", fallback="open"), TYPO
    assert [limiter.check("a", *unknown, "api").status_code for _ in range(3)] == [503] * 3


def test_with_a_full_table_a_rejection_is_an_outage(limiter, monkeypatch):
    monkeypatch.setattr(_mistakes, "_MAX_LIMITS", 2)
    for name in "abc":
        assert limiter.check("a", Limit(name, "1/1s"))
        limiter.check("a", f"typo-{name}")
    record = limiter._target.limits
    assert (len(record.decided), len(record._rejected)) == (2, 2)
    assert limiter.check("a", TYPO).decisive.source == "local"


def test_a_server_that_wants_a_certificate_is_a_mistake(processes, tmp_path):
    (cert, key), port = certificate(tmp_path), free_port()
    files = "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert
    processes.server("--tls-port", port, *files, "--tls-auth-clients", "yes")
    tls = ssl.create_default_context(cafile=cert)
    with Limiter(f"rediss://localhost:{port}", timeout=LONG, tls=tls) as limiter:
        decision = limiter.check("a", MONTH)
    assert (decision.status_code, "certificate" in str(decision.error)) == (503, True)


def test_a_peer_that_closes_during_the_handshake_is_an_outage(network):
    network.set("down")
    with Limiter(network.url.replace("redis:", "rediss:"), timeout=LONG) as limiter:
        assert limiter.check("a", MONTH).decisive.source == "local"


def test_a_master_that_no_sentinel_knows_is_a_mistake(scripted):
    with through(scripted(lambda _: b"*-1\r\n")) as limiter:
        decision = limiter.check("a", MONTH)
    assert (decision.status_code, "master_set" in str(decision.error)) == (503, True)
