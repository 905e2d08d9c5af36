"""Opens connections, and moves bytes over them."""

import ipaddress
import socket
import ssl
from contextlib import suppress
from typing import Any

from ._errors import Address
from ._resp import ReplyError, Words, decode, encode
from ._url import Target

CONNECT_TIMEOUT = 1.0  # seconds that connecting may take, however short the Limiter's timeout

_READ_BYTES = 1 << 16
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_NO_PASSWORD = "without any password configured"  # in the reply to AUTH


class Connection:
    """A socket that is logged in, for one thread at a time.

    `ask` needs a socket that blocks, as it does at first. `send` and `receive` need one that does
    not.
    """

    def __init__(
        self, target: Target, address: Address, timeout: float, *, sentinel: bool = False
    ) -> None:
        self.socket = _open(target, address, max(timeout, CONNECT_TIMEOUT))
        self.unsent = b""
        self._unread = b""
        try:
            for words in target.sentinel_login if sentinel else target.login:
                self._log_in(words)
        except BaseException:
            self.close()
            raise

    def _log_in(self, words: Words) -> None:
        try:
            self.ask(*words)
        except ReplyError as error:
            if _NO_PASSWORD not in str(error):  # clients get a password before the server does
                raise

    def ask(self, *words: str | bytes | int) -> Any:
        """Send a command and return its reply, or raise its error."""
        self.socket.sendall(encode(words))
        replies: list[Any] = []
        while not replies:
            replies = self._read()
        if isinstance(replies[0], ReplyError):
            raise replies[0]
        return replies[0]

    def send(self, data: bytes) -> None:
        """Write what the socket takes, and keep the rest in `unsent`."""
        self.unsent += data
        with suppress(*_WOULD_BLOCK):
            while self.unsent:
                self.unsent = self.unsent[self.socket.send(self.unsent) :]

    def receive(self) -> list[Any]:
        """Return replies that have arrived. A readable socket may hold only TLS's own messages."""
        try:
            return self._read()
        except _WOULD_BLOCK:
            return []

    def _read(self) -> list[Any]:
        # This is more than a record of TLS, so nothing stays behind where a selector cannot see it.
        data = self.socket.recv(_READ_BYTES)
        if not data:
            raise ConnectionError("the server closed the connection")
        replies, self._unread = decode(self._unread + data)
        return replies

    def close(self) -> None:
        self.socket.close()


def _open(target: Target, address: Address, timeout: float) -> socket.socket:
    if not target.tls:
        return _dial(address, timeout)
    host = address[0]
    # Clusters and Sentinels mostly announce IP addresses, while certificates have names.
    if _is_ip(host) and address not in target.addresses:
        with suppress(ssl.SSLCertVerificationError):
            name = target.addresses[0][0]
            return target.tls.wrap_socket(_dial(address, timeout), server_hostname=name)
    return target.tls.wrap_socket(_dial(address, timeout), server_hostname=host)


def _dial(address: Address, timeout: float) -> socket.socket:
    host, port = address
    opened = socket.create_connection(address, timeout) if port else socket.socket(socket.AF_UNIX)
    try:
        if port:
            opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        else:
            opened.settimeout(timeout)
            opened.connect(host)
    except BaseException:
        opened.close()
        raise
    return opened


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
