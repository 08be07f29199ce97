"""A spare takes over from a clinic's only laptop, whose records only the county has."""

import asyncio
from functools import partial

import pytest

import p2pmed
from p2pmed.medical import ClinicVisit, VisitDiagnosis
from p2pmed.testing import PASSPHRASE, until

HOSPITAL = "shan/town"


async def diagnoses_at(node, patient):
    return str([each.resource for each in await node.patients.timeline(patient)])


@pytest.mark.parametrize("is_revoked_first", [False, pytest.param(True, marks=pytest.mark.lengthy)])
async def test_the_spare_has_the_patients_and_gets_a_hospitals_answers(tmp_path, is_revoked_first):
    join = partial(p2pmed.join, passphrase=PASSPHRASE, loopback=True, port=0)
    invite = partial(p2pmed.invite, tmp_path / "shan", passphrase=PASSPHRASE)
    invite(role="county", place="shan")
    village, town = invite(role="clinic", place="shan/mu"), invite(role="hospital", place=HOSPITAL)
    async with join(tmp_path / "shan") as county, join(tmp_path / "main", town) as hospital:
        async with join(tmp_path / "east", village) as east:
            words = east.recovery_words
            patient, _ = await east.patients.register(family="Devi")
            await east.medicines.adopt()
            await east.stockbook.receive("Amoxicillin 500 mg capsule", "100", lot="L1")
            await east.sync.anchored()
        if is_revoked_first:
            await county.devices.revoke(east.key)
        async with join(tmp_path / "spare", village, recovery_words=words) as spare:
            if is_revoked_first:
                await until(lambda: county.desk.describe(spare.key).name, "the spare")
                await county.devices.replace(east.key, spare.key)
            else:
                await county.devices.revoke(east.key, successor=spare.key)
            async with asyncio.timeout(60):
                await spare.facility.admitted()
                found = await spare.search.find_people("Devi")
                assert [each.patient for each in found.patients] == [patient]

                await spare.sync.received()
                assert [each.lot for each in spare.stockbook.show().lying] == ["L1"]
                sent = await spare.referrals.send(patient, f"{HOSPITAL}/main", reason="Fever")
                await hospital.desk.until(lambda: hospital.find(sent.receipt.id))
                await hospital.catch_up()
                await hospital.referrals.accept(sent.receipt.id)
                visit = ClinicVisit(diagnoses=(VisitDiagnosis("Gallstones"),))
                await hospital.visits.save(patient, visit)
                while "Gallstones" not in await diagnoses_at(spare, patient):
                    await asyncio.sleep(0.2)
