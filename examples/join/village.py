"""Record a visit at a village's clinic, and let the county read it once that is in reach.

    p2pmed invite shan --role county --place shan
    p2pmed invite shan --role clinic --place shan/mu > invitation.txt
    python village.py east "$(cat invitation.txt)" $COUNTY_KEY

Run county.py at the county, which prints its key, and this on each laptop of the village.
The environment variable P2PMED_PASSPHRASE holds the device's passphrase. Ctrl-C stops it.
"""

import argparse
import asyncio
import os
from contextlib import suppress

import p2pmed
from p2pmed.medical import ClinicVisit, Measurements


async def main(folder: str, invitation: str, readers: list[bytes], passphrase: str) -> None:
    async with p2pmed.join(folder, invitation, seats=3, passphrase=passphrase) as node:
        patient, _ = await node.patients.register(family="Wang")
        pressure = Measurements(systolic=128, diastolic=82)
        visit = await node.visits.save(patient, ClinicVisit(measurements=pressure))
        await visit.receipt.final()
        print(visit.receipt.level)

        for reader in readers:
            await node.consent.grant(patient, reader)
        await visit.receipt.anchored()  # waits until the county is in reach
        print(visit.receipt.level)
        await node.ended()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", help="the text that `p2pmed invite --role clinic` printed")
    parser.add_argument(
        "readers", nargs="*", type=bytes.fromhex, help="keys of devices that may read the patient"
    )
    arguments = parser.parse_args()
    passphrase = os.environ.get("P2PMED_PASSPHRASE")
    if not passphrase:
        parser.error("set P2PMED_PASSPHRASE to the device's passphrase")
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, arguments.invitation, arguments.readers, passphrase))
