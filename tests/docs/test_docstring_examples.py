"""The examples in the docstrings of the everyday calls run as they are written."""

import inspect
import sys
import textwrap
from pathlib import Path

sys.path.append(str(Path(__file__).parents[2] / "docs" / "_ext"))

from library_tasks import EVERYDAY_CALLS, everyday_function

import p2pmed
from p2pmed.medical import CaughtUp, ClinicVisit, replace
from p2pmed.testing import PASSPHRASE, local_network
from tests.docs.test_library_pages import run


class Beds(p2pmed.Machine[str]):
    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        return self.rows.setdefault(bed, who)


def examples():
    for names in EVERYDAY_CALLS.values():
        for name in names:
            docstring = inspect.getdoc(everyday_function(name))
            if example := docstring.partition("Example::")[2]:
                yield textwrap.dedent(example)


async def test_each_example_runs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    names = {each.__name__: each for each in (Beds, CaughtUp, ClinicVisit, replace)}
    sources = list(examples())
    assert len(sources) >= 16
    async with local_network("clinic", machines=[Beds], topics=True) as network:
        await network.found_mesh()
        [node] = network.nodes
        await node.staff.add("Li", words=PASSPHRASE, roles=["nurse"])
        patient, _ = await node.patients.register(family="Tamang")
        for source in sources:
            await run(source, node=node, patient=patient, passphrase=PASSPHRASE, **names)
