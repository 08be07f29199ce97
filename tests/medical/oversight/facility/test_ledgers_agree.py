"""Village, county and hospital make the same of a leaver's changes, in whatever order they come."""

import pytest

from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.mesh.departures import CHANGES
from p2pmed.testing import local_clinic
from tests.medical.oversight.facility.test_point_of_leaving import changes
from tests.medical.oversight.facility.test_waiting_changes import codes, until

pytestmark = pytest.mark.lengthy
DRUG = "Amlodipine 5 mg tablet"


async def judged(village, prescription, *patients):
    """What east, the county and the hospital hold; it fails if they differ."""
    await village.settle()
    found = []
    for node in village.east, village.county, village.hospital:
        states = {name: row.state for name, row in CHANGES.scan(node.state())}
        readers = [sorted(e.name for e in node.consent.overview(p).readers) for p in patients]
        found.append((states, (await node.prescriptions.look_up(prescription.code)).state, readers))
    assert found[0] == found[1] == found[2]
    return found[0][1:]


async def medicines(node, patient):
    return [each.text for each in (await node.charts.show(patient)).medicines.lines]


@pytest.mark.parametrize("agrees", [True, False])
@pytest.mark.parametrize("first", ["put-out", "changes"])
async def test_changes_wait_and_are_decided_everywhere(first, agrees):
    async with local_clinic() as village:
        east, west, hospital = village.east, village.west, village.hospital
        treated, shared, refusing = [
            (await east.patients.register(family=e, birth_date="1970-01-01", another_person=True))[
                0
            ]
            for e in ("Aung", "Bo", "Naw")
        ]
        prescription = await east.prescriptions.issue(treated, DRUG, "1", times=1, days=30)
        await village.settle()
        held = prescription, shared, refusing
        before = await judged(village, *held)
        village.network.cut(west if first == "put-out" else east)
        await east.facility.put_out(west.key)
        await west.prescriptions.cancel(prescription.receipt.id, "mistake")
        await west.consent.withdraw(refusing, own=True)
        await west.consent.share(shared, hospital.key)
        await village.network.heal()
        assert await judged(village, *held) == before
        assert await medicines(east, treated)
        waiting = await changes(east)
        assert all(each.may_agree for each in waiting)
        assert [(each.what, each.name, each.entry) for each in waiting] == [
            ("prescription.end", "Aung", DRUG),
            ("access.revoke", "Naw", "everybody at shan/mu/clinic"),
            ("access.grant", "Bo", "main"),
        ]
        await east.medicines.add_allergy(shared, "Aspirin")
        for each in waiting:
            await (east.facility.agree if agrees else east.facility.dismiss)(each.change)
        state, (sharing, left) = after = await judged(village, *held)
        assert bool(await medicines(east, treated)) != agrees
        assert bool(last_access_decline(east.desk, refusing)) == agrees
        if agrees:
            assert (state, "main" in sharing, left) == ("cancelled", True, [])
            await east.medicines.add_allergy(shared, "Latex")

            async def reads():
                found = str([each.resource for each in await hospital.patients.timeline(shared)])
                return all(each in found for each in ("Bo", "Aspirin", "Latex"))

            await until(reads)
        else:
            assert after == before
        assert await changes(east) == ()
        assert "county_refused" not in codes(east)
