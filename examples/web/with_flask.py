"""Serve a state machine with Flask: a node in a program without asyncio.

    FOLDER=... INVITATION=... flask -A with_flask run

Running this file with the same variables starts the same server.
"""

import argparse
import atexit
import os

from beds import Beds
from flask import Flask, abort, request

import p2pmed


def create_app() -> Flask:
    """Start the node in a background thread, and close it when the process ends."""
    joining = p2pmed.join(os.environ["FOLDER"], os.environ["INVITATION"], Beds)
    background = p2pmed.NodeThread(joining)
    atexit.register(background.close)
    beds = background.node.machine(Beds)
    app = Flask(__name__)
    app.extensions["p2pmed"] = background  # for routes in other modules

    @app.post("/beds/<bed>")
    def take(bed: str) -> dict[str, str]:
        """Take a bed; without a quorum, say why not."""
        try:
            holder = background.run(beds.take(bed, request.args["who"]), timeout=10)
        except TimeoutError:
            abort(503, background.call(beds.waiting_for))
        return {"who": holder}

    return app


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--port", type=int, default=5000, help="default: %(default)s")
    arguments = parser.parse_args()
    for variable in ("FOLDER", "INVITATION"):
        if variable not in os.environ:
            parser.error(f"set the environment variable {variable}")
    app = create_app()
    app.run(port=arguments.port, use_reloader=False)
