"""Reads the store's URL, and opens connections."""

import ipaddress
import socket
import ssl
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

import redis

Address = tuple[str, int]  # for a Unix socket, its path and 0

CONNECT_TIMEOUT = 1.0  # seconds, for each step of connecting

_PARAMETERS = ("addr", "db", "master_set", "sentinel_username", "sentinel_password")

# CLIENT SETINFO would cost a round trip, and fill the ACL log for a user with few permissions.
_NO_CLIENT_INFO = {"driver_info": None} if redis.VERSION >= (8,) else {}


class StoreError(Exception):
    """Why the store did not decide. It is never raised to callers: see Decision.error."""


def store_error(address: Address | None, cause: object) -> StoreError:
    # A server that lacks a command quotes its arguments, which may be a password or an identity.
    text = str(cause).partition(", with args")[0] or type(cause).__name__
    where = f" {address[0]}:{address[1]}".removesuffix(":0") if address else ""
    return StoreError(f"store{where}: {text}")


@dataclass(frozen=True, repr=False)  # a repr would show the passwords
class Target:
    """What a URL says about a store."""

    addresses: tuple[Address, ...]
    tls: ssl.SSLContext | None
    login: dict[str, Any]
    master_set: str  # if set, the addresses are those of Sentinels
    sentinel_login: dict[str, Any]

    def connect(self, address: Address, *, sentinel: bool = False) -> Any:
        """Return a redis-py connection, which unlike its clients never repeats a command."""
        host, port = address
        options = {
            "protocol": 2,
            "socket_timeout": CONNECT_TIMEOUT,
            "socket_connect_timeout": CONNECT_TIMEOUT,
            **(self.sentinel_login if sentinel else self.login),
            **_NO_CLIENT_INFO,
        }
        connection: Any
        if not port:
            connection = redis.UnixDomainSocketConnection(path=host, **options)  # type: ignore[abstract]
        elif self.tls:
            # Clusters and Sentinels mostly announce IP addresses, while certificates have names.
            announced = _is_ip(host) and address not in self.addresses
            names = [self.addresses[0][0], host] if announced else [host]
            connection = _TLSConnection(self.tls, names, host=host, port=port, **options)
        else:
            connection = redis.Connection(host=host, port=port, **options)
        connection.connect()
        return connection


class _TLSConnection(redis.Connection):
    """redis-py's own class takes neither an SSLContext nor a name to expect."""

    def __init__(self, context: ssl.SSLContext, names: list[str], **options: Any) -> None:
        super().__init__(**options)
        self._context, self._names = context, names

    def _connect(self) -> socket.socket:
        for name in self._names[:-1]:
            try:
                return self._context.wrap_socket(super()._connect(), server_hostname=name)
            except ssl.SSLCertVerificationError:
                continue
        return self._context.wrap_socket(super()._connect(), server_hostname=self._names[-1])


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def parse_url(text: str, tls: ssl.SSLContext | None) -> Target:
    """Read a URL. Errors quote nothing of it, since an unescaped password can be in any part."""
    if not isinstance(text, str):
        raise TypeError(f"the URL must be a str, not {type(text).__name__}")
    try:
        url = urlsplit(text)
    except ValueError:
        url = urlsplit("")
    if url.scheme not in ("redis", "rediss", "unix") or "#" in text:
        raise ValueError(
            "want redis[s]://[user:password@]host[:port][/db] or unix:///path,"
            " with special characters percent-encoded"
        )
    query = parse_qs(url.query, keep_blank_values=True)
    if not query.keys() <= set(_PARAMETERS):
        raise ValueError(f"unknown parameter in the URL; there are {', '.join(_PARAMETERS)}")
    further = query.pop("addr", [])
    if any(len(values) > 1 or not values[0] for values in query.values()):
        raise ValueError("each parameter of the URL but addr needs exactly one value")
    db, master_set, user, password = (query.get(name, [""])[0] for name in _PARAMETERS[1:])
    if (user or password) and not master_set:
        raise ValueError("sentinel_username and sentinel_password need master_set")

    host = url.netloc.rpartition("@")[2]
    if url.scheme == "unix":
        if host or not url.path or further or master_set or tls:
            raise ValueError("want unix:///path/to/socket, without addr, master_set or TLS")
        addresses = [(unquote(url.path), 0)]
    else:
        if db and url.path[1:]:
            raise ValueError("the URL gives the database twice")
        db = db or url.path[1:]
        addresses = [_address(each, 26379 if master_set else 6379) for each in (host, *further)]
    if db and not (db.isascii() and db.isdigit()):
        raise ValueError("the URL's database must be a number from 0")
    if url.scheme == "rediss" and not tls:
        tls = ssl.create_default_context()
    login = _login(unquote(url.username or ""), unquote(url.password or ""), int(db or 0))
    return Target(tuple(addresses), tls, login, master_set, _login(user, password, 0))


def _login(user: str, password: str, db: int) -> dict[str, Any]:
    return {"username": user or None, "password": password if user or password else None, "db": db}


def _address(text: str, default_port: int) -> Address:
    try:
        parts = urlsplit("//" + text)
        host, port = parts.hostname, default_port if parts.port is None else parts.port
    except ValueError:
        host, port = None, 0
    if not host or not port or set(text) & set(",/@? "):
        raise ValueError("want one host[:port] in the URL; further ones go in addr parameters")
    return host, port
