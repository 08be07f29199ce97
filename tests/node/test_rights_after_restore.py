"""Revoked tokens and removed staff after a restore from an older backup."""

from __future__ import annotations

from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from p2pmed.cli.backup import restore_lines
from p2pmed.medical.record.ended_rights import ENDINGS
from p2pmed.node.home.backup import copy_home, restore_home
from p2pmed.node.node import open_node
from p2pmed.node.staff import Staff
from p2pmed.node.staff_roles import StaffRole
from p2pmed.testing.homes import PASSPHRASE, LocalNetwork, local_network, until


@pytest.mark.parametrize("is_last", [False, True])
async def test_rights_end_again_when_the_log_is_back(tmp_path: Path, is_last: bool) -> None:
    """Other tokens and staff stay, and so does the backup's last administrator."""
    async with local_network() as network:
        home = network.home("clinic", name="first")
        neighbour = await network.open(network.home("clinic", name="second"))
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            staff = Staff(node)
            gone = "keeper" if is_last else "Aye"
            await staff.add("Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
            await node.sessions.unlock(PASSPHRASE, name="Aye")
            people = {"lab": "Aye", "hers": gone, "kept": "Aye" if is_last else ""}
            if not is_last:
                await node.sessions.unlock(PASSPHRASE, name="keeper")
            made = [node.tokens.create(name, staff=who).secret for name, who in people.items()]
            copy_home(home, tmp_path / "backup")
            node.tokens.revoke("lab")
            await staff.add("Bo", words=PASSPHRASE)
            staff.remove(gone)
        async with AsyncExitStack() as stack:
            meanwhile = LocalNetwork(tmp_path, stack)
            meanwhile.nodes.append(neighbour)
            await meanwhile.open(home)
            await until(lambda: len([*neighbour.desk.logs.about(ENDINGS)]) == 2, "both marks")
        restore_home(tmp_path / "backup", tmp_path / "new")
        restored = await network.open(tmp_path / "new")
        restored.sessions.lock()
        await until(lambda: not restored.tokens.of(made[0]), "the token has ended")
        assert [bool(restored.tokens.of(each)) for each in made] == [False, False, True]
        names = [each.name for each in restored.sessions.staff()]
        assert names == (["Aye", "keeper"] if is_last else ["keeper"])


async def test_a_lone_device_ends_them_at_the_restore(tmp_path: Path) -> None:
    """By the old home beside the new one, even without its database; elsewhere by one flag."""
    async with local_network() as network:
        home = network.home("clinic", name="first")
        async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
            await Staff(node).add("Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
            people = {"lab": "", "hers": "Aye", "kept": ""}
            made = [node.tokens.create(name, staff=who).secret for name, who in people.items()]
            copy_home(home, tmp_path / "backup")
            node.tokens.revoke("lab")
            Staff(node).remove("Aye")
        (home / "node.db").unlink()
        for name in ("second", "third"):  # the second passes on what it was told
            told = restore_home(tmp_path / "backup", home.with_name(name))
            async with open_node(home.with_name(name), passphrase=PASSPHRASE, network=False) as new:
                assert [bool(new.tokens.of(each)) for each in made] == [False, False, True]
                assert [each.name for each in new.sessions.staff()] == ["keeper"]
            assert (told["ended_tokens"], told["ended_staff"]) == (["lab", "hers"], ["Aye"])
            (home / "ended").unlink(missing_ok=True)
    assert "--end-tokens" in restore_lines(restore_home(tmp_path / "backup", tmp_path / "a"))[-2]
    told = restore_home(tmp_path / "backup", tmp_path / "b", end_tokens=True)
    assert (told["ended_tokens"], told["ended_staff"]) == (["lab", "hers", "kept"], [])
    async with open_node(tmp_path / "b", passphrase=PASSPHRASE, network=False) as new:
        assert not new.tokens.list().tokens
