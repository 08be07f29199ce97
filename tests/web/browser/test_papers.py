"""Papers as the browser prints them: one page each, with their facts and without the menus."""

import os
from base64 import b64decode
from datetime import timedelta
from io import BytesIO
from pathlib import Path

import pytest
from person import Person
from pypdf import PdfReader
from window import PHONE

from p2pmed.medical.clinic_time import clinic_today

MEDICINE = "Ibuprofen 200 mg tablet"


async def printed(browser, name):
    """The text of the PDF file's only page."""
    params = {"preferCSSPageSize": True}
    answer = await browser.ask("POST", "/goog/cdp/execute", cmd="Page.printToPDF", params=params)
    pdf = b64decode(answer["data"])
    if pictures := os.environ.get("P2PMED_PICTURES"):
        Path(pictures, f"{name}.pdf").write_bytes(pdf)
    [page] = PdfReader(BytesIO(pdf)).pages
    text = " ".join(page.extract_text().split())
    assert "Office" not in text
    return text


@pytest.mark.slow
async def test_a_receipt_a_sheet_and_a_vaccination_card(browser, served):
    node, url = served
    await node.medicines.adopt()
    await node.stock.receive(MEDICINE, "100", lot="Z1")
    me = Person(browser, "en", None)
    await me.sign_in(url, "")

    await me.go("/sell")
    await me.send("[value=sell]", item0=MEDICINE, count0="10", price0="60", currency="KES")
    receipt = await printed(browser, "receipt")
    assert (MEDICINE in receipt, "60.00" in receipt) == (True, True)

    born = (clinic_today(node) - timedelta(50)).isoformat()
    await node.patients.receive(family="Wang", given="Na", birth_date=born)
    child = await me.find("Wang")
    await me.go(f"{child}/vaccines")
    await me.press("form:has([name=vaccine][value=penta]) [value=give]")
    await me.press("[value=paper]")
    card = await printed(browser, "card")
    assert all(each in card for each in ("Wang", "Pentavalent 1", "Next vaccination")), card

    await me.go(f"{child}/visit")
    await me.send(".save .go", diagnosis="Common cold", temperature="37.1")
    await me.press("[href*='/visit/slip']")
    sheet = await printed(browser, "sheet")
    assert (sheet.count("Common cold"), "37.1" in sheet) == (1, True), sheet

    await browser.size(*PHONE)
    await me.go(f"/reports/register?period={clinic_today(node):%Y%m}")
    if pictures := os.environ.get("P2PMED_PICTURES"):
        await browser.picture(Path(pictures, "register.png"))
    cell = "document.querySelector('tbody tr').cells[10]"
    assert await browser.run(f"return {cell}.innerText") == "Common cold"
    assert await browser.run(f"return {cell}.getBoundingClientRect().right") < PHONE[0]
