"""Two ambulance stations share a dispatch board, and both go on using it while they are cut off.

It runs on throwaway nodes. Your program gets its node from ``p2pmed.join`` instead.
"""

import argparse
import asyncio
from dataclasses import dataclass

import p2pmed
import p2pmed.testing


@dataclass
class Ambulance:
    """One line of the board."""

    status: str = "free"
    driver: str = ""
    fuel_litres: int = 60


async def wait_for(board: p2pmed.SharedMap[Ambulance], key: str, wanted: Ambulance) -> None:
    """Return when this station's board shows ``wanted``."""
    async for change in board.watch(key, after=b""):
        if change.value == wanted:
            return


async def main() -> None:
    async with p2pmed.testing.local_network("device", "device") as network:
        await network.found_mesh()
        north = network.nodes[0].map("ambulances", Ambulance)
        south = network.nodes[1].map("ambulances", Ambulance)

        await north.set("A1", Ambulance(driver="Li"))
        await wait_for(south, "A1", Ambulance(driver="Li"))

        network.cut(network.nodes[0])
        await north.update("A1", status="in repair", fuel_litres=20)
        await asyncio.sleep(0.1)  # of two conflicting writes, the later one is shown
        await south.update("A1", status="on a call")
        print("north, cut off:", await north.get("A1"))
        print("south, cut off:", await south.get("A1"))

        changes = north.watch("A1")
        await network.heal()
        change = await anext(changes)
        print("together again:", change.value)

        for lost in await north.conflicts("A1"):
            if lost.value is not None:
                print("another station says:", lost.value.status)
                await north.set("A1", lost.value)  # the dispatcher chooses this one
        await wait_for(south, "A1", Ambulance("in repair", "Li", 20))
        print("conflicts left:", len(await south.conflicts("A1")))


if __name__ == "__main__":
    argparse.ArgumentParser(description=__doc__).parse_args()
    p2pmed.testing.run(main())
