"""A Chinese stock list in a real browser: mapped, unpacked, and one of its lots recalled."""

from person import Person
from served_pages import clinic as clinic

from p2pmed.medical.exchange.tables import pages

STOCK = "品名,规格,单位,存量,lot\nZifi capsule,0.25g*24粒,盒,5,K\n"
COLUMNS = {"品名": "name", "规格": "skip", "单位": "unit", "存量": "quantity"}
COLOURS = """const style = getComputedStyle(document.querySelector('.stop .button'));
return [style.color, style.backgroundColor]"""


async def test_pack_sizes_are_proposed_after_the_columns_and_a_recall_is_legible(
    browser, clinic, tmp_path, monkeypatch
):
    monkeypatch.setattr(pages, "WAIT_S", None)
    node, nurse, file = clinic.node, Person(browser, "en", None), tmp_path / "stock.csv"
    file.write_text(STOCK, encoding="utf-8")
    await nurse.sign_in(clinic.origin, "")
    await nurse.go("/tables/stock.opening")
    await nurse.send("#file button", "columns", file=str(file))
    for column, meaning in COLUMNS.items():
        await nurse.fill(f"[data-key='{column}']", meaning)
    await nurse.send("[value=preview]", "questions")
    assert await browser.run("return document.querySelector('[data-key^=pack]').value") == "24"
    await nurse.fill("[data-key='/unlisted']", "yes")
    await nurse.send("[value=preview]", "preview")
    await nurse.press("[value=load]", "loaded")
    patient = (await node.patients.receive(family="Li", age="30")).patient
    await node.medicines.give(patient, "Zifi capsule 0.25g", "1", times=3, days=1)
    (lot,) = node.stock.show().lying
    assert lot.quantity == 117
    await node.medicines.recall(lot.code, "K", "mould")
    await nurse.go("/today")
    text, background = await browser.run(COLOURS)
    assert text != background
