"""What a person reads once a node runs."""

from __future__ import annotations

import asyncio
import os
import sys

import pytest

import p2pmed
from p2pmed.app.admin.control_client import is_served
from p2pmed.cli.run import ready_line
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.testing import PASSPHRASE


def test_whoever_starts_a_node_reads_where_its_pages_are() -> None:
    """With two nodes on a machine, only the node itself knows which port its pages have."""
    assert ready_line(7420, 7481) == "ready on port 7420, pages at http://127.0.0.1:7481/"
    assert ready_line(7420, 0) == "ready on port 7420"
    told = ready_line(7420, 7480, is_practice=True, why_locked="at start")
    assert told.startswith("PRACTICE, nobody is real: ready")
    assert told.endswith("locked (at start): `p2pmed unlock`")


@pytest.mark.lengthy
async def test_a_node_goes_on_if_nobody_reads_its_output(tmp_path):
    home, config = tmp_path / "home", p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    about = {"name": "Mu", "roles": ["clinic"], "place": "shan", "config": config}
    init_home(home, **about, passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)
    reading, writing = os.pipe()
    os.close(reading)
    program = (
        "import sys; from p2pmed.system import processes; from p2pmed.cli import main; "
        "processes.notify_supervisor = lambda *_: print('goes on', file=sys.stderr); main()"
    )
    node = await asyncio.create_subprocess_exec(
        *(sys.executable, "-c", program, "run", "--home", home),
        stdout=writing,
        stderr=asyncio.subprocess.PIPE,
        env=os.environ | {"P2PMED_PASSPHRASE": PASSPHRASE},
    )
    os.close(writing)
    await node.stderr.readuntil(b"goes on")  # raises if the node ends before
    assert await is_served(home)
    node.terminate()
    await node.wait()
