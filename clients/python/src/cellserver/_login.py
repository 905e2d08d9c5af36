"""Tells a wrong login, or a URL that leads to the wrong thing, from an outage.

A login that the store has rejected, and never accepted, is a mistake in the setup: counting in each
process would then switch the shared limits off for good. Once a login has worked, a rejection is an
outage, so that a botched change of passwords stops no site.
"""

from ._errors import Address, StoreError, mistake, store_error
from ._resp import ReplyError

_NOT_LOGGED_IN = ("WRONGPASS", "NOAUTH", "DENIED")  # as the reply to any command


class LoginRecord:
    """How one Limiter's logins have fared. It needs no lock, since `worked` is never unset."""

    def __init__(self) -> None:
        self.worked = False  # on a server that has the data, which a Sentinel does not
        self._rejection: StoreError | None = None

    @property
    def mistake(self) -> StoreError | None:
        """The latest rejection, unless a login has worked."""
        return None if self.worked else self._rejection

    def rejected(
        self, address: Address | None, cause: Exception, remedy: str = "check the URL's login"
    ) -> None:
        self._rejection = mistake(store_error(address, cause), remedy)

    def first_reply(self, address: Address | None, reply: object) -> None:
        """Go by a command's reply. A proxy may answer the handshake and then want a password."""
        if isinstance(reply, ReplyError) and wants_login(reply):
            self.rejected(address, reply)
        else:
            self.worked = True


def wants_login(reply: ReplyError) -> bool:
    return reply.code in _NOT_LOGGED_IN


def is_refusal(reply: ReplyError) -> bool:
    """Report whether a command of the handshake would get this error at another time too."""
    return reply.code in ("ERR", "NOPERM") and not reply.too_many_clients
