"""A node in a program without asyncio: ``FOLDER=... INVITATION=... flask -A with_flask run``."""

import atexit
import os

from beds import Beds
from flask import Flask, abort, request

import p2pmed

background = p2pmed.NodeThread(p2pmed.join(os.environ["FOLDER"], os.environ["INVITATION"], Beds))
atexit.register(background.close)
beds = background.node.machine(Beds)
app = Flask(__name__)


@app.post("/beds/<bed>")
def take(bed: str) -> dict[str, str]:
    """Take a bed; without a quorum, say why not."""
    try:
        return {"who": background.run(beds.take(bed, request.args["who"]), timeout=10)}
    except TimeoutError:
        abort(503, background.call(beds.waiting_for))
