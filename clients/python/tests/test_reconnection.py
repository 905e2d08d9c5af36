"""A connection that the peer closes, as a server does when it hands over to another master."""

import asyncio
import select
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest
from network import CLOSES_AT_COMMAND, CLOSES_AT_REPLY, CLOSES_WITH_NOTICE
from servers import LONG, certificate, eventually, free_port

from cellserver import Limiter, Policy, _node
from cellserver._errors import NotRun, Unanswered


@pytest.fixture
def connected(network, dropped):
    with Limiter(
        network.url, timeout=LONG, on_charge_dropped=lambda *charge: dropped.append(charge[:2])
    ) as limiter:
        limiter.check("other", "tokens")
        network.received = b""
        yield limiter


def node_of(limiter):
    [node] = limiter._engine().store._nodes.values()
    return node


def test_the_server_decides_all_calls_in_their_order(connected, network, server, caplog):
    async def burst():
        return await asyncio.gather(*(connected.acheck(key, "tokens") for key in "aaab"))

    server.call("CL.ASSIGN", "b", "BLOCK")
    network.set(CLOSES_AT_COMMAND)
    *allowed, refused = asyncio.run(burst())
    assert [10**6 - decision.decisive.remaining for decision in allowed] == [1, 2, 3]
    assert refused.blocked
    assert not caplog.text


def test_a_command_is_repeated_only_once(connected, network):
    network.set(CLOSES_AT_COMMAND, closes=2)
    assert isinstance(connected.check("a", "tokens").error, Unanswered)
    assert network.received.count(b"CL.CHECK") == 2


def test_a_reservation_stays_unconfirmed_if_no_connection_is_to_be_had(
    connected, network, server, monkeypatch
):
    def refuse(_):
        raise ConnectionRefusedError

    network.set(CLOSES_AT_REPLY)
    with monkeypatch.context() as patch:
        patch.setattr(connected._engine().store, "connect", refuse)
        reservation = connected.reserve("a", Policy("tokens", cost=100)).take()
    assert isinstance(reservation.decision.error, Unanswered)
    reservation.settle(30)
    eventually(lambda: server.used("a", "tokens") == 30)


def test_a_cancelled_call_is_not_repeated(connected, network):
    async def cancel():
        task = asyncio.create_task(connected.acheck("cancelled", "tokens"))
        await asyncio.to_thread(eventually, lambda: network.received)
        task.cancel()

    network.set("commands lost")
    asyncio.run(cancel())
    network.set("up")
    assert connected.check("a", "tokens").error is None
    assert network.received.count(b"cancelled") == 1


@pytest.mark.parametrize(("id_", "lost"), [(None, [("tokens", 5)]), ("event", [])])
def test_only_a_charge_with_an_id_is_repeated(connected, network, server, dropped, id_, lost):
    network.set(CLOSES_AT_REPLY)
    assert bool(connected.charge("a", "tokens", 5, id=id_).error) == bool(lost)
    assert (server.used("a", "tokens"), dropped) == (5, lost)
    assert not node_of(connected)._breaker.failures


def test_a_charge_is_not_written_to_a_closed_connection(connected, network, server):
    def close_and_write():
        if node._arrived:  # as if the process were frozen here
            del node._write
            network.set("down")
            network.set("up")
            select.select([node._connection.socket], [], [], LONG)
            node._write()

    node = node_of(connected)
    node._write = close_and_write
    assert connected.charge("a", "tokens", 5).error is None
    assert server.used("a", "tokens") == 5


def test_a_charge_that_the_socket_did_not_take_is_sent(connected, server):
    connection = node_of(connected)._connection
    send = connection.send
    connection.send = lambda data: connection.socket.shutdown(socket.SHUT_WR) or send(data)
    assert connected.charge("a", "tokens", 5).error is None
    assert server.used("a", "tokens") == 5


def test_after_the_closing_notice_a_charge_is_sent_again(connected, network, server, dropped):
    network.set(CLOSES_WITH_NOTICE, closes=2)
    assert connected.charge("a", "tokens", 5).error is None
    assert (server.used("a", "tokens"), dropped) == (5, [])


def test_the_closing_notice_leaves_a_check_its_repetition(connected, network, monkeypatch):
    def crash_next(cause):
        take_back(cause)
        network.set(CLOSES_AT_COMMAND)

    take_back = node_of(connected)._take_back
    monkeypatch.setattr(node_of(connected), "_take_back", crash_next)
    network.set(CLOSES_WITH_NOTICE)
    assert connected.check("a", "tokens").error is None
    assert network.received.count(b"CL.CHECK") == 3


def test_a_server_that_closes_every_connection_is_an_outage(connected, network, server, dropped):
    network.set(CLOSES_WITH_NOTICE, closes=_node._MAX_NOTICES)
    assert isinstance(connected.charge("a", "tokens", 5).error, NotRun)
    eventually(lambda: server.used("a", "tokens") == 5)
    assert not dropped


@pytest.mark.parametrize("scheme", ["redis", "rediss"])
def test_a_failed_write_loses_neither_the_notice_nor_a_charge(processes, tmp_path, dropped, scheme):
    def close_and_send(data):
        server.call("CLIENT", "KILL", "TYPE", "normal")
        select.select([connection.socket], [], [], LONG)
        socket.socket.shutdown(connection.socket, socket.SHUT_WR)
        try:
            send(data)
        finally:
            connection.unsent = b""  # as if the write had failed only at its end

    (cert, key), tls_port = certificate(tmp_path), free_port()
    server = processes.server(
        *("--tls-port", tls_port, "--tls-cert-file", cert, "--tls-key-file", key),
        *("--tls-auth-clients", "no"),
    )
    tls = ssl.create_default_context(cafile=cert) if scheme == "rediss" else None
    url = f"{scheme}://localhost:{tls_port if tls else server.port}"
    with Limiter(url, timeout=LONG, tls=tls, on_charge_dropped=lambda *r: dropped.append(r)) as far:
        far.check("other", "tokens")
        connection = node_of(far)._connection
        send, connection.send = connection.send, close_and_send
        assert far.charge("a", "tokens", 5).error is None
    assert (server.used("a", "tokens"), dropped) == (5, [])


def test_connections_that_the_server_closes_under_load_lose_no_charge(limiter, server):
    def charge(_):
        sent = 0
        while kills < 20:
            limiter.charge("a", "tokens", 1)
            sent += 1
        return sent

    kills = 0
    with ThreadPoolExecutor(4) as pool:
        sums = pool.map(charge, range(4))
        try:
            while kills < 20:
                kills += eventually(lambda: server.call("CLIENT", "KILL", "TYPE", "normal"))
        finally:
            kills = 20
        sent = sum(sums)
    eventually(lambda: not limiter._engine().outbox.busy)
    assert server.used("a", "tokens") == sent
