"""Reads the store's URL."""

import re
import ssl
from dataclasses import dataclass, field
from urllib.parse import parse_qs, unquote, urlsplit

from ._errors import Address
from ._login import LoginRecord
from ._mistakes import LimitRecord
from ._resp import Words

_PARAMETERS = ("addr", "db", "master_set", "sentinel_username", "sentinel_password")

# What to do in place of the parameters of other Redis clients, by a pattern for their names.
_HINTS = {
    "username|password": "write user:password@ before the host",
    "(socket_|socket_connect_|dial_|read_|write_|pool_)?timeout|(command|connect)Timeout": (
        "use Limiter(timeout=seconds)"
    ),
    "ssl|tls": "use the scheme rediss://",
    "ssl_(cert_reqs|check_hostname)|skip_verify": (
        "rediss:// verifies certificates; to change that, use Limiter(tls=an ssl.SSLContext)"
    ),
    "ssl_(ca_certs|ca_data|ca_path|certfile|keyfile|password|min_version|ciphers)": (
        "use Limiter(tls=an ssl.SSLContext)"
    ),
    "master_name": "use master_set",
    "max_connections|pool_(size|fifo)|(min_idle|max_idle|max_active)_conns"
    "|conn_max_(idle_time|lifetime)|health_check_interval|socket_keepalive"
    "|retry_on_(timeout|error)|max_(retries|redirects)|(min|max)_retry_backoff"
    "|protocol|client_name|decode_responses|encoding": (
        "remove it, since the Limiter manages its connections itself"
    ),
}


@dataclass(frozen=True, repr=False)  # a repr would show the passwords
class Target:
    """What a URL says about a store."""

    addresses: tuple[Address, ...]
    tls: ssl.SSLContext | None
    login: list[Words]  # the first commands on a connection
    master_set: str  # if set, the addresses are those of Sentinels
    sentinel_login: list[Words]
    # These belong to the URL and not to a connection, so closing and forking keep them.
    logins: LoginRecord = field(default_factory=LoginRecord)
    limits: LimitRecord = field(default_factory=LimitRecord)


def parse_url(text: str, tls: ssl.SSLContext | None) -> Target:
    """Read a URL. Errors quote nothing of it, since an unescaped password can be in any part."""
    if not isinstance(text, str | None):
        raise TypeError(f"the URL must be a str, not {type(text).__name__}")
    if not text or text.isspace():
        raise ValueError(
            "the URL is empty or None, as from an unset variable; to count in this process alone,"
            " leave the argument out: Limiter()"
        )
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
    for name in query:
        if name not in _PARAMETERS and (name, url.scheme) != ("password", "unix"):
            raise ValueError(_refusal(name))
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
    if url.password and "password" in query:
        raise ValueError("the URL gives the password twice")
    secret = query.get("password", [unquote(url.password or "")])[0]
    login = _login(unquote(url.username or ""), secret, int(db or 0))
    return Target(tuple(addresses), tls, login, master_set, _login(user, password, 0))


def _refusal(parameter: str) -> str:
    """Only a name that is known is quoted: any other may be part of a password."""
    for pattern, hint in _HINTS.items():
        if re.fullmatch(pattern, parameter):
            return f"the URL cannot have the parameter {parameter}: {hint}"
    return f"unknown parameter in the URL; there are {', '.join(_PARAMETERS)}"


def _login(user: str, password: str, db: int) -> list[Words]:
    commands: list[Words] = []
    if user:
        commands.append(("AUTH", user, password))
    elif password:
        commands.append(("AUTH", password))
    if db:
        commands.append(("SELECT", db))
    return commands


def _address(text: str, default_port: int) -> Address:
    try:
        parts = urlsplit("//" + text)
        host, port = parts.hostname, default_port if parts.port is None else parts.port
    except ValueError:
        host, port = None, 0
    if not host or not port or set(text) & set(",/@? "):
        raise ValueError("want one host[:port] in the URL; further ones go in addr parameters")
    return host, port
