"""Writes commands and reads replies in RESP2, the protocol of Redis."""

from typing import Any

Words = tuple[str | bytes | int, ...]

_INTEGER, _ARRAY, _BULK, _STATUS, _ERROR, _PUSH = b":*$+->"
_MAX_REPLY_BYTES = 16 << 20  # far above CLUSTER SLOTS, the longest reply that is asked for

# The closing notice, as it is decoded: the server's last words on a connection that it closes on
# purpose. No command that is still unanswered there has run, or will. No reply is a tuple.
CLOSING = (b"closing",)


class ReplyError(Exception):
    """An error reply of the server."""

    @property
    def code(self) -> str:
        return str(self).partition(" ")[0]

    @property
    def too_many_clients(self) -> bool:
        """Whether it has the code ERR although it concerns no command."""
        return str(self).startswith("ERR max number of clients")


def encode(words: Words) -> bytes:
    parts = [b"*%d\r\n" % len(words)]
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode(errors="surrogatepass")
        parts.append(b"$%d\r\n%b\r\n" % (len(data), data))
    return b"".join(parts)


def decode(data: bytes) -> tuple[list[Any], bytes]:
    """Return the whole replies in the data, and the rest. Raise ValueError unless it is RESP."""
    replies = []
    at = 0
    try:
        while at < len(data):
            reply, at = _decode_one(data, at)
            replies.append(reply)
    except EOFError:
        if len(data) - at > _MAX_REPLY_BYTES:
            raise ValueError("a reply is too long") from None
    return replies, data[at:]


def _decode_one(data: bytes, at: int) -> tuple[Any, int]:
    end = data.find(b"\r\n", at)
    if end < 0:
        raise EOFError
    kind = data[at]
    line = data[at + 1 : end]
    at = end + 2
    if kind == _INTEGER:
        return int(line), at
    if kind == _STATUS:
        return line, at
    if kind == _ERROR:
        return ReplyError(line.decode(errors="replace")), at
    if kind not in (_ARRAY, _BULK, _PUSH):
        raise ValueError("the server does not speak the Redis protocol")
    length = int(line)
    if length < 0:
        return None, at
    if kind == _BULK:
        if at + length + 2 > len(data):
            raise EOFError
        return data[at : at + length], at + length + 2
    items = []
    for _ in range(length):
        item, at = _decode_one(data, at)
        items.append(item)
    return tuple(items) if kind == _PUSH else items, at
