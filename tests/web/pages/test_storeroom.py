"""The storekeeper's pages, as a browser sends their forms."""

from __future__ import annotations

import re
from typing import Any

from p2pmed.medical import Demographics, PatientName


def hidden(page: str, name: str) -> str:
    """The value of the first hidden field of this name."""
    found = re.search(rf'name="{name}" value="([^"]*)"', page)
    assert found, name
    return found[1]


async def test_a_storekeeper_s_day(clinic: Any) -> None:
    """A new item, a delivery, something given out, a count, a mistake; each in a press or two."""
    _, _, page = await clinic.post("/supplies", act="name", name="Gloves, medium", pack="box=100")
    assert "<b>Saved.</b>" in page
    form = {"item": "Gloves, medium", "quantity": "3 boxes", "lot": "L1", "expiry": "2099-06"}
    _, _, page = await clinic.post("/supplies", act="receive", **form)
    assert "300\u00a0pieces (3\u00a0boxes) received" in page
    gloves = {"item": "gloves-medium", "lot": "L1", "source": "store"}
    _, _, page = await clinic.post("/supplies", act="move", quantity="1 box", to="ward 2", **gloves)
    assert "200\u00a0pieces (2\u00a0boxes) left" in page
    _, _, page = await clinic.post("/supplies", act="count", quantity="190", why="count", **gloves)
    assert "190\u00a0pieces, the stock book said 200\u00a0pieces" in page
    _, _, page = await clinic.post("/supplies", act="undo", entry=hidden(page, "entry"))
    assert "Undone" in page
    old = {"item": "gloves-medium", "quantity": "9", "lot": "L0"}
    await clinic.post("/supplies", act="receive", expiry="2020-01", **old)
    status, _, page = await clinic.post("/supplies", act="move", to="ward 2", **old)
    assert (status, "The goods were already moved" in page) == (400, True)
    _, _, page = await clinic.post("/supplies", act="move", to="ward 2", happened="1", **old)
    assert "<b>Saved.</b>" in page
    form = {**gloves, "source": "ward 2", "quantity": "40"}
    _, _, page = await clinic.post("/supplies", act="used", **form)
    assert 'ward 2 <span class="to">→</span> patients' in page
    status, _, page = await clinic.post("/supplies", act="waste", quantity="5", **gloves)
    assert status == 400
    assert "Why is it thrown away?" in page
    status, _, page = await clinic.post(
        "/supplies", act="move", quantity="many", to="ward 2", **gloves
    )
    assert (status, "whole number is needed" in page) == (400, True)


async def test_a_patient_gets_a_net(clinic: Any) -> None:
    """From the patient's record; the store's book does not say who it was."""
    who = Demographics(
        patient=clinic.node.patients.new_pseudonym(), names=(PatientName(text="Wang Mei"),)
    )
    await clinic.node.patients.register(who)
    await clinic.node.stock.item("net", "Bed net")
    await clinic.node.stock.receive("net", "5")
    handle = (await clinic.find("Wang Mei")).rpartition("/")[2]
    at = f"/supplies?for={handle}"
    assert "Give it to this patient" in await clinic.get(at)
    form = {"item": "net", "quantity": "1", "source": "store", "for": handle}
    _, _, page = await clinic.post(at, act="move", **form)
    assert "to a patient" in page
    assert "Wang Mei" not in await clinic.get("/supplies")


async def test_a_gift_is_accepted_received_and_reported(clinic: Any) -> None:
    """What speaks against it is shown, and asks for a reason."""
    await clinic.node.stock.item("net", "Bed net")
    form = {"giver": "Rotary", "item": "Bed net", "quantity": "100"}
    _, _, page = await clinic.post("/gifts", act="pledge", **form)
    assert "Nobody here has asked for this donation." in page
    gift = hidden(page, "gift")
    status, _, page = await clinic.post("/gifts", act="accept", gift=gift)
    assert (status, "Nobody here has asked for this donation." in page) == (400, True)
    _, _, page = await clinic.post("/gifts", act="accept", gift=gift, reason="the rains")
    _, _, page = await clinic.post("/gifts", act="receive", gift=gift, item="net", quantity="100")
    assert "<b>Saved.</b>" in page
    form = {"gift": gift, "item": "net", "quantity": "20", "to": "ward 2"}
    _, _, page = await clinic.post("/gifts", act="request", **form)
    assert "asks for 20" in page
    _, _, page = await clinic.post("/gifts", act="approve", request=hidden(page, "request"))
    assert "another person must" in page
    report = await clinic.get(f"/gifts?gift={gift}&item=net")
    assert "does not identify any patient" in report


async def test_a_broken_device_is_on_top(clinic: Any) -> None:
    """Registered, broken, repaired; a device without a label gets a number to write on it."""
    form = {"name": "Refrigerator", "type": "refrigerator", "litres": "60"}
    _, _, page = await clinic.post("/equipment", act="register", **form)
    assert "write this number on the device" in page
    assert "space that works today: 60 litres" in page
    number = hidden(page, "number")
    _, _, page = await clinic.post("/equipment", act="fault", number=number, note="is warm")
    assert "DO NOT USE IT" in page
    assert "Faulty" in page
    _, _, page = await clinic.post("/equipment", act="show", scan=number.lower())
    assert "Do not use it" in page
    assert "Print its label" in page
    _, _, page = await clinic.post("/equipment", act="release", number=number, note="new plug")
    assert "It is broken" in page
    _, _, page = await clinic.post("/equipment", act="show", scan=number)
    assert "This device can be used." in page
    status, _, _ = await clinic.post("/equipment", act="fault", number=number)
    assert status == 400
