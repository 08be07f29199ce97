"""Who a patient is, put right: whatever names the patient follows, here, elsewhere and later."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from p2pmed.errors import Conflict, Denied, InvalidTransaction
from p2pmed.medical import Correction, Demographics, Identifier, PatientName
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.access.record_category import record_sealer, with_chosen_category
from p2pmed.medical.record.blind_index import IndexUse
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.node.home.setup import init_home, self_enrol
from p2pmed.node.node import Node, open_node

PASSPHRASE = "for these tests only"


def named(node: Node, family: str, *given: str, **more: Any) -> Demographics:
    """Somebody to be registered."""
    name = PatientName(family=family, given=given)
    return Demographics(patient=node.patients.new_pseudonym(), names=(name,), **more)


async def names(node: Node) -> list[str]:
    """What `p2pmed patient list` shows."""
    await node.catch_up()
    return [row.name for row in (await node.patients.everybody()).patients]


async def found(node: Node, **asked: str) -> list[tuple[bytes, tuple[str, ...]]]:
    """Pseudonyms and reasons of a search."""
    answer = await node.search._patients(**asked)
    return [(one.patient, one.reasons) for one in answer.patients]


async def title(node: Node, patient: bytes) -> str:
    """The name on a printed summary."""
    return (await node.summaries.printed(patient)).person["name"]


async def test_everything_follows_a_correction(opened_at: Any, meet: Any) -> None:
    """List, search, summary and record, at the clinic and at a hospital that was granted; the
    wrong name and date find nobody any more.
    """
    clinic, county = await opened_at("clinic"), await opened_at("county", "hospital", "shan")
    await meet(clinic, county)
    await clinic.search._keys.begin(IndexUse.SEARCH, "shan/mu")
    await clinic.search._keys.admit(IndexUse.SEARCH, "shan/mu", county.keys.box_public)
    who = named(clinic, "Okafor", "Chidinma", birth_date="1985-03-12")
    patient, _ = await clinic.patients.register(who)
    await clinic.consent.grant(patient, county.keys.box_public)
    assert [one for one, _ in await found(clinic, name="Okafor Chidinma")] == [patient]
    await meet(clinic, county)
    assert [one for one, _ in await found(county, name="Okafor Chidinma")] == [patient]
    change = Correction(
        family="Mbeki",
        birth_date="1958-03-12",
        identifiers=(Identifier("A-4711"),),
    )
    receipt = await clinic.patients._correct(patient, change)
    assert receipt.verdict.applied
    await meet(clinic, county)
    for node in (clinic, county):
        assert await names(node) == ["Chidinma Mbeki"]
        assert [one for one, _ in await found(node, name="Mbeki Chidinma")] == [patient]
        assert [one for one, _ in await found(node, identifier="A-4711")] == [patient]
        assert await found(node, birth="1985-03-12") == []
        assert await found(node, name="Okafor") == []
        assert await title(node, patient) == "Chidinma Mbeki"
        kinds = [(item.kind, item.superseded) for item in await node.patients.timeline(patient)]
        assert kinds == [("Patient", True), ("Patient", False)]


async def test_corrections_made_apart_both_hold(opened_at: Any, meet: Any) -> None:
    """The name put right here and the birth date there: after they meet, both are right at both,
    with nothing in conflict; and taking one back takes back no more than it.
    """
    clinic, county = await opened_at("clinic"), await opened_at("county", "hospital", "shan")
    await meet(clinic, county)
    patient, _ = await clinic.patients.register(named(clinic, "Wnag", "Mei"))
    await clinic.consent.grant(patient, county.keys.box_public)
    await meet(clinic, county)
    name = await clinic.patients._correct(patient, Correction(family="Wang"))
    await county.patients._correct(patient, Correction(birth_date="1985-03-12"))
    await meet(clinic, county)
    for node in (clinic, county):
        known = json.loads(await node.people.known(patient) or b"{}")
        assert (known["name"][0]["family"], known["birthDate"]) == ("Wang", "1985-03-12")
        assert await title(node, patient) == "Mei Wang"
        assert not any(item.rivals for item in await node.patients.timeline(patient))
    await clinic.patients.retract(name.id, reason="wrong-person")
    await meet(clinic, county)
    for node in (clinic, county):
        known = json.loads(await node.people.known(patient) or b"{}")
        assert (known["name"][0]["family"], known["birthDate"]) == ("Wnag", "1985-03-12")


async def test_a_correction_outlives_the_program(care_authority: Path, tmp_path: Path) -> None:
    """After a restart the patient is who the correction says."""
    home = tmp_path / "home"
    init_home(home, name="x", roles=["clinic"], place="shan", passphrase=PASSPHRASE, cheap=True)
    self_enrol(care_authority, PASSPHRASE, home, PASSPHRASE)
    async with open_node(home, passphrase=PASSPHRASE, network=False) as clinic:
        await clinic.search._keys.begin(IndexUse.SEARCH, "shan")
        patient, _ = await clinic.patients.register(named(clinic, "Okafor", "Chidinma"))
        await found(clinic, name="Okafor")
        await clinic.patients._correct(patient, Correction(family="Mbeki"))
    async with open_node(home, passphrase=PASSPHRASE, network=False) as again:
        assert await names(again) == ["Chidinma Mbeki"]
        assert await found(again, name="Okafor") == []
        assert [one for one, _ in await found(again, name="Mbeki")] == [patient]


async def test_only_who_may_know_the_patient_corrects(opened_at: Any, meet: Any) -> None:
    """Who was granted a bill, or nothing, renames nobody; not even past our own calls."""
    clinic, insurer = await opened_at("clinic"), await opened_at("payer", "insurer", "shan")
    await meet(clinic, insurer)
    patient, registered = await clinic.patients.register(named(clinic, "Wang"))
    await meet(clinic, insurer)
    with pytest.raises(Denied):
        await insurer.patients._correct(patient, Correction(family="Li"))
    await clinic.consent.grant(patient, insurer.keys.box_public, categories=[Category.INSURANCE])
    await meet(clinic, insurer)
    with pytest.raises(Denied):
        await insurer.patients._correct(patient, Correction(family="Li"))
    forged = with_chosen_category(read_resource(named(insurer, "Li").to_fhir()), Category.INSURANCE)
    sealed = record_sealer(insurer, patient)(forged)
    refs = insurer.consent.refs(patient, registered.id, *insurer.consent.standing(patient))
    drafts = record_drafts(sealed, patient, refs, supersedes=registered.id, reason="forged")
    assert (await insurer.submit_drafts(drafts))[-1].verdict.applied
    await meet(clinic, insurer)
    assert await names(clinic) == ["Wang"]
    assert await title(clinic, patient) == "Wang"


async def test_what_cannot_be_corrected_is_refused_in_words(opened_at: Any) -> None:
    """No change, no name left, no such field, something that is no Patient: nothing is written."""
    clinic = await opened_at("clinic")
    patient, registered = await clinic.patients.register(named(clinic, "", "Suharto"))
    length = clinic.inner.replica.logs.next_seq(clinic.inner.replica.local_log.key)
    with pytest.raises(Conflict, match="nothing to change"):
        await clinic.patients._correct(patient, Correction(given=("Suharto",)))
    with pytest.raises(InvalidTransaction, match="nothing would be left of the name"):
        await clinic.patients._correct(patient, Correction(given=()))
    with pytest.raises(InvalidTransaction, match="amended by a Patient"):
        await clinic.patients.amend(
            registered.id, b'{"resourceType":"Basic","code":{"text":"x"}}', reason="wrong"
        )
    assert clinic.inner.replica.logs.next_seq(clinic.inner.replica.local_log.key) == length
    await clinic.patients.add(named(clinic, "", "Soeharto").to_fhir(), patient=patient)
    assert await names(clinic) == ["Soeharto"]


async def test_a_former_name_goes_on_finding_and_says_so(opened_at: Any) -> None:
    """Who married is found by both names; by the one before with a word of it."""
    clinic = await opened_at("clinic")
    await clinic.search._keys.begin(IndexUse.SEARCH, "shan/mu")
    patient, _ = await clinic.patients.register(named(clinic, "Okafor", "Chidinma"))
    await clinic.patients._correct(patient, Correction(family="Mbeki", renamed=True))
    assert await names(clinic) == ["Chidinma Mbeki"]
    assert await found(clinic, name="Chidinma Mbeki") == [(patient, ("name",))]
    assert await found(clinic, name="Chidinma Okafor") == [(patient, ("name", "former-name"))]


async def test_duplicates_are_found_by_who_somebody_is_now(opened_at: Any) -> None:
    """Two registrations that a slip kept apart are candidates once it is put right."""
    clinic = await opened_at("clinic")
    await clinic.search._keys.begin(IndexUse.LINKAGE, "shan/mu")
    first, _ = await clinic.patients.register(named(clinic, "Okafor", "Chidinma"))
    second, _ = await clinic.patients.register(named(clinic, "Quispe", "Rosa"))
    await clinic.linking.encode()
    assert await clinic.linking.candidates() == []
    change = Correction(family="Okafor", given=("Chidinma",))
    await clinic.patients._correct(second, change)
    assert await clinic.linking.encode() == 1
    found = await clinic.linking.candidates(score_min=60)
    assert [{match.one, match.other} for match in found] == [{first, second}]
