"""What messages make of a report: each field, each later version, and one item in the inbox."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from itertools import permutations

import msgspec
import pytest
from fhirclient.models.bundle import Bundle

from p2pmed.functions.answers import plain
from p2pmed.medical import Category
from p2pmed.medical.care.inbox.gravity import gravity_of
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.exchange.hl7.fields import FIELDS
from p2pmed.medical.exchange.hl7.report_revisions import MAY_BE_REPLACED, MAY_REPLACE
from p2pmed.medical.exchange.hl7.reports import ReportRow, SentReports, bundle_of, id_of
from p2pmed.medical.exchange.intake.message_import import part_in
from p2pmed.medical.exchange.intake.report_store import _converted
from p2pmed.medical.exchange.intake.store import Source
from p2pmed.medical.fhir.display.full_text import other_texts
from p2pmed.medical.fhir.display.long_texts import long_texts
from p2pmed.medical.fhir.display.record import details, resource_description
from p2pmed.medical.fhir.display.record_status import EARLIER
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.patient.importing.documents import read_document

PID = "PID|1||H77||Sai^Kham||19680719|M"
TAKEN = "202603120800"


def segment(name, **fields):
    at = {int(key[1:]): str(value) for key, value in fields.items()}
    return "|".join([name, *(at.get(n, "") for n in range(1, max(at) + 1))])


def obr(**more):
    return segment("OBR", **{"f3": "S1", "f4": "P^Panel^L", "f7": TAKEN, **more})


def obx(value, status="F", **more):
    return segment("OBX", **{"f2": "NM", "f3": "G^Glucose^L", "f5": value, "f11": status, **more})


def message(*lines, kind="ORU^R01", minute=0, pid=PID):
    return "\r".join((f"MSH|^~\\&|||||2026031210{minute:02}||{kind}|7|P|2.5", pid, *lines))


class Sent:
    """Applies messages one after the other, and keeps the newest version of each resource."""

    def __init__(self, rows=()):
        self.rows, self.resources, self.minute = dict(rows), {}, 0

    def __call__(self, *lines, **how):
        self.minute += 1
        raw = message(*lines, **{"minute": self.minute, **how}).encode()
        part = part_in(raw, Source(name="lab", zone="+00:00"))
        known = SentReports(lambda key: self.rows.get(key, ReportRow()))
        if bundle := bundle_of(part.reports(bytes(16), known), bytes(16), "lab"):
            Bundle(json.loads(bundle))  # strict
            self.resources |= {
                e["fullUrl"]: e["resource"] for e in json_members_of(bundle)["entry"]
            }
        self.rows |= msgspec.msgpack.decode(
            msgspec.msgpack.encode(known.changed), type=dict[str, ReportRow]
        )
        return self

    def of(self, kind):
        return [each for each in self.resources.values() if each["resourceType"] == kind]

    def lines(self, kind="Observation"):
        said = (
            resource_description(each).line().removeprefix("Glucose: ") for each in self.of(kind)
        )
        said = (
            e.replace(f"; {MAY_REPLACE}", "?").replace(f"; {MAY_BE_REPLACED}", "?") for e in said
        )
        return [e.replace(f" [{EARLIER}]", "").replace(f"{EARLIER}, ", "") for e in said]

    def listed(self):
        """The report's lines in its order; a star stands for "earlier, not repeated"."""
        (report,) = self.of("DiagnosticReport")
        return [each["display"].replace(EARLIER, "*") for each in report["result"]]

    def read(self):
        every = self.resources.values()
        return str([(*details(e), *long_texts(e), *other_texts(e, [])) for e in every])


SAMPLES = {
    "ORU^R01": {"ORC": {1: "RE"}, "OBR": {3: "S1", 4: "P"}, "OBX": {2: "NM", 3: "A^A", 5: "1"}}
    | {"NTE": {3: "a"}, "SPM": {4: "SER"}, "SAC": {1: "1"}, "ZXY": {}},
    "ADT^A01": {"PV1": {19: "V1"}, "PV2": {}, "DG1": {3: "^B"}, "AL1": {3: "^C"}, "IAM": {3: "^D"}}
    | {"PR1": {}},
    "MDM^T02": {"TXA": {12: "D1"}, "OBX": {2: "NM", 3: "A", 5: "1"}, "NTE": {3: "a"}, "ZXY": {}},
}


@pytest.mark.parametrize("kind", SAMPLES)
def test_every_field_that_is_not_marked_harmless_changes_what_is_read(kind):
    assert FIELDS.keys() <= {name for each in SAMPLES.values() for name in each}
    for name in SAMPLES[kind]:
        uses = FIELDS.get(name)
        known = {*uses.mapped, *uses.named, *uses.codes, *uses.times} if uses else set()
        for at in {*range(1, 57)} - (uses.harmless if uses else set()):
            changed = SAMPLES[kind] | {name: SAMPLES[kind][name] | {at: "qzq"}}
            lines = (
                "|".join([each, *(own.get(n, "") for n in range(1, 57))])
                for each, own in changed.items()
            )
            sent = Sent()(*lines, kind=kind)
            assert "qzq" in sent.read(), (name, at)
            if kind == "ORU^R01" and at not in known:
                assert "modifierExtension" in sent.of("Observation")[0], (name, at)


EARLY, LATE = {"f14": "202603120800"}, {"f14": "202603121000"}


@pytest.mark.parametrize(
    ("first", "later", "expected"),
    [
        ([obx(5, **EARLY), obx(9, **LATE)], [obx(12, "C", **LATE)], ["5", "12 [corrected]"]),
        ([obx(5), obx(9)], [obx(12, "C")], ["5?", "9?", "12? [corrected]"]),
        ([obx(5), obx(9)], [obx(12, "C"), obx(5)], ["5", "12 [corrected]"]),
        ([obx(5), obx(9)], [obx(9, "W")], ["5", "9 [entered in error]"]),
        ([obx(5)], [obx(6, "C"), obx(7, "C")], ["5?", "6? [corrected]", "7? [corrected]"]),
        ([obx(5)], [obx(6)], ["5?", "6?"]),
        ([obx(5)], [obx(6, "P")], ["5?", "6? [not confirmed]"]),
        ([obx(5)], [obx(6, "C", f3="K^K")], ["5", "K: 6? [corrected]"]),
        ([obx(5, **EARLY)], [obx(6, **LATE)], ["5", "6"]),
        ([obx(5, **EARLY)], [obx(6, "C", **LATE)], ["6 [corrected]"]),
        ([obx(5, "P", **EARLY)], [obx(6, **LATE)], ["5? [not confirmed]", "6?"]),
        ([obx(5, "P")], [obx("", "U")], ["5"]),
        (
            [obx(5, "P", **EARLY), obx(1, f3="K^K")],
            [obx(6, **LATE), obx(1, f3="K^K")],
            ["6", "K: 1"],
        ),
        ([obx("", "I")], [obx(5)], ["5"]),
        ([obx(5, f4=1), obx(9, f4=2)], [obx(8, "C", f4=2)], ["5; #1", "8; #2 [corrected]"]),
        ([obx(0, "N")], [obx(5, f3="K^K")], ["no value: Not Asked [cancelled]", "K: 5"]),
    ],
)
def test_a_line_is_replaced_only_if_no_other_can_be_meant(first, later, expected):
    sent = Sent()(obr(), *first)(obr(), *later)
    assert [each.casefold() for each in sent.lines()] == [each.casefold() for each in expected]
    (report,) = sent.of("DiagnosticReport")
    assert [each["display"].count(":") > 0 for each in report["result"]] == [True] * len(expected)
    before = dict(sent.resources)
    assert sent(obr(), *first, minute=1)(obr(), *later, minute=2).resources == before


def test_lines_that_the_newest_message_leaves_out_stand_last_and_are_marked():
    a, b, c = (obx(n, f3=f"{name}^{name}") for n, name in enumerate("ABC", 1))
    sent = Sent()(obr(), a, b)
    assert sent(obr(), b, c).listed() == ["B: 2", "C: 3", "A: 1 [*]"]
    assert sent(obr(f25="F")).listed() == ["B: 2", "C: 3", "A: 1 [*]"]
    assert sent(obr(), a, b, c).listed() == ["A: 1", "B: 2", "C: 3"]
    withdrawn = sent(obr(), obx(3, "W", f3="C^C")).listed()
    assert withdrawn == ["A: 1", "B: 2", "C: 3 [entered in error]"]


@pytest.mark.parametrize("order", [*permutations(range(3))], ids=str)
def test_the_order_of_arrival_does_not_decide_which_lines_are_earlier(order):
    messages = obx(1, "P", f3="A^A"), obx(2, f3="A^A"), obx(3, f3="B^B")
    sent = Sent()
    for at in order:
        sent(obr(), messages[at], minute=at + 1)
    assert sent.listed() == ["B: 3", "A: 2 [*]"]


def test_a_text_is_one_value_whatever_its_sub_ids():
    def text(status, *lines):
        return [obx(e, status, f2="TX", f3="T^Text", f4=n) for n, e in enumerate(lines, 1)]

    sent = Sent()(obr(), *text("F", "Antrum.", "Invasion.", "Carcinoma."))
    sent(obr(), *text("C", "Antrum.", "Gastritis."))
    assert [each["valueString"] for each in sent.of("Observation")] == ["Antrum.\nGastritis."]
    one_line = obx("Ulcer.", "C", f2="TX", f3="T^Text", f4=2)
    now, before = sent(obr(), one_line).listed()
    assert ("Ulcer" in now, "*" in now, "Antrum" in before, "*" in before) == (
        True,
        False,
        True,
        True,
    )
    sent = Sent()
    for status, ids in (("P", ("", "")), ("F", ("1.1", "1.2")), ("C", "234"), ("C", "7")):
        sent(obr(), *(obx(f"{status}{e}", status, f2="TX", f3="T^Text", f4=e) for e in ids))
        [line] = sent.of("Observation")
        assert (line["valueString"].split()[0], "Unclear" in str(line)) == (status + ids[0], False)
    grown = Sent()(obr(), *text("F", "Aa", "Bb"), obx(4, f4="2.1", f8="R"))
    assert grown.lines()[-1] == "4 (Resistant); #2.1, Bb"


@pytest.mark.parametrize("case", [()], indirect=True, ids=["referral key"])
async def test_a_grave_result_that_is_not_repeated_reaches_inbox_and_check_once(case, tmp_path):
    async def send(line, minute):
        today = obr(f7=local_time(case.node.desk.now_ms())[:10])
        (file := tmp_path / "a.hl7").write_text(message(today, line, minute=minute))
        await case.node.intake.hl7((file,), source="lab")
        for each in (await case.node.intake.waiting()).waiting:
            await case.node.intake.answer(each.id, patient=case.patient)
        await case.meet()
        [item] = (await case.mu.inbox.of(case.patient)).items
        return item

    await case.mu.medicines.adopt()
    await case.refer()
    await send(obx(7.1, f3="2823-3^Potassium^LN", f6="mmol/L"), 1)
    item = await send(obx(5, f3="A^A", f8="N"), 2)
    assert (item.change, item.gravity, item.before) == ("new", "critical", "")
    assert item.details[:2] == (("A", "5 (Normal)"), ("Potassium", f"7.1 mmol/L [{EARLIER}]"))
    checked = await case.mu.medicines.check(case.patient, "Enalapril 5 mg", "1", times=1, days=5)
    assert "7.1" in checked.against[0]
    await case.mu.visits.seen(item.id)
    item = await send(obx(6, f3="B^B", f8="N"), 3)
    assert (item.change, item.gravity) == ("new", "treatment")


def test_orders_that_share_number_test_and_time_are_told_apart_or_marked():
    cheek, arm = obr(f15="^^^Cheek"), obr(f15="^^^Arm")
    sent = Sent()(cheek, obx(1))(arm, obx(2))(arm, obx(3, "C"))
    assert sent.lines() == ["Glucose (Cheek): 1", "Glucose (Arm): 3 [corrected]"]
    assert [each.endswith("?") for each in sent(obr(f25="X")).lines()] == [True, False]
    assert {e["status"] for e in sent("ORC|CA||S1", kind="ORM^O01").of("Observation")} == {
        "cancelled"
    }
    twins = Sent()(obr(), obx(1), obr(), obx(2))(obr(), obx(3, "C"), obr(), obx(1))
    assert twins.lines() == ["1", "3 [corrected]"]


def test_a_susceptibility_names_its_organism_also_from_an_earlier_message():
    grown = [obx(f"^{e}", f2="CWE", f3="C^Culture", f4=n) for n, e in enumerate(("Aa", "Bb"), 1)]
    panel = obr(f3="S2", f4="M^Panel", f26="C&Culture^2", f29="^S1")
    sent = Sent()(obr(), *grown, obx(1, f4="1.1", f8="S"))(panel, obx(4, f8="R"))
    assert sent.lines()[2:] == ["1 (Susceptible); #1.1, Aa", "4 (Resistant); Bb"]


def test_an_analyser_s_specimens_stand_before_their_orders():
    lines = ("SPM|1|||UR", obx(4, f3="T^Heat"), obr(), "ORC|SC", obx(900), "SPM|2|||SER")
    sent = Sent()(*lines, obr(f3="S2"), "ORC|SC", obx(7.2, f3=5, f4="K"), kind="OUL^R22")
    found = [
        (e["code"]["text"], e["specimen"]["display"], "focus" in e) for e in sent.of("Observation")
    ]
    assert found == [("Heat", "Urine", True), ("Glucose", "Urine", False), ("K", "Serum", False)]
    after = Sent()(obr(), obx(5), "SPM|1|||SER", obx(4, f3="T^Heat")).of("Observation")
    assert ["focus" in each for each in after] == [False, True]


def test_texts_and_files_in_pieces_are_joined():
    pdf = b64encode(b"%PDF-" + bytes(range(50))).decode()
    pieces = (obx(f"^AP^PDF^Base64^{e}", f2="ED") for e in (pdf[:10], pdf[10:], pdf[:8]))
    text = obx("Free of ", f2="TX"), "ADD|pus, not of cancer", obx("Rods", f2="TX", f8="AA")
    sent = Sent()(obr(), *text, *pieces)
    assert sent.lines()[0] == "Free of pus, not of cancer"
    assert [gravity_of(each) for each in sent.of("Observation")] == ["uncompared", "critical"]
    files = [b64decode(e["data"]) for e in sent.of("DiagnosticReport")[0]["presentedForm"]]
    assert files == [b64decode(pdf), b"%PDF-\0"]


def test_a_document_is_known_by_every_number_that_it_has_had():
    def send(event, number, parent="", text="", **more):
        txa = segment("TXA", f2="DS", f12=number, f13=parent, **more)
        sent(txa, *[obx(text, f2="TX")] * bool(text), kind=f"MDM^{event}")
        return [
            (e["status"], e.get("docStatus"), *dict(long_texts(e)).values())
            for e in sent.of("DocumentReference")
        ]

    sent = Sent()
    assert send("T02", "D1", text="a", f17="DO") == [("current", "preliminary", "a")]
    send("T10", "D2", "D1", "b")
    assert send("T10", "D3", "D2", "c", f19="UN") == [("current", None, "c")]
    assert "Not released" in sent.read()
    assert send("T02", "D1", text="a") == [("current", None, "c")]
    assert send("T11", "D3") == [("entered-in-error", None, "c")]


def test_a_stay_takes_its_diagnoses_along_and_an_allergy_can_be_taken_back():
    start, sent = {"f2": "I", "f44": TAKEN}, Sent()
    sent(segment("PV1", **start), "DG1|1||^Infarction", "AL1|1||^Aspirin", kind="ADT^A01")
    sent(segment("PV1", f3="ICU", f19="V1", **start), kind="ADT^A02")
    assert [each["location"] for each in sent.of("Encounter")] == [
        [{"location": {"display": "ICU"}}]
    ]
    sent(segment("PV1", f19="V1"), 'AL1|""', kind="ADT^A11")
    ended = ["Infarction [entered in error]", "Aspirin [entered in error]"]
    assert sent.lines("Condition") + sent.lines("AllergyIntolerance") == ended
    assert sent("IAM|1||^Aspirin|||A", kind="ADT^A60").lines("AllergyIntolerance")[1] == "Aspirin"
    assert not sent(kind="ADT^A31", pid=PID + "|" * 21 + "00000000|N").of("Observation")


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
def test_a_report_is_kept_as_restricted_as_its_lines():
    def categories(*lines, **how):
        bundle = part_in(message(*lines, **how).encode(), Source(name="lab")).bundle(bytes(16))
        return [each.resource.category for each in read_document(bundle).bundle.entries]

    assert categories(obr(), obx(5)) == [Category.LABORATORY] * 2
    assert categories(obr(), obx(5), obx("+", f3="7917-8^T^LN"))[1:] == [Category.HIV_STI] * 2
    stay = segment("PV1", f19="V1"), "DG1|1||B20^Chronic illness^I10"
    assert categories(*stay, kind="ADT^A01") == [Category.HIV_STI] * 2


def test_a_result_that_0_5_0_filed_is_corrected_and_cancelled_under_its_id():
    name = id_of(b"", "S1", "P", TAKEN)
    results = {
        code: {"resourceType": "Observation", "id": code, "code": {"coding": [{"code": code}]}}
        for code in "GK"
    }
    sample = {"names": [name], "test": "P", "day": "2026-03-12", "is_open": False}
    sent = Sent({"order S1": _converted("order S1", [sample | {"results": results}])})
    assert [each["id"] for each in sent(obr(), obx(6, "C")).resources.values()] == ["G", name]
    assert [each["status"] for each in sent(obr(f25="X")).of("Observation")] == ["cancelled"] * 2


async def test_a_report_is_one_item_and_what_changes_in_it_is_new_again(case, tmp_path):
    async def items(*lines, **how):
        (file := tmp_path / "some.hl7").write_text(message(*lines, **how))
        await case.node.intake.hl7((file,), source="lab")
        for each in (await case.node.intake.waiting()).waiting:
            await case.node.intake.answer(each.id, patient=case.patient)
        await case.meet()
        found = (await case.mu.inbox.of(case.patient)).items
        await case.mu.visits.seen(*(each.id for each in found))
        return [(e.change, e.gravity, e.text, e.before, e.details[:2]) for e in found]

    await case.refer()
    a, b = obx(1, f3="A^A", f8="N"), obx(2, f3="B^B", f8="HH")
    rows = ("A", "1 (Normal)"), ("B", "2 (Critical high)")
    text = "Panel: B: 2 (Critical high); A: 1 (Normal)"
    assert await items(obr(), a, b) == [("new", "critical", text, "", rows)]
    ((*said, rows),) = await items(obr(), obx(3, "C", f3="A^A", f8="N"), minute=1)
    text = f"Panel: A: 3 (Normal) [corrected]; B: 2 (Critical high) [{EARLIER}]"
    assert said == ["corrected", "treatment", text, "A: 1 (Normal)"]
    assert len((await case.mu.referrals.show(case.referral)).returned) == 3
    ((_, _, text, *_),) = await items(obr(f3="S2"), obx(5, **EARLY), obx(9, **LATE))
    assert text == "Panel: 2026-03-12 08:00 Glucose: 5; 2026-03-12 10:00 Glucose: 9"
    stay = segment("PV1", f2="I", f3="ICU", f19="V1"), "DG1|1||^Sepsis"
    ((*said, rows),) = await items(*stay, kind="ADT^A01")
    assert said[:3] == ["new", "treatment", "Stay in hospital [in progress]: ICU; Sepsis"]
    ((*said, rows),) = await items(segment("PV1", f19="V1", f36="01"), kind="ADT^A03", minute=1)
    assert said[:3] == ["new", "treatment", "Stay in hospital: ICU; Sepsis; Home; until 2026-03-12"]
    ((change, *_),) = await items(segment("PV1", f19="V1"), kind="ADT^A11", minute=2)
    assert change == "withdrawn"
    assert await case.mu.inbox.unseen([case.patient], 9) == ([], 0)


@pytest.mark.parametrize("case", [()], indirect=True, ids=["referral key"])
async def test_a_result_with_an_unknown_field_is_read_first_and_feeds_no_check(case, tmp_path):
    await case.mu.medicines.adopt()
    await case.refer()
    today = {"f7": local_time(case.node.desk.now_ms())[:10], "f4": "2823-3^Potassium^LN"}
    result = obx(7.1, f3=today["f4"], f6="mmol/L")
    for number, more in enumerate((["ZQC|control material"], [])):
        (file := tmp_path / "a.hl7").write_text(message(obr(f3=number, **today), result, *more))
        await case.node.intake.hl7((file,), source="lab")
        for each in (await case.node.intake.waiting()).waiting:
            await case.node.intake.answer(each.id, patient=case.patient)
        await case.meet()
        checked = await case.mu.medicines.check(
            case.patient, "Enalapril 5 mg", "1", times=1, days=5
        )
        assert ["compare it yourself" in each for each in checked.against][:1] == [bool(more)]
    first, second = (await case.mu.inbox.of(case.patient)).items
    assert (first.gravity, second.gravity) == ("critical", "critical")
    assert first.text.endswith("control material [sent with details that no check can read]")


@pytest.mark.parametrize(
    "result",
    [
        obx(7.3, f3="2823-3^Potassium^LN", f6="mmol/L"),
        obx(12, f3="62238-1^eGFR^LN", f6="mL/min/1.73m2", f8="L"),
        obx(70, f3="59408-5^Oxygen saturation^LN", f6="%^^UCUM"),
    ],
    ids=["potassium", "eGFR", "saturation"],
)
@pytest.mark.parametrize("case", [()], indirect=True, ids=["referral key"])
async def test_a_grave_value_is_critical_with_an_unknown_field_and_its_end_is_read_first(
    case, tmp_path, result
):
    async def ranks(*lines, minute=0):
        (file := tmp_path / "a.hl7").write_text(message(*lines, minute=minute))
        await case.node.intake.hl7((file,), source="lab")
        waiting = (await case.node.intake.waiting()).waiting
        for each in waiting:
            await case.node.intake.answer(each.id, patient=case.patient)
        await case.meet()
        return [each.gravity for each in (*waiting, *(await case.mu.inbox.of(case.patient)).items)]

    await case.mu.medicines.adopt()
    await case.refer()
    assert await ranks(obr(), result, "ZXX|1|ward 3") == ["critical", "critical"]
    if "eGFR" in result:
        checked = str(plain(await case.mu.medicines.check(case.patient, "metformin 500 mg")))
        assert "no check can read: compare it yourself" in checked
        assert "not coded" not in checked
    assert await ranks(obr(f25="X"), minute=1) == ["abnormal"]


def test_the_questions_of_a_cancelled_order_are_no_findings():
    sent = Sent()("ORC|CA||S1", obr(), obx(1), obx(2, f3="B^B"), kind="ORM^O01")
    assert sent.of("Observation") == []
    assert [each["status"] for each in sent.of("DiagnosticReport")] == ["cancelled"]
