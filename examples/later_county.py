"""A mesh without medicine works alone and deletes old commands; a county then adopts it.

It makes the folders ``depot`` and ``shan`` in the current directory.
"""

import argparse
import asyncio

import p2pmed

WORDS = "six random words are best"


class Freezer(p2pmed.Machine[str]):
    """Which sample lies on which shelf."""

    @p2pmed.command
    def store(self, shelf: str, sample: str) -> None:
        self.rows[shelf] = sample


async def main() -> None:
    invitation = p2pmed.invite("depot")
    async with p2pmed.join("depot", invitation, Freezer, loopback=True) as depot:
        freezer = depot.machine(Freezer)
        stored = await freezer.store.with_receipt("A1", "S-1")
        await freezer.purge()  # the row stays, and its command is deleted
        print("alone:", stored.receipt.level)

        p2pmed.invite("shan", role="county", place="shan", passphrase=WORDS)
        async with p2pmed.join("shan", None, Freezer, passphrase=WORDS, loopback=True) as county:
            offer = p2pmed.invite("depot", role="county")  # the depot agrees
            await county.mesh.adopt(offer)  # and so does the county
            await stored.receipt.anchored()
            print("with the county:", stored.receipt.level)
            copy = county.mesh.adopted["depot"].machine(Freezer)
            rows = await copy.read()
            print(dict(rows))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    asyncio.run(main())
