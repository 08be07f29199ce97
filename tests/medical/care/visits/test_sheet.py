"""A visit ends on one sheet: nothing is typed, billed or deducted twice."""

from __future__ import annotations

import csv
import html
import json
import re
from datetime import datetime
from typing import Any

import aiohttp
import pytest
from homes import PASSPHRASE
from markers import named_and_nameless
from served_pages import Clinic
from toy_scheme import Village

from p2pmed.app.web.server import serve_http
from p2pmed.medical import (
    AllergyIntolerance,
    ClinicVisit,
    Demographics,
    MedicationOrder,
    PatientName,
)
from p2pmed.medical.care.visits.orders import unsigned_orders
from p2pmed.medical.care.visits.orders.repeat_orders import infusion_of
from p2pmed.medical.care.visits.sheet import own_visits
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.pages.today import Saved
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.supply.medicines.entry import FIELDS

AMLODIPINE, METFORMIN = "Amlodipine 5 mg tablet", "Metformin 500 mg tablet"
SALINE, CEFTRIAXONE = "Sodium chloride 0.9% 500 ml infusion", "Ceftriaxone 1 g injection"
INSULIN = "Insulin 100 IU/ml biphasic injection"
DAILY = {"dose": "1", "times": "1", "days": "28"}
LETTER = {"name": "County hospital", "question": "Please review", "with": "needed"}


class Desk:
    """A doctor with one patient, who sends forms as a browser does."""

    def __init__(self, clinic: Any, patient: bytes, at: str) -> None:
        self.clinic, self.node, self.patient, self.at = clinic, clinic.node, patient, at
        self.page = ""

    async def send(self, path: str, fields: list[tuple[str, str]], status: int = 200) -> str:
        headers, data = {"Origin": self.clinic.origin}, aiohttp.FormData(fields)
        async with self.clinic.client.post(path, data=data, headers=headers) as answer:
            self.page = await answer.text()
            assert answer.status == status, words(self.page)
            return answer.url.path.removeprefix(self.at)

    async def visit(self, *rows: dict[str, str], status: int = 200, **said: str) -> str:
        orders = [(name, row.get(name, "")) for row in rows for name in (*FIELDS, "instead")]
        return await self.send(f"{self.at}/visit", [*said.items(), *orders], status)

    def form(self, part: str, **typed: str) -> tuple[str, list[tuple[str, str]]]:
        """The action and fields of the page's form that has ``part``."""
        form = next(e for e in re.findall(r"(?s)<form .*?</form>", self.page) if part in e)
        beside = re.findall(r'<input form="pay"[^>]*>', self.page) if 'id="pay"' in form else []
        found = re.findall(r'<input[^>]* name="(\w+)"[^>]* value="([^"]*)"', form + "".join(beside))
        fields = {name: html.unescape(value) for name, value in found if name != "over"} | typed
        return re.findall(r'action="([^"]+)"', form)[0], [*fields.items()]

    async def open(self, path: str) -> dict[str, list[str]]:
        """What a browser would send of the visit's form at ``path``, unchanged."""
        self.page = await self.clinic.get(path if path.startswith("/p/") else self.at + path)
        return self.fields()

    def fields(self) -> dict[str, list[str]]:
        form = next(e for e in re.findall(r"(?s)<form .*?</form>", self.page) if "drugs" in e)
        self.action, found = re.findall(r'action="([^"]+)"', form)[0], {}
        field = r"(?s)<(?:(select|textarea)([^>]*)>(.*?)</\1>|input([^>]*)>)"
        for tag, has, inner in ((a, b or d, c) for a, b, c, d in re.findall(field, form)):
            said = {k: html.unescape(v) for k, v in re.findall(r' (\w+)="([^"]*)"', has)}
            if tag == "select":
                said["value"] = "".join(re.findall(r'value="([^"]*)" selected', inner))
            if said.get("type") not in ("checkbox", "radio") or " checked" in has:
                text = html.unescape(inner) if tag == "textarea" else said.get("value", "")
                found.setdefault(said["name"], []).append(text)
        return found

    async def save(self, fields: dict[str, list[str]], status: int = 200) -> str:
        """Send that form, after its check has been shown."""
        sent = [(name, each) for name, values in fields.items() for each in values]
        await self.send(f"{self.at}/visit/check", [each for each in sent if each[0] != "once"])
        seen = map(html.unescape, re.findall(r'name="seen" value="([^"]*)"', self.page))
        return await self.send(self.action, [*sent, *(("seen", each) for each in seen)], status)

    async def press(self, part: str, status: int = 200, **typed: str) -> str:
        return await self.send(*self.form(part, **typed), status)

    async def sheet(self) -> str:
        self.page = await self.clinic.get(f"{self.at}/visit/slip")
        return self.papers()[0]

    def papers(self) -> list[str]:
        return [words(each) for each in re.findall(r"(?s)<article .*?</article>", self.page)]

    async def is_on_today(self) -> bool:
        return "Prescriptions to finish 1 Mei" in words(await self.clinic.get("/today"))

    async def takes(self) -> list[str]:
        return sorted(e.name for e in (await self.node.charts.read(self.patient)).medicines.items)


def words(page: str) -> str:
    return " ".join(html.unescape(re.sub(r"(?s)<svg.*?</svg>|<[^>]*>", " ", page)).split())


@pytest.fixture
async def desk(clinic: Any, request: Any) -> Desk:
    node = clinic.node
    if country := getattr(request, "param", ""):
        await node.medicines.country(country)
    await node.medicines.adopt()
    who = await node.patients.receive(family="Mei", gender="female", birth_date="1950-03-04")
    return Desk(clinic, who.patient, await clinic.find("Mei"))


@pytest.mark.lengthy
async def test_a_visit_is_given_prescribed_and_billed_from_one_form(desk: Desk) -> None:
    node = desk.node
    await node.stock.receive(CEFTRIAXONE, "10", lot="C1", expiry="2090-01")
    await node.cashier.sell(lines=(f"{CEFTRIAXONE}:2:7.00",), currency="KES", already_left=True)
    insulin = {"medicine": INSULIN, "dose": "12", "unit": "IU", "evening": "8", "days": "28"}
    at = await desk.visit(
        {"medicine": SALINE, "dose": "500", "unit": "ml", "times": "1", "days": "3"},
        {"medicine": CEFTRIAXONE, "dose": "2", "unit": "gram", "route": "additive"},
        insulin | {"frequency": "morning-and-evening", "elsewhere": "yes"},
        DAILY | {"medicine": METFORMIN, "elsewhere": "yes"},
        diagnosis="Pneumonia",
        upper="128",
        lower="82",
    )
    assert (at, await desk.takes()) == ("/visit/slip", [CEFTRIAXONE, SALINE])
    signing = desk.form('value="sign"', act="sign")
    for _ in range(2):
        await desk.send(*signing)
    sheet, paper = desk.papers()
    assert len(node.prescriptions.unfinished().prescriptions) == 2
    for part in ("Pneumonia", "128/82", f"{CEFTRIAXONE} 6 ampoules", f"{METFORMIN} 28 tablets"):
        assert part in sheet
    for part in ("Pneumonia", "female", "under the skin", "8 IU in the evening", "by mouth"):
        assert part in paper
    assert ("Signature" in paper, "checked" in paper, SALINE in paper) == (True, False, False)
    assert dict(desk.form('id="pay"')[1])["price1"] == "21.00"
    await desk.press('id="pay"', 400)  # the infusion has no price
    paying = desk.form('id="pay"', price0="9", price2="5")
    await desk.send(*paying)
    await desk.send(*paying)
    await desk.send(paying[0], [e for e in paying[1] if e[0] != "once"], 400)  # from another tab
    assert [each.amount for each in node.cashier.day().takings] == [700 + 3_500]
    assert "Paid 35.00 KES" in await desk.sheet()
    assert "by intravenous drip" in desk.papers()[0]
    link = html.unescape(re.findall(r'href="(/cashier\?receipt[^"]*)"', desk.page)[0])
    receipt = words(await desk.clinic.get(link))
    assert ("Name: Mei" in receipt, "Unit price: 3.50 KES" in receipt) == (True, True)
    assert 'id="pay"' not in desk.page
    assert [each.quantity for each in node.stock.show().lying] == [4]
    [line] = (await node.reports.register(clinic_today(node).strftime("%Y-%m"))).lines
    assert (line.pressure, line.diagnoses) == ("128/82", "Pneumonia")
    assert (line.prescribed, METFORMIN in line.treatment) == (f"{INSULIN}, {METFORMIN}", False)
    log = await desk.clinic.get(f"/reports/register?period={clinic_today(node):%Y%m}")
    assert f"From a pharmacy: {INSULIN}, {METFORMIN}" in words(log)
    table = await desk.clinic.get(f"/reports/register?period={clinic_today(node):%Y%m}&as=csv")
    head, row = csv.reader(table.splitlines())
    assert (head[-3:], row[-2]) == (["referred", "prescribed", "reason"], line.prescribed)

    again = [("anew", SALINE), ("anew", CEFTRIAXONE), ("give", METFORMIN)]
    await node.stock.receive(CEFTRIAXONE, "10", lot="C2", expiry="2090-02")
    await desk.send(f"{desk.at}/visit", again)
    await desk.sheet()
    prices = dict(desk.form('id="pay"')[1])
    assert [prices[f"price{n}"] for n in range(3)] == ["9.00", "21.00", "5.00"]
    assert 'class="additive"' in desk.page
    await desk.press('value="sign"', act="sign")  # a repeat is not asked about as a double
    assert len(node.prescriptions.unfinished().prescriptions) == 3


async def test_a_power_cut_loses_no_order_and_doubles_none(desk: Desk, monkeypatch: Any) -> None:
    """The sheet comes from the record; the cut falls between a prescription and its bookkeeping."""
    rows = (DAILY | {"medicine": name, "elsewhere": "yes"} for name in (METFORMIN, AMLODIPINE))
    await desk.visit(*rows)
    monkeypatch.setattr(Saved, "visit", lambda *_: None)

    async def cut(*_: Any) -> None:
        raise OSError

    await desk.sheet()
    with monkeypatch.context() as patch:
        patch.setattr(unsigned_orders, "keep", cut)
        await desk.press('value="sign"', 500, act="sign")
    await desk.sheet()
    assert dict(desk.form('value="sign"')[1])["orders"] == AMLODIPINE
    await desk.press('value="sign"', act="sign")
    lines = desk.node.prescriptions.unfinished().prescriptions
    assert sorted(each.medicine for each in lines) == [AMLODIPINE, METFORMIN]


async def test_an_order_goes_with_its_visit_and_an_unclear_one_comes_back(desk: Desk) -> None:
    await desk.node.visits.record(desk.patient, reasons=("Cough",))
    await desk.visit(
        {"medicine": METFORMIN, "dose": "1", "times": "1", "elsewhere": "yes"}, status=400
    )
    assert "what is the total amount?" in desk.page
    await desk.visit(DAILY | {"medicine": METFORMIN, "elsewhere": "yes"})
    assert "that are not signed yet" in desk.page
    assert await desk.is_on_today()
    visit = (await desk.node.timelines.of(desk.patient))[-1]
    await desk.node.visits.withdraw(visit.id, reason="typing-error")
    assert "Cough" in await desk.sheet()
    assert "that are not signed yet" not in desk.page
    assert not await desk.is_on_today()


async def test_the_card_keeps_changes_and_stops_medicines(desk: Desk) -> None:
    node, days = desk.node, desk.node.desk.days
    for ago, upper in ((90, "170"), (60, "150"), (30, "139")):
        at = days.begins_ms(days.this_day() - ago)
        said = {"diagnoses": ("Hypertension",), "upper": upper, "lower": "85"}
        await node.visits.record(desk.patient, **said, at=at)
    zinc, earlier = "Zinc 20 mg tablet", f"{clinic_today(node).replace(day=1).isoformat()}T00:00"
    await desk.visit(
        *(DAILY | {"medicine": e, "days": "60"} for e in (AMLODIPINE, METFORMIN)), at=earlier
    )
    await desk.visit(DAILY | {"medicine": zinc, "elsewhere": "yes"})
    await desk.press('value="sign"', act="sign")
    form = await desk.clinic.get(f"{desk.at}/visit")
    readings = re.findall(r'<li class="(?:met|(high))"><b><bdi dir="ltr">([^<]*)', form)
    assert [(bool(high), text) for high, text in readings] == [
        (False, "139/85"),
        (True, "150/85"),
        (True, "170/85"),
    ]
    assert "goal: under 140/90" in form
    await desk.visit(give=AMLODIPINE, stop=AMLODIPINE, status=400)
    await desk.visit(change=AMLODIPINE, status=400)
    more = [
        (name, (DAILY | {"medicine": AMLODIPINE, "dose": "2"}).get(name, "")) for name in FIELDS
    ]
    ticks = [("change", AMLODIPINE), ("stop", METFORMIN), ("stop", zinc)]
    assert await desk.send(f"{desk.at}/visit", [*ticks, *more]) == "/visit/slip"
    assert await desk.takes() == [AMLODIPINE]
    assert "56 tablets" in desk.papers()[0]
    assert {METFORMIN, zinc} == {
        *re.findall(r"taking: (.*) Next", desk.papers()[0])[0].split(" ; ")
    }
    await desk.press('value="cancel"', act="cancel")
    assert node.prescriptions.unfinished().prescriptions == ()
    visit = [e for e in await node.timelines.of(desk.patient) if e.kind == "Encounter"][-1]
    await node.visits.withdraw(visit.id, reason="typing-error")
    assert await desk.takes() == [AMLODIPINE, METFORMIN]


async def test_an_infusion_is_changed_and_stopped_as_one_order(desk: Desk) -> None:
    await desk.visit(
        DAILY | {"medicine": AMLODIPINE, "lasting": "yes"},
        {"medicine": SALINE, "dose": "500", "unit": "ml", "times": "1", "days": "3"},
        {"medicine": CEFTRIAXONE, "dose": "2", "unit": "gram", "route": "additive"},
    )
    form = await desk.clinic.get(f"{desk.at}/visit")
    assert sorted(re.findall(r'name="stop" value="([^"]*)"', form)) == [AMLODIPINE, SALINE]
    orders = (json.loads(html.unescape(e)) for e in re.findall(r'data-order="([^"]*)"', form))
    rows = {each[0]["instead"]: each for each in orders}
    assert (rows[AMLODIPINE][0]["lasting"], "Pregnancy test" in form) == ("yes", False)
    bag, additive = rows[SALINE]
    await desk.visit(bag, additive | {"dose": "1"}, change=SALINE)
    chart = await desk.node.charts.read(desk.patient)
    assert (infusion_of(chart, CEFTRIAXONE), "3 ampoules" in await desk.sheet()) == (SALINE, True)
    assert await desk.takes() == [AMLODIPINE, CEFTRIAXONE, SALINE]
    await desk.visit(stop=SALINE)
    assert await desk.takes() == [AMLODIPINE]


@pytest.mark.parametrize("ticked", [SALINE, CEFTRIAXONE])
async def test_same_repeats_an_infusion_whole(desk: Desk, ticked: str) -> None:
    """The bag has the one tick; an older draft of the form may still name the additive."""
    await desk.visit(
        {"medicine": SALINE, "dose": "500", "unit": "ml", "times": "1", "days": "3"},
        {"medicine": CEFTRIAXONE, "dose": "2", "unit": "gram", "route": "additive"},
    )
    form = await desk.clinic.get(f"{desk.at}/visit")
    assert re.findall(r'name="give" value="([^"]*)"', form) == [SALINE]
    assert ("1 of 3 doses given" in form, "Give dose 2 of 3" in form) == (True, True)
    await desk.visit(give=ticked, happened="1")
    assert re.search(
        f"Doses of an ongoing treatment.*{CEFTRIAXONE} .dose: 2 grams", await desk.sheet()
    )
    assert "2 of 3 doses given" in await desk.clinic.get(f"{desk.at}/give")
    await desk.visit(anew=CEFTRIAXONE, stop=SALINE, status=400)
    await desk.visit(anew=ticked)
    assert re.search(f"{SALINE}.*{CEFTRIAXONE}", await desk.sheet())
    assert infusion_of(await desk.node.charts.read(desk.patient), CEFTRIAXONE) == SALINE
    await desk.visit(anew=SALINE, stop=CEFTRIAXONE)
    await desk.visit(anew=SALINE)
    assert CEFTRIAXONE not in await desk.sheet()


async def test_an_amount_of_0_changes_the_treatment_and_hands_out_nothing(desk: Desk) -> None:
    await desk.node.stock.receive(AMLODIPINE, "100", lot="A1", expiry="2090-01")
    await desk.visit(DAILY | {"medicine": AMLODIPINE})
    raised = DAILY | {"medicine": AMLODIPINE, "dose": "2", "quantity": "0", "instead": AMLODIPINE}
    await desk.visit(raised, change=AMLODIPINE)
    sheet = await desk.sheet()
    assert ("2 tablets once a day" in sheet, "56" in sheet.partition(AMLODIPINE)[2][:40]) == (1, 0)
    assert f'value="{AMLODIPINE}"' not in desk.page  # it is not on the bill
    assert desk.node.medicines.find(AMLODIPINE).medicines[0].stock == 72
    assert await desk.takes() == [AMLODIPINE]
    await desk.visit(give=AMLODIPINE)
    assert desk.node.medicines.find(AMLODIPINE).medicines[0].stock == 16


async def test_a_prescription_has_the_open_diagnoses_beside_a_restricted_one(desk: Desk) -> None:
    row = DAILY | {"medicine": METFORMIN, "elsewhere": "yes"}
    await desk.visit(row, diagnosis="Pneumonia\nDepression")
    await desk.sheet()
    await desk.press('value="sign"', act="sign")
    assert [("Pneumonia" in e, "Depression" in e) for e in desk.papers()] == [(True, False)] * 2


async def test_each_danger_sign_is_an_emergency_on_today(desk: Desk) -> None:
    await desk.visit(upper="190", lower="115")
    assert "Emergencies See this patient next Mei" in words(await desk.clinic.get("/today"))


async def test_a_changed_medicine_goes_on_while_the_new_one_is_held(desk: Desk) -> None:
    """Only its own replacement stops it, and other medicines are checked beside it meanwhile."""
    old, new, zinc = "Enalapril 5 mg tablet", "Losartan 50 mg tablet", "Zinc 20 mg tablet"
    await desk.visit(DAILY | {"medicine": old})
    rows = DAILY | {"medicine": zinc}, DAILY | {"medicine": new, "dose": "4", "instead": old}
    assert await desk.visit(*rows, change=old) == "/visit/saved"
    assert f"the patient keeps taking: {old}" in words(desk.page)
    assert await desk.takes() == [old, zinc]
    assert await desk.save(desk.fields() | {"drop": ["1"]}) == "/visit/slip"
    assert await desk.takes() == [old, zinc]
    await desk.visit(rows[1], DAILY | {"medicine": old}, change=old, note="Review")
    assert desk.fields()["medicine"][:2] == [new, old]
    await desk.visit(DAILY | {"medicine": new}, change=old, note="Again", seen="")  # gaps not seen
    assert await desk.takes() == [old, zinc]
    await desk.save(desk.fields())
    assert await desk.takes() == [new, zinc]


async def test_a_changed_medicine_goes_on_until_the_new_one_is_signed(desk: Desk) -> None:
    old, new = "Enalapril 5 mg tablet", "Losartan 50 mg tablet"
    await desk.visit(DAILY | {"medicine": old})
    for act in ("drop", "sign"):
        await desk.visit(DAILY | {"medicine": new, "elsewhere": "yes"}, change=old)
        assert (await desk.takes(), "Stop taking" in desk.page) == ([old], False)
        await desk.press('value="sign"', act=act)  # it needs no reason
    assert (await desk.takes(), await desk.is_on_today()) == ([new], False)
    assert (f"Stop taking: {old}" in desk.papers()[0], "earlier order for" in desk.page) == (
        True,
        False,
    )
    summary = await desk.node.summaries.assemble(desk.patient)
    [taken] = (e for e in summary.headings if e.section.name == "medications")
    assert [(new in each, old in each) for each in taken.lines] == [(True, False)]
    await desk.send(f"/refer?for={desk.at[3:]}", [("to", "/paper"), *LETTER.items()])
    assert (new in desk.page, old in desk.page) == (True, False)
    await desk.visit(DAILY | {"medicine": new, "days": "56", "elsewhere": "yes"}, change=new)
    await desk.press('value="sign"', act="sign")
    assert (await desk.takes(), "Stop taking" in desk.page) == ([new], False)
    assert ('value="cancel"' in desk.page, "28 tablets" in desk.page) == (True, False)


async def test_orders_that_wait_together_are_compared_with_each_other(desk: Desk) -> None:
    elsewhere = DAILY | {"elsewhere": "yes"}
    await desk.visit(elsewhere | {"medicine": AMLODIPINE}, elsewhere | {"medicine": METFORMIN})
    assert "no other medicine is taken with it" not in desk.page
    assert re.findall(r"Not checked: (\w+)", desk.page) == ["allergies", "allergies"]
    await desk.press('value="sign"', act="drop")
    names = "Warfarin 5 mg tablet", "Ibuprofen 200 mg tablet"
    orders = [MedicationOrder(medicine=e, dose=1, times=1, days=7, at_pharmacy=True) for e in names]
    saved = await desk.node.visits.save(desk.patient, ClinicVisit(complaints="Pain", orders=orders))
    assert [each for each in saved.to_do if re.match("(?i)Ibuprofen.*warfarin", each)]


async def changed_and_signed(desk: Desk) -> None:
    await desk.visit(DAILY | {"medicine": AMLODIPINE})
    await desk.visit(DAILY | {"medicine": METFORMIN, "elsewhere": "yes"}, change=AMLODIPINE)
    logs, own = desk.node.desk.logs, desk.node.desk.own_log
    before = logs.next_seq(own)
    await desk.press('value="sign"', act="sign")
    written = [*logs.entries(own, before, logs.next_seq(own))]
    assert named_and_nameless(desk.node, written)[0] == []


async def test_a_replaced_medicine_is_taken_again_when_the_visit_is_withdrawn(desk: Desk) -> None:
    await changed_and_signed(desk)
    visit = own_visits(desk.node, await desk.node.charts._open(desk.patient))[-1]
    undone = await desk.node.visits.withdraw(visit.id, reason="never-happened")
    assert await desk.takes() == [AMLODIPINE]
    assert [each.text for each in undone.stays if "stopped" in each.text.casefold()] == []


async def test_a_stop_that_could_not_follow_the_signature_is_asked_for(desk, monkeypatch) -> None:

    async def no_notes(*_):
        return []

    monkeypatch.setattr("p2pmed.medical.care.prescriptions.from_visit.note_drafts", no_notes)
    await changed_and_signed(desk)
    assert f"Stop taking: {AMLODIPINE}" in desk.papers()[0]
    assert await desk.is_on_today()
    for path in (desk.at, f"{desk.at}/visit"):
        assert f" for this medicine is still active: {AMLODIPINE}" in words(
            await desk.clinic.get(path)
        )
    await desk.press('value="stop"', act="stop")
    assert (await desk.takes(), await desk.is_on_today()) == ([METFORMIN], False)


@pytest.mark.parametrize(
    "said",
    [
        {"dose": "1", "times": 2, "days": 28, "lasting": True},
        {"dose": "2", "evening": "1", "days": 14, "controlled": True, "fixed": True},
        {"quantity": 30},
    ],
)
async def test_same_prescribes_all_that_the_last_prescription_said(desk: Desk, said: Any) -> None:
    prescriptions, directions = desk.node.prescriptions, "after food, never with beer"
    await prescriptions.issue(desk.patient, METFORMIN, directions=directions, **said)
    assert directions in await desk.clinic.get(f"{desk.at}/visit")
    await desk.visit(give=METFORMIN)
    await desk.press('value="sign"', act="sign")
    one, other = (prescriptions.show(e.number) for e in prescriptions.unfinished().prescriptions)
    for name in ("dose", "directions", "quantity", "days", "controlled", "fixed"):
        assert getattr(one, name) == getattr(other, name)


@pytest.mark.parametrize("is_moved", [False, True])
async def test_a_visit_that_is_taken_back_names_its_receipt(desk: Desk, is_moved: bool) -> None:
    node = desk.node
    await desk.visit(DAILY | {"medicine": AMLODIPINE})
    await desk.press('id="pay"', price0="14", currency="KES")
    await node.patients.receive(family="Lan", gender="female", birth_date="1961-03-04")
    other = (await desk.clinic.find("Lan")).removeprefix("/p/")
    for entry in re.findall(r'href="(/p/\w+/e/\w+)"', await desk.clinic.get(desk.at)):
        if f"{entry}/move" in await desk.clinic.get(entry):
            break
    if is_moved:
        await desk.send(f"{entry}/move", [("to", other)])
    else:
        await desk.send(entry, [("act", "error"), ("reason", "never-happened")])
    assert "-1 This payment still counts in the" in words(desk.page)
    assert (
        "Cancel the prescription" not in desk.page
    )  # that is refused once the money is given back
    (bill,) = re.findall(r'href="(/cashier\?payer=[^"]+)"', desk.page)
    desk.page = await desk.clinic.get(html.unescape(bill))
    action, fields = desk.form('id="pay"')
    await desk.send(html.unescape(action), fields)
    assert [each.total for each in node.cashier.day().receipts] == [1400, -1400]
    assert "/cashier?receipt=" not in await desk.clinic.get(entry)


async def test_an_insured_patient_pays_a_visit_once(opened: Any, meet: Any) -> None:
    """Money taken on the sheet counts towards the share, and the sheet takes the rest."""
    village = await Village.of(opened, meet)
    node, [patient], jar = village.clinic, await village.family(), aiohttp.CookieJar(unsafe=True)
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(origin := f"http://127.0.0.1:{port}", cookie_jar=jar) as client,
    ):
        clinic = Clinic(node, client, origin)
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        desk = Desk(clinic, patient, await clinic.find("Wang 0"))
        await desk.visit(reason="Cough")
        assert "claim for this visit first" in await desk.sheet()
        await desk.press('id="pay"', price0="1", currency="CNY", rest="waived")
        claim = (await node.scheme.claim(patient)).receipt.id
        due = await node.cashier.due(claim)
        assert (due.before, due.total) == (100, 200)
        assert "The insurer pays 12.00 CNY Still to pay 2.00 CNY" in await desk.sheet()
        await desk.press('id="pay"')
        assert ("Paid 3.00 CNY" in desk.papers()[0], 'id="pay"' in desk.page) == (True, False)


async def test_a_stop_and_an_unknown_never_look_clear(desk: Desk) -> None:
    await desk.node.patients.add(AllergyIntolerance(patient=desk.patient, substance="penicillin"))
    names = [("medicine", "Amoxicillin 250 mg tablet"), ("medicine", "Brandnew 5 mg")]
    await desk.send(f"{desk.at}/visit/check", names)
    stop, other = re.findall(r'(?s)class="verdict (\w+)".*?<summary>(.*?)</summary>', desk.page)
    assert (stop[0], "penicillin" in stop[1], other[0] != "clear") == ("stop", True, True)
    await desk.visit(DAILY | {"medicine": "Amoxicillin 250 mg tablet", "elsewhere": "yes"})
    await desk.press('value="sign"', 400, act="sign", because="It helps")
    await desk.press('value="drop"', act="drop")
    assert ("that are not signed yet" in desk.page, await desk.takes()) == (False, [])


@pytest.mark.parametrize("desk", ["cn"], indirect=True)
async def test_a_prescription_follows_its_country_s_rules(desk: Desk) -> None:
    """Five medicines, and one day or three; a route that may be another is left to the pen."""
    node, under_tongue = desk.node, "硝酸甘油片 0.5mg"
    names = (under_tongue, *(f"Herb {letter} 5 mg tablet" for letter in "ABCDE"))
    course = {"dose": "1", "times": "2", "days": "14"}  # a longer one of the first is held
    await desk.visit(*(course | {"medicine": name} for name in names), diagnosis="HIV")
    await desk.sheet()
    _, first, second = desk.papers()
    assert [each.count("28 tablets") for each in (first, second)] == [5, 1]
    assert all(part in first for part in ("Payer", "Reviewed by", "more than 7 days", "Route:"))
    assert not any("by mouth" in each or "HIV" in each for each in desk.papers())
    await desk.visit(DAILY | {"medicine": "苯磺酸氨氯地平片 5mg", "elsewhere": "yes"})
    await desk.press('value="sign"', act="sign", extended="on")
    await desk.visit(DAILY | {"medicine": "氯雷他定片 10mg", "elsewhere": "yes"})
    assert "make the prescription valid for 3 days" in desk.page
    await desk.press('value="sign"', act="sign")
    day, lines = clinic_today(node), node.prescriptions.unfinished().prescriptions
    assert {each.medicine[:2]: each.until for each in lines} == {
        "苯磺": str(day.fromordinal(day.toordinal() + 2)),
        "氯雷": str(day),
    }
    for later, ran_out in ((3, False), (89, True), (400, True)):
        chart = await node.charts.read(desk.patient, day=day.fromordinal(day.toordinal() + later))
        assert [e.ran_out for e in chart.medicines.items if "氨氯地平" in e.name] == [ran_out]


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_a_list_price_comes_before_the_last_one_and_binds(desk: Desk) -> None:
    """A cancelled receipt opens the bill again."""
    cashier = desk.node.cashier
    await cashier.sell(lines=(f"{AMLODIPINE}:1:9.00",), currency="KES")
    await desk.node.prices.set(AMLODIPINE, "0.50", currency="KES")
    await desk.visit(DAILY | {"medicine": AMLODIPINE})
    assert dict(desk.form('id="pay"')[1])["price0"] == "14.00"
    await desk.press('id="pay"', 400, price0="15")
    await desk.press('id="pay"', price0="15", over="1", other="Dressing", other_price="2")
    assert "Dressing 2.00 KES Paid 17.00 KES" in desk.papers()[0]
    await cashier.cancel(cashier.day().receipts[-1].id, "typing-error")
    await desk.sheet()
    await desk.press('id="pay"')
    assert "Paid 14.00 KES" in desk.papers()[0]


async def test_the_log_keeps_the_pressure_of_a_visit_whatever_is_measured_later(desk: Desk) -> None:
    await desk.visit(diagnosis="Pneumonia", upper="138", lower="84")
    for code, value in (("8480-6", 120), ("8462-4", 70)):
        later = {
            "resourceType": "Observation",
            "status": "final",
            "code": {"coding": [{"system": "http://loinc.org", "code": code}]},
            "subject": {"reference": f"Patient/{desk.patient.hex()}"},
            "effectiveDateTime": datetime.now().astimezone().isoformat(),
            "valueQuantity": {"value": value, "unit": "mmHg", "code": "mm[Hg]"},
        }
        await desk.node.patients.add(json.dumps(later).encode(), patient=desk.patient)
    [line] = (await desk.node.reports.register(f"{clinic_today(desk.node):%Y%m}")).lines
    assert line.pressure == "138/84"


async def test_the_page_of_an_erased_patient_says_so_and_offers_nothing(desk: Desk) -> None:
    node, names = desk.node, (PatientName(text="Gus"),)
    who = Demographics(patient=node.patients.new_pseudonym(), names=names)
    made = await node.cards.enrol(who, pin="582947")
    await node.visits.record(made.patient, weight="70")
    at, card = await desk.clinic.find("Gus"), await node.cards.open(made.card.text, pin="582947")
    wish = {"reason": ShredReason.PATIENT_WISH, "for_good": True, "by": card}
    await node.erasure.erase_patient(made.patient, **wish)
    page = words(await desk.clinic.get(at))
    assert "This record was erased" in page
    for live in ("Name closed", "Allergies", "Nothing is recorded", "Record a visit"):
        assert live not in page
    for path in (f"{at}/visit", f"{at}/give", f"{at}/allergy", f"/refer?for={at[3:]}"):
        assert words(await desk.clinic.get(path)) == page
    assert (await desk.clinic.post(f"{at}/visit", weight="71"))[:2] == (200, at)


@pytest.mark.parametrize("desk", ["CN"], indirect=True)
async def test_a_formula_ends_on_one_prescription_in_chinese(desk: Desk) -> None:
    """With how it is prepared, although it has more ingredients than a prescription's five."""
    await desk.clinic.post("/language", language="zh", to="/today")
    herbs = "桂枝 白芍 甘草 茯苓 各9g，生姜3片，大枣4枚"
    typed = [
        ("diagnoses", "风寒感冒"),
        ("formula", "桂枝汤"),
        ("ingredients", herbs),
        ("days", "5"),
    ]
    await desk.send(f"{desk.at}/traditional", typed)
    typed += [("seen", re.findall(r'name="seen" value="(\w+)"', desk.page)[0]), ("act", "give")]
    typed += [("allergies", "none")]
    assert await desk.send(f"{desk.at}/traditional", [*typed, ("how", "水煎服")]) == "/visit/slip"
    sheet, paper = desk.papers()
    for part in ("风寒感冒（中医）", "大枣 每天4枚 共20枚", "每天3片", "共5剂 桂枝汤 ： 水煎服"):
        assert (part in sheet, part in paper) == (True, True), (part, paper)
    chart = re.sub(r'<span[^>]*class="original">.*?</span>', "", await desk.clinic.get(desk.at))
    assert re.findall(r".{20}(?:pieces|a day|TM|\d件)", words(chart)) == []


async def test_a_pending_test_that_is_a_measurement_has_no_result_yet(clinic: Any) -> None:
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="female", years="58")
    await clinic.post(f"{path}/visit", diagnosis="Diabetes", test="HbA1c")
    page = await clinic.get(f"{path}/visit/slip")
    assert 'HbA1c <bdi class="whole">no result yet</bdi>' in page


@pytest.mark.parametrize("done", ["", "treated"])
async def test_only_an_open_danger_sign_leads_with_refer_now(clinic: Any, done: str) -> None:
    _, path, _ = await clinic.post("/register", name="Khin Oo", sex="female", years="58")
    _, _, page = await clinic.post(f"{path}/visit", upper="220", lower="130", done=done)
    assert ("Refer now" in page, "/refer?for=" in page) == (not done, True)
