"""Ask for a bed in a replicated state machine: all nodes agree on who got it."""

import argparse
import asyncio
from contextlib import suppress

import p2pmed


class Beds(p2pmed.Machine[str]):
    """Who lies in which bed."""

    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        return self.rows.setdefault(bed, who)


async def main(folder: str, invitation: str, lost: list[bytes]) -> None:
    async with p2pmed.join(folder, invitation, Beds, engine="raft", seats=3) as node:
        beds = node.machine(Beds)
        holder = await beds.take("B3", folder)  # final
        rows = await beds.read()  # linearizable
        print(holder, rows)
        for key in lost:  # a follower then gets the seat
            await node.mesh.remove((key,))
        await node.ended()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", help="the text that `p2pmed invite` printed")
    parser.add_argument(
        "lost", nargs="*", type=bytes.fromhex, help="keys of lost validators to remove, in hex"
    )
    arguments = parser.parse_args()
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, arguments.invitation, arguments.lost))
