"""A new computer is restored on the first page of ``p2pmed start``."""

from __future__ import annotations

import shutil
from datetime import date

import aiohttp
import pytest

from p2pmed import Config, ConfigError, open_node
from p2pmed.app.backup.backup_file import SUFFIX, back_up_stopped
from p2pmed.app.provisioning.laptops.first_run import FirstRun, Step
from p2pmed.app.web.pages import first_run
from p2pmed.mesh.membership import member
from p2pmed.node.joining import issuing_keys
from p2pmed.system import drives
from p2pmed.testing.homes import until

WORDS = "for these tests only"
HERE = Config(host="127.0.0.1", port=0, discovery=False, functions=())


@pytest.fixture
async def stick(tmp_path, monkeypatch):
    """Has four backups of a clinic whose computer is gone. A folder stands in for the drive."""
    for module in (issuing_keys, first_run):
        monkeypatch.setattr(module, "share_a_disk", lambda folder, home: False)
    monkeypatch.setattr(first_run, "mounted_drives", lambda: [tmp_path / "stick"])
    for name in ("stick", "key"):
        (tmp_path / name).mkdir()
    run = FirstRun(tmp_path / "old", HERE, cheap=True)
    run.begin(name="Mu", kind="alone", today=date.today().isoformat(), passphrase=WORDS)
    run.found(place="Mu", clerk="the clerk's own words", sticks=[tmp_path / "key"])
    async with open_node(run.home, passphrase=WORDS, network=False) as node:
        await node.found_mesh()
    for name in ("2035-n9", "2027-n10", "2027-n11-damaged"):
        back_up_stopped(run.home, tmp_path / "stick" / f"mu-daily-{name}{SUFFIX}")
    back_up_stopped(run.home, torn := tmp_path / "stick" / f"mu-daily-2027-n12{SUFFIX}")
    torn.write_bytes(torn.read_bytes()[:20_000])
    shutil.rmtree(run.home)
    return tmp_path / "stick"


async def test_the_newest_whole_backup_is_offered_and_a_wrong_passphrase_leaves_nothing(
    tmp_path, stick
):
    run = FirstRun(tmp_path / "new", HERE, cheap=True)
    page, jar = first_run.FirstRunPage(run), aiohttp.CookieJar(unsafe=True)
    async with page.served(), aiohttp.ClientSession(cookie_jar=jar) as browser:
        origin = f"http://127.0.0.1:{page.port}"

        async def send(**form):
            answer = await browser.post(f"{origin}/about", data=form, headers={"Origin": origin})
            return await answer.text()

        assert "Restore from a backup" in await (await browser.get(page.address)).text()
        best = str(stick / f"mu-daily-2027-n10{SUFFIX}")
        assert f'value="{best}" checked' in await send(act="backups")

        assert 'role="alert"' in await send(act="restore", backup=best, passphrase="not these")
        assert "no backup was found" in (await send(act="restore", folder=str(tmp_path))).lower()
        assert run.step is Step.ABOUT
        assert not run.home.exists()

        assert "is restored" in await send(act="restore", backup=best, passphrase=WORDS)
        assert run.step is Step.DONE
    async with open_node(run.home, passphrase=WORDS, network=False) as node:
        assert node.status()["ledger"] is not None


async def test_a_restored_computer_is_renewed_with_the_network_key(tmp_path, stick, monkeypatch):
    run = FirstRun(tmp_path / "new", HERE, cheap=True)
    run.restore(stick / f"mu-daily-2027-n10{SUFFIX}", WORDS)
    old = issuing_keys.own_credential(run.home)
    async with open_node(run.home, passphrase=WORDS, network=False) as node:
        monkeypatch.setattr(drives, "mounted_drives", lambda: [stick])
        with pytest.raises(ConfigError, match="no USB drive with the network's master key"):
            await node.laptops.renew("the clerk's own words")
        monkeypatch.setattr(drives, "mounted_drives", lambda: [stick, tmp_path / "key"])
        await node.laptops.renew("the clerk's own words")
    new = issuing_keys.own_credential(run.home)
    assert new.not_after > old.not_after
    assert (new.roles, new.place) == (old.roles, old.place)
    async with open_node(run.home, passphrase=WORDS, network=False) as node:
        await until(
            lambda: member(node.state(), node.key).serial == new.serial, "the new credential"
        )
