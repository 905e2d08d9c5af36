"""A connection that the peer closes, as a server does when it hands over to another master."""

import asyncio
import select
import socket

import pytest
from network import CLOSES_AT_COMMAND, CLOSES_AT_REPLY, Network
from servers import LONG, eventually

from cellserver import Limiter, Policy
from cellserver._errors import Unanswered


@pytest.fixture
def network(server):
    server.call("FLUSHALL")
    with Network(server.port) as network:
        yield network


@pytest.fixture
def dropped():
    return []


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
