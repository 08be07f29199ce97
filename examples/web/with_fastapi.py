"""A node in FastAPI's lifespan: ``FOLDER=... INVITATION=... uvicorn with_fastapi:app``."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from beds import Beds
from fastapi import FastAPI, HTTPException, Request

import p2pmed


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Beds]]:
    """Run the node as long as the server."""
    async with p2pmed.join(os.environ["FOLDER"], os.environ["INVITATION"], Beds) as node:
        yield {"beds": node.machine(Beds)}


app = FastAPI(lifespan=lifespan)


@app.post("/beds/{bed}")
async def take(bed: str, who: str, request: Request) -> dict[str, str]:
    """Take a bed; without a quorum, say why not."""
    beds: Beds = request.state.beds
    try:
        return {"who": await asyncio.wait_for(beds.take(bed, who), 10)}
    except TimeoutError:
        raise HTTPException(503, beds.waiting_for()) from None
