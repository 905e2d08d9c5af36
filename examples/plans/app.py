"""An API with a free and a paid plan. docs/how-to/paid-api.md shows how to run it."""

import hmac
import os
from typing import Annotated

from cellserver import Limiter, Policy
from cellserver.fastapi import rate_limit
from fastapi import Depends, FastAPI, Header, HTTPException, Path, Request
from fastapi.responses import PlainTextResponse

import accounts
import plans

BILLING_SECRET = os.environ.get("BILLING_SECRET", "").encode()
if not BILLING_SECRET:
    raise RuntimeError("export BILLING_SECRET, with which your billing system signs its webhooks")

limiter = Limiter(plans.URL)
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


# The fallback applies only in a process that has never reached cellserver, and knows no limits.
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
    if error := plans.update(event.account):
        raise HTTPException(503, f"send this event again: {error}")
    return "ok\n"
