import asyncio, sys, p2pmed

class Beds(p2pmed.Machine[str]):
    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        return self.rows.setdefault(bed, who)

async def main(folder: str, invitation: str, *gone: str) -> None:
    async with p2pmed.join(folder, invitation, Beds, engine="raft", seats=3) as node:
        beds = node.machine(Beds)
        print(await beds.take("B3", folder), await beds.read())  # final; linearizable
        for key in gone:  # a follower then gets the seat
            await node.mesh.remove((bytes.fromhex(key),))
        await node.ended()
asyncio.run(main(*sys.argv[1:]))
