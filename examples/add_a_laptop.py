"""A county adds a laptop over the LAN, by two short codes.

This program plays both sides of the pairing. In a clinic, people carry the codes between the
screens.
"""

import argparse
import asyncio
from tempfile import TemporaryDirectory

import p2pmed

WORDS = "correct horse battery staple"
CLERK_WORDS = "another long passphrase"  # for adding laptops
HERE = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)


async def main(authority: str, county: str, laptop: str) -> None:
    p2pmed.create_network(authority, "Shan", WORDS)
    request = p2pmed.init_home(
        county, name="Shan", roles=["county"], place="shan", passphrase=WORDS, config=HERE
    )
    answer = p2pmed.answer_request(authority, request, WORDS)
    p2pmed.enrol(county, answer, WORDS)
    p2pmed.create_issuing_key(county, authority, WORDS, CLERK_WORDS)
    p2pmed.init_home(
        laptop, name="Mu clinic", roles=["clinic"], place="", passphrase=WORDS, config=HERE
    )

    async with p2pmed.open_node(county, passphrase=WORDS) as node:
        window = await node.laptops.open(CLERK_WORDS)
        async with p2pmed.pair(laptop, WORDS, address=window.addresses[0]) as pairing:
            while not node.laptops.show().asking:  # noqa: ASYNC110 (the county's page polls too)
                await asyncio.sleep(0.1)
            asking = node.laptops.accept(pairing.code, "Mu").asking
            assert asking is not None
            enrolled = await pairing.confirm(asking.code)
            print("the laptop's place:", enrolled.place)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    with TemporaryDirectory() as folder:
        asyncio.run(main(f"{folder}/authority", f"{folder}/county", f"{folder}/laptop"))
