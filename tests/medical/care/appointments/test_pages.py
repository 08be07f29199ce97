"""Appointments on the clinic's pages: a time chosen for a patient, the slip, and the desk."""

from __future__ import annotations

import re
from typing import Any

from served_pages import LAPTOP, PHONE, faults, signed_in

from p2pmed.functions.answers import plain
from p2pmed.medical.care.appointments import formatters
from tests.medical.care.prescriptions.test_pages import _patient


async def _booked(clinic: Any) -> str:
    """Book the first of two times; the number on the slip."""
    node = clinic.node
    day = node.desk.days.this_day() + 3
    await node.appointments.offer(node.key, "Eye clinic", day, at=(540, 600), weeks=1)
    at = (await _patient(clinic)).replace("/prescribe", "/book")
    page = await clinic.get(at)
    first, second = re.findall(r'name="slot" value="([^"]+)"', page)
    _, _, slip = await clinic.post(at, slot=first, why="Sees <b>badly</b>")
    assert "Eye clinic" in slip
    assert "No telephone number is recorded" in slip
    assert "Wang Mei" not in slip.partition("<article")[2].partition("</article>")[0]
    status, _, page = await clinic.post(at, slot=first)
    assert (status, "This appointment time is not available" in page) == (400, True)
    assert re.findall(r'name="slot" value="([^"]+)"', page) == [second]
    found = re.search(r">([0-9a-f]{4} [0-9a-f]{4} [G-Z])</bdi></p>", slip)
    assert found is not None
    return found[1]


async def test_a_slip_from_the_village_to_the_desk(clinic: Any) -> None:
    """Chosen, printed without a name, expected at the hospital, received by its number."""
    number = await _booked(clinic)
    lists = await clinic.get("/appointments")
    assert "Sees &lt;b&gt;badly&lt;/b&gt;" in lists
    _, _, page = await clinic.post("/appointments", typed="1", which=number, act="arrive")
    assert "The patient has arrived." in page
    assert "This appointment is on another day. Ask the patient to wait" in page
    assert "Patient was seen" in page.partition('id="here"')[2].partition("</ol>")[0]
    status, _, page = await clinic.post("/appointments", typed="1", which="0000", act="arrive")
    assert (status, "0 appointments have a number that begins" in page) == (400, True)


async def test_a_number_without_its_letter_is_found_and_a_slip_is_not(clinic: Any) -> None:
    """Slips of 0.9.0 have the eight digits alone."""
    number = await _booked(clinic)
    wrong = number[:-1] + ("H" if number.endswith("G") else "G")
    status, _, page = await clinic.post("/appointments", typed="1", which=wrong, act="arrive")
    assert (status, "one character of the number is wrong" in page) == (400, True)
    old = number[:-1].replace(" ", "")
    _, _, page = await clinic.post("/appointments", typed="1", which=old, act="arrive")
    assert "The patient has arrived." in page


async def test_a_check_letter_that_was_typed_as_a_digit_is_a_wrong_character(clinic: Any) -> None:
    """Nine digits that begin a booking's id still find it."""
    number, appointments = await _booked(clinic), clinic.node.appointments
    slip = appointments.slip(number)
    nine = slip.booking.hex()[:9]
    assert appointments.slip(nine) == slip
    for last in {"a", "b", "5"} - {nine[-1]}:
        wrong = number[:-1] + last.upper()
        status, _, page = await clinic.post("/appointments", typed="1", which=wrong, act="arrive")
        assert (status, "one character of the number is wrong" in page) == (400, True)


async def test_the_commands_slip_has_the_check_letter(clinic: Any) -> None:
    """It is the number of the page's slip."""
    number = await _booked(clinic)
    lines = formatters.printed(plain(clinic.node.appointments.slip(number)))
    assert f"number {number}, booked by" in " ".join(lines)


async def test_what_the_ledger_refuses_is_said(clinic: Any) -> None:
    """A slip whose appointment was cancelled meanwhile cannot be cancelled again."""
    code = clinic.node.appointments.slip(await _booked(clinic)).code
    pressed = {"typed": "1", "which": code, "act": "cancel"}
    assert (await clinic.post("/appointments", **pressed))[0] == 200
    status, _, page = await clinic.post("/appointments", **pressed)
    assert (status, "Nobody is booked for this time" in page) == (400, True)


async def test_the_screens_are_usable(clinic: Any, browser: Any) -> None:
    """On a phone and a laptop nothing is wider than the screen, and the checker finds nothing."""
    await _booked(clinic)
    for size in (PHONE, LAPTOP):
        await signed_in(browser, clinic, size, "/appointments")
        assert not await faults(browser)
