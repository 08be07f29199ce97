"""Run a rural clinic's laptop, which serves the nurses' pages until Ctrl-C.

The environment variable P2PMED_PASSPHRASE holds the device's passphrase.
examples/README.md sets up a village with it.
"""

import argparse
import asyncio
import os
from contextlib import suppress
from pathlib import Path

from aiohttp import web

import p2pmed


async def main(folder: str, invitation: str, port: int, clinic: str, passphrase: str) -> None:
    async with p2pmed.join(folder, invitation, seats=4, passphrase=passphrase) as node:
        if clinic:
            await node.facility.join(clinic)
        app = web.Application()
        p2pmed.mount(app, node)  # the pages, /v1, /fhir and EPCIS
        runner = web.AppRunner(app, access_log=None)
        await runner.setup()
        try:
            site = web.TCPSite(runner, "127.0.0.1", port)
            await site.start()
            _, bound_port = runner.addresses[0]
            print(f"pages at http://127.0.0.1:{bound_port}/")
            await node.ended()
        finally:
            await runner.cleanup()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", type=Path, help="the file with the village's invitation")
    parser.add_argument("port", type=int, help="the port of the pages; 0 takes any free one")
    parser.add_argument(
        "clinic",
        nargs="?",
        default="",
        help="the clinic's first laptop, whose page Today then offers to admit this one",
    )
    arguments = parser.parse_args()
    passphrase = os.environ.get("P2PMED_PASSPHRASE")
    if not passphrase:
        parser.error("set P2PMED_PASSPHRASE to the device's passphrase")
    if not arguments.invitation.is_file():
        parser.error(f"there is no file {arguments.invitation}")
    invitation = arguments.invitation.read_text(encoding="ascii")
    with suppress(KeyboardInterrupt):
        asyncio.run(
            main(arguments.folder, invitation, arguments.port, arguments.clinic, passphrase)
        )
