"""Streams for users in organisations. Each worker notes what it uses and drops in a ledger."""

import asyncio
import os
from contextlib import asynccontextmanager

from fastapi import FastAPI
from fastapi.responses import StreamingResponse

from cellserver import Limiter, Policy
from cellserver.fastapi import reserve

ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def note(what, number=1):
    os.write(ledger, f"{what} {number}\n".encode())


def dropped(name, tokens, cause):
    note("dropped")
    print("dropped", name, tokens, cause, flush=True)


limiter = Limiter(
    os.environ["STORE"], timeout=float(os.environ["TIMEOUT"]), on_charge_dropped=dropped
)


def callers(request):
    organisation = request.query_params["organisation"]
    return f"{{{organisation}}}{request.query_params['user']}", organisation


def limits(request):
    tokens = (Policy("tokens", cost=500, fallback="1M/month", key=key) for key in callers(request))
    return Policy("streams", fallback="5 concurrent"), *tokens


budget = reserve(limiter, limits, key=lambda request: callers(request)[0])


@asynccontextmanager
async def lifespan(_):
    note("started")
    yield
    await limiter.aclose()


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def answer(chunks: int, reservation=budget):
    user, organisation = (status.key for status in reservation.decision.limits[1:])
    note(reservation.decision.decisive.source)

    async def stream():
        for _ in range(chunks):
            reservation.add(97)
            note(user, 97)
            note(organisation, 97)
            yield "chunk\n"
            await asyncio.sleep(0.2)

    return StreamingResponse(stream())
