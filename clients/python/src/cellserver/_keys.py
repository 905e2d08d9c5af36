"""Identifies the caller of a request, with the same keys as the Go library's httplimit."""

import base64
import hashlib
import logging
import re
from collections.abc import Callable, Iterable
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from socket import inet_aton
from typing import Any

from ._unlisted import unlisted_key

# An IPv4 address as its usual text, or an IPv6 address as 16 bytes. Most requests bring the former,
# which is their key as it stands, and the objects of ipaddress are slow to make.
_IP = str | bytes

UNKNOWN = "unknown"  # the key of all clients without an address

_log = logging.getLogger("cellserver")

_OCTET = r"(?:1[0-9][0-9]|2[0-4][0-9]|25[0-5]|[1-9]?[0-9])"
_IPV4 = re.compile(r"\.".join([_OCTET] * 4))
_HOST_AND_PORT = re.compile(r"\[([^\[\]]*)\](?::[^:\[\]]*)?|([^:\[\]]*):[^:\[\]]*")
_MAX_ADDRESS_LENGTH = 100  # with a zone and a port; it bounds the cache
_IPV6_BITS = 64  # one subscriber can use every address of such a prefix

_NAT64_WELL_KNOWN = IPv6Network("64:ff9b::/96")
_NAT64 = IPv6Network("64:ff9b::/47")  # with the range for local use
_NOT_PUBLIC = [
    IPv4Network(network)
    for network in "0.0.0.0/32 10.0.0.0/8 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16"
    " 224.0.0.0/4 255.255.255.255/32".split()
]

_PRIVATE = [
    ip_network(network)
    for network in "10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12"
    " 192.168.0.0/16 ::1/128 fc00::/7 fe80::/10".split()
]

_IGNORED = (
    "X-Forwarded-For is ignored, because the peer is no trusted proxy. Behind a proxy, name it in"
    " ClientAddress. The framework's own settings play no part"
)
_REMOVED = (
    "waitress removes X-Forwarded-For. Behind a proxy, start it with --trusted-proxy and"
    " --trusted-proxy-headers=x-forwarded-for, or all clients share one limit"
)
_NO_ADDRESS = "a request has no client address. All such requests share one limit"
_NO_PEER = (
    "X-Forwarded-For is ignored, because the peer has no IP address, as on a Unix socket or AWS"
    " Lambda. If only your proxy can reach the application, pass trust_unix_socket=True to"
    " ClientAddress"
)

_SCHEMES = {
    scheme.lower(): scheme
    for scheme in "Bearer Basic Token ApiKey Api-Key Digest DPoP Negotiate NTLM OAuth".split()
}


def _environ(request: Any) -> Any:
    """Return a WSGI environ, Django's or Flask's, or None for an ASGI scope or Starlette's."""
    mapping = request
    if type(request) is not dict:
        mapping = getattr(request, "META", None) or getattr(request, "environ", request)
    # Starlette's request is a mapping too, but a slow one.
    return mapping if "REQUEST_METHOD" in getattr(mapping, "scope", mapping) else None


def _raw_headers(request: Any) -> Any:
    # Authentication may give a Starlette request MutableHeaders of its own, and leave the scope be.
    replaced: Any = getattr(request, "_headers", None)
    return replaced.raw if hasattr(replaced, "append") else request["headers"]


def header_lines(request: Any, name: str) -> list[str]:
    """Return the lines of a header, whose name is given in lower case. WSGI joins them in one."""
    if environ := _environ(request):
        value = environ.get("HTTP_" + name.upper().replace("-", "_"))
        return [] if value is None else [value]
    return _asgi_lines(request, name.encode())


def _asgi_lines(request: Any, name: bytes) -> list[str]:
    return [v.decode("latin-1") for key, v in _raw_headers(request) if key.lower() == name]


def _header_value(request: Any, name: str) -> str:
    """Return the value that the application sees, and the same one if the header is repeated."""
    if _environ(request):
        # Flask's headers are a view of the environ, unless authentication has replaced them.
        # Django's are a copy, which authentication leaves behind when it changes META.
        headers = None if hasattr(request, "META") else getattr(request, "headers", None)
        joined = "".join(
            header_lines(request, name) if headers is None else [headers.get(name, "")]
        )
        parts = {part.strip(" \t") for part in joined.split(",")}
        return parts.pop() if len(parts) == 1 else joined
    # Starlette reads and overwrites only names in lower case, so another may be the client's own.
    wanted = name.encode()
    for key, value in _raw_headers(request):
        if key == wanted:
            return str(value, "latin-1")
    return (header_lines(request, name) or [""])[0]


def _peer_and_forwarded(request: Any, environ: Any) -> tuple[str, str]:
    """Return the peer's address and X-Forwarded-For. Either may be empty."""
    if environ:
        peer = str(environ.get("REMOTE_ADDR") or "")
        waitress_unix_socket = peer == "localhost" and environ.get("REMOTE_PORT") == "None"
        return "" if waitress_unix_socket else peer, environ.get("HTTP_X_FORWARDED_FOR") or ""
    client = request.get("client")
    return str(client[0]) if client else "", ",".join(_asgi_lines(request, b"x-forwarded-for"))


def peer_is_gone(request: Any) -> bool:
    """Report whether a request came over TCP and has no peer, as after a reset.

    A Unix socket has no peer either. Its `server` is a path in uvicorn, and None in Hypercorn and
    Daphne. Test clients name a host.
    """
    if environ := _environ(request):
        # WSGI servers know the peer from accept(). Only an environ made from a scope can lose it.
        lost = "REMOTE_ADDR" not in environ and environ.get("wsgi.multithread")
        return bool(lost) and _parse(str(environ.get("SERVER_NAME"))) is not None
    host, port = request.get("server") or ("", None)
    return not request.get("client") and port is not None and _parse(str(host)) is not None


def is_empty(key: object) -> bool:
    """Report whether a key function has named no caller. The ID 0 is one."""
    return key is None or (isinstance(key, (str, bytes)) and not key)


def address_key(address: str | None) -> str:
    """Return the key by which the middleware counts an IP address, which may have a port.

    An IPv6 address gives its /64, unless it stands for an IPv4 address. Anything that is not one
    address gives `unknown`.
    """
    client = _parse(address or "")
    return UNKNOWN if client is None else _key(client, _IPV6_BITS)


class ClientAddress:
    """The default key: an IPv4 address, an IPv6 prefix such as `2001:db8::/64`, or `unknown`.

    If `trusted_proxies` is not given, a request that a private peer has forwarded is a mistake in
    the setup. It gets a text in place of an address, and the Limiter refuses any key that contains
    this text, unless the limits fail open.

    Args:
        trusted_proxies: the networks of your own proxies. X-Forwarded-For is read from the right,
            and only through those, since any client can send it. A /0 raises ValueError.
            An empty list means that there is no proxy.
        trust_unix_socket: whether a peer without an IP address is such a proxy, as on a Unix socket
            or under Mangum on AWS Lambda.
        ipv6_bits: the length of the prefix that identifies an IPv6 client.
    """

    def __init__(
        self,
        trusted_proxies: Iterable[str] | None = None,
        *,
        trust_unix_socket: bool = False,
        ipv6_bits: int = _IPV6_BITS,
    ) -> None:
        if isinstance(trusted_proxies, str):
            trusted_proxies = [trusted_proxies]
        if not 1 <= ipv6_bits <= 128:
            raise ValueError("ipv6_bits must be from 1 to 128")
        self._trusted = [_first_and_last(_network(text)) for text in trusted_proxies or ()]
        trusts_none = not (self._trusted or trust_unix_socket)
        self._untold = trusted_proxies is None
        self._has_no_proxy = trusts_none and trusted_proxies is not None
        self._trust_unix_socket, self._ipv6_bits = trust_unix_socket, ipv6_bits
        self._warned: set[str] = set()

    def __call__(self, request: Any) -> str:
        environ = _environ(request)
        peer, forwarded = _peer_and_forwarded(request, environ)
        if not peer and peer_is_gone(request):
            return UNKNOWN
        client = _parse(peer)
        trusted = self._trust_unix_socket if client is None else self._trusts(client)
        if trusted:
            for entry in reversed(forwarded.split(",")):
                if (hop := _parse(entry)) is None:  # what lies to its left may be the client's own
                    break
                client = hop
                if not self._trusts(client):
                    break
        if self._has_no_proxy:
            if client is None:
                self._warn(_NO_ADDRESS)
        elif forwarded and not trusted:
            if client is None or not _names(forwarded, client):
                # An application may hash the key, and then the Limiter cannot report the proxy.
                self._warn(_NO_PEER if client is None else _IGNORED)
                if self._untold and forwarded.strip(" \t,") and not _is_public(client):
                    return unlisted_key("" if client is None else str(ip_address(client)))
        elif not forwarded and environ and "waitress.client_disconnected" in environ:
            if trusted or client is None or ip_address(client).is_loopback:
                self._warn(_REMOVED)
        elif client is None:
            self._warn(_NO_ADDRESS)
        return UNKNOWN if client is None else _key(client, self._ipv6_bits)

    def _warn(self, message: str) -> None:
        if message not in self._warned:
            self._warned.add(message)
            _log.warning(message)

    def _trusts(self, address: _IP) -> bool:
        for first, last in self._trusted:
            packed = inet_aton(address) if isinstance(address, str) else address
            if len(first) == len(packed) and first <= packed <= last:
                return True
        return False


def _names(forwarded: str, peer: _IP) -> bool:
    """A peer that the header names was taken from it, by the server or by middleware."""
    return peer in map(_parse, forwarded.split(","))


@lru_cache(maxsize=4096)
def _is_public(peer: _IP | None) -> bool:
    return peer is not None and not any(ip_address(peer) in network for network in _PRIVATE)


def _first_and_last(network: IPv4Network | IPv6Network) -> tuple[bytes, bytes]:
    return network.network_address.packed, network.broadcast_address.packed


def _network(text: str) -> IPv4Network | IPv6Network:
    network = ip_network(text, strict=False)
    if isinstance(network, IPv6Network) and (mapped := network.network_address.ipv4_mapped):
        network = IPv4Network((mapped, network.prefixlen - 96))
    if not network.prefixlen:
        raise ValueError(
            f"trusting {text} would let any client choose its address; list your proxies' own"
            " networks, or pass trust_unix_socket=True if the peer has no IP address"
        )
    return network


def _parse(text: str) -> _IP | None:
    text = text.strip(" \t")
    if _IPV4.fullmatch(text):
        return text
    return _parse_short(text) if len(text) <= _MAX_ADDRESS_LENGTH else None


@lru_cache(maxsize=4096)
def _parse_short(text: str) -> _IP | None:
    # Mangum gives all of X-Forwarded-For as the peer. What follows the client's own first entry
    # must not pass for that entry's port or zone.
    if "," in text:
        return None
    if match := _HOST_AND_PORT.fullmatch(text):
        text = match[1] or match[2] or ""
    try:
        address = ip_address(text)
    except ValueError:
        return None
    if isinstance(address, IPv4Address):
        return str(address)
    return str(address.ipv4_mapped) if address.ipv4_mapped else address.packed


def _key(client: _IP, ipv6_bits: int) -> str:
    return client if isinstance(client, str) else _ipv6_key(client, ipv6_bits)


@lru_cache(maxsize=4096)
def _ipv6_key(packed: bytes, ipv6_bits: int) -> str:
    client = IPv6Address(packed)
    if client in _NAT64_WELL_KNOWN:
        translated = IPv4Address(packed[12:])
        if not any(translated in network for network in _NOT_PUBLIC):
            return str(translated)
    # Elsewhere in NAT64's range, only the translator knows which bits are the IPv4 address.
    return str(IPv6Network((client, 128 if client in _NAT64 else ipv6_bits), strict=False))


class Header:
    """A key from a header, hashed so that credentials stay out of the store.

    `fallback` identifies a request without it. A client that can invent values gets a new limit
    with each, so authenticate the header first, or limit by address as well.
    """

    def __init__(self, name: str, fallback: Callable[[Any], str] | None = None) -> None:
        self._name, self._fallback = name.lower(), fallback
        self._address = ClientAddress()
        if self._name == "host" or not re.fullmatch(r"[a-z0-9_-]+", self._name):
            raise ValueError(f"the header {name!r} cannot identify a caller; write a key function")

    def _or_address(self, address: ClientAddress) -> Header:
        """Return a Header that falls back to `address`, unless its own fallback gives a key."""
        header = Header(self._name, self._fallback)
        header._address = address
        return header

    def __call__(self, request: Any) -> str:
        value = _header_value(request, self._name).strip(" \t")
        if not value:
            own = self._fallback(request) if self._fallback else None
            return f"{self._name}@{self._address(request) if is_empty(own) else own}"
        if self._name in ("authorization", "proxy-authorization"):
            value = _usual_credentials(value)
        digest = hashlib.sha256(value.encode("latin-1", "backslashreplace")).hexdigest()
        return f"{self._name}={digest[:32]}"


def is_builtin(key: object) -> bool:
    """Report whether a key function runs none of the application's code, and so cannot block."""
    if type(key) is Header:
        return key._fallback is None or is_builtin(key._fallback)
    return type(key) is ClientAddress


def _usual_credentials(value: str) -> str:
    """Give one spelling to all that an application would take for the same credentials."""
    scheme, *rest = re.split(r"[ \t]+", value, maxsplit=1)
    if not rest:
        return value
    scheme, token = _SCHEMES.get(scheme.lower(), scheme), rest[0]
    bare = token.rstrip("=")
    if scheme == "Basic" and len(bare) % 4 != 1 and re.fullmatch(r"[A-Za-z0-9+/]*", bare):
        token = base64.b64encode(base64.b64decode(bare + "=" * (-len(bare) % 4))).decode()
    return f"{scheme} {token}"
