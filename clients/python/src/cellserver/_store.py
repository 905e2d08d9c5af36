"""Finds the master for each call: a single server, the one that Sentinels name, or a cluster's."""

import binascii
import threading
import time
from contextlib import suppress
from typing import Any

from ._call import Call
from ._connect import CONNECT_TIMEOUT, Connection
from ._errors import Address, store_error
from ._node import Node
from ._resp import ReplyError
from ._url import Target

_SLOTS = 16384

_PROMPT_REDIRECTS = 2  # MOVED and then ASK; more mean that the cluster is in flux
_REDIRECT_PAUSE = 0.001  # seconds

# The seconds between two looks at the masters: at least, and otherwise with Sentinel or a cluster.
_REFRESH_PAUSE, _SENTINEL_REFRESH, _CLUSTER_REFRESH = 0.25, 0.25, 10.0


class Store:
    """One process's connections. It has no thread or socket until the first call."""

    def __init__(self, target: Target, timeout: float) -> None:
        self._target, self._timeout = target, timeout
        self._lock = threading.RLock()  # the garbage collector may call close at any point
        self._nodes: dict[Address | None, Node] = {}
        self._master: Address | None = None  # of all keys, unless there are slots
        self._slots: list[Address] = []
        self._known = list(target.addresses)  # whom to ask about the masters, in this order
        self._failing = threading.Event()
        self._watching = self._closed = False

    def submit(self, call: Call, address: Address | None = None) -> None:
        with self._lock:
            if self._closed:
                return call.finish(store_error(None, "the limiter was closed"))
            if not address:
                address = self._slots[key_slot(call.words[1])] if self._slots else self._master
            if address not in self._nodes:
                try:
                    self._nodes[address] = Node(address, self._timeout, self)
                except (OSError, RuntimeError) as cause:  # no descriptor or thread is to be had
                    return call.finish(store_error(address, cause))
            node = self._nodes[address]
            node.submit(call)
        if call.keep or call.redirects:  # any other is flushed by the caller that waits for it
            node.flush()

    def close(self, *, wait: bool) -> None:
        with self._lock:
            self._closed, nodes = True, list(self._nodes.values())
            self._nodes.clear()
        self._failing.set()
        for node in nodes:
            node.close()
        for node in nodes if wait else ():
            node.thread.join(CONNECT_TIMEOUT)

    def suspect(self) -> None:
        """Have the masters looked up again soon."""
        self._failing.set()

    def redirect(self, node: Node, calls: list[tuple[Call, ReplyError]]) -> None:
        """Send calls again that the server has not run, after MOVED, ASK or TRYAGAIN."""
        if any(call.redirects >= _PROMPT_REDIRECTS for call, _ in calls):
            time.sleep(_REDIRECT_PAUSE)
        for call, reply in calls:
            if call.redirects <= _PROMPT_REDIRECTS:
                call.redirected_at = time.monotonic()
            call.redirects += 1
            try:
                if call.done or time.monotonic() > call.redirected_at + self._timeout:
                    raise reply
                self.submit(call, self._destination(node, call, reply))
            except (ReplyError, RuntimeError, ValueError) as cause:
                call.finish(store_error(node.address, cause))

    def _destination(self, node: Node, call: Call, reply: ReplyError) -> Address | None:
        call.asking = Call(("ASKING",)) if reply.code == "ASK" else None
        if reply.code == "MOVED":
            self._watch()
            self.suspect()
        if reply.code == "TRYAGAIN" or not node.address:
            return None
        host, _, port = str(reply).rpartition(" ")[2].rpartition(":")
        return _announced(host, port, node.address)

    def connect(self, node: Node) -> Connection:
        if not node.address:  # the first node becomes that of the master which is discovered
            connection, asked = self._discover()
            if node.address == asked and not self._target.master_set:
                return connection
            connection.close()
        if not node.address:
            raise store_error(None, "the limiter was closed")
        return Connection(self._target, node.address, self._timeout)

    def _discover(self) -> tuple[Connection, Address]:
        """Learn the masters from the first server that answers, and return the connection to it."""
        errors = []
        for address in list(self._known):
            connection = None
            with self._lock:  # if this one fails or its answer is stale, the next is asked first
                self._known.sort(key=address.__eq__)
            try:
                sentinel = bool(self._target.master_set)
                connection = Connection(self._target, address, self._timeout, sentinel=sentinel)
                self._learn(connection, address)
                return connection, address
            except Exception as cause:
                errors.append(store_error(address, cause))
                if connection:
                    connection.close()
        raise errors[0]

    def _learn(self, connection: Connection, asked: Address) -> None:
        ask = connection.ask
        if name := self._target.master_set:
            if not (found := ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)):
                raise ValueError("this Sentinel does not know the URL's master_set")
            return self._route(_announced(found[0].decode(), found[1], asked), [])
        hello = ask("HELLO", "2")  # it needs no permission, unlike INFO and CLUSTER
        mode = hello[hello.index(b"mode") + 1]
        if mode == b"sentinel":
            raise ValueError("this is a Sentinel: add master_set to the URL")
        if mode != b"cluster":
            if len(self._known) > 1:
                raise ValueError("this server is not in a cluster, but others were named")
            return self._route(asked, [])
        slots, members = [asked] * _SLOTS, list(self._target.addresses)
        for first, last, *servers in ask("CLUSTER", "SLOTS"):
            found = [_announced((each[0] or b"").decode(), each[1], asked) for each in servers]
            slots[first : last + 1] = [found[0]] * (last + 1 - first)
            members += found
        with self._lock:
            self._known = list(dict.fromkeys([a for a in self._known if a in members] + members))
        self._route(asked if asked in slots else slots[0], slots)

    def _route(self, master: Address, slots: list[Address]) -> None:
        in_use = {master, *slots}
        with self._lock:
            self._master, self._slots = master, slots
            if first := self._nodes.pop(None, None):
                first.address, self._nodes[master] = master, first
            for address in self._nodes.keys() - in_use:
                self._nodes.pop(address).close()
        if slots or self._target.master_set:
            self._watch()

    def _watch(self) -> None:
        with self._lock:
            if not self._watching:
                threading.Thread(target=self._refresh, name="cellserver", daemon=True).start()
                self._watching = True

    def _refresh(self) -> None:
        interval = _SENTINEL_REFRESH if self._target.master_set else _CLUSTER_REFRESH
        source: tuple[Connection, Address] | None = None
        while not self._closed:
            failing = self._failing.wait(interval)
            self._failing.clear()
            if source and not failing:
                with suppress(Exception):
                    self._learn(*source)
                    time.sleep(_REFRESH_PAUSE)
                    continue
            if source:
                source[0].close()
                source = None
            if not self._closed:
                with suppress(Exception):  # calls report it themselves, if it matters to them
                    source = self._discover()
                time.sleep(_REFRESH_PAUSE)
        if source:
            source[0].close()


def _announced(host: str, port: Any, asked: Address) -> Address:
    """Servers write no host for their own, and `?` for one that they do not know."""
    return asked[0] if host in ("", "?") else host.strip("[]"), int(port)


def key_slot(key: Any) -> int:
    """Return a key's slot in a cluster: that of its hash tag, if it has one."""
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % _SLOTS
