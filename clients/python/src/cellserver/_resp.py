"""Writes commands and reads replies in RESP2, the protocol of Redis."""

from functools import lru_cache
from typing import Any

Words = tuple[str | bytes | int, ...]
Command = Words | bytes  # as words, or encoded already

_INTEGER, _ARRAY, _BULK, _STATUS, _ERROR, _PUSH = b":*$+->"
_MAX_REPLY_BYTES = 16 << 20  # far above CLUSTER SLOTS, the longest reply that is asked for
_MAX_HEAD_BYTES = 512  # of an array's head that is cached; a limit's names and rule take about 60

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


class NotRESP(ValueError):
    """The peer is another kind of server."""


def encode(command: Command) -> bytes:
    if isinstance(command, bytes):
        return command
    return b"*%d\r\n%b" % (len(command), bulk_strings(*command))


def bulk_strings(*words: str | bytes | int) -> bytes:
    """Encode some of a command's words, so that the constant ones are encoded only once."""
    parts = []
    for word in words:
        data = word if isinstance(word, bytes) else str(word).encode("utf-8", "surrogatepass")
        parts.append(b"$%d\r\n%b\r\n" % (len(data), data))
    return b"".join(parts)


def with_word(command: bytes, word: str) -> bytes:
    """Return an encoded command with one more word at its end."""
    length, _, words = command[1:].partition(b"\r\n")
    return b"*%d\r\n%b%b" % (int(length) + 1, words, bulk_strings(word))


def decode(data: bytes) -> tuple[list[Any], bytes]:
    """Return the whole replies in the data, and the rest. Raise ValueError unless it is RESP."""
    try:
        return _split_arrays(data), b""
    except ValueError:
        return _decode_by_line(data)


def _split_arrays(data: bytes) -> list[Any]:
    """Return the replies if all are whole and shaped like decisions. Otherwise raise ValueError.

    Each array in a decision begins with a head that reply after reply repeats: its length, and
    perhaps names and a rule. Integers follow, and then other arrays. A separator within a string
    cannot mislead this: it leaves the head before it with a string that is cut short.
    """
    if data[:1] != b"*" or data[-2:] != b"\r\n":
        raise ValueError("the data is not whole arrays")
    replies: list[Any] = []
    items = replies  # of the innermost array that is not yet whole
    missing = -1  # from `items`; negative for the replies, of which there may be any number
    outer = []
    for stretch in data[1:-2].split(b"\r\n*"):
        head, *integers = stretch.split(b"\r\n:")
        length, strings = _read_head(head)
        array = [*strings, *map(int, integers)]
        items.append(array)
        missing -= 1
        if len(array) != length:  # if it has too many, it never becomes whole
            outer.append((items, missing))
            items, missing = array, length - len(array)
        while not missing:
            items, missing = outer.pop()
    if outer:
        raise ValueError("an array is cut short, or followed by an integer")
    return replies


@lru_cache(maxsize=1024)
def _read_head(head: bytes) -> tuple[int, tuple[bytes, ...]]:
    """Return an array's length and its first strings. Raise unless the head is just those."""
    if len(head) > _MAX_HEAD_BYTES:
        raise ValueError("the head is too long for the cache")
    length, _, data = (head + b"\r\n").partition(b"\r\n")
    strings, rest = _decode_by_line(data)
    if rest or not all(isinstance(each, bytes) for each in strings):
        raise ValueError("the head is not whole strings")
    return int(length), tuple(strings)


def _decode_by_line(data: bytes) -> tuple[list[Any], bytes]:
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
        raise NotRESP("the server does not speak the Redis protocol")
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
