"""A case file and ``surgery show`` have all that became of an operation."""

from __future__ import annotations

import pytest
from theatre_story import SURGEON

from p2pmed.errors import CredentialError
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.care.surgery.sequel_reader import Sequel
from p2pmed.medical.care.surgery.service import Surgery
from p2pmed.medical.runtime.case_file import check_file
from p2pmed.medical.runtime.proofs import formatters
from tests.medical.care.surgery.test_as_record import procedure


async def verified(node, surgery, path, *, reveal=True):
    expert = PersonKeys.generate(node.desk.entropy)
    case = await node.cases.open(reviewers=[expert.box_public], reason="death", surgery=surgery)
    written = await node.cases.write(case.id, path, reveal=reveal, force=True)
    assert written.with_contents is reveal
    return check_file(path, reviewer=expert)


async def operated(node, patient):
    surgery = (await node.surgery.plan(patient, procedure(patient, "Left foot"))).id
    await node.surgery.implant(surgery, name="Hip nail", lot="L7")
    await node.surgery.finish(surgery, outcome="complication", people=[(SURGEON, "surgeon")])
    right = procedure(patient, "Right foot")
    return surgery, (await node.patients.amend(surgery, right, reason="typing-error")).id


async def test_versions_disputes_implants_and_the_withdrawal(opened_at, tmp_path, monkeypatch):
    node, path = await opened_at("hospital", "hospital", "shan/county"), tmp_path / "a.case"
    patient, _ = await node.patients.register(family="Sato")
    card = await node.cards.open((await node.cards.make(patient)).text)
    surgery, amended = await operated(node, patient)
    other = await node.surgery.plan(patient, procedure(patient, "Appendix"))
    await node.surgery.implant(other.id, name="Mesh")
    disputed = await node.disputes.object_to(amended.hex(), words="It was the left", card=card)
    await node.disputes.reply(disputed.receipt.id, words="We will look into it")
    await node.patients.take_back(patient, amended, reason="wrong-patient")

    shown, checked = await node.surgery.show(surgery), await verified(node, surgery, path)
    assert [each.id.hex() for each in shown.later] == checked["later"]
    assert shown.outcome == checked["outcome"] == "complication"
    printed, words = "\n".join(formatters.case(checked)), " ".join(e.words for e in shown.later)
    for text in ("Right foot", "Hip nail", "It was the left", "We will look into it"):
        assert (text in printed, text in words) == (True, True), text
    assert "wrong-patient" in printed
    assert ("Mesh" in printed, "Appendix" in printed) == (False, False)

    sealed = await verified(node, surgery, path, reveal=False)
    kinds = {each["kind"] for each in sealed["entries"] if each["id"] in sealed["later"]}
    assert kinds == {"record.amend", "record.retract", "record.dispute", "dispute.answer"}
    assert "Right foot" not in (printed := "\n".join(formatters.case(sealed)))
    assert "(sealed" in printed

    async def of_an_earlier_release(*_, **__):
        return []

    monkeypatch.setattr(Surgery, "sequels", of_an_earlier_release)
    assert (await verified(node, surgery, path))["later"] == []

    async def with_a_strange_record(*_, **__):
        entry = next(each for each in node.patients.about(patient) if each.kind == "record.add")
        return [Sequel(entry, node.body(entry), None)]

    monkeypatch.setattr(Surgery, "sequels", with_a_strange_record)
    with pytest.raises(CredentialError):
        await verified(node, surgery, path)


@pytest.mark.promise("privacy.md", "For a surgical operation")
async def test_a_referred_patients_case_has_them_too(opened_at, meet, tmp_path):
    mu, hospital = await opened_at("mu"), await opened_at("h", "hospital", "shan/h")
    await meet(mu, hospital)
    patient, _ = await mu.patients.register(family="Sato")
    await mu.referrals.send(patient, "shan/h", reason="Gangrene")
    await meet(mu, hospital)
    surgery, _ = await operated(hospital, patient)
    in_clear = [body for _, body in hospital.surgery.entries(surgery)]
    assert (in_clear[1].step, in_clear[2].outcome) == ("implant", "complication")
    checked = await verified(hospital, surgery, tmp_path / "a.case")
    printed = "\n".join(formatters.case(checked))
    assert ("Right foot" in printed, "Hip nail" in printed) == (True, True)
    assert [each.id.hex() for each in (await hospital.surgery.show(surgery)).later] == checked[
        "later"
    ]
