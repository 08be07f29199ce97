"""A power cut during a restore leaves no home that opens, and the restore can be repeated."""

import shutil

from homes import PASSPHRASE

from p2pmed import open_node
from p2pmed.app.backup import backup_file
from p2pmed.storage.home_folders import is_vacant


async def test_a_restore_that_was_cut_short_is_repeated(make_home, tmp_path, monkeypatch):
    home, file, cut = make_home(), tmp_path / "kept", tmp_path / "cut"
    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await node.patients.receive(family="Wang")
    backup_file.back_up_stopped(home, file)
    put_back = backup_file._put_back

    def photographed(source, database, beside):
        shutil.copytree(database.parent, cut)
        return put_back(source, database, beside)

    with monkeypatch.context() as patched:
        patched.setattr(backup_file, "_put_back", photographed)
        backup_file.restore_home(file, tmp_path / "first")
    assert is_vacant(cut)
    backup_file.restore_home(file, cut)
    async with open_node(cut, passphrase=PASSPHRASE, network=False) as node:
        assert len(node.patients.known()) == 1
