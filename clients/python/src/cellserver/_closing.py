"""Runs a function when a WSGI server closes a response, without hiding what the response is."""

from collections.abc import Callable, Iterator, Mapping, Sized
from contextlib import ExitStack, suppress
from typing import Any


def closing(
    chunks: Any,
    then: Callable[[], None],
    environ: Mapping[str, Any],
    first: Callable[[], None] | None = None,
) -> Any:
    """Return a response that calls `then` however it ends, even before any chunk.

    `first` runs before the application's own `close`, in which it may run background tasks.

    A server sends a file without copying it if it recognizes its own wrapper, and takes the
    Content-Length from a list of one chunk. It can still do both.
    """
    closers = ExitStack()
    closers.callback(then)
    if hasattr(chunks, "close"):  # before `then`, since the application may report a cost then
        closers.callback(chunks.close)
        if first:
            closers.callback(first)
    if type(chunks) is environ.get("wsgi.file_wrapper"):
        with suppress(AttributeError):  # a wrapper that is written in C takes no attribute
            chunks.close = closers.close
            return chunks
    return (_SizedClosing if isinstance(chunks, Sized) else _Closing)(chunks, closers.close)


class _Closing:
    def __init__(self, chunks: Any, close: Callable[[], None]) -> None:
        self._chunks = chunks
        self.close = close

    def __iter__(self) -> Iterator[bytes]:
        chunks: Iterator[bytes] = iter(self._chunks)
        return chunks


class _SizedClosing(_Closing):
    def __len__(self) -> int:
        return len(self._chunks)
