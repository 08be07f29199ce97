"""Serve a state machine with FastAPI: the node runs in the application's lifespan.

    FOLDER=... INVITATION=... uvicorn with_fastapi:app

Running this file with the same variables starts the same server.
"""

import argparse
import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import uvicorn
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
        holder = await asyncio.wait_for(beds.take(bed, who), 10)
    except TimeoutError:
        raise HTTPException(503, beds.waiting_for()) from None
    return {"who": holder}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--port", type=int, default=8000, help="default: %(default)s")
    arguments = parser.parse_args()
    for variable in ("FOLDER", "INVITATION"):
        if variable not in os.environ:
            parser.error(f"set the environment variable {variable}")
    uvicorn.run(app, port=arguments.port)
