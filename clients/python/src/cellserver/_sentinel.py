"""Finds the master through Sentinels, by Redis's guidelines for their clients."""

from collections.abc import Callable
from contextlib import suppress

from ._connect import Connection, Connector, announced
from ._errors import Address, StoreError, store_error
from ._url import Target

_UNKNOWN_NAME = "this Sentinel does not know the URL's master_set"


class _NoMasterNamed(StoreError):
    """No Sentinel answered, or none that did knows the master."""


class Sentinels:
    """The URL's Sentinels. Any thread may `connect`, and one may `poll` and `close`."""

    def __init__(self, target: Target, connector: Connector) -> None:
        self._name = target.master_set
        self._addresses = target.addresses  # the one that last named a master is first
        self._connector = connector
        self._logins = target.logins
        self._polled: tuple[Connection, Address] | None = None

    def connect(self, last: Address | None) -> tuple[Connection, Address]:
        """Connect to the master. While the Sentinels name none, the last one will do."""
        try:
            (sentinel, _), found = self._find(lambda master: (self._open(master), master))
        except _NoMasterNamed:
            if not last:
                raise
            return self._open(last), last
        sentinel.close()
        return found

    def poll(self, current: Address | None) -> Address:
        """Return the master's address. While that stays the same, it takes one command."""

        def verify(master: Address) -> Address:
            if master != current:
                self._open(master).close()
            return master

        if self._polled:
            with suppress(Exception):
                if (master := self._ask(*self._polled)) == current:
                    return master
            self.close()
        self._polled, master = self._find(verify)
        return master

    def close(self) -> None:
        if self._polled:
            self._polled[0].close()
            self._polled = None

    def _find[Result](
        self, verify: Callable[[Address], Result]
    ) -> tuple[tuple[Connection, Address], Result]:
        """Return the first Sentinel whose master passes `verify`, and what that returned.

        One that names a replica or a dead server may have missed a failover, so the next is asked.
        """
        results: list[Result] = []
        failed: dict[Address, StoreError] = {}  # so that a silent master is waited for only once

        def ask(sentinel: Connection, asked: Address) -> None:
            master = self._ask(sentinel, asked)
            if master in failed:
                raise failed[master]
            try:
                results.append(verify(master))
            except Exception as cause:
                failed[master] = store_error(master, cause)
                raise failed[master] from None

        try:
            sentinel, asked = self._connector.ask_in_turn(self._addresses, ask)
        except StoreError as error:
            if failed:
                raise next(iter(failed.values())) from None
            unnamed = _NoMasterNamed(f"no Sentinel named a master: {error}")
            if _UNKNOWN_NAME in str(error):
                self._logins.rejected(None, unnamed, "check that name")
            raise unnamed from None
        self._addresses = tuple(sorted(self._addresses, key=lambda each: each != asked))
        return (sentinel, asked), results[0]

    def _ask(self, sentinel: Connection, asked: Address) -> Address:
        found = sentinel.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", self._name)
        if not found or not (master := announced(found[0].decode(), found[1], asked)):
            raise ValueError(_UNKNOWN_NAME)
        return master

    def _open(self, master: Address) -> Connection:
        connection = self._connector.open(master)
        if connection.hello.get(b"role") != b"master":  # ROLE would need a permission
            connection.close()
            raise ValueError("a Sentinel named this server, but it is not a master")
        return connection
