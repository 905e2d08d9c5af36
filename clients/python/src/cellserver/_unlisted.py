"""The key of a request that came through a proxy which nobody has listed.

ClientAddress gives such a request a marked key in place of the proxy's address. The mark stays in
any text that an application builds from that key, in any thread, so the Limiter finds it there.
"""

import os
import re

from ._errors import StoreError, mistake

# It is random, so that a caller who chooses part of a key cannot write it.
_MARK = f"unlisted-proxy-{os.urandom(8).hex()}"
MARK = _MARK.encode()

_PEER = re.compile(rf"{_MARK}\(([^)]*)\)")
_DETAIL = "The request came through a proxy that the rate limiter does not know. List it in {}."


def unlisted_key(peer: str) -> str:
    """`peer` is empty if the proxy has no address."""
    return f"{_MARK}({peer})"


def unlisted_error(key: object) -> StoreError:
    if (match := _PEER.search(str(key))) and (peer := match[1]):
        setting, example = "trusted_proxies", f'trusted_proxies=["{peer}"]'
        condition = "if that is your proxy, list it or its network"
    else:
        setting, example = "trust_unix_socket", "trust_unix_socket=True"
        peer = "a peer without an IP address, as on a Unix socket or AWS Lambda"
        condition = "if only your proxy can reach the application, trust it"
    return mistake(
        StoreError(f"a request with X-Forwarded-For came from {peer}, and no proxy is listed"),
        f"{condition}, as in address=ClientAddress({example});"
        " an empty list, ClientAddress([]), means that there is no proxy",
        _DETAIL.format(f"ClientAddress({setting})"),
    )
