"""A village that runs the last release takes the release that an updated county offers."""

import asyncio
import subprocess
import sys
from types import SimpleNamespace

import pytest

from p2pmed import Config, open_node
from p2pmed.app.updates.service import PACKAGES
from p2pmed.testing.homes import PASSPHRASE
from tests.node.test_update_packages import signed, wheel
from tests.released.releases import LAST

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

HOMES = """
import asyncio, shutil, sys
from pathlib import Path
from p2pmed import open_node
from p2pmed.testing.homes import PASSPHRASE, local_network

async def main(folder):
    async with local_network() as network:
        for role, place in (("county", "shan"), ("clinic", "shan/mu")):
            home = network.home(role, place=place)
            async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
                await node.found_mesh()
            shutil.move(home, folder / role)
        shutil.copytree(network.folder / "authority", folder / "authority")

asyncio.run(main(Path(sys.argv[1])))
"""

TAKE = """
import asyncio, sys
from pathlib import Path
from p2pmed import Config, open_node
from p2pmed.app.updates.release_archive import read_packed, unpack
from p2pmed.identity.release import ReleaseSigned
from p2pmed.testing.homes import PASSPHRASE, until
from p2pmed.wire import codec

async def main(folder, county):
    config = Config(host="127.0.0.1", port=0, discovery=False, peers=(county,))
    async with open_node(folder / "clinic", passphrase=PASSPHRASE, config=config) as mu:
        await until(lambda: mu.updates.see().offers, "the offer", seconds=240)
        assert [each.version for each in mu.updates.see().offers] == ["9.1.0"]
        assert mu.attachments.status().held == 0, "nothing comes unasked"
        fetched = await mu.service("updating").fetch()
        says = codec.decode(fetched.release, ReleaseSigned).says
        unpack(read_packed(Path(fetched.file)), says, folder / "taken")

asyncio.run(main(Path(sys.argv[1]), sys.argv[2]))
"""


async def test_a_village_of_the_last_release_takes_an_offer(environment, tmp_path):
    """It does what its ``update take`` does before pip, and ends with the signed wheels."""

    async def run_released(program, *words):
        command = sys.executable, "-P", "-c", program, tmp_path, *words
        await asyncio.to_thread(subprocess.run, command, env=environment(LAST), check=True)

    await run_released(HOMES)
    (packages := tmp_path / "stick" / PACKAGES).mkdir(parents=True)
    wheels = wheel(packages, "p2pmed", "added", version="9.1.0"), wheel(packages, "added")
    config = Config(host="127.0.0.1", port=0, discovery=False)
    async with open_node(tmp_path / "county", passphrase=PASSPHRASE, config=config) as county:
        await county.updates.offer(signed(SimpleNamespace(folder=tmp_path), packages))
        await run_released(TAKE, f"127.0.0.1:{county.port}")
    taken = {each.name: each.read_bytes() for each in (tmp_path / "taken").iterdir()}
    assert taken == {each.name: each.read_bytes() for each in wheels}
