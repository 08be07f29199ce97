"""Packs by operation: every step of a life, told with names and places."""

from __future__ import annotations

from datetime import date, timedelta
from typing import Any

import pytest

from p2pmed.errors import (
    Conflict,
    Invalid,
    NotFound,
)
from p2pmed.medical.supply.drugs import formatters

GTIN = "9506000134352"
PACK = {"gtin": GTIN, "lot": "L1", "expiry": "2090-03-31"}


async def _taken_in(ask: Any, node: Any, **more: Any) -> dict[str, Any]:
    answer: dict[str, Any] = await ask(node, "drugs.commission", **{**PACK, "count": 3, **more})
    return answer


async def test_a_pack_goes_from_maker_to_patient_and_is_traced(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Commissioned, shipped, received, dispensed: four steps with who, whither and how sure."""
    maker = await opened("Good Pharma", "manufacturer")
    clinic = await opened("Mu clinic")
    await carry(maker, clinic)
    assert (await _taken_in(ask, maker, prefix="A"))["packs"] == 3
    shipped = await ask(maker, "drugs.ship", to="mu clinic", gtin=GTIN, serials=["A0001", "A0002"])
    left = await ask(maker, "drugs.stock")
    assert [row["serials"] for row in left["lots"]] == [["A0003"]]  # what is on the shelf
    assert [(row["packs"], row["to"]["name"]) for row in left["leaving"]] == [(2, "Mu clinic")]
    await carry(maker, clinic)
    coming = (await ask(clinic, "drugs.stock"))["coming"]
    assert [(row["shipment"], row["packs"], row["from"]["name"]) for row in coming] == [
        (shipped["shipment"], 2, "Good Pharma")
    ]
    received = await ask(clinic, "drugs.receive", shipment=shipped["shipment"][:8])
    assert (received["verdict"], received["packs"]) == ("applied", 2)
    patient = (await ask(clinic, "patient.register", family="Wang"))["patient"]
    codes = {"gtin": GTIN, "serial": "A0001"}
    with pytest.raises(NotFound, match="no such transaction"):
        await ask(clinic, "drugs.dispense", **codes, patient=patient, prescription="ffff")
    order = received["id"][:12]  # any record here may be named
    given = await ask(clinic, "drugs.dispense", **codes, patient=patient, prescription=order)
    assert given["verdict"] == "applied"
    assert await clinic.found_mesh()
    await clinic.receipt(bytes.fromhex(given["id"])).final(timeout=10)
    traced = await ask(clinic, "drugs.trace", **codes)
    steps = [(step["what"], step["by"]["name"], step["level"]) for step in traced["steps"]]
    assert steps == [
        ("commissioned", "Good Pharma", "final"),
        ("shipped", "Good Pharma", "final"),
        ("received", "Mu clinic", "final"),
        ("dispensed", "Mu clinic", "final"),
    ]
    assert traced["steps"][1]["to"] == {
        "device": clinic.key.hex(),
        "name": "Mu clinic",
        "place": "shan/mu",
    }
    assert traced["steps"][3]["patient"] == patient
    back = await ask(clinic, "drugs.trace", **codes, backwards=True)
    assert back["steps"] == traced["steps"][::-1]
    stock = await ask(clinic, "drugs.stock")
    assert [(row["lot"], row["serials"]) for row in stock["lots"]] == [("L1", ["A0002"])]
    assert not stock["coming"]
    again = await ask(clinic, "drugs.dispense", **codes, patient=patient)
    assert (again["verdict"], again["contradicts"]) == ("unit_dispensed", given["id"])
    assert again["meaning"] == "This pack has already been handed out."


async def test_a_recall_reaches_every_holder_and_stops_the_packs(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Where the lot is, by owner; a pack of it verifies no more and is refused at the counter."""
    clinic, county = await opened("Mu clinic"), await opened("County", "county")
    await carry(clinic, county)
    await _taken_in(ask, clinic, serials=["A", "B", "C"], count=0)
    patient = (await ask(clinic, "patient.register", family="Wang"))["patient"]
    await ask(clinic, "drugs.dispense", gtin=GTIN, serial="A", patient=patient)
    shipped = await ask(clinic, "drugs.ship", to="County", gtin=GTIN, serials=["B"])
    code = {"gtin": GTIN, "serial": "C", "lot": "L1", "expiry": "2090-03-31"}
    assert (await ask(clinic, "drugs.verify", **code))["verified"]
    await carry(clinic, county)
    await county.found_mesh()  # what is final stands before the recall, whatever the keys are
    await county.receipt(bytes.fromhex(shipped["id"])).final(timeout=10)
    recalled = await ask(county, "drugs.recall", gtin=GTIN, lot="L1", reason="contamination")
    assert recalled["verdict"] == "applied"
    reach = recalled["reach"]
    assert [
        (row["held"], row["in_transit"], [s for s, _ in row["dispensed"]]) for row in reach
    ] == [(["C"], ["B"], ["A"])]
    await carry(clinic, county)
    stopped = await ask(clinic, "drugs.verify", **code)
    assert (stopped["verified"], stopped["status"]) == (False, "recalled")
    assert (await ask(clinic, "drugs.stock"))["lots"][0]["recalled"]
    refused = await ask(clinic, "drugs.dispense", gtin=GTIN, serial="C", patient=patient)
    assert refused["verdict"] == "lot_recalled"
    of_lot = await ask(clinic, "drugs.trace", gtin=GTIN, lot="L1")
    assert of_lot["recalled"]
    assert of_lot["reach"] == (await ask(county, "drugs.trace", gtin=GTIN, lot="L1"))["reach"]


async def test_a_scan_stands_for_what_is_typed(opened: Any, ask: Any) -> None:
    """One string of the scanner takes in, checks and hands out; a month ends on its last day."""
    node = await opened("Good Pharma", "clinic")
    scan = "]d2\x1d0109506000134352" + "17900200" + "10L7\x1d" + "21S-1"
    taken = await ask(node, "drugs.commission", gtin=scan)
    assert (taken["lot"], taken["expiry"], taken["packs"]) == ("L7", "2090-02-28", 1)
    assert (await ask(node, "drugs.verify", gtin=scan))["verified"]
    typed = {"gtin": GTIN, "serial": "S-1", "lot": "L7"}
    for expiry in ("2090-02", "900228", "2090-02-28"):
        assert (await ask(node, "drugs.verify", **typed, expiry=expiry))["verified"]
    patient = (await ask(node, "patient.register", family="Wang"))["patient"]
    with pytest.raises(Invalid, match="serial is needed"):
        await ask(node, "drugs.dispense", gtin="(01)09506000134352", patient=patient)
    given = await ask(node, "drugs.dispense", gtin=scan, patient=patient)
    assert (given["verdict"], given["expired"]) == ("applied", False)


async def test_only_a_manufacturer_vouches_for_a_pack(opened: Any, ask: Any, carry: Any) -> None:
    """A forger who takes in packs and calls itself their maker is not believed."""
    maker, forger = await opened("Good Pharma", "manufacturer"), await opened("Shady", "pharmacy")
    await carry(maker, forger)
    await _taken_in(ask, maker, prefix="A")
    await _taken_in(ask, forger, prefix="F", lot="L9")
    await carry(maker, forger)
    vouched = [
        (await ask(maker, "drugs.verify", **{**PACK, "serial": serial, "lot": lot}))["by_maker"]
        for serial, lot in (("A0001", "L1"), ("F0001", "L9"))
    ]
    assert vouched == [True, False]


async def test_a_ledger_that_stands_still_does_not_keep_drugs_fresh(
    opened: Any, ask: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Cut off from its quorum for weeks, a pharmacy is told that a pack expired meanwhile."""
    node = await opened()
    assert await node.found_mesh()
    today = node.inner.world.clock.wall_ms()
    expiry = (date(1970, 1, 1) + timedelta(milliseconds=today + 3 * 86_400_000)).isoformat()
    taken = await ask(node, "drugs.commission", **{**PACK, "expiry": expiry}, count=1)
    await node.receipt(bytes.fromhex(taken["id"])).final(timeout=10)
    code = {**PACK, "expiry": expiry, "serial": "0001"}
    assert (await ask(node, "drugs.verify", **code))["verified"]
    node.inner.replica.home.runner.engine = None  # no block will come any more
    monkeypatch.setattr(type(node.inner.world.clock), "wall_ms", lambda _: today + 5 * 86_400_000)
    assert (await ask(node, "drugs.verify", **code))["status"] == "expired"


async def test_a_pack_never_seen_is_unknown_here_and_not_false(opened: Any, ask: Any) -> None:
    """While a village is cut off, the commission may be on its way."""
    node = await opened()
    code = {"gtin": GTIN, "serial": "X", "lot": "L1", "expiry": "2090-03-31"}
    found = await ask(node, "drugs.verify", **code)
    assert (found["verified"], found["status"], found["reason"]) == (
        False,
        "unknown_here",
        "GTIN_not_found",
    )
    traced = await ask(node, "drugs.trace", gtin=GTIN, serial="X")
    assert (traced["known"], traced["steps"]) == (False, [])


WRONG: list[tuple[str, dict[str, Any], str]] = [
    ("drugs.commission", {**PACK, "gtin": "123", "count": 1}, "gtin: not 14 digits"),
    ("drugs.commission", PACK, "serials"),
    ("drugs.commission", {**PACK, "serials": ["a b"]}, "serial numbers have no spaces"),
    ("drugs.commission", {**PACK, "serials": ["A", "A"]}, "is listed twice"),
    ("drugs.commission", {**PACK, "serials": ["A16,A17,A18"]}, "one pack, or 3"),
    ("drugs.commission", {**PACK, "serials": ["A001-A050"]}, "from the first to the last"),
    ("drugs.commission", {**PACK, "expiry": "310327", "count": 1}, "2027-03-31 or 2031-03-27"),
    ("drugs.commission", {**PACK, "expiry": "soon", "count": 1}, "expiry: not a date"),
    ("drugs.commission", {**PACK, "lot": "é", "count": 1}, "lot"),
    ("drugs.commission", {**PACK, "lot": "AB 42", "count": 1}, "'AB 42', did you mean 'AB42'"),
    ("drugs.verify", {**PACK, "serial": "é"}, "'é' is not a valid lot or serial number"),
    ("drugs.ship", {"gtin": GTIN, "serials": ["A"], "to": "nobody"}, "no member is called"),
    ("drugs.ship", {"gtin": GTIN, "to": "Mu clinic"}, "at least one pack"),
    ("drugs.receive", {"shipment": "abcd"}, "0 shipments have a number that begins"),
    ("drugs.recall", {"gtin": GTIN, "lot": "L1", "reason": "?"}, "the reason must be one to four"),
    ("drugs.trace", {"gtin": GTIN}, "which pack"),
]


async def test_a_wrong_code_is_named(opened: Any, ask: Any) -> None:
    """Nothing is written; the field is named."""
    node = await opened()
    before = node.status()["entries"]
    for operation, values, sentence in WRONG:
        with pytest.raises((Invalid, NotFound), match=sentence):
            await ask(node, operation, **values)
    assert node.status()["entries"] == before


async def test_a_shipment_with_a_pack_missing(opened: Any, ask: Any, carry: Any) -> None:
    """The pharmacy names what is not in the box; that stays on its way, and comes later."""
    maker = await opened("Good Pharma", "manufacturer")
    clinic, desk = await opened("Mu clinic"), await opened("Mu desk")
    await carry(desk, clinic)
    await clinic.facility.admit(desk.key)
    await carry(maker, clinic, desk)
    await _taken_in(ask, maker, prefix="A")
    serials = ["A0001", "A0002", "A0003"]
    sent = await ask(maker, "drugs.ship", to="mu clinic", gtin=GTIN, serials=serials)
    await carry(maker, clinic, desk)
    with pytest.raises(NotFound, match="'A0009' is not among the packs still expected"):
        await ask(clinic, "drugs.receive", shipment=sent["shipment"], missing=["A0009"])
    with pytest.raises(Invalid, match="all packs are marked as missing"):
        await ask(clinic, "drugs.receive", shipment=sent["shipment"], missing=serials)
    come = await ask(clinic, "drugs.receive", shipment=sent["shipment"], missing=["A0002"])
    assert (come["verdict"], come["packs"], come["missing"]) == ("applied", 2, 1)
    await carry(clinic, desk)
    stock = await ask(desk, "drugs.stock")
    assert stock["lots"][0]["serials"] == ["A0001", "A0003"]
    assert stock["coming"][0]["serials"] == ["A0002"]
    rest = await ask(desk, "drugs.receive", shipment=sent["shipment"])
    assert (rest["verdict"], rest["packs"], rest["missing"]) == ("applied", 1, 0)


@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_a_contradiction_is_told_with_both_sides_and_resolved(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Who wrote what stands beside it; a hospital decides, and it waits for nobody any more."""
    clinic, hospital = await opened("Mu clinic"), await opened("Hospital", "hospital")
    await _taken_in(ask, clinic, prefix="A")
    patient = (await ask(clinic, "patient.register", family="Wang"))["patient"]
    pack = {"gtin": GTIN, "serial": "A0001", "patient": patient}
    first, second = [await ask(clinic, "drugs.dispense", **pack) for _ in range(2)]
    await carry(clinic, hospital)
    [row] = (await ask(hospital, "discrepancies.unresolved"))["discrepancies"]
    assert row["meaning"] == "This pack has already been handed out."
    assert [fact["id"] for fact in row["facts"]] == [first["id"], second["id"]]
    assert {fact["by"]["name"] for fact in row["facts"]} == {"Mu clinic"}
    word = {"discrepancy": row["id"][:8], "ruling": "first", "reason": "scanned-twice"}
    with pytest.raises(Invalid, match="no such choice"):
        await ask(hospital, "discrepancies.resolve", **{**word, "ruling": "mine"})
    assert (await ask(hospital, "discrepancies.resolve", **word))["verdict"] == "applied"
    assert (await ask(hospital, "discrepancies.unresolved"))["discrepancies"] == []


async def test_a_recall_names_every_lot_that_its_words_could_mean(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Two spellings are two lots; which of them a box shows, only a person can see."""
    clinic, county = await opened("Mu clinic"), await opened("County", "county")
    pack = {"gtin": GTIN, "expiry": "2090-03-31"}
    await ask(clinic, "drugs.commission", **pack, lot="ab0042", serials=["X1", "X2"])
    patient = (await ask(clinic, "patient.register", family="Wang"))["patient"]
    await carry(clinic, county)
    recalled = await ask(county, "drugs.recall", gtin=GTIN, lot="AB0042", reason="contamination")
    assert recalled["reach"] == []
    assert [(row["lot"], row["reach"][0]["held"]) for row in recalled["like"]] == [
        ("ab0042", ["X1", "X2"])
    ]
    await carry(clinic, county)
    told = await ask(clinic, "drugs.verify", **pack, lot="ab0042", serial="X1")
    assert (told["verified"], told["recalled_like"]) == (False, ["AB0042"])
    given = {"gtin": GTIN, "serial": "X1", "patient": patient}
    with pytest.raises(Conflict, match="lot 'AB0042' was recalled"):
        await ask(clinic, "drugs.dispense", **given)
    with pytest.raises(Conflict, match="is from lot 'ab0042', not 'AB0042'"):
        await ask(clinic, "drugs.dispense", **given, lot="AB0042")
    assert (await ask(clinic, "drugs.dispense", **given, lot="ab0042"))["verdict"] == "applied"
    later = await ask(clinic, "drugs.commission", **pack, lot="Ab42", serials=["X3"])
    assert later["recalled_like"] == ["AB0042"]  # taken in after the recall, it is asked about too
    with pytest.raises(Conflict, match="was recalled"):
        await ask(clinic, "drugs.dispense", **{**given, "serial": "X3"})


async def test_a_serial_typed_otherwise_is_asked_about(opened: Any, ask: Any) -> None:
    """Caps lock, a lost zero, and German keys: the pack is named, and nothing is written."""
    node = await opened()
    await ask(node, "drugs.commission", **PACK, serials=["AZ0042"])
    patient = (await ask(node, "patient.register", family="Wang"))["patient"]
    before = node.status()["entries"]
    for typed in ("az0042", "AZ42", "AY0042", "AZ-0042"):
        with pytest.raises(NotFound, match="did you mean 'AZ0042'"):
            await ask(node, "drugs.dispense", gtin=GTIN, serial=typed, patient=patient)
        told = await ask(node, "drugs.verify", **PACK, serial=typed)
        assert (told["status"], told["like"]) == ("unknown_here", ["AZ0042"])
    assert node.status()["entries"] == before
    spaced = await ask(node, "drugs.verify", **{**PACK, "lot": " L1 "}, serial=" AZ0042 ")
    assert spaced["verified"]
    other = await ask(node, "drugs.verify", **{**PACK, "lot": "l01"}, serial="AZ0042")
    assert (other["verified"], other["lot"], other["lot_alike"]) == (False, "L1", True)


async def test_a_scan_without_separators_leads_to_the_known_pack(opened: Any, ask: Any) -> None:
    """What was typed or is known says where the lot ends; for new packs somebody is asked."""
    node = await opened()
    scan = "0109506000134352" + "17900331" + "10L1" + "21A0001"
    with pytest.raises(Invalid, match="lot L121A0001, or lot L1 and serial A0001"):
        await ask(node, "drugs.commission", gtin=scan, count=2)
    taken = await ask(node, "drugs.commission", gtin=scan, serial="A0001")
    assert (taken["lot"], taken["packs"]) == ("L1", 1)
    assert (await ask(node, "drugs.verify", gtin=scan))["verified"]
    turned = "0109506000134352" + "21A0001" + "17900331" + "10L1"
    patient = (await ask(node, "patient.register", family="Wang"))["patient"]
    given = await ask(node, "drugs.dispense", gtin=turned, patient=patient)
    assert given["verdict"] == "applied"


async def test_nobody_else_learns_who_got_a_pack(opened: Any, ask: Any, carry: Any) -> None:
    """Members see that a pack was handed out; the patient's record and the place know to whom."""
    clinic, insurer = await opened("Mu clinic"), await opened("Insurer", "insurer", place="city")
    await _taken_in(ask, clinic, prefix="A")
    wang = {"family": "Wang", "given": ["Mei"], "phones": ["+95 1 555"]}
    patient = (await ask(clinic, "patient.register", **wang))["patient"]
    about = len(clinic.patients._entries(bytes.fromhex(patient)))
    clinic.reader._own_since = 2**40  # as after a restart: all that is read is told
    for serial in ("A0001", "A0002"):
        pack = {"gtin": GTIN, "serial": serial, "patient": patient}
        given = await ask(clinic, "drugs.dispense", **pack, drug="Amoxicillin 250 mg")
        assert (given["verdict"], given["in_record"]) == ("applied", True)
    # Nothing beside them names the patient.
    assert len(clinic.patients._entries(bytes.fromhex(patient))) == about
    await carry(clinic, insurer)
    for node, known in ((clinic, patient), (insurer, None)):
        traced = await ask(node, "drugs.trace", gtin=GTIN, serial="A0001")
        assert traced["steps"][1]["patient"] == known
    entries = [insurer.find(bytes.fromhex(given["id"]))]
    assert bytes.fromhex(patient) not in entries[0].raw
    told = await ask(clinic, "patient.timeline", patient=patient)
    assert [row["text"] for row in told["records"] if row["type"] == "MedicationDispense"] == [
        "Amoxicillin 250 mg, lot L1, pack A0001 [handed out]",
        "Amoxicillin 250 mg, lot L1, pack A0002 [handed out]",
    ]
    again = await ask(clinic, "drugs.dispense", gtin=GTIN, serial="A0001", patient=patient)
    assert (again["verdict"], again["contradicts"]) == ("unit_dispensed", traced["steps"][1]["id"])
    [row] = (await ask(clinic, "discrepancies.unresolved"))["discrepancies"]
    assert row["about"] == [f"pack 0{GTIN} A0001"]
    called = await ask(clinic, "drugs.patients", gtin=GTIN, lot="L1")
    assert [(row["serial"], row["name"], row["phone"]) for row in called["patients"]] == [
        ("A0001", "Mei Wang", "+95 1 555"),
        ("A0002", "Mei Wang", "+95 1 555"),
    ]
    assert (await ask(insurer, "drugs.patients", gtin=GTIN, lot="L1"))["patients"] == []


async def test_a_patients_own_pack_is_genuine(opened: Any, ask: Any, carry: Any) -> None:
    """Who asks matters: the patient with the card, the place that gave it, and a stranger."""
    clinic, other = await opened("Mu clinic"), await opened("Tam clinic", place="shan/tam")
    await _taken_in(ask, clinic, prefix="A")
    made = await ask(clinic, "card.enrol", family="Wang")
    pack = {"gtin": GTIN, "serial": "A0001"}
    await ask(clinic, "drugs.dispense", **pack, patient=made["patient"])
    await carry(clinic, other)
    code, card = {**PACK, **pack}, {"card": made["printed"]["text"]}
    for node, here in ((clinic, True), (other, False)):
        told = await ask(node, "drugs.verify", **code)
        assert (told["verified"], told["status"]) == (False, "dispensed")
        assert (told["handed"]["here"], told["handed"]["yours"]) == (here, False)
        assert told["handed"]["patient"] == (made["patient"] if here else None)
        own = await ask(node, "drugs.verify", **code, **card)
        assert (own["verified"], own["handed"]["yours"]) == (True, True)
    asked = await ask(clinic, "drugs.verify", **code, patient=made["patient"])
    assert asked["verified"]  # without the card the place itself knows


@pytest.mark.usefixtures("whole_logs")
async def test_a_refusal_names_the_pack_and_what_is_known_of_it(
    opened: Any, ask: Any, carry: Any
) -> None:
    """Whoever stands before a full box is told which pack, or which date, does not fit."""
    clinic, other = await opened("Mu clinic"), await opened("Nan clinic", place="shan/nan")
    await _taken_in(ask, clinic, prefix="A")
    await carry(clinic, other)
    await other.mesh.fetch("shan/mu")
    await carry(clinic, other)
    later = await ask(clinic, "drugs.commission", **{**PACK, "expiry": "2090-06-30"}, serials=["B"])
    assert later["known"]["expiry"] == "2090-03-31"
    assert "expiry date 2090-03-31, not 2090-06-30" in formatters.written(later)[0]
    twice = await ask(clinic, "drugs.commission", **PACK, serials=["B", "A0002"])
    assert [pack["serial"] for pack in twice["at_fault"]] == ["A0002"]
    assert formatters.written(twice)[0].startswith("pack A0002 is registered already, with lot L1")
    sent = await ask(other, "drugs.ship", to="Mu clinic", gtin=GTIN, serials=["A0001", "C"])
    assert formatters.written(sent)[0] == "pack C was never received into stock"
    patient = (await ask(other, "patient.register", family="Li"))["patient"]
    pack = {"gtin": GTIN, "serial": "A0001"}
    given = await ask(other, "drugs.dispense", **pack, patient=patient)
    assert formatters.written(given)[0] == "pack A0001 is at Mu clinic (shan/mu)"
    recalled = await ask(clinic, "drugs.recall", gtin=GTIN, lot="L1", reason="Broken seals")
    assert recalled["verdict"] == "role_missing"
    assert "set its packs aside" in formatters.written(recalled)[0]


async def test_who_takes_packs_in_learns_their_new_numbers(opened: Any, ask: Any) -> None:
    """They have to be written on the packs; printed serials are there already."""
    clinic = await opened("Mu clinic")
    taken = await _taken_in(ask, clinic, prefix="A")
    assert taken["numbered"] == ["A0001", "A0002", "A0003"]
    assert "write their numbers on the packs: A0001 to A0003" in formatters.written(taken)
    assert (await _taken_in(ask, clinic, serials=["B"], count=0))["numbered"] == []


async def test_a_pack_that_is_known_says_what_it_has_to_show(opened: Any, ask: Any) -> None:
    """Nothing is verified before somebody has looked; of an unknown one nothing need be typed."""
    node = await opened()
    await _taken_in(ask, node, prefix="A")
    found = await ask(node, "drugs.verify", gtin=GTIN, serial="A0001")
    assert (found["verified"], found["status"], found["reason"]) == (False, "held", None)
    assert formatters.checked(found)[0].endswith(
        "lot 'L1' and the expiry date 2090-03-31; if it does:"
    )
    half = await ask(node, "drugs.verify", gtin=GTIN, serial="A0001", lot="L2")
    assert half["reason"] == "No_match_GTIN_Serial_Lot"
    assert (await ask(node, "drugs.verify", gtin=GTIN, serial="Z9"))["status"] == "unknown_here"
    with pytest.raises(Invalid, match="serial is needed") as asked:
        await ask(node, "drugs.verify", gtin=GTIN)
    assert "scan the pack's square code" in asked.value.hint


async def test_stock_says_whose_packs_it_cannot_count(opened: Any, ask: Any, carry: Any) -> None:
    """What another till handed out counts in that till's mesh; a new laptop is in none yet."""
    till, laptop = await opened("Mu clinic"), await opened("Mu laptop")
    await carry(laptop, till)
    await till.facility.admit(laptop.key)
    await _taken_in(ask, till, prefix="A")
    assert await till.found_mesh()
    patient = (await ask(till, "patient.register", family="Li"))["patient"]
    given = await ask(till, "drugs.dispense", gtin=GTIN, serial="A0001", patient=patient)
    await till.receipt(bytes.fromhex(given["id"])).final(timeout=10)
    await carry(till, laptop)
    own, new = await ask(till, "drugs.stock"), await ask(laptop, "drugs.stock")
    assert (own["lots"][0]["packs"], own["judged_elsewhere"]) == (2, [])
    assert "still count as stock" not in " ".join(formatters.stocked(own))
    assert [device["name"] for device in new["judged_elsewhere"]] == ["Mu clinic"]
    assert "still count as stock" in " ".join(formatters.stocked(new))
