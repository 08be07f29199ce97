"""A device's membership is a source of its grants."""

from __future__ import annotations

import asyncio
import json

import pytest
import skipping_time
from raw_copy import RawCopy, box_of

from p2pmed.errors import Denied
from p2pmed.identity.revocation import EVERY_SERIAL, Revocation, RevocationReason
from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.patient.consent import service
from p2pmed.medical.record.consent import current_epoch, rotation_due
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.scopes import seal_reader_note
from p2pmed.testing import local_network
from tests.medical.record.access.patients import add, observation, register
from tests.node.test_county_model import ask


async def listed(node):
    return sum(each["name"] == "Htun" for each in (await ask(node, "patient.list"))["patients"])


@pytest.mark.parametrize("reason", [RevocationReason.KEY_COMPROMISED, RevocationReason.SUPERSEDED])
@pytest.mark.promise("threats.md", "a stolen device that goes on getting keys")
@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
async def test_a_revocation_ends_a_devices_grants_and_a_theft_what_it_passed_on(
    opened_at, meet, reason
):
    mu, county = await opened_at("mu"), await opened_at("county", "county", "shan")
    tam, loi = [await opened_at(name, "clinic", f"shan/{name}") for name in ("tam", "loi")]
    await meet(mu, county, tam, loi)
    patient, other = await register(mu), await register(mu)
    await mu.consent.grant(patient, tam.keys.box_public)
    await add(mu, patient)
    await meet(mu, tam)
    passed_on = await tam.consent.grant(patient, loi.keys.box_public)
    await meet(mu, tam, loi)
    for node in (mu, tam, loi):  # else the revocation may be ordered first, and refuse the grant
        await node.found_mesh()
        await node.receipt(passed_on.id).final(timeout=30)
    assert await listed(loi) == 1

    await county.submit(Revocation(tam.key, EVERY_SERIAL, reason, ""))
    await meet(mu, county, tam, loi)
    is_orderly = reason is RevocationReason.SUPERSEDED
    assert [bool(each.opener.grants(patient)) for each in (tam, loi)] == [is_orderly] * 2
    assert await listed(loi) == is_orderly
    keys = {each.key for each in mu.consent.readers(patient)}
    assert (tam.keys.box_public in keys, loi.keys.box_public in keys) == (False, is_orderly)
    for refused in (mu.consent.grant(other, tam.keys.box_public), register(mu, tam)):
        with pytest.raises(Denied, match="has been blocked"):
            await refused

    assert await mu.consent.turning.run() == 1
    assert [current_epoch(mu.state(), each) for each in (patient, other)] == [1, 0]
    assert (rotation_due(mu.state(), patient), await mu.consent.turning.run()) == (False, 0)


@pytest.mark.parametrize("way", ["record", "visit", "file"])
@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
@pytest.mark.promise("threats.md", "a stolen device that goes on getting keys")
async def test_the_first_entry_after_a_theft_has_new_keys(opened_at, meet, tmp_path, way):
    """The background job has not run yet."""
    mu, county = await opened_at("mu"), await opened_at("county", "county", "shan")
    tam = await opened_at("tam", "clinic", "shan/tam")
    await meet(mu, county, tam)

    async def import_file(text):
        who = {"resourceType": "Patient", "id": "1", "name": [{"text": "Htun"}]}
        who |= {"birthDate": "1980-01-02", "identifier": [{"system": "urn:x:n", "value": "7"}]}
        seen = json.loads(observation(text, subject={"reference": "Patient/1"}))
        bundle = {"resourceType": "Bundle", "type": "collection"}
        bundle["entry"] = [{"resource": who}, {"resource": seen}]
        (file := tmp_path / f"{text}.json").write_text(json.dumps(bundle))
        await ask(mu, "import.fhir", paths=[str(file)])

    def keys():
        records = (each for each in mu.desk.about(patient) if each.kind == "record.add")
        return {each.id: mu.body(each).sealed.key_id for each in records}

    await import_file("Cough")
    [patient] = mu.patients.known()
    await mu.visits.record(patient, weight="60")
    await mu.consent.grant(patient, tam.keys.box_public)
    await county.submit(Revocation(tam.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, ""))
    await meet(mu, county)
    old = keys()
    if way == "visit":
        await mu.visits.record(patient, weight="61")
    else:
        await (add(mu, patient) if way == "record" else import_file("Rash"))
    new = {key for name, key in keys().items() if name not in old}
    assert new
    assert new.isdisjoint(old.values())


@pytest.mark.promise("threats.md", "a day's grant made permanent")
async def test_passed_on_access_gets_new_keys_of_no_more_than_its_giver_had(
    opened_at, meet, monkeypatch
):
    mu, tam, loi, kyi = [
        await opened_at(e, "clinic", f"shan/{e}") for e in ("mu", "tam", "loi", "kyi")
    ]
    patient, given = await register(mu), (Category.GENERAL, Category.LABORATORY)
    await mu.consent.grant(patient, tam.keys.box_public, categories=given)
    await meet(mu, tam, loi, kyi)
    await tam.consent.grant(patient, kyi.keys.box_public, categories=[Category.LABORATORY])
    monkeypatch.setattr(  # a changed program claims to have given everything
        service,
        "seal_reader_note",
        lambda to, **more: seal_reader_note(dict.fromkeys(to, Category), **more),
    )
    await tam.consent.grant(patient, loi.keys.box_public)
    await meet(mu, tam, loi, kyi)
    await mu.consent.rotate(patient)
    await meet(mu, tam, loi, kyi)
    scopes = {each.key: each.categories for each in mu.consent.readers(patient)}
    for node, categories in ((loi, {*given}), (kyi, {Category.LABORATORY})):
        assert {*scopes[node.keys.box_public]} == categories
        assert {key.category for key in node.opener.ring(patient) if key.epoch == 1} == categories
    assert {each.categories for each in kyi.consent.readers(patient)} == {None}


@pytest.mark.promise("threats.md", "a stolen device that goes on getting keys")
async def test_a_stolen_holder_of_the_facilitys_key_opens_nothing_new(opened_at, meet):
    """Nobody renews the key by hand, and the remaining colleague goes on reading."""
    county = await opened_at("county", "county", "shan")
    mu, desk, stolen = [await opened_at(name) for name in ("mu", "desk", "stolen")]
    await meet(mu, desk, stolen, county)
    await mu.consent.facility.publish()
    patient = await register(mu)
    old = await add(mu, patient)
    await county.submit(Revocation(stolen.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, ""))
    await meet(mu, county)
    new, logs = await add(mu, patient), mu.desk.logs
    copy = RawCopy(
        [e for log, end in logs.frontier() for e in logs.entries(log, 0, end)], mu.network
    )
    loot = copy.plunder([box_of(stolen)])
    assert (loot.opens(old.id), loot.opens(new.id)) == (True, False)
    assert copy.plunder([box_of(desk)]).opens(new.id)


@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
async def test_the_first_entry_after_a_reader_left_has_new_keys(opened_at, meet):
    mu, tam = await opened_at("mu"), await opened_at("tam", "clinic", "shan/tam")
    patient = await register(mu)
    grant = await mu.consent.grant(patient, tam.keys.box_public)
    await meet(mu, tam)
    kept = {key.key_id for key in tam.opener.ring(patient)}
    await tam.consent.revoke(patient, grant.id)
    await meet(mu, tam)
    assert mu.body(await add(mu, patient)).sealed.key_id not in kept


@pytest.mark.promise("privacy.md", "Revoking a grant changes the keys")
async def test_another_writer_uses_the_new_keys_once_it_has_heard(opened_at, meet):
    mu, tam, loi = [await opened_at(e, "clinic", f"shan/{e}") for e in ("mu", "tam", "loi")]
    patient = await register(mu, loi)
    grant = await mu.consent.grant(patient, tam.keys.box_public)
    await meet(mu, tam, loi)
    kept = {key.key_id for key in tam.opener.ring(patient)}
    assert loi.body(await add(loi, patient)).sealed.key_id in kept
    revoked = (await mu.consent.revoke(patient, grant.id)).entry
    assert [public_key_id(each.keys.box_public) in revoked.raw for each in (loi, tam)] == [
        True,
        False,
    ]
    await meet(mu, loi)
    assert loi.body(await add(loi, patient)).sealed.key_id not in kept
    assert [each for each in Category if not mu.opener.ring(patient).current(each).epoch] == []


@pytest.mark.parametrize("ended", ["grant", "device"])
@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
@pytest.mark.promise("threats.md", "a stolen device that goes on")
def test_keys_change_unasked_within_a_minute_though_the_news_never_pauses(ended):
    async def story(_):
        async with local_network("clinic") as network:
            (mu,) = network.nodes
            county = await network.open(network.home("county", place="county"))
            tam = await network.open(network.home("clinic", place="county/tam"))
            patient, other = await register(mu), await register(mu)
            grant = await mu.consent.grant(patient, tam.keys.box_public)
            await asyncio.sleep(20)  # the job has done what the start gave it
            if ended == "grant":
                await tam.consent.revoke(patient, grant.id)
            else:
                reason = RevocationReason.KEY_COMPROMISED
                revoked = await county.submit(Revocation(tam.key, EVERY_SERIAL, reason, ""))
                assert revoked.verdict.applied
            now = asyncio.get_running_loop().time
            began = now()
            while not any(
                (each.kind, each.author) == ("access.rotate", mu.key)
                for each in mu.desk.about(patient)
            ):
                assert now() - began < 60
                await add(mu, other)
                await asyncio.sleep(1.9)

    skipping_time.run(story, 0)


@pytest.mark.promise("privacy.md", "If a reader ends its own grant")
async def test_keys_change_before_an_entry_that_is_no_fhir_resource(opened_at, meet):
    mu, tam = await opened_at("mu"), await opened_at("tam", "clinic", "shan/tam")
    patient = await register(mu)
    grant = await mu.consent.grant(patient, tam.keys.box_public)
    await mu.appointments.offer(mu.key, "Ward", mu.desk.days.this_day() + 7, at=(540,), weeks=1)
    await meet(mu, tam)
    await tam.consent.revoke(patient, grant.id)
    await meet(mu, tam)
    await mu.appointments.book(patient, mu.appointments.free().times[0].slot, why="Cough")
    assert not rotation_due(mu.state(), patient)


@pytest.mark.promise("threats.md", "a stolen device that goes on getting keys")
async def test_keys_that_a_thief_had_through_the_facility_change_without_a_write(opened_at, meet):
    county = await opened_at("county", "county", "shan")
    mu, stolen = await opened_at("mu"), await opened_at("stolen")
    await meet(mu, stolen, county)
    await mu.consent.facility.publish()
    patient = await register(mu)
    assert await mu.consent.turning.run() == 0
    await county.submit(Revocation(stolen.key, EVERY_SERIAL, RevocationReason.KEY_COMPROMISED, ""))
    await meet(mu, county)
    await mu.consent.turning.run()
    assert current_epoch(mu.state(), patient) == 1
