"""A rural clinic's laptop: it serves the nurses' pages, and shares its patients with the others.

    python rural_clinic.py FOLDER invitation.txt 8080

Run it on each laptop of a village; P2PMED_PASSPHRASE holds the passphrase. See ../README.md.
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

from aiohttp import web

import p2pmed
from p2pmed.medical import Demographics, Encounter, TimelineItem


async def records(
    node: p2pmed.Node, kind: type[Demographics | Encounter]
) -> AsyncIterator[TimelineItem]:
    """Each record of one type that this laptop can read; some may come twice."""
    while True:
        try:
            async for seen in node.patients.follow(kind):
                yield seen.item
            return
        except p2pmed.Locked:  # until somebody signs in again
            await asyncio.sleep(5)


async def count_visits(node: p2pmed.Node, visits: set[bytes]) -> None:
    async for item in records(node, Encounter):
        visits.add(item.id)
        visits.discard(item.supersedes)
        if item.retracted or item.superseded:
            visits.discard(item.id)


async def list_own_patients(node: p2pmed.Node, patients: set[bytes]) -> None:
    async for item in records(node, Demographics):
        if item.author == node.key and not item.supersedes:
            patients.add(item.patient)


async def share(node: p2pmed.Node, patients: set[bytes], log: Path) -> None:
    """Grant each patient to each of the village's laptops once, so a revocation stands."""
    await asyncio.to_thread(log.touch)
    done = set((await asyncio.to_thread(log.read_text, "ascii")).split())
    while True:
        for other in (each for each in node.neighbours.now() if each.is_colleague):
            for patient in list(patients):
                if (pair := f"{patient.hex()}:{other.device.hex()}") in done:
                    continue
                try:
                    await node.consent.grant(patient, other.box_key)
                except p2pmed.Locked:
                    break
                except p2pmed.P2pmedError as error:  # such as an erased patient
                    print(f"a patient is not shared with {other.name}: {error}")
                else:
                    print(f"shared a patient with {other.name}")
                done.add(pair)
                with log.open("a", encoding="ascii") as file:
                    print(pair, file=file)
        await asyncio.sleep(2)


async def main(folder: str, invitation: str, port: int) -> None:
    visits, patients = set[bytes](), set[bytes]()

    async def count(request: web.Request) -> web.Response:
        return web.json_response({"visits": len(visits)})

    words = os.environ["P2PMED_PASSPHRASE"]
    async with p2pmed.join(folder, invitation, seats=4, passphrase=words) as node:
        app = web.Application()
        app.router.add_get("/count", count)
        p2pmed.mount(app, node)  # the pages, /v1, /fhir and EPCIS
        runner = web.AppRunner(app, access_log=None)
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", port).start()
            print(f"pages at http://127.0.0.1:{runner.addresses[0][1]}/")
            await asyncio.gather(
                count_visits(node, visits),
                list_own_patients(node, patients),
                share(node, patients, Path(folder, "shared.txt")),
            )
        finally:
            await runner.cleanup()


asyncio.run(main(sys.argv[1], Path(sys.argv[2]).read_text(encoding="ascii"), int(sys.argv[3])))
