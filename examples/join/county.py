"""Run a county hospital, which anchors every village in reach and prints the results it may read.

The environment variable P2PMED_PASSPHRASE holds the device's passphrase. Ctrl-C stops it.
"""

import argparse
import asyncio
import os
from contextlib import suppress

import p2pmed
from p2pmed.medical import Observation


async def main(folder: str, passphrase: str) -> None:
    async with p2pmed.join(folder, passphrase=passphrase) as node:
        print("the county's key:", node.box_key.hex())
        async for seen in node.patients.follow(Observation):
            timeline = await node.timelines.by_date(seen.item.patient)
            for record in timeline.records:
                if record.id == seen.item.id:
                    print(record.text)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="the folder that `p2pmed invite --role county` made")
    arguments = parser.parse_args()
    passphrase = os.environ.get("P2PMED_PASSPHRASE")
    if not passphrase:
        parser.error("set P2PMED_PASSPHRASE to the device's passphrase")
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, passphrase))
