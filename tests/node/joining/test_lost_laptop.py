"""A clinic that followed the README survives the loss of its only laptop."""

import asyncio
import logging
import re
import shutil
from contextlib import AsyncExitStack
from functools import partial

import pytest

import p2pmed
from p2pmed.cli import main
from p2pmed.errors import ConfigError
from p2pmed.medical import ClinicVisit, VisitDiagnosis
from p2pmed.node.home.recovery_words import read_words
from p2pmed.testing import until

WORDS = "six random words are best"
join = partial(p2pmed.join, passphrase=WORDS, loopback=True)


@pytest.fixture
def invitation(tmp_path, monkeypatch):
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    monkeypatch.chdir(tmp_path)
    p2pmed.invite("county", role="county", place="shan", passphrase=WORDS)
    return p2pmed.invite("county", role="clinic", place="shan/mu", passphrase=WORDS)


def stored_in(folder):
    return b"".join(each.read_bytes() for each in folder.rglob("*") if each.is_file())


async def at_county(*command):
    return await asyncio.to_thread(main, [*command, "--home", "county"])


async def reads(node, patient):
    return [each.kind for each in await node.timelines.of(patient) if each.resource]


async def test_the_words_of_the_first_join_open_the_countys_copy(
    invitation, tmp_path, caplog, capfd
):
    caplog.set_level(logging.DEBUG)
    async with join("east", invitation) as clinic:
        words = clinic.recovery_words
        patient, _ = await clinic.patients.register(family="Wang")
        visit = ClinicVisit(takes=("Warfarin 5 mg",), diagnoses=(VisitDiagnosis("HIV infection"),))
        await clinic.visits.save(patient, visit)
        written = await reads(clinic, patient)
        async with join("county") as county:
            await clinic.sync.anchored()
            assert await reads(county, patient) == []  # with the very same passphrase
    everything = stored_in(tmp_path) + (caplog.text + "".join(capfd.readouterr())).encode()
    assert words.encode() not in everything
    assert read_words(words) not in everything
    shutil.rmtree("east")

    async with join("county"), AsyncExitStack() as later:
        assert await at_county("revoke", "east", "--reason", "key_compromised") == 0
        spare = await later.enter_async_context(join("east", invitation, recovery_words=words))
        await until(lambda: spare.sync.now().received_ms, "the county has answered")
        assert await at_county("replace", "east", "east") == 0
        await spare.sync.received()
        assert sorted(await reads(spare, patient)) == sorted(written)
        chart = await spare.charts.show(patient)
        assert (chart.name, chart.problems.lines[0].text) == ("Wang", "HIV infection")
        saved = await spare.visits.save(patient, ClinicVisit(complaints=("Cough",)))
        await saved.receipt.anchored(timeout=60)
        assert spare.recovery_words.endswith(words)


async def test_the_words_are_given_until_a_program_has_taken_them(invitation):
    seen = []
    for takes in (False, True, True):
        async with join("east", invitation) as clinic:
            words = takes and clinic.recovery_words
            findings = [each["code"] for each in clinic.status()["findings"]]
            seen.append((bool(words), "no_recovery_words" in findings))
    assert seen == [(False, True), (True, False), (False, False)]


async def test_mistyped_words_leave_no_folder(invitation, tmp_path):
    with pytest.raises(ConfigError, match="not valid recovery words"):
        async with join("east", invitation, recovery_words="7G2K-M9QD"):
            pass
    assert not (tmp_path / "east").exists()


async def test_the_status_names_the_steps_that_the_readme_leaves_out(invitation):
    def advice():
        return [each.do for each in spare.findings.now() if each.check != "backup"]

    async with join("county"):
        async with join("east", invitation) as clinic:
            words = clinic.recovery_words
            await clinic.patients.register(family="Wang")
            await clinic.sync.anchored()
        shutil.rmtree("east")
        async with join("east", invitation, recovery_words=words) as spare:
            assert spare.recovery_words
            await until(lambda: spare.sync.now().received_ms, "the county has answered")
            await until(lambda: "p2pmed replace" in str(advice()), "it knows the lost one")
            saved = (await spare.patients.register(family="Luo"))[1]
            assert not re.search("switch them on|facility join", str(advice()))
            commands = re.findall(r"`p2pmed ((?:revoke|replace) [^`]*)`", str(advice()))
            assert [each.split()[0] for each in commands] == ["revoke", "replace"]
            for each in commands:
                assert await at_county(*each.split()) == 0
            await saved.anchored(timeout=60)
            await until(lambda: "p2pmed re" not in str(advice()), "no step is left")


async def test_of_two_devices_with_one_name_the_lost_one_is_listed_first(invitation, capfd):
    async with join("county"):
        async with join("east", invitation) as clinic:
            words, lost = clinic.recovery_words, clinic.key.hex()[:8]
            await clinic.sync.anchored()
        shutil.rmtree("east")
        async with join("east", invitation, recovery_words=words) as spare:
            await until(lambda: spare.sync.now().received_ms, "the county has answered")
            assert await at_county("revoke", "east") != 0
            told = " ".join(capfd.readouterr().err.split())
            assert f"silent is first: {lost} at shan/mu/east, last active 2" in told
            assert f"; {spare.key.hex()[:8]} at shan/mu/east, last active 2" in told
            assert await at_county("revoke", lost) == 0
            assert await at_county("replace", "east", "east") == 0


async def test_a_colleague_that_was_off_learns_that_the_spare_has_joined(invitation):
    """The spare already takes it for a colleague, while it still takes the spare for a stranger."""
    async with join("east", invitation) as east:
        words = east.recovery_words
        patient, _ = await east.patients.register(family="Devi")
        admission = await east.facility.new_admission()
        async with join("west", invitation, admission=admission.text) as west:
            pass
    async with join("county") as county, AsyncExitStack() as later:
        async with join("west") as west:
            await west.sync.received()
            await until(lambda: county.desk.describe(west.key).place == "shan/mu/east", "admitted")
            await county.devices.revoke(east.key, keep=[west.key])
            await until(lambda: west.status()["seat"] is not None, "west has taken over")
            spare = await later.enter_async_context(join("spare", invitation, recovery_words=words))
        await county.devices.revoke(east.key, keep=[west.key], successor=spare.key)
        await until(lambda: spare.desk.describe(spare.key).place == "shan/mu/east", "it has moved")
        async with join("west"), asyncio.timeout(60):
            await spare.facility.admitted()
        found = await spare.search.find_people("Devi")
        assert [each.patient for each in found.patients] == [patient]
