"""Record a visit, and print every visit that this clinic may read, until Ctrl-C.

The environment variable P2PMED_PASSPHRASE holds the device's passphrase.
"""

import argparse
import asyncio
import os
from contextlib import suppress

import p2pmed
from p2pmed.medical import ClinicVisit, Encounter


async def main(folder: str, invitation: str, readers: list[bytes], passphrase: str) -> None:
    async with p2pmed.join(folder, invitation, seats=3, passphrase=passphrase) as node:
        print("this clinic's key:", node.box_key.hex())
        patient, _ = await node.patients.register(family="Wang", readers=readers)
        await node.visits.save(patient, ClinicVisit(complaints=("Cough",)))
        async for seen in node.patients.follow(Encounter):  # all that it may read
            print(seen.typed.patient.hex()[:6], seen.typed.period_start)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", help="the text that `p2pmed invite --role clinic` printed")
    parser.add_argument(
        "readers", nargs="*", type=bytes.fromhex, help="keys of clinics that may read the patient"
    )
    arguments = parser.parse_args()
    passphrase = os.environ.get("P2PMED_PASSPHRASE")
    if not passphrase:
        parser.error("set P2PMED_PASSPHRASE to the device's passphrase")
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, arguments.invitation, arguments.readers, passphrase))
