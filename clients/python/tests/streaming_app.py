"""Streams a response under a budget. Each worker notes its costs and dropped charges in a file."""

import asyncio
import os
from contextlib import asynccontextmanager

from fastapi import FastAPI, Response
from fastapi.responses import StreamingResponse

from cellserver import Limiter, Policy, Refused

ESTIMATE = 10_000


def note(*words):
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(" ".join(map(str, words)) + "\n")


limiter = Limiter(
    os.environ["STORE"],
    timeout=float(os.environ["TIMEOUT"]),
    on_charge_dropped=lambda name, tokens, cause: note("dropped", abs(tokens)),
)


@asynccontextmanager
async def lifespan(_):
    note("started", 1)
    yield
    limiter.close()


app = FastAPI(lifespan=lifespan)


@app.get("/")
async def answer(key: str, chunks: int):
    try:
        policy = Policy("tokens", fallback="1M/month")
        reservation = await limiter.reserve(key, policy, cost=ESTIMATE).atake()
    except Refused as refused:
        return Response(status_code=refused.decision.status_code)
    note(reservation.decision.decisive.source, 1)

    async def stream():
        async with reservation:
            try:
                for _ in range(chunks):
                    reservation.add(ESTIMATE // 10)
                    yield "chunk\n"
                    await asyncio.sleep(0.05)
            finally:
                note("cost", reservation.cost)

    return StreamingResponse(stream())
