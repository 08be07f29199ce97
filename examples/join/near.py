"""Print the peers of a network as they come and go, until Ctrl-C."""

import argparse
import asyncio
from contextlib import suppress

import p2pmed


async def main(folder: str, invitation: str) -> None:
    async with p2pmed.join(folder, invitation) as node:
        async for event in node.neighbours.events():
            if isinstance(event, p2pmed.PeerUp | p2pmed.PeerDown):
                print(type(event).__name__, event.neighbour.name)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", help="the text that `p2pmed invite` printed")
    arguments = parser.parse_args()
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, arguments.invitation))
