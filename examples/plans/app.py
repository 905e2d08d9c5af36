"""An API with a free and a paid plan. docs/how-to/paid-api.md shows how to run it."""

import hmac
import logging
import os
from typing import Annotated

import redis
from cellserver import Limiter, Policy
from cellserver.fastapi import rate_limit
from fastapi import Depends, FastAPI, Header, HTTPException, Path, Request
from fastapi.responses import PlainTextResponse

import accounts

BILLING_SECRET = os.environ.get("BILLING_SECRET", "").encode()
if not BILLING_SECRET:
    raise RuntimeError("export BILLING_SECRET, with which your billing system signs its webhooks")

# In production, the first URL names the user app, and the second the user support.
url = os.environ.get("CELLSERVER_URL", "redis://127.0.0.1:6379")
limiter = Limiter(url)
admin = redis.Redis.from_url(
    os.environ.get("CELLSERVER_ADMIN_URL", url), socket_timeout=2, socket_connect_timeout=2
)

accounts.create_tables()
app = FastAPI(default_response_class=PlainTextResponse)


@app.post("/accounts/{name}", dependencies=[rate_limit(limiter, "signup")])
def sign_up(name: Annotated[str, Path(pattern="^[a-z0-9-]{1,40}$")]) -> str:
    """Return a new account's API key. cellserver need not hear of a caller on the free plan."""
    if key := accounts.create(name):
        return key
    raise HTTPException(409, "that name is taken")


def current_caller(x_api_key: Annotated[str, Header()] = "") -> str:
    """Authenticate before counting, so that nobody can fill the server with made-up callers."""
    if account := accounts.find(x_api_key):
        return accounts.caller_of(account)
    raise HTTPException(401, "unknown API key")


limited = rate_limit(limiter, Policy("api", fallback="100/1m"), key=Depends(current_caller))


@app.get("/hello", dependencies=[limited])
def hello() -> str:
    return "hello\n"


async def check_signature(request: Request, x_signature: Annotated[str, Header()] = "") -> None:
    signature = hmac.digest(BILLING_SECRET, await request.body(), "sha256").hex()
    if not hmac.compare_digest(x_signature.encode(), signature.encode()):
        raise HTTPException(401, "wrong signature")


@app.post("/webhooks/billing", dependencies=[Depends(check_signature)])
def billing_webhook(event: accounts.Subscription) -> str:
    """Store an event, and give cellserver the stored state, so that order does not matter."""
    if not accounts.exists(event.account):
        raise HTTPException(404, "unknown account")
    accounts.save(event)
    try:
        # The lock keeps a slow handler from overwriting what a later one has sent.
        with accounts.locked_subscription(event.account) as subscription:
            assign(subscription)
    except redis.RedisError as error:
        logging.error("cannot update the plan of %s: %s", event.account, error)
        raise HTTPException(503, "send this event again") from error
    return "ok\n"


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
