"""*Replace this laptop*, and the list of kits at a county that has lost its disk."""

from __future__ import annotations

import aiohttp
import pytest

from p2pmed import Locked, open_node
from p2pmed.app.provisioning.kits.answers import NO_FILE
from p2pmed.app.provisioning.kits.files import kits_in
from p2pmed.app.provisioning.kits.first_start import open_kit
from p2pmed.app.provisioning.laptops.first_run import FirstRun
from p2pmed.app.web.pages.first_run import FirstRunPage
from p2pmed.errors import Conflict
from p2pmed.mesh.places import listed
from p2pmed.mesh.successors import succession_refs
from p2pmed.node.admin import own_ledger
from p2pmed.node.home.recovery_words import encode_recovery_words, show_recovery_words
from p2pmed.node.home.setup import self_enrol
from p2pmed.replica.county_sync.copies import copy_client
from p2pmed.testing import until
from tests.node.test_by_need import register
from tests.node.test_kits import HERE, NURSE, ask, carry, county, laptop, prepared, states  # noqa: F401
from tests.node.test_laptops import CLERK, WORDS, new_home
from tests.web.pages.test_two_places import signed_in


async def test_one_act_revokes_both_and_its_kit_asks_for_the_words(county, laptop, tmp_path):  # noqa: F811
    drive, (slip, _) = tmp_path / "drive", await prepared(county, "village\nMu\nTam\n")
    old = await laptop(slip)
    await carry(old, county, tmp_path)
    with pytest.raises(Locked):
        await county.kits.replace_laptop("Mu", drive, "another passphrase")
    assert await states(county) == {"Mu": "in-use", "Tam": "ready"}
    async with signed_in(county) as pages:
        await pages.post("/signin", person="keeper", words=WORDS, to="/county")
        assert 'value="replace"' in (await pages.post("/kits", act="ask", name="Mu"))[2]
        await pages.post("/kits", act="replace", name="Mu", passphrase=CLERK)
    assert await states(county) == {"Mu": "ready", "Tam": "ready"}
    [new] = (await county.kits.make(drive, CLERK, only="Mu")).slips
    assert not (drive / slip.file).exists()

    kit, run = open_kit(kits_in(drive), new.code), FirstRun(tmp_path / "new", HERE, cheap=True)
    assert kit.contents.ledger == old.ledger
    await run.begin_by_kit(kit, person="Ma Aye", passphrase=NURSE)
    first_run, jar = FirstRunPage(run), aiohttp.CookieJar(unsafe=True)
    async with first_run.served(), aiohttp.ClientSession(cookie_jar=jar) as browser:
        origin = f"http://127.0.0.1:{first_run.port}"

        async def typed(words):
            form = {"data": {"act": "use", "words": words}, "headers": {"Origin": origin}}
            return await (await browser.post(f"{origin}/lost-words", **form)).text()

        assert 'action="/lost-words"' in await (await browser.get(first_run.address)).text()
        assert "not valid" in await typed("not the words")
        assert "another computer" in await typed(show_recovery_words(county.sessions.folder, WORDS))
        # as the paper of a replacement that the county never heard of
        shown = show_recovery_words(old.sessions.folder, NURSE)
        included = f"{encode_recovery_words(bytes(range(32)))}-{shown}"
        assert "write down these words" in await typed(included)
    async with open_node(run.home, passphrase=NURSE, network=False) as node:
        await node.sessions.unlock(NURSE)
        assert (node.ledger, len(node.sessions._boxes())) == (None, 3)


async def test_a_village_gives_a_new_county_the_list_of_kits(county, laptop, tmp_path):  # noqa: F811
    slip, _ = await prepared(county, "village\nMu\nTam\n")
    await carry(county, mu := await laptop(slip), tmp_path)
    home = new_home(tmp_path / "again", "county", "shan")
    self_enrol(tmp_path / "authority", WORDS, home, WORDS)
    async with open_node(home, passphrase=WORDS) as again:
        await again.found_mesh()
        await carry(mu, again, tmp_path)
        assert await states(again) == {"Mu": "in-use", "Tam": "ready"}
        assert (await again.kits.show("Tam")).notes == (NO_FILE,)
        with pytest.raises(Conflict, match="another computer"):
            await again.kits.files(only="Tam")
        await again.kits.revoke("Tam")
        assert not (await again.kits.show("Tam")).is_valid


async def test_a_replacement_has_the_lost_log_before_it_hears_that_it_succeeds(
    county,  # noqa: F811
    laptop,  # noqa: F811
    tmp_path,
    monkeypatch,
):
    """Logs come before the county's list. Meanwhile it waits, and its clinic's work is no news."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(copy_client, "AGAIN_MS", 500)
    slips, address = await prepared(county, "village\nMu\nTam\n"), f"127.0.0.1:{county.port}"
    old, tam = [await laptop(each) for each in slips]
    for node in (old, tam):
        node.dial(address)
    place = tam.desk.scope.own_place
    await until(lambda: place in listed(old.state(), old.desk.logs), "the places", seconds=30)
    patient = await register(old, "Sai")
    await old.visits.record(patient, upper="128", lower="82", diagnoses=["Malaria"])
    sent = (await old.referrals.send(patient, place, reason="A knee")).receipt
    await sent.anchored(timeout=30)
    words = show_recovery_words(old.sessions.folder, NURSE)
    old.inner.shell.set_online(False)
    [slip] = (await county.kits.replace_laptop("Mu", tmp_path / "drive", CLERK)).slips

    with monkeypatch.context() as slow:
        slow.setattr(copy_client.CopyClient, "can_take", False)
        new = await laptop(slip, "new", words=words)
        new.dial(address)
        await until(lambda: new.find(sent.id) and new.ledger, "the lost log", seconds=30)
        await new.catch_up()
        assert (await ask(new, "patient.list"))["patients"]
        assert not succession_refs(new.state(), new.key)
        assert not (await new.inbox.of(patient)).items
        with pytest.raises(Conflict, match="have not arrived yet"):
            await new.referrals.close(sent.id)
    await until(lambda: not new.desk.asking.awaits_records, "the county's list", seconds=30)
    assert not (await new.inbox.of(patient)).items
    assert (await new.referrals.close(sent.id)).verdict.applied
