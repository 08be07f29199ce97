"""A gap that a real 0.7.0 left is ended by an answer after the update."""

import subprocess
import sys

import pytest

from p2pmed.testing import until
from tests.node.test_losses import dated, findings, running

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

# This program runs under 0.7.0, so it keeps the module names of that release.
RESTORE = """
import asyncio, sys
from pathlib import Path
from p2pmed import open_node
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home.backup import back_up_stopped, restore_home
from p2pmed.node.home.restore_gap import write_gaps
from p2pmed.testing.homes import PASSPHRASE, local_network

async def main(restored):
    async with local_network() as network:
        home, file = network.home("clinic", place="shan/mu"), network.folder / "backup"
        async with open_node(home, passphrase=PASSPHRASE, network=False) as mu:
            await mu.found_mesh()
            for name in ("Lu", "Sai"):
                patient, names = mu.patients.new_pseudonym(), (PatientName(text=name),)
                await mu.patients.register(Demographics(patient=patient, names=names))
        back_up_stopped(home, file)
        restore_home(file, restored)
    async with open_node(restored, passphrase=PASSPHRASE, network=False) as mu:
        assert await write_gaps(mu)
        assert (await mu.charts.show(patient)).as_of.gaps

asyncio.run(main(Path(sys.argv[1])))
"""


@pytest.fixture
def home(environment, tmp_path):
    command = sys.executable, "-P", "-c", RESTORE, tmp_path / "mu"
    subprocess.run(command, env=environment("0.7.0"), check=True)
    return tmp_path / "mu"


async def test_an_answer_ends_a_gap_of_0_7(home):
    async with running(home) as mu:
        await until(lambda: "gap_unanswered" in findings(mu), "the question", seconds=120)
        every = mu.patients.known()
        assert [(await dated(mu, each))[0] for each in every] == [True, True]
        await mu.gaps.answer("patients", patients=every[:1])
        assert [(await dated(mu, each))[0] for each in every] == [True, False]
        await (await mu.gaps.answer("nothing")).final()
        assert [await dated(mu, each) for each in every] == [(False, ())] * 2
