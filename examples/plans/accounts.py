"""The application's own database, which is the source of truth for who has paid."""

import hashlib
import secrets
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime

from pydantic import BaseModel, Field

SCHEMA = """
CREATE TABLE IF NOT EXISTS accounts (name TEXT PRIMARY KEY, key_hash BLOB NOT NULL UNIQUE);
CREATE TABLE IF NOT EXISTS subscriptions (
    account TEXT PRIMARY KEY, version INTEGER NOT NULL, plan TEXT NOT NULL,
    started_at INTEGER NOT NULL, ends_at INTEGER
);
"""

# A time in milliseconds is larger than this, and would make a cancelled plan last for ever.
MAX_UNIX_TIME = 10**10


class Subscription(BaseModel):
    """The whole state of a subscription, as the billing system reports it after each change."""

    account: str
    version: int  # rises with each change
    plan: str  # as in policies.conf
    started_at: int = Field(gt=0, lt=MAX_UNIX_TIME)
    ends_at: int | None = Field(None, gt=0, lt=MAX_UNIX_TIME)  # of a trial or the last paid month

    @property
    def billing_day(self) -> str:
        """The day and time at which the subscription renews, as cellserver writes them."""
        start = datetime.fromtimestamp(self.started_at, UTC)
        return f"{start.day}T{start:%H:%M:%S}@UTC"


def caller_of(account: str) -> str:
    """Return the name under which cellserver counts an account."""
    return f"org:{account}"


@contextmanager
def database() -> Iterator[sqlite3.Connection]:
    """Open the database, and commit at the end of the block."""
    with closing(sqlite3.connect("accounts.db")) as db, db:
        db.row_factory = sqlite3.Row
        yield db


def create_tables() -> None:
    with database() as db:
        db.executescript(SCHEMA)


def create(name: str) -> str | None:
    """Create an account, and return its API key. Return None if the name is taken."""
    key = secrets.token_urlsafe()
    with database() as db:
        added = db.execute("INSERT OR IGNORE INTO accounts VALUES (?, ?)", (name, _hash(key)))
        return key if added.rowcount else None


def find(key: str) -> str | None:
    """Return the account that has this API key."""
    with database() as db:
        row = db.execute("SELECT name FROM accounts WHERE key_hash = ?", (_hash(key),)).fetchone()
        return row["name"] if row else None


def exists(name: str) -> bool:
    with database() as db:
        return db.execute("SELECT 1 FROM accounts WHERE name = ?", (name,)).fetchone() is not None


def save(subscription: Subscription) -> None:
    """Store a subscription, unless the database has the same version or a later one."""
    with database() as db:
        db.execute(
            """INSERT INTO subscriptions VALUES (:account, :version, :plan, :started_at, :ends_at)
            ON CONFLICT DO UPDATE
            SET version = :version, plan = :plan, started_at = :started_at, ends_at = :ends_at
            WHERE version < :version""",
            subscription.model_dump(),
        )


@contextmanager
def locked_subscription(account: str) -> Iterator[Subscription]:
    """Give an account's stored subscription, which no process can change until the block ends."""
    with database() as db:
        db.execute("BEGIN IMMEDIATE")  # in PostgreSQL, use SELECT ... FOR UPDATE
        row = db.execute("SELECT * FROM subscriptions WHERE account = ?", (account,)).fetchone()
        yield Subscription(**row)


def subscribers() -> list[str]:
    with database() as db:
        return [row["account"] for row in db.execute("SELECT account FROM subscriptions")]


def _hash(key: str) -> bytes:
    return hashlib.sha256(key.encode()).digest()
