"""A rural clinic's laptop, which serves the nurses' pages.

    python rural_clinic.py FOLDER invitation.txt 8080 [FIRST_LAPTOP]

A further laptop names the first, where Today then offers to admit it. P2PMED_PASSPHRASE holds the
passphrase. See ../README.md.
"""

import asyncio
import os
import sys
from pathlib import Path

from aiohttp import web

import p2pmed


async def main(folder: str, invitation: str, port: str, clinic: str = "") -> None:
    words = os.environ["P2PMED_PASSPHRASE"]
    async with p2pmed.join(folder, invitation, seats=4, passphrase=words) as node:
        if clinic:
            await node.facility.join(clinic)
        app = web.Application()
        p2pmed.mount(app, node)  # the pages, /v1, /fhir and EPCIS
        runner = web.AppRunner(app, access_log=None)
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", int(port)).start()
            print(f"pages at http://127.0.0.1:{runner.addresses[0][1]}/")
            await asyncio.Event().wait()
        finally:
            await runner.cleanup()


asyncio.run(main(sys.argv[1], Path(sys.argv[2]).read_text(encoding="ascii"), *sys.argv[3:]))
