"""Why the store did not decide. The kind of an error says what became of the command."""

Address = tuple[str, int]  # for a Unix socket, its path and 0

_SEE_THE_LOG = "The rate limiter is not set up correctly. The application's log names the cause."


class StoreError(Exception):
    """Why the store did not decide. It is never raised to callers: see Decision.error."""

    _detail = ""  # of a mistake in the setup: what a refusal's body may tell anybody


class NotRun(StoreError):
    """The store has certainly not run the command, and might if it were sent again."""


class NoRoom(NotRun):
    """The store is full. It still runs the commands that need no new memory."""


class Rejected(StoreError):
    """The store has not run the command, and would reject it again."""


class Unanswered(StoreError):
    """The command was sent, and the store may or may not have run it."""


def mistake(error: StoreError, remedy: str = "", detail: str = _SEE_THE_LOG) -> StoreError:
    """Return the error as that of a mistake in the setup."""
    marked = type(error)(f"{error}; {remedy}" if remedy else str(error))
    marked._detail = detail
    return marked


def concurrent_error(policy: str) -> StoreError:
    """Return the error for a check or a charge on such a policy, which the server words alike."""
    return Rejected(
        f"the policy {policy!r} limits requests in flight, so it needs reserve();"
        " reserve(..., wait=SECONDS) waits for a place"
    )


def store_error(
    address: Address | None, cause: object, kind: type[StoreError] = NotRun
) -> StoreError:
    if isinstance(cause, StoreError):  # it names its server already
        return kind(str(cause))
    # A server that lacks a command quotes its arguments, which may be a password or an identity.
    text = str(cause).partition(", with args")[0] or type(cause).__name__
    where = f" {address[0]}:{address[1]}".removesuffix(":0") if address else ""
    return kind(f"store{where}: {text}")
