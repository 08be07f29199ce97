"""The neighbours' page: who is there, and a contradiction that a person decides."""

from __future__ import annotations

import re
from types import SimpleNamespace
from typing import Any

import pytest

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.oversight.discrepancies.service import known_to_staff
from p2pmed.mesh.programs import ProgramRuns, version_of
from p2pmed.testing.homes import local_network, until

from .test_two_places import signed_in

GTIN = "09506000134352"


async def _handed_out_twice(clinic: Any) -> None:
    node = clinic.node
    await node.found_mesh()
    await node.drugs.commission(GTIN, "M22", "2099-05", ("0093",))
    for name in ("Wang Mei", "Zaw Zaw"):
        who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text=name),))
        patient, _ = await node.patients.register(who)
        given = await node.drugs.dispense(GTIN, "0093", patient)
        await given.receipt.decided(timeout=15)


@pytest.mark.parametrize("clinic", [["hospital"]], indirect=True)
@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_a_contradiction_is_decided_and_signed(clinic: Any) -> None:
    """Both sides are shown; a ruling without a reason is asked for again."""
    await _handed_out_twice(clinic)
    page = await clinic.get("/mesh")
    assert f"pack {GTIN} 0093" in page
    assert page.count("Hand-over of a pack") == 2
    (which,) = re.findall(r'name="which" value="([^"]*)"', page)
    assert (await clinic.post("/mesh", which=which, ruling="first_stands"))[0] == 400
    form = {"which": which, "ruling": "first_stands", "reason": "looked-into"}
    status, _, page = await clinic.post("/mesh", **form)
    assert status == 200
    assert "Your decision on the conflict is saved." in page
    await until(lambda: not clinic.node.discrepancies(), "the decision")
    page = await clinic.get("/mesh")
    assert "There are no conflicting records." in page
    assert "Mu had this pack." in page.partition("Decided:</b>")[2]
    status, _, page = await clinic.post("/mesh", **form | {"ruling": "both_stand"})
    assert status == 200
    await until(
        lambda: clinic.node.contradictions.decided().discrepancies[0].ruling == "both_stand",
        "the later decision",
    )


async def test_a_clinic_tells_what_it_knows_and_decides_nothing(clinic: Any) -> None:
    """No form that the ledger would refuse."""
    await _handed_out_twice(clinic)
    page = await clinic.get("/mesh")
    assert "The hospital or the county decides this." in page
    assert "Sign the decision" not in page


async def test_a_neighbour_that_went_is_away(clinic: Any) -> None:
    """With the time of its last news, and its version if that is another than here."""
    async with local_network() as network:
        nodes = [await network.open(network.home("clinic", name=name)) for name in ("Mu", "Tam")]
        await network.found_mesh(*nodes)
        async with signed_in(nodes[0]) as pages:
            assert re.search(r"Tam</bdi></th>\s*<td>connected now", await pages.get("/mesh"))
            await nodes[1].submit(ProgramRuns(version="9.1.0"))
            await until(lambda: version_of(nodes[0].state(), nodes[1].key), "its version")
            nodes[1].inner.shell.set_online(False)
            await until(lambda: not nodes[0].inner.replica.links, "the line to end")
            page = await pages.get("/mesh")
            assert re.search(
                r"Tam</bdi>.*p2pmed 9.1.0.*</th>\s*<td><b>not connected now</b>, \d", page
            )
            assert re.search(r'data-finding="mesh_waits"><b>[^<]* 1 more', page)


async def test_a_conflict_names_things_as_staff_know_them(clinic: Any) -> None:
    node = clinic.node
    await clinic.post("/register", name="Wang Mei", years="40", same="none")
    [patient] = node.patients.known()
    visit = (await node.visits.record(patient, diagnoses="Cough")).receipt.id
    number = bytes.fromhex("4fa2c9d1" * 8)
    body = SimpleNamespace(encounters=(visit, number), prescription=number, pledge=number)
    assert [*known_to_staff(node.desk, body).values()] == [
        f"visit recorded on {day_text(node.desk.days.this_day())}",
        "a visit that is not recorded on this computer",
        "prescription number 4fa2 c9d1 N",
        "a donation that is not recorded on this computer",
    ]
