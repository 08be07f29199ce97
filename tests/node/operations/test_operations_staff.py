"""Staff come and go: what hangs on a person's keys is told before they end."""

from __future__ import annotations

from typing import Any

import pytest
from terminal import work_as

from p2pmed.errors import Invalid
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.patient.consent.readers import Readers
from p2pmed.medical.record.keys.keyring import Category

WORDS = "words of their own"


async def _clinic(opened: Any, ask: Any, *names: str) -> Any:
    """A clinic whose staff ``names`` hold a share each, and one patient."""
    node = await opened()
    codes = []
    for name in names:
        await ask(
            node, "staff.add", name=name, words=WORDS, roles=["nurse", "administrator"], given=False
        )
        await work_as(node.sessions, WORDS, name=name)
        codes.append((await ask(node, "emergency.holder"))["holder"])
    await ask(node, "emergency.key", holders=codes)
    who = Demographics(
        patient=node.patients.new_pseudonym(), names=(PatientName(family="Wang", given=("Mei",)),)
    )
    patient, _ = await node.patients.register(who)
    return node, patient


async def test_who_holds_one_of_two_shares_is_told_before_she_leaves(opened: Any, ask: Any) -> None:
    """Without her no emergency opens: it is said before and at the removal, with what renews it;
    the other person is named. Who holds nothing leaves without a word.
    """
    node, _ = await _clinic(opened, ask, "Ma Aye", "Dr Zhao")
    await ask(
        node, "staff.add", name="Temp", words=WORDS, roles=["nurse", "administrator"], given=False
    )
    assert (await ask(node, "staff.safeguards", name="Temp"))["safeguards"] == []
    [told] = (await ask(node, "staff.safeguards", name="Ma Aye"))["safeguards"]
    assert (told["what"], told["lost"]) == ("emergency", True)
    assert "one of 2 shares of the emergency key of 1 patient;" in told["text"]
    assert "Dr Zhao" in told["text"]
    assert "emergency key" in told["renewal"]
    assert [file.name for file in node.sessions._staff() if file.name == "Ma Aye"]  # not yet
    assert (await ask(node, "staff.reset", name="Ma Aye", words=WORDS))["safeguards"] == [told]
    assert (await ask(node, "staff.remove", name="Ma Aye"))["safeguards"] == []  # a new key


async def test_the_envelope_is_not_one_of_the_two_who_replace_a_card(opened: Any, ask: Any) -> None:
    node = await opened()
    await ask(node, "staff.envelope")
    told = []
    for name in ("Ma Aye", "Dr Zhao", "Nurse Li"):
        await ask(
            node, "staff.add", name=name, words=WORDS, roles=["nurse", "administrator"], given=False
        )
        hanging = (await ask(node, "staff.safeguards", name=name))["safeguards"]
        told.append([each["what"] for each in hanging])
    assert told == [[], ["custody"], []]


async def test_one_of_three_may_leave_and_her_qualification_stays(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Two shares are left, so nothing is lost; the qualification of the old key is named."""
    node, _ = await _clinic(opened, ask, "Ma Aye", "Dr Zhao", "Nurse Li")
    hospital = await opened("Hospital", "hospital")
    person = next(file.person for file in node.sessions._staff() if file.name == "Ma Aye")
    await ask(hospital, "qual.issue", person=person.hex(), role="nurse", scopes=["emergency"])
    await carry(hospital, node)
    found = (await ask(node, "staff.safeguards", name="Ma Aye"))["safeguards"]
    assert [each["what"] for each in found] == ["emergency", "qualification"]
    assert not any(each["lost"] for each in found)


async def test_a_matron_may_be_qualified_to_allocate_gifts(opened: Any, ask: Any) -> None:
    """What approving asks for can be given by itself, and not only with everything else."""
    hospital = await opened("Hospital", "hospital")
    matron = {"person": hospital.key.hex(), "role": "matron"}
    await ask(hospital, "qual.issue", **matron, scopes=["allocate"])
    (given,) = (await ask(hospital, "qual.list"))["qualifications"]
    assert given["scopes"] == ["allocate"]


async def test_a_new_emergency_key_opens_everybody_as_far_as_they_let_it(
    opened: Any, ask: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One command admits all patients to the new key, and what one had excluded stays closed; so
    does everything where it cannot be read what that was.
    """
    node, patient = await _clinic(opened, ask, "Ma Aye", "Dr Zhao")
    await ask(node, "emergency.admit", patients=[patient.hex()], exclude=["mental_health"])
    codes = [(await ask(node, "emergency.holder"))["holder"]]
    await work_as(node.sessions, WORDS, name="Ma Aye")
    codes.append((await ask(node, "emergency.holder"))["holder"])
    await ask(node, "emergency.key", holders=codes)
    assert (await ask(node, "emergency.admit", all=True))["patients"] == 1
    admitted = node.emergency.admitted()[patient]
    assert admitted is not None
    assert Category.GENERAL in admitted
    assert Category.MENTAL_HEALTH not in admitted
    monkeypatch.setattr(Readers, "scopes", lambda *of: {})
    with pytest.raises(Invalid, match="excluded from emergency access"):
        await ask(node, "emergency.admit", all=True)


async def test_the_first_qualification_names_whom_it_stops(opened: Any, ask: Any) -> None:
    """Everybody else's work needs one from then on: they are named with what they do, once."""
    node, _ = await _clinic(opened, ask, "Ma Aye", "Dr Zhao")
    hospital = await opened("Hospital", "hospital")
    await work_as(node.sessions, WORDS, name="Dr Zhao")
    patient = node.patients.known()[0]
    note = b'{"resourceType":"Encounter","status":"finished","class":{"code":"AMB"}}'
    await node.patients.add(note, patient=patient)
    people = {file.name: file.person.hex() for file in node.sessions._staff()}
    logs = node.inner.replica.logs
    for log_key, end in logs.frontier():
        await hospital.import_entries(logs.read(log_key, 0, end, bytes_max=2**30))
    asked = {"person": people["Ma Aye"], "scopes": ["record"]}
    told = (await ask(hospital, "qual.stops", **asked))["stops"]
    scopes = {each["person"]: each["scopes"] for each in told}
    assert scopes == {people["Dr Zhao"]: ["emergency", "record"], people["Ma Aye"]: ["emergency"]}
    assert {each["place"] for each in told} == {"shan/mu"}
    assert (await ask(hospital, "qual.issue", role="nurse", **asked))["stops"] == told
    assert (await ask(hospital, "qual.stops", **asked))["stops"] == []
