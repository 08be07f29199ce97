"""Codes offered for the words of a visit."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path
from typing import Any

from served_pages import LAPTOP, signed_in

from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.clinic_time import clinic_today

ILLS = {
    "resourceType": "CodeSystem",
    "url": "http://hl7.org/fhir/sid/icd-10",
    "content": "complete",
    "concept": [{"code": "A00", "display": "Cholera"}, {"code": "B05", "display": "Measles"}],
}


async def shown(browser: Any, text: str) -> None:
    async with asyncio.timeout(30):
        while text not in await browser.run("return document.body.innerText"):
            await asyncio.sleep(0.05)


async def test_a_misspelt_illness_is_recorded_with_its_code(
    clinic: Any, browser: Any, tmp_path: Path
) -> None:
    """What the browser offers is what the visit keeps: the words, and the code beside them."""
    node = clinic.node
    names = (PatientName(text="Wang Mei"),)
    who = Demographics(patient=node.patients.new_pseudonym(), names=names)
    patient, _ = await node.patients.register(who)
    (tmp_path / "icd.json").write_text(json.dumps(ILLS))
    await node.codes.load(str(tmp_path / "icd.json"))
    await signed_in(browser, clinic, LAPTOP, "/find")
    await browser.enter("#who", "Wang Mei")
    await browser.press("a[href$='/visit']")
    await browser.type("[name=diagnosis]:not([type=checkbox])", "cholrea")
    await shown(browser, "Cholera (A00)")  # of the loaded code system
    await browser.run("document.querySelector('.counts [value=cholera]').click()")
    await shown(browser, "Counted in reports as: Cholera")
    await browser.run(
        "const sure = document.querySelector('.counts select'); sure.value = 'suspected';"
        "sure.dispatchEvent(new Event('change', {bubbles: true}))"
    )
    await shown(browser, "Counted in reports as: Cholera, suspected")
    await browser.press("form .go")
    found = [json.loads(each.resource) for each in await node.timelines.of(patient)]
    (code,) = [each["code"] for each in found if each["resourceType"] == "Condition"]
    assert code["text"] == "cholrea"
    assert code["coding"][0]["code"] == "A00.9"


async def test_without_a_code_system_nothing_is_offered(clinic: Any) -> None:
    """And nothing fails."""
    assert await clinic.post("/codes", words="cholera") == (200, "/codes", "[]")


async def test_a_child_s_dose_follows_a_weight_that_comes_later(clinic: Any, browser: Any) -> None:
    """Until somebody edits the row."""
    await clinic.node.medicines.adopt()
    born = str(clinic_today(clinic.node).year - 4)
    await clinic.node.patients.receive(family="Otim", gender="male", birth_date=born)
    await signed_in(browser, clinic, LAPTOP, "/find")
    await browser.enter("#who", "Otim")
    await browser.press("a[href$='/visit']")

    async def put(name: str, value: str) -> None:
        await browser.run(
            f"const field = document.querySelector('[name={name}]:not([type=checkbox])');"
            f"field.value = '{value}';"
            "for (let e of ['input', 'change']) field.dispatchEvent(new Event(e, {bubbles: true}))"
        )

    await put("medicine", "Artemether-lumefantrine 20/120 mg tablet")
    for weight, total in (("14", 6), ("16", 12)):
        await put("weight", weight)
        await shown(browser, f": {total}\xa0tablets")
    await put("dose", "2")
    await put("weight", "14")
    await shown(browser, "14 kg")
    assert await browser.run("return document.querySelector('[name=dose]').value") == "2"
