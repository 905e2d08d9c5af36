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
    """Return the value that begins there, and where it ends. Raise EOFError if it is cut short."""
    if data[at] != _ARRAY:
        return _decode_by_line(data, at)
    # The arrays in a decision begin with a head that every reply repeats: the length, and perhaps
    # names and a rule. Integers follow, up to the next array. Such a stretch is split in one go.
    end = data.find(b"\r\n*", at)
    if end < 0 and (end := data.rfind(b"\r\n", at)) < 0:
        raise EOFError
    stretch = data[at:end]
    head, *integers = stretch.split(b"\r\n:")
    known = _read_head(head) if len(head) <= _MAX_HEAD_BYTES else None
    if known is None:
        return _decode_by_line(data, at)
    strings, missing, newlines = known
    missing -= len(integers)
    # A string may contain either separator, and the stretch may reach into the next value.
    if missing < 0 or stretch.count(b"\n") != newlines + len(integers):
        return _decode_by_line(data, at)
    items = [*strings, *map(int, integers)]
    return _decode_items(data, end + 2, items, missing) if missing else (items, end + 2)


@lru_cache(maxsize=1024)
def _read_head(head: bytes) -> tuple[tuple[bytes, ...], int, int] | None:
    """Return the strings that an array begins with, how many items follow, and the head's newlines.

    Return None unless the head is an array's length and whole strings, without the last line end.
    """
    length, _, data = (head + b"\r\n").partition(b"\r\n")
    strings, at = [], 0
    try:
        while at < len(data):
            if data[at] != _BULK:
                return None
            string, at = _decode_by_line(data, at)
            strings.append(string)
        return tuple(strings), int(length[1:]) - len(strings), head.count(b"\n")
    except EOFError:
        return None


def _decode_items(data: bytes, at: int, items: list[Any], count: int) -> tuple[list[Any], int]:
    for _ in range(count):
        if at == len(data):
            raise EOFError
        item, at = _decode_one(data, at)
        items.append(item)
    return items, at


def _decode_by_line(data: bytes, at: int) -> tuple[Any, int]:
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
    items, at = _decode_items(data, at, [], length)
    return tuple(items) if kind == _PUSH else items, at
