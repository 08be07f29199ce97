"""Whose records a village opens to find the files for a drive or a parcel."""

from unittest.mock import AsyncMock

from p2pmed.medical.patient.attachments import shared_patients as module
from p2pmed.medical.patient.attachments.shared_patients import shared_patients
from p2pmed.node import desk
from tests.node.test_by_need import result
from tests.node.test_drive_files import introduced
from tests.node.test_drive_rounds import county  # noqa: F401
from tests.node.test_own_part import enrolled


async def test_only_the_patients_who_are_shared_there_now_are_opened(county, monkeypatch):  # noqa: F811
    mu, tam, kok = await introduced(county, "mu", "tam", "kok")
    with_tam, with_kok, ended, _own = [(await enrolled(mu)).patient for _ in range(4)]
    for patient, other in ((with_tam, tam), (with_kok, kok), (ended, tam)):
        grant = await mu.consent.share(patient, other.keys.box_public)
    await mu.consent.revoke(ended, grant.id)
    await county.drives.visit(county.drives.new(), *[tam, kok, mu, county.office] * 2, mu, tam)
    assert {*await shared_patients(mu, "shan/tam")} == {with_tam}
    assert {*await shared_patients(mu, "")} == {with_tam, with_kok}
    assert {*await shared_patients(tam, "")} == {with_tam}

    visitor = (await enrolled(tam)).patient
    grant = await tam.consent.share(visitor, mu.keys.box_public)
    await county.drives.visit(drive := county.drives.new(), *[tam, county.office, mu] * 2)
    await mu.patients.add(result(visitor, "Urea"), patient=visitor)
    await tam.consent.revoke(visitor, grant.id)
    await county.drives.visit(drive, *[mu, county.office, tam] * 2)
    assert visitor in await shared_patients(tam, "")  # the visit's files may still be on the road
    monkeypatch.setattr(module, "LATE_FILES_MS", 0)
    assert visitor not in await shared_patients(tam, "")


async def test_other_tasks_run_between_the_slices_of_the_patients(county, monkeypatch):  # noqa: F811
    mu = await county.open("clinic", "shan/mu")
    monkeypatch.setattr(desk, "yield_to_loop", yielded := AsyncMock())
    await shared_patients(mu, "")
    assert yielded.await_count == 256
