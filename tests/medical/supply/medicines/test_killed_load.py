"""A process is killed while it loads clinical rules."""

import asyncio
import shutil
import subprocess
import sys
from itertools import count

import pytest

from p2pmed.medical.supply.medicines.rulebook.rule import RULES_MAX
from p2pmed.node.home.setup import init_home, self_enrol
from p2pmed.node.node import open_node
from tests.harness.homes import PASSPHRASE

RULES = 2 * RULES_MAX + 1
TABLE = "id,kind,of,most_day\n" + "".join(f"own.{e},dose,zinc,{50 + e}\n" for e in range(RULES))
LOADING = """
import asyncio, os, sys
import p2pmed

async def main(home, passphrase, commits):
    async with p2pmed.open_node(home, passphrase=passphrase, network=False) as node:
        commit, left = type(node.desk.disk)._commit_staged, [int(commits)]

        async def until_killed(disk):
            if written := await commit(disk):
                left[0] -= 1
            if not left[0]:
                os.kill(os.getpid(), 9)  # SIGKILL; Windows ends it with this status
            return written

        type(node.desk.disk)._commit_staged = until_killed
        await node.medicines.load_rules(sys.stdin.read())
        sys.exit("it was not killed")

asyncio.run(main(*sys.argv[1:]))
"""


def loaded(node):
    return len(node.medicines.rules("own.").rules)


@pytest.mark.lengthy
async def test_all_of_a_killed_load_applies_or_none(care_authority, tmp_path):
    """Killed after each commit, up to the first with a rule. Three transactions hold them."""
    first, seen = tmp_path / "home", []
    init_home(first, name="Shan", roles=["county"], place="shan", passphrase=PASSPHRASE, cheap=True)
    self_enrol(care_authority, PASSPHRASE, first, PASSPHRASE)
    for commits in count(1):
        home = shutil.copytree(first, tmp_path / str(commits))
        program = [sys.executable, "-c", LOADING, home, PASSPHRASE, str(commits)]
        ended = await asyncio.to_thread(subprocess.run, program, input=TABLE.encode(), check=False)
        assert abs(ended.returncode) == 9
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            seen.append(loaded(node))
            if seen[-1]:
                await node.tables.undo(node.tables.loads().loads[0].load)
                assert loaded(node) == 0
                break
            await node.medicines.load_rules(TABLE)
            assert loaded(node) == RULES
    assert (seen[0], seen[-1]) == (0, RULES)
