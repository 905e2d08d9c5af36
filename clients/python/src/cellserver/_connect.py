"""Opens connections, and moves bytes over them."""

import ipaddress
import os
import select
import selectors
import socket
import ssl
import traceback
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from types import BuiltinFunctionType
from typing import Any

from ._errors import Address, StoreError, store_error
from ._login import is_refusal, wants_login
from ._process import park_if_forked, uptime
from ._resp import CLOSING, NotRESP, ReplyError, Words, decode, encode
from ._url import Target

CONNECT_TIMEOUT = 1.0  # seconds that connecting may take, however short the Limiter's timeout

# What a read or a write raises once the peer has closed or reset the connection.
PEER_CLOSED = (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)

_FIRST_TIMEOUT = 0.25  # seconds that one of several servers may take before the next is asked
_HANDSHAKES = 3  # that a server may close before that is an outage
_READ_BYTES = 1 << 16
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_SOCKET_METHODS = ("send", "recv", "read")  # under TLS or gevent, they are written in Python
_NO_PASSWORD = "without any password configured"  # in the reply to AUTH
_NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG")
_CLIENT_NAME = "cellserver-limiter"  # a connection with this name gets the closing notice
_CLOSED = "the server closed the connection"


class Connection:
    """A socket for one thread at a time, in the process with the given ID.

    The socket never blocks. So every read and write follows a look at the process ID, and a forked
    child neither repeats its parent's commands nor takes their replies.
    """

    def __init__(self, opened: socket.socket, timeout: float, pid: int) -> None:
        opened.setblocking(False)
        self.socket = opened
        self.hello: dict[bytes, Any] = {}  # what the server said of itself, unless it is a Sentinel
        self.unsent = b""
        self.closing = False  # the closing notice has come, after the replies that were returned
        self._unread = b""
        self._timeout = timeout  # for the handshake and for each `ask`
        self._pid = pid
        self.may_have_input = _input_test(opened)

    def start_tls(self, context: ssl.SSLContext, name: str) -> None:
        self.socket = secure = context.wrap_socket(
            self.socket, server_hostname=name, do_handshake_on_connect=False
        )
        self._retry(secure.do_handshake, uptime() + self._timeout)

    def ask(self, *words: str | bytes | int) -> Any:
        """Send a short command and return its reply, or raise its error."""
        deadline = uptime() + self._timeout
        self.send(encode(words))
        replies: list[Any] = []
        while not replies:
            self.check_open()
            replies = self._retry(self._read, deadline)
        if isinstance(replies[0], ReplyError):
            raise replies[0]
        return replies[0]

    def check_open(self) -> None:
        """Raise after the closing notice, without waiting for the end of the connection."""
        if self.closing:
            raise ConnectionError(_CLOSED)

    def _retry[Result](self, operation: Callable[[], Result], deadline: float) -> Result:
        """Repeat an operation on the socket until it no longer has to wait."""
        while True:
            park_if_forked(self._pid)
            left = deadline - uptime()  # before the attempt, so that a pause loses no reply
            try:
                return operation()
            except _WOULD_BLOCK as blocked:
                writing = isinstance(blocked, ssl.SSLWantWriteError)
            if left <= 0:
                raise TimeoutError("timed out")
            with selectors.DefaultSelector() as selector:
                event = selectors.EVENT_WRITE if writing else selectors.EVENT_READ
                selector.register(self.socket, event)
                selector.select(left)
                park_if_forked(self._pid)

    def send(self, data: bytes) -> None:
        """Write what the socket takes, and keep the rest in `unsent`."""
        park_if_forked(self._pid)
        self.unsent += data
        try:
            while self.unsent:
                self.unsent = self.unsent[self.socket.send(self.unsent) :]
        except _WOULD_BLOCK:
            pass

    def receive(self) -> list[Any]:
        """Return replies that have arrived. A readable socket may hold only TLS's own messages."""
        park_if_forked(self._pid)
        try:
            return self._read()
        except _WOULD_BLOCK:
            return []

    def _read(self) -> list[Any]:
        # This is more than a record of TLS, so nothing stays behind where a selector cannot see it.
        data = self.socket.recv(_READ_BYTES)
        if not data:
            raise ConnectionError(_CLOSED)
        replies, self._unread = decode(self._unread + data)
        if replies and replies[-1] == CLOSING:
            self.closing = True
            replies.pop()
        return replies

    def close(self) -> None:
        if os.getpid() == self._pid:  # a child's copy of the socket would keep the connection open
            with suppress(OSError):
                self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()


class Connector:
    """Opens the connections to one store, for the process that made it."""

    def __init__(self, target: Target, timeout: float) -> None:
        self._target = target
        self._timeout = max(timeout, CONNECT_TIMEOUT)
        self.pid = os.getpid()

    def open(
        self, address: Address, timeout: float | None = None, *, sentinel: bool = False
    ) -> Connection:
        """Return a connection that is logged in.

        A node that stops closes new connections, and the same address may then lead to another.
        """
        for _ in range(_HANDSHAKES - 1):
            try:
                return self._open(address, timeout, sentinel)
            except ConnectionRefusedError:
                raise
            except PEER_CLOSED:
                continue
        return self._open(address, timeout, sentinel)

    def _open(self, address: Address, timeout: float | None, sentinel: bool) -> Connection:
        with self._noting_mismatch(address):
            connection = self._dial(address, timeout or self._timeout)
        with self._noting_mismatch(address), _closed_on_error(connection):
            for words in self._target.sentinel_login if sentinel else self._target.login:
                self._log_in(connection, address, words)
            if not sentinel:
                self._greet(connection, address)
            connection.check_open()
        return connection

    @contextmanager
    def _noting_mismatch(self, address: Address) -> Iterator[None]:
        """Treat it as a rejected login if what the peer sends does not fit the URL."""
        try:
            yield
        except PEER_CLOSED:  # the peer has sent nothing, as when it is stopping
            raise
        except (NotRESP, ssl.SSLError) as cause:
            self._target.logins.rejected(address, cause, _remedy(cause))
            raise

    def _log_in(self, connection: Connection, address: Address, words: Words) -> None:
        """Send AUTH or SELECT."""
        try:
            connection.ask(*words)
        except ReplyError as error:
            if _NO_PASSWORD in str(error):  # clients get a password before the server does
                return
            if wants_login(error) or is_refusal(error):
                self._target.logins.rejected(address, error)
            raise

    def _greet(self, connection: Connection, address: Address) -> None:
        """Name the connection and learn the server's role, as far as the server supports that.

        A proxy accepts connections while its server is down, and what is written to it is in doubt.
        HELLO shows that the server is there, and needs no permission.
        """
        for words in ("HELLO", "2", "SETNAME", _CLIENT_NAME), ("HELLO", "2"):
            try:
                hello = connection.ask(*words)
            except ReplyError as error:
                if wants_login(error):
                    self._target.logins.rejected(address, error)
                if not is_refusal(error):
                    raise
            else:
                connection.hello = dict(zip(hello[::2], hello[1::2], strict=True))
                break
        # Without AUTH, it takes the reply to a command to show that none is needed.
        if any(words[0] == "AUTH" for words in self._target.login):
            self._target.logins.worked = True

    def ask_in_turn(
        self, addresses: Sequence[Address], ask: Callable[[Connection, Address], object]
    ) -> tuple[Connection, Address]:
        """Return the first of the URL's kind of servers for which `ask` raises nothing.

        A silent server holds up the others only briefly. It may be merely far away, so it gets
        further turns, each twice as long, up to the whole timeout.
        """
        first_timeout = _FIRST_TIMEOUT if len(addresses) > 1 else self._timeout
        turns = deque((address, first_timeout) for address in addresses)
        errors: list[StoreError] = []
        while turns:
            address, timeout = turns.popleft()
            try:
                connection = self.open(address, timeout, sentinel=bool(self._target.master_set))
                with self._noting_mismatch(address), _closed_on_error(connection):
                    ask(connection, address)
                return connection, address
            except Exception as cause:
                if isinstance(cause, ReplyError) and wants_login(cause):  # a Sentinel gets no HELLO
                    self._target.logins.rejected(address, cause)
                if isinstance(cause, TimeoutError) and timeout < self._timeout:
                    turns.append((address, min(2 * timeout, self._timeout)))
                elif isinstance(cause, OSError):
                    errors.append(store_error(address, cause))
                else:  # a server's answer explains more than another's absence
                    errors.insert(0, store_error(address, cause))
        raise errors[0]

    def _dial(self, address: Address, timeout: float) -> Connection:
        host, given = address[0], self._target.addresses
        # Clusters and Sentinels mostly announce IP addresses, while certificates have names.
        if self._target.tls and _is_ip(host) and address not in given:
            with suppress(ssl.SSLCertVerificationError):
                return self._dial_as(given[0][0], address, timeout)
        return self._dial_as(host, address, timeout)

    def _dial_as(self, name: str, address: Address, timeout: float) -> Connection:
        park_if_forked(self.pid)
        connection = Connection(_open_socket(address, timeout), timeout, self.pid)
        if self._target.tls:
            with _closed_on_error(connection):
                connection.start_tls(self._target.tls, name)
        return connection


def _remedy(mismatch: Exception) -> str:
    if not isinstance(mismatch, ssl.SSLError):
        return "the URL must lead to cellserver"
    if getattr(mismatch, "reason", None) in _NOT_TLS:
        return "this port has no TLS: use redis://"
    return "check the URL's host name, and the certificates in Limiter(tls=...)"


def is_fault(error: BaseException) -> bool:
    """Report whether an error in a caller's read or write is the connection's.

    A signal's handler can raise an error of the same type there. It has a frame in the traceback,
    and an error that another thread has injected has no arguments.
    """
    foreign = False
    for frame, _ in traceback.walk_tb(error.__traceback__):
        module = frame.f_globals.get("__name__", "")
        if module == __name__:
            foreign = False
        elif not module.startswith(f"{__package__}."):
            foreign |= frame.f_code.co_name not in _SOCKET_METHODS
    is_likely = isinstance(error, OSError | ValueError | RecursionError)
    return is_likely and bool(error.args) and not foreign


def _input_test(opened: socket.socket) -> Callable[[], object]:
    """Return a test for input that takes a quarter of the time of a read that finds nothing."""
    if not isinstance(getattr(select, "poll", None), BuiltinFunctionType):
        return lambda: True  # Windows has no poll(), and gevent's would run other greenlets
    poll = select.poll()
    poll.register(opened, select.POLLIN)
    return partial(poll.poll, 0)


def announced(host: str, port: Any, asked: Address) -> Address | None:
    """Servers write no host for their own, and `?` for one that they do not know."""
    return None if host == "?" else (host.strip("[]") or asked[0], int(port))


@contextmanager
def _closed_on_error(connection: Connection) -> Iterator[None]:
    try:
        yield
    except BaseException:
        connection.close()
        raise


def _open_socket(address: Address, timeout: float) -> socket.socket:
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
