"""Finds the master for each call: a single server, the one that Sentinels name, or a cluster's."""

import binascii
import threading
import time
import weakref
from contextlib import suppress
from typing import Any

from ._call import Call
from ._connect import Connection, Connector, announced
from ._errors import Address, StoreError, store_error
from ._node import Node
from ._process import Signal, start_thread, uptime
from ._resp import ReplyError
from ._sentinel import Sentinels
from ._url import Target

_SLOTS = 16384

_PROMPT_REDIRECTS = 2  # MOVED and then ASK; more mean that the cluster is in flux
_REDIRECT_PAUSE = 0.001  # seconds

_REFRESH_PAUSE = 0.25  # seconds between two looks at the masters
_CLUSTER_REFRESH = 10.0  # further seconds between them, while a cluster's calls succeed

_JOIN_TIMEOUT = 1.0  # seconds for which closing waits for threads that are short of CPU

_CLOSED = "the limiter was closed"


class Store:
    """One process's connections. It has no thread or socket until the first call."""

    def __init__(self, target: Target, timeout: float) -> None:
        self._target, self._timeout = target, timeout
        self.logins = target.logins
        self._connector = Connector(target, timeout)
        self._sentinels = Sentinels(target, self._connector) if target.master_set else None
        self._lock = threading.RLock()  # the garbage collector may call close at any point
        self._nodes: dict[Address | None, Node] = {}
        self._running = weakref.WeakSet[Node]()  # with retired ones, until they end
        self._master: Address | None = None  # of all keys, unless there are slots
        self._slots: list[Address] = []
        self._known = list(target.addresses)  # whom to ask about the masters, in this order
        self._failing = Signal()
        self._watching = self._closed = False

    @property
    def clustered(self) -> bool:
        """Whether the store is known to be a cluster."""
        return bool(self._slots)

    def submit(self, call: Call, address: Address | None = None) -> None:
        new = None
        try:
            with self._lock:
                if self._closed:
                    return call.finish(store_error(None, _CLOSED))
                if not address:
                    address = self._slots[key_slot(call.key)] if self._slots else self._master
                node = self._nodes.get(address)
                if node and node.loan.claims and node.loan.is_held_by_this_thread():
                    # A signal's handler or the garbage collector makes this call within a step on
                    # that node's connection, which cannot go on until this call has ended.
                    self._nodes.pop(address, None)
                    node.close()
                    node = None
                if not node:
                    try:
                        node = new = Node(address, self._timeout, self, self._connector.pid)
                    except OSError as cause:  # no descriptor is to be had
                        return call.finish(store_error(address, cause))
                    self._running.add(node)
                    self._nodes[address] = node
                node.submit(call)
            if new:
                self._start(new)
        except BaseException:  # from a signal's handler; a node without a thread would stay so
            if new:
                self._start(new)
            raise
        if (call.keep and not call.attended) or call.redirects:  # no caller is about to wait for it
            node.flush()

    def _start(self, node: Node) -> None:
        try:
            node.start()
        except RuntimeError as cause:  # the next call tries again, with a new node
            with self._lock:
                if self._nodes.get(node.address) is node:
                    self._nodes.pop(node.address, None)
            node.end(cause)

    def close(self, *, abort: bool = False) -> None:
        """Refuse further calls, and let the threads end once those under way are answered.

        With `abort`, each of those ends at once, as NotRun or Unanswered, and so do the threads.
        """
        with self._lock:
            self._closed, nodes = True, list(self._running)
            self._nodes.clear()
        self._failing.set()
        for node in nodes:
            node.close(abort=abort)
        deadline = uptime() + _JOIN_TIMEOUT
        for node in nodes if abort else ():
            node.join(max(deadline - uptime(), 0))

    def resubmit(self, call: Call) -> None:
        """Find the present master for a call that a former one never got."""
        call.redirects += 1
        call.redirected_at = uptime()
        self.submit(call)

    def suspect(self) -> None:
        """Have the masters looked up again soon."""
        self._failing.set()

    def redirect(self, node: Node, calls: list[tuple[Call, ReplyError]]) -> None:
        """Send calls again that the server has not run, after MOVED, ASK or TRYAGAIN."""
        if any(call.redirects >= _PROMPT_REDIRECTS for call, _ in calls):
            time.sleep(_REDIRECT_PAUSE)
        for call, reply in calls:
            if call.redirects <= _PROMPT_REDIRECTS:
                call.redirected_at = uptime()
            call.redirects += 1
            try:
                if call.done or uptime() > call.redirected_at + self._timeout:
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
        if not (address := announced(host, port, node.address)):
            raise ValueError(f"it does not know the address of the slot's node: {reply}")
        return address

    def connect(self, node: Node) -> Connection:
        """The first node has no address, and becomes that of the master which is discovered."""
        if self._sentinels:  # a lost connection may be the sign of a failover
            connection, master = self._sentinels.connect(node.address)
            self._route(master, [], asker=node)
            node.address = node.address or master
            if node.address == master:
                return connection
            connection.close()
            raise store_error(node.address, "it is no longer the master")
        if not node.address:
            connection, asked = self._discover()
            if node.address == asked:
                return connection
            connection.close()
        if not node.address:
            raise store_error(None, _CLOSED)
        try:
            return self._connector.open(node.address)
        except OSError:
            # If it has handed over and stopped, this retires the node, whose calls then move on.
            if self._slots and not node.in_outage:
                with suppress(StoreError):
                    self._discover()[0].close()
            raise

    def _discover(self) -> tuple[Connection, Address]:
        """Learn the masters from the first server that answers, and return the connection to it."""
        connection, asked = self._connector.ask_in_turn(list(self._known), self._learn)
        with self._lock:  # its answer may be stale, so the next one is asked first next time
            after = self._known.index(asked) + 1 if asked in self._known else 0
            self._known = self._known[after:] + self._known[:after]
        return connection, asked

    def _learn(self, connection: Connection, asked: Address) -> None:
        mode = connection.hello.get(b"mode")
        if mode == b"sentinel":
            raise ValueError("this is a Sentinel: add master_set to the URL")
        if mode != b"cluster":
            if len(self._known) > 1:
                raise ValueError("this server is not in a cluster, but others were named")
            return self._route(asked, [])
        slots, members = [asked] * _SLOTS, list(self._target.addresses)
        for first, last, *servers in connection.ask("CLUSTER", "SLOTS"):
            found = [announced((each[0] or b"").decode(), each[1], asked) for each in servers]
            slots[first : last + 1] = [found[0] or asked] * (last + 1 - first)
            members += filter(None, found)
        with self._lock:
            self._known = list(dict.fromkeys([a for a in self._known if a in members] + members))
        self._route(asked if asked in slots else slots[0], slots)

    def _route(self, master: Address, slots: list[Address], asker: Node | None = None) -> None:
        in_use = {master, *slots}
        with self._lock:
            if asker and self._nodes.get(asker.address) is not asker:
                return  # its answer is outdated
            self._master, self._slots = master, slots
            if first := self._nodes.pop(None, None):
                first.address, self._nodes[master] = master, first
            former = [self._nodes.pop(address) for address in self._nodes.keys() - in_use]
            for node in former:
                node.retire()
        for node in former:
            node.close()
        if slots or self._sentinels:
            self._watch()

    def _watch(self) -> None:
        with self._lock:
            if self._watching:
                return
            self._watching = True
        try:
            start_thread(self._watch_sentinels if self._sentinels else self._watch_cluster)
        except RuntimeError:
            self._watching = False
            raise

    def _watch_sentinels(self) -> None:
        assert self._sentinels
        time.sleep(_REFRESH_PAUSE)
        while not self._closed:
            with suppress(Exception):  # calls report it themselves, if it matters to them
                current = self._master
                if (master := self._sentinels.poll(current)) != current:
                    self._route(master, [])
            time.sleep(_REFRESH_PAUSE)
        self._sentinels.close()

    def _watch_cluster(self) -> None:
        source: tuple[Connection, Address] | None = None
        while not self._closed:
            failing = self._failing.wait(_CLUSTER_REFRESH)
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


def key_slot(key: Any) -> int:
    """Return a key's slot in a cluster: that of its hash tag, if it has one."""
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    return binascii.crc_hqx(tag if tag and closed else key, 0) % _SLOTS
