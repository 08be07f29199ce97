"""What each release's county and village stored, in their homes and elsewhere, opens whole."""

import asyncio

import pytest
from frozen_county import PASSPHRASE, SCAN, WAIT_S, opened, register
from samples import COUNTIES, NEWEST_RELEASED, edition_of, releases
from thawing import assert_answers, assert_verified, store_from, thaw

from p2pmed import medical, open_node, start_from_kit
from p2pmed.app.backup.backup_file import restore_home
from p2pmed.app.drives.exchange import exchange
from p2pmed.testing import until
from tests.medical.record.test_typed_model import first


def since(release):
    """Runs a test for this release and each later one."""
    some = [each for each in releases(COUNTIES) if edition_of(each) >= edition_of(release)]
    return pytest.mark.parametrize("release", some)


@pytest.fixture
def stored(release, tmp_path, monkeypatch):
    """Unpacks the county, and returns its release's answers."""
    monkeypatch.setattr("p2pmed.app.drives.exchange.QUIET_S", 0.05)
    return thaw(COUNTIES / f"{release}.tar.xz", tmp_path, monkeypatch)


async def carry_until_confirmed(drive, county, village, entry):
    """A county that was unpacked is a restored one, which first founds a successor."""
    await until(lambda: county.mesh.status().restarted_from, "the successor", seconds=WAIT_S)
    async with asyncio.timeout(WAIT_S):
        while village.receipt(entry).level != "anchored":
            await exchange(county, drive)
            assert county.find(entry)
            await exchange(village, drive)


def test_the_last_release_has_a_county():
    assert edition_of(releases(COUNTIES)[-1]) >= NEWEST_RELEASED


@since("0.1")
async def test_both_homes_answer_as_then_and_the_drive_on_its_way_is_taken_in(stored, tmp_path):
    for home in ("shan", "mu"):
        assert_verified(tmp_path / home)
    async with opened("shan") as shan, opened("mu") as mu:
        await assert_answers(shan, stored["shan"])
        await assert_answers(mu, stored["mu"])
        await mu.receipt(bytes.fromhex(stored["referral"])).anchored(timeout=WAIT_S)
        on_drive = bytes.fromhex(stored["on_drive"])
        assert shan.find(on_drive) is None
        await carry_until_confirmed(tmp_path / "drive", shan, mu, on_drive)
    for home in ("shan", "mu"):
        assert_verified(tmp_path / home)


@since("0.1")
async def test_a_backup_is_restored_and_goes_on(stored, tmp_path):
    restore_home(tmp_path / "mu.p2pmed-backup", tmp_path / "restored")
    assert_verified(tmp_path / "restored")
    async with opened("restored") as mu:
        await assert_answers(mu, stored["backup"])
        await register(mu, "Hla")


@since("0.2")
async def test_a_visit_and_its_medicine_mean_what_was_entered(stored):
    async with opened("mu") as mu:

        async def typed(wanted):
            return (await first(mu.patients.follow(wanted))).typed

        assert [e.value.value for e in (await typed(medical.Observation)).components] == [138, 84]
        assert (await typed(medical.MedicationRequest)).quantity.value == 20
        assert (await typed(medical.MedicationDispense)).quantity.value == 14
        chart = await mu.charts.show(bytes.fromhex(stored["treated"]))
        assert ["Amoxicillin" in each.text for each in chart.medicines.lines] == [True]


@since("0.5")
async def test_a_kit_starts_a_village_that_its_county_confirms(stored, tmp_path):
    await start_from_kit(
        "tam", "kits", stored["kit"], person="Ma Aye", passphrase=PASSPHRASE, cheap=True
    )
    async with opened("shan") as shan, opened("tam") as tam:
        await tam.sessions.unlock(PASSPHRASE)
        _, receipt = await register(tam, "Hla")
        await exchange(tam, tmp_path / "drive")
        await carry_until_confirmed(tmp_path / "drive", shan, tam, receipt.id)


@since("0.3")
async def test_a_county_comes_back_from_its_store(stored, tmp_path, access):
    from p2pmed.county import store_backups

    store = store_from(tmp_path / "store", access, stored["store"]["key"])
    seat = store_backups.find_server(store, "shan")
    await asyncio.to_thread(store_backups.restore, store, seat, tmp_path / "restored")
    assert_verified(tmp_path / "restored")
    async with open_node("restored", passphrase=PASSPHRASE) as shan:  # offline, it has no store
        await assert_answers(shan, stored["store"]["answers"])
        ((_, scan),) = await shan.attachments.of(bytes.fromhex(stored["store"]["scanned"]))
        await until(shan.attachments.held, "the scan is found in the store", seconds=WAIT_S)
        async with shan.attachments.open(scan.link) as reader:
            assert await reader.read() == SCAN
