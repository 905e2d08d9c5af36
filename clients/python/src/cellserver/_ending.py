"""Ends reservations when an ASGI response or WebSocket does, since its application may go on."""

from collections.abc import Awaitable, Callable, MutableMapping
from typing import Any

from ._call import run_async, run_without_waiting
from ._reservation import Reservation

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]

_DISCONNECTS = ("http.disconnect", "websocket.disconnect")
_LAST_UNLESS_MORE_BODY = (
    "http.response.body",
    "http.response.pathsend",
    "http.response.zerocopysend",
    "websocket.close",
    "websocket.http.response.body",
)


class Ending:
    """Give the application its `receive` and `send` in place of the server's."""

    def __init__(self, receive: Receive, send: Send, *reservations: Reservation) -> None:
        self.reservations = reservations
        self._receive = receive
        self._send = send

    async def receive(self) -> Message:
        message = await self._receive()
        if message["type"] in _DISCONNECTS:
            self._client_is_gone()
        return message

    async def send(self, message: Message) -> None:
        try:
            await self._send(message)
        except OSError:
            self._client_is_gone()
            raise
        if self.reservations and _is_last(message):
            for reservation in self.reservations[1:]:  # waiting for the first may be cancelled
                run_without_waiting(reservation._end())
            await run_async(self.reservations[0]._end())

    def _client_is_gone(self) -> None:
        """It does not wait, since a cancellation would then lose what the application must hear."""
        for reservation in self.reservations:
            run_without_waiting(reservation._end())


def _is_last(message: Message) -> bool:
    return message["type"] in _LAST_UNLESS_MORE_BODY and not message.get("more_body")
