import asyncio, sys, p2pmed

async def main(folder: str, invitation: str) -> None:
    async with p2pmed.join(folder, invitation) as node:
        async for event in node.neighbours.events():
            if isinstance(event, p2pmed.PeerUp | p2pmed.PeerDown):
                print(type(event).__name__, event.neighbour.name)
asyncio.run(main(*sys.argv[1:]))
