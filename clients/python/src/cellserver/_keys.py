"""Identifies the caller of a request, with the same keys as the Go library's httplimit."""

import base64
import hashlib
import re
from collections.abc import Callable, Iterable
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Any

_IP = IPv4Address | IPv6Address

_HOST_AND_PORT = re.compile(r"\[([^\[\]]*)\](?::[^:\[\]]*)?|([^:\[\]]*):[^:\[\]]*")
_MAX_ADDRESS_LENGTH = 100  # with a zone and a port; it bounds the cache

_NAT64_WELL_KNOWN = IPv6Network("64:ff9b::/96")
_NAT64 = IPv6Network("64:ff9b::/47")  # with the range for local use
_NOT_PUBLIC = [
    IPv4Network(network)
    for network in "0.0.0.0/32 10.0.0.0/8 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16"
    " 224.0.0.0/4 255.255.255.255/32".split()
]

_SCHEMES = {
    scheme.lower(): scheme
    for scheme in "Bearer Basic Token ApiKey Api-Key Digest DPoP Negotiate NTLM OAuth".split()
}


def _environ(request: Any) -> Any:
    """Return a WSGI environ, Django's or Flask's, or None for an ASGI scope or Starlette's."""
    mapping = getattr(request, "META", None) or getattr(request, "environ", request)
    return mapping if "REQUEST_METHOD" in mapping else None


def header_lines(request: Any, name: str) -> list[str]:
    if environ := _environ(request):
        value = environ.get("HTTP_" + name.upper().replace("-", "_"))
        return [] if value is None else [value]
    wanted = name.encode()
    return [value.decode("latin-1") for key, value in request["headers"] if key == wanted]


def _peer(request: Any) -> str:
    if environ := _environ(request):
        return str(environ.get("REMOTE_ADDR") or "")
    return str((request.get("client") or [""])[0])


class ClientAddress:
    """The default key: an IPv4 address, an IPv6 prefix such as `2001:db8::/64`, or `unknown`.

    Args:
        trusted_proxies: the networks of your own proxies. X-Forwarded-For is read from the right,
            and only through those, since any client can send it.
        trust_unix_socket: whether the peer of a Unix socket is such a proxy.
        ipv6_bits: the length of the prefix that identifies an IPv6 client.
    """

    def __init__(
        self,
        trusted_proxies: Iterable[str] = (),
        *,
        trust_unix_socket: bool = False,
        ipv6_bits: int = 64,
    ) -> None:
        if isinstance(trusted_proxies, str):
            trusted_proxies = [trusted_proxies]
        if not 1 <= ipv6_bits <= 128:
            raise ValueError("ipv6_bits must be from 1 to 128")
        self._trusted = [_network(text) for text in trusted_proxies]
        self._trust_unix_socket, self._ipv6_bits = trust_unix_socket, ipv6_bits

    def __call__(self, request: Any) -> str:
        peer = _peer(request)
        client = _parse(peer)
        if self._trusts(client) if peer else self._trust_unix_socket:
            for entry in reversed(",".join(header_lines(request, "x-forwarded-for")).split(",")):
                if (hop := _parse(entry)) is None:  # what lies to its left may be the client's own
                    break
                client = hop
                if not self._trusts(client):
                    break
        return "unknown" if client is None else _key(client, self._ipv6_bits)

    def _trusts(self, address: _IP | None) -> bool:
        return address is not None and any(address in network for network in self._trusted)


def _network(text: str) -> IPv4Network | IPv6Network:
    network = ip_network(text, strict=False)
    if isinstance(network, IPv6Network) and (mapped := network.network_address.ipv4_mapped):
        return IPv4Network((mapped, network.prefixlen - 96))
    return network


def _parse(text: str) -> _IP | None:
    text = text.strip(" \t")
    return _parse_short(text) if len(text) <= _MAX_ADDRESS_LENGTH else None


@lru_cache(maxsize=4096)
def _parse_short(text: str) -> _IP | None:
    if match := _HOST_AND_PORT.fullmatch(text):
        text = match[1] or match[2] or ""
    try:
        address = ip_address(text)
    except ValueError:
        return None
    if isinstance(address, IPv6Address):
        return address.ipv4_mapped or IPv6Address(int(address))  # without a zone
    return address


def _key(client: _IP, ipv6_bits: int) -> str:
    if isinstance(client, IPv4Address):
        return str(client)
    if client in _NAT64_WELL_KNOWN:
        translated = IPv4Address(client.packed[12:])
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
        self._name, self._fallback = name.lower(), fallback or ClientAddress()
        if self._name == "host" or not re.fullmatch(r"[a-z0-9_-]+", self._name):
            raise ValueError(f"the header {name!r} cannot identify a caller; write a key function")

    def __call__(self, request: Any) -> str:
        value = (header_lines(request, self._name) or [""])[0].strip(" \t")
        if not value:
            return f"{self._name}@{self._fallback(request)}"
        if self._name in ("authorization", "proxy-authorization"):
            value = _usual_credentials(value)
        digest = hashlib.sha256(value.encode("latin-1", "backslashreplace")).hexdigest()
        return f"{self._name}={digest[:32]}"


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
