"""Gives cellserver the plans that the database has.

As a program, this does so for every subscriber, which repairs what failed webhooks have left.
"""

import logging
import os
import sys

import redis

import accounts

URL = os.environ.get("CELLSERVER_URL", "redis://127.0.0.1:6379")

# In production, CELLSERVER_URL names the user app, and this URL the user support.
admin = redis.Redis.from_url(
    os.environ.get("CELLSERVER_ADMIN_URL", URL), socket_timeout=2, socket_connect_timeout=2
)


def update(account: str) -> redis.RedisError | None:
    """Send an account's stored subscription. Return the error if cellserver has not taken it."""
    try:
        # The lock keeps a slow process from overwriting what a later one has sent.
        with accounts.locked_subscription(account) as subscription:
            assign(subscription)
    except redis.RedisError as error:
        logging.error("cannot update the plan of %s: %s", account, error)
        return error
    return None


def assign(subscription: accounts.Subscription) -> None:
    """Make cellserver match a subscription. In this order, a payer is never without the plan."""
    caller, plan = accounts.caller_of(subscription.account), subscription.plan
    send("CL.ASSIGN", caller, "CYCLE", subscription.billing_day)
    if subscription.ends_at is None:
        send("CL.ASSIGN", caller, "PLAN", plan)
        send("CL.ASSIGN", caller, "PLAN", plan, "EXAT", 1)  # ends a trial or a cancelled plan
    else:
        send("CL.ASSIGN", caller, "PLAN", plan, "EXAT", subscription.ends_at)
        send("CL.UNASSIGN", caller, "PLAN", "LASTING")


def send(*words: str | int) -> None:
    admin.execute_command(*words)  # type: ignore[no-untyped-call]


if __name__ == "__main__":
    errors = [update(account) for account in accounts.subscribers()]
    print(f"{errors.count(None)} of {len(errors)} subscriptions sent")
    sys.exit(1 if any(errors) else 0)
